package cuckoo

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const typeName = "MBbloomCF"

// RedisBloom's encoding is
//
//	layers  buckets  items  deletes  bucket size  moves  expansion  { buckets  slots }*
var moduleID = rdb.NewModuleID(typeName, 4)

var values = &store.Type{
	Kind: kind, Name: typeName, Level: release.LevelSketches, Modules: []rdb.ModuleID{moduleID},
	ReadRDB: readRDB, ReadPart: sketch.PartReader(newFilter),
}

func (f *filter) WriteRDB(w *rdb.Writer) {
	w.BeginModule(moduleID)
	for _, n := range [...]uint64{uint64(len(f.layers)), f.buckets, f.items, f.deletes, f.bucketSize, f.moves, f.expansion} {
		w.ModuleUnsigned(n)
	}
	for i := range f.layers {
		l := &f.layers[i]
		w.ModuleUnsigned(l.buckets)
		w.ModulePieces(l.slots.Len(), l.slots.Pages)
	}
	w.EndModule()
}

func readRDB(r *rdb.Reader, gen uint32, _ store.SizeRule) store.Value {
	f := newFilter(gen)
	sketch.EndRDB(r, "a cuckoo filter", f.readFields(r))
	return store.Value{Obj: f}
}

func (f *filter) readFields(r *rdb.Reader) error {
	var layers uint64
	for _, field := range [...]*uint64{&layers, &f.buckets, &f.items, &f.deletes, &f.bucketSize, &f.moves, &f.expansion} {
		*field = r.ModuleUnsigned()
	}
	if err := f.addLayers(layers); err != nil {
		return err
	}
	r.CheckValueBytes(f.MemUsage())
	for i := 0; i < len(f.layers) && r.Err() == nil; i++ {
		l := &f.layers[i]
		buckets, slots := r.ModuleUnsigned(), paged.ReadRDB(r, nil, &f.owner)
		if buckets != l.buckets || slots.Len() != l.slots.Len() {
			return sketch.ErrMalformed
		}
		l.slots = slots
	}
	return nil
}

// addLayers checks the shape of a new filter, and gives it n empty layers.
func (f *filter) addLayers(n uint64) error {
	ok := bits.OnesCount64(f.buckets) == 1 && f.bucketSize >= 1 && f.bucketSize <= bucketSizeMax &&
		f.moves >= 1 && f.moves <= movesMax && f.expansion <= expansionMax &&
		n >= 1 && n <= math.MaxUint16 && (n == 1 || f.expansion > 0)
	if !ok {
		return sketch.ErrMalformed
	}
	for range n {
		l, ok := f.nextLayer()
		if !ok {
			return errTooLarge
		}
		f.push(l)
	}
	return nil
}

// header is the first chunk of CF.SCANDUMP, in little endian. The position of any other chunk counts the bytes of all
// layers.
type header struct {
	Items, Buckets, Deletes, Layers uint64
	BucketSize, Moves, Expansion    uint16
}

func (f *filter) Header() []byte {
	h := header{
		f.items, f.buckets, f.deletes, uint64(len(f.layers)), uint16(f.bucketSize), uint16(f.moves), uint16(f.expansion),
	}
	b, _ := binary.Append(nil, binary.LittleEndian, h) // It fails only for other types.
	return b
}

func (f *filter) ReadHeader(b []byte) error {
	var h header
	if n, err := binary.Decode(b, binary.LittleEndian, &h); err != nil || n < len(b) {
		return sketch.ErrMalformed
	}
	f.shape = shape{buckets: h.Buckets, expansion: uint64(h.Expansion), bucketSize: uint64(h.BucketSize), moves: uint64(h.Moves)}
	f.items, f.deletes = h.Items, h.Deletes
	return f.addLayers(h.Layers)
}

// locate returns the array that has a position, or nil, and the offset in it.
func (f *filter) locate(position int64) (b *paged.Bytes, at int) {
	for i := 0; i < len(f.layers) && position >= 0; i++ {
		b = &f.layers[i].slots
		if position < int64(b.Len()) {
			return b, int(position)
		}
		position -= int64(b.Len())
	}
	return nil, 0
}

func (f *filter) Chunks(n int, yield func(position int64, chunk []byte) bool) {
	base := int64(0)
	for i := 0; i < len(f.layers) && f.layers[i].slots.Chunks(base, n, yield); i++ {
		base += int64(f.layers[i].slots.Len())
	}
}

func (f *filter) WriteChunk(position int64, chunk []byte) bool {
	b, at := f.locate(position)
	return b != nil && b.Write(int64(at), chunk, &f.owner)
}

func (f *filter) WriteParts(w *store.PartWriter) { sketch.WriteParts(f, w) }
