package cuckoo

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

func (f *filter) affordLookups(tx *engine.Tx, items [][]byte, r command.Reply) bool {
	return sketch.Afford(tx, sketch.HashSteps(items, 1)+int64(len(items))*int64(len(f.layers))*f.layerSteps(), r)
}

// findForLookups returns the filter in which a call looks for its items. As in RedisBloom, an absent key and one of
// another type are empty filters.
func findForLookups(tx *engine.Tx, c *command.Call, r command.Reply) (*filter, bool) {
	_, f, _ := engine.Find[*filter](tx, c.Args[1], command.Discard)
	if f == nil {
		return newFilter(0), true
	}
	return f, f.affordLookups(tx, c.Args[2:], r)
}

func exists(tx *engine.Tx, c *command.Call, r command.Reply) {
	if f, ok := findForLookups(tx, c, r); ok {
		r.Bool(f.has(tagOf(c.Args[2])))
	}
}

func mexists(tx *engine.Tx, c *command.Call, r command.Reply) {
	if f, ok := findForLookups(tx, c, r); ok {
		r.Array(len(c.Args) - 2)
		for _, item := range c.Args[2:] {
			r.Bool(f.has(tagOf(item)))
		}
	}
}

func count(tx *engine.Tx, c *command.Call, r command.Reply) {
	if f, ok := findForLookups(tx, c, r); ok {
		r.Int(int64(f.count(tagOf(c.Args[2]))))
	}
}

func info(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, f, ok := sketch.Find[*filter](tx, c.Args[1], sketch.ErrNotFound, r)
	if !ok {
		return
	}
	all := []sketch.Property{
		{Name: "Size", Value: int64(40 + 16*len(f.layers) + f.bytes)}, // what the filter would take in Redis
		{Name: "Number of buckets", Value: int64(f.buckets)},
		{Name: "Number of filters", Value: int64(len(f.layers))},
		{Name: "Number of items inserted", Value: int64(f.items)},
		{Name: "Number of items deleted", Value: int64(f.deletes)},
		{Name: "Bucket size", Value: int64(f.bucketSize)},
		{Name: "Expansion rate", Value: int64(f.expansion)},
		{Name: "Max iterations", Value: int64(f.moves)},
	}
	r.Map(len(all))
	sketch.ReplyProperties(r, all)
}

func debug(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, f, ok := sketch.Find[*filter](tx, c.Args[1], sketch.ErrNotFound, r); ok {
		r.BulkString(fmt.Sprintf("bktsize:%d buckets:%d items:%d deletes:%d filters:%d max_iterations:%d expansion:%d",
			f.bucketSize, f.buckets, f.items, f.deletes, len(f.layers), f.moves, f.expansion))
	}
}

// chunkBytesMax is the longest chunk of CF.SCANDUMP, as in RedisBloom.
const chunkBytesMax = 16 << 20

// scanDump replies with the next iterator and a chunk; see sketch.Importer. A filter without items has no chunks, not
// even a header.
func scanDump(tx *engine.Tx, c *command.Call, r command.Reply) {
	iterator, ok := command.ParseInt(c.Args[2])
	if !ok || iterator < 0 {
		r.Error(sketch.ErrPosition)
		return
	}
	_, f, ok := sketch.Find[*filter](tx, c.Args[1], sketch.ErrNotFound, r)
	if !ok {
		return
	}
	var chunk []byte
	tx.Spend(len(f.layers))
	switch b, at := f.locate(iterator - 1); {
	case f.items == 0, b == nil && iterator > 0:
		r.Array(2)
		r.Int(0)
		r.Null()
		return
	case iterator == 0:
		iterator, chunk = 1, f.Header()
	default:
		n := min(chunkBytesMax, b.Len()-at)
		if !sketch.Afford(tx, int64(n/sketch.StepBytes), r) || !tx.Borrow(n, r) {
			return
		}
		iterator, chunk = iterator+int64(n), b.AppendRange(make([]byte, 0, n), at, n)
	}
	r.Array(2)
	r.Int(iterator)
	r.Bulk(chunk)
}
