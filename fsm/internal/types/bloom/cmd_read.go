package bloom

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

func exists(tx *engine.Tx, c *command.Call, r command.Reply)  { lookUp(tx, c, false, r) }
func mexists(tx *engine.Tx, c *command.Call, r command.Reply) { lookUp(tx, c, true, r) }

// lookUp takes a key of another type for an empty filter, as RedisBloom does.
func lookUp(tx *engine.Tx, c *command.Call, array bool, r command.Reply) {
	_, f, _ := engine.Find[*filter](tx, c.Args[1], command.Discard)
	if f != nil && !afford(tx, f, c.Args[2:], r) {
		return
	}
	if array {
		r.Array(len(c.Args) - 2)
	}
	for _, item := range c.Args[2:] {
		r.Bool(f != nil && f.has(f.hash(item)))
	}
}

func card(tx *engine.Tx, c *command.Call, r command.Reply) {
	if f, ok := engine.FindOr[*filter](tx, c.Args[1], r, func() { r.Int(0) }); ok {
		tx.Spend(f.depth)
		items, _ := f.counts()
		r.Int(int64(items))
	}
}

// find returns a filter that must exist.
func find(tx *engine.Tx, key []byte, r command.Reply) (*filter, bool) {
	return engine.FindOr[*filter](tx, key, r, func() { r.Error(sketch.ErrNotFound) })
}

type property struct {
	option, name string
	value        int64 // negative for null
}

func (f *filter) properties() []property {
	items, capacity := f.counts()
	expansion := int64(f.expansion)
	if f.options&optionFixed != 0 {
		expansion = -1
	}
	return []property{
		{"capacity", "Capacity", int64(capacity)},
		{"size", "Size", int64(32 + 64*f.depth + f.bytes)}, // what the filter would take in Redis
		{"filters", "Number of filters", int64(f.depth)},
		{"items", "Number of items inserted", int64(items)},
		{"expansion", "Expansion rate", expansion},
	}
}

func info(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) > 3 {
		r.Error(command.ErrWrongArgs(c.Spec))
		return
	}
	f, ok := find(tx, c.Args[1], r)
	if !ok {
		return
	}
	tx.Spend(f.depth)
	all, named := f.properties(), len(c.Args) == 2 || command.IsRESP3(r)
	if len(c.Args) == 3 {
		all = slices.DeleteFunc(all, func(p property) bool { return !engine.IsOption(c.Args[2], p.option) })
	}
	switch {
	case len(all) == 0:
		r.Error("Invalid information value")
	case named:
		r.Map(len(all))
	default:
		r.Array(1)
	}
	for _, p := range all {
		if named {
			r.Simple(p.name)
		}
		if p.value < 0 {
			r.Null()
		} else {
			r.Int(p.value)
		}
	}
}

func debug(tx *engine.Tx, c *command.Call, r command.Reply) {
	f, ok := find(tx, c.Args[1], r)
	if !ok {
		return
	}
	tx.Spend(f.depth * layerSteps)
	items, _ := f.counts()
	width := 32
	if f.options&(optionWideHash|optionValkey) != 0 {
		width = 64
	}
	r.Array(1 + f.depth)
	r.BulkString(fmt.Sprintf("size:%d", items))
	for i := range f.layers {
		l, rate := &f.layers[i], f.layers[i].errorRate
		if f.valkey != nil {
			rate = f.valkey.errorRateAt(i)
		}
		r.BulkString(fmt.Sprintf("bytes:%d bits:%d hashes:%d hashwidth:%d capacity:%d size:%d ratio:%.6g",
			l.bits.Len(), 8*int64(l.bits.Len()), l.hashes, width, l.capacity, l.items, rate))
	}
}
