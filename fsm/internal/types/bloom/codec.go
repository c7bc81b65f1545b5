package bloom

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const typeName = "MBbloom--"

// RedisBloom's encoding is
//
//	items  layers  options  expansion  { capacity  error rate  hashes  bits per item  bits  shift  bitmap  items }*
//
// Versions 2 and 3 lack the expansion.
var moduleRedis = rdb.NewModuleID(typeName, 4)

var values = &store.Type{
	Kind: kind, Name: typeName, Level: release.LevelDocuments, ReadRDB: readRDB, ReadPart: sketch.PartReader(newFilter),
	Modules: []rdb.ModuleID{moduleRedis, rdb.NewModuleID(typeName, 2), rdb.NewModuleID(typeName, 3), moduleValkey},
}

var errTooLarge = errors.New("the filter would exceed 1 GiB, 512 MiB in one sub-filter, or 1100 sub-filters")

func isRate(x float64) bool { return x > 0 && x < 1 }

// pushRead appends a layer that comes from outside.
func (f *filter) pushRead(l layer) error {
	ok := l.bits.Len() > 0 && l.capacity > 0 && max(l.capacity, l.items) <= countMax &&
		l.hashes > 0 && l.hashes <= hashesMax
	if f.valkey == nil {
		ok = ok && isRate(l.errorRate) && float64(l.hashes) == redisHashes(l.bitsPerItem) &&
			l.shift < 64 && 1<<l.shift <= 8*uint64(l.bits.Len())
	} else { // Its encoding has no room for anything else.
		ok = ok && l.shift == 0 && math.Float64bits(l.errorRate)|math.Float64bits(l.bitsPerItem) == 0 &&
			l.items <= l.capacity && (len(f.layers) == 0 || f.last().items == f.last().capacity)
	}
	if !ok {
		return sketch.ErrMalformed
	}
	if !f.push(l) {
		return errTooLarge
	}
	return nil
}

// wellFormed checks what pushRead does not.
func (f *filter) wellFormed() bool {
	if p := f.valkey; p != nil {
		return len(f.layers) > 0 && isRate(p.errorRate) && isRate(p.tightening)
	}
	return len(f.layers) > 0 && f.options&^(optionExactSize|optionWideHash|optionFixed) == 0
}

func (f *filter) WriteRDB(w *rdb.Writer) {
	if f.valkey != nil {
		f.writeValkey(w)
		return
	}
	items, _ := f.counts()
	w.BeginModule(moduleRedis)
	for _, n := range [...]uint64{items, uint64(len(f.layers)), uint64(f.options), uint64(f.expansion)} {
		w.ModuleUnsigned(n)
	}
	for i := range f.layers {
		l := &f.layers[i]
		w.ModuleUnsigned(l.capacity)
		w.ModuleDouble(l.errorRate)
		w.ModuleUnsigned(uint64(l.hashes))
		w.ModuleDouble(l.bitsPerItem)
		w.ModuleUnsigned(8 * uint64(l.bits.Len()))
		w.ModuleUnsigned(uint64(l.shift))
		w.ModulePieces(l.bits.Len(), l.bits.Pages)
		w.ModuleUnsigned(l.items)
	}
	w.EndModule()
}

func readRDB(r *rdb.Reader, gen uint32, _ store.SizeRule) store.Value {
	f := newFilter(gen)
	read := f.readRedis
	if r.Module() == moduleValkey {
		read = f.readValkey
	}
	err := read(r)
	if err == nil && !f.wellFormed() {
		err = sketch.ErrMalformed
	}
	sketch.EndRDB(r, "a Bloom filter", err)
	return store.Value{Obj: f}
}

func (f *filter) readRedis(r *rdb.Reader) error {
	items, depth, options, expansion := r.ModuleUnsigned(), r.ModuleUnsigned(), r.ModuleUnsigned(), uint64(2)
	if r.Module() == moduleRedis {
		expansion = r.ModuleUnsigned()
	}
	f.options, f.expansion = uint32(options), uint32(expansion)
	for ; depth > 0 && r.Err() == nil; depth-- {
		l := layer{capacity: r.ModuleUnsigned(), errorRate: r.ModuleDouble()}
		hashes := r.ModuleUnsigned()
		l.bitsPerItem = r.ModuleDouble()
		bits, shift := r.ModuleUnsigned(), r.ModuleUnsigned()
		l.bits = paged.ReadRDB(r, nil, &f.owner)
		l.hashes, l.shift, l.items = uint32(hashes), uint8(shift), r.ModuleUnsigned()
		if bits != 8*uint64(l.bits.Len()) || hashes > hashesMax || shift > 63 {
			return sketch.ErrMalformed
		}
		if err := f.pushRead(l); err != nil {
			return err
		}
		r.CheckValueBytes(f.memory())
		items -= l.items
	}
	if items != 0 || max(options, expansion) > math.MaxUint32 {
		return sketch.ErrMalformed
	}
	return nil
}

// BF.SCANDUMP, moves and large imports send a header, and then chunks of the bitmaps. A chunk has a position, which
// counts the bytes of all layers. The header is a dumpHead, a dumpValkey if optionValkey is set, and a dumpLayer for
// each layer, all in little endian.
type (
	dumpHead struct {
		Items                      uint64
		Layers, Options, Expansion uint32
	}
	dumpValkey struct {
		ErrorRate, Tightening float64
		Seed                  [seedBytes]byte
	}
	dumpLayer struct {
		Bytes, Bits, Items     uint64
		ErrorRate, BitsPerItem float64
		Hashes                 uint32
		Capacity               uint64
		Shift                  uint8
	}
)

func (f *filter) Header() []byte {
	var out []byte
	put := func(v any) { out, _ = binary.Append(out, binary.LittleEndian, v) } // It fails only for other types.
	items, _ := f.counts()
	put(dumpHead{items, uint32(len(f.layers)), f.options, f.expansion})
	if p := f.valkey; p != nil {
		put(dumpValkey{p.errorRate, p.tightening, p.seed})
	}
	for i := range f.layers {
		l := &f.layers[i]
		size := uint64(l.bits.Len())
		put(dumpLayer{size, 8 * size, l.items, l.errorRate, l.bitsPerItem, l.hashes, l.capacity, l.shift})
	}
	return out
}

// ReadHeader gives an empty filter its layers, with no bit set.
func (f *filter) ReadHeader(header []byte) error {
	get := func(v any) bool {
		n, err := binary.Decode(header, binary.LittleEndian, v)
		header = header[n:]
		return err == nil
	}
	var head dumpHead
	ok := get(&head)
	f.options, f.expansion = head.Options, head.Expansion
	if f.options&optionValkey != 0 {
		var p dumpValkey
		ok = get(&p)
		f.setValkey(&valkeyParams{p.ErrorRate, p.Tightening, p.Seed})
	}
	for range head.Layers {
		var l dumpLayer
		if !ok || !get(&l) || l.Bits != 8*l.Bytes {
			return sketch.ErrMalformed
		}
		err := f.pushRead(layer{
			bits: paged.New(int(min(l.Bytes, layerBytesMax+1))), capacity: l.Capacity, items: l.Items,
			hashes: l.Hashes, shift: l.Shift, errorRate: l.ErrorRate, bitsPerItem: l.BitsPerItem,
		})
		if err != nil {
			return err
		}
		head.Items -= l.Items
	}
	if len(header) > 0 || head.Items != 0 || head.Options != f.options || !f.wellFormed() {
		return sketch.ErrMalformed
	}
	return nil
}

// locate returns the bitmap that has a position, or nil, and the offset in it.
func (f *filter) locate(position int64) (b *paged.Bytes, at int) {
	for i := 0; i < len(f.layers) && position >= 0; i++ {
		if b = &f.layers[i].bits; position < int64(b.Len()) {
			return b, int(position)
		}
		position -= int64(b.Len())
	}
	return nil, 0
}

func (f *filter) Chunks(n int, yield func(position int64, chunk []byte) bool) {
	base := int64(0)
	for i := 0; i < len(f.layers) && f.layers[i].bits.Chunks(base, n, yield); i++ {
		base += int64(f.layers[i].bits.Len())
	}
}

func (f *filter) WriteChunk(position int64, chunk []byte) bool {
	b, at := f.locate(position)
	return b != nil && b.Write(int64(at), chunk, &f.owner)
}

func (f *filter) WriteParts(w *store.PartWriter) { sketch.WriteParts(f, w) }
