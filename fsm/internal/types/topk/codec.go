package topk

import (
	"encoding/binary"
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const typeName = "TopK-TYPE"

// RedisBloom's encoding is
//
//	k  width  depth  decay  cells  heap  { item }*
//
// The heap is one string with a record for each of the k entries, as RedisBloom has it in memory:
//
//	fingerprint u32  length of the item u32  address u64  count u32  padding u32
//
// The address means nothing in a file, and is written as 0. Each item ends with a zero; a free entry has that alone.
var moduleID = rdb.NewModuleID(typeName, 0)

const (
	recordBytes  = 24
	recordLength = 4
	recordCount  = 16
)

var values = &store.Type{
	Kind: kind, Name: typeName, Level: release.LevelSketches, Modules: []rdb.ModuleID{moduleID},
	ReadRDB: readRDB, ReadPart: sketch.PartReader(newKeeper),
}

func (s *keeper) WriteRDB(w *rdb.Writer) {
	w.BeginModule(moduleID)
	w.ModuleUnsigned(s.k)
	w.ModuleUnsigned(s.width)
	w.ModuleUnsigned(s.depth)
	w.ModuleDouble(s.decay)
	w.ModulePieces(s.cells.Len(), s.cells.Pages)
	w.ModulePieces(int(s.k)*recordBytes, s.records)
	for i := range int(s.k) {
		e, end := s.entry(i), []byte{0}
		if e.used && e.item == "" { // A second zero tells it from a free entry, which RedisBloom would fail to list.
			end = append(end, 0)
		}
		w.ModulePieces(len(e.item)+len(end), func(yield func([]byte) bool) {
			_ = yield(store.UnsafeBytes(e.item)) && yield(end)
		})
	}
	w.EndModule()
}

func (s *keeper) records(yield func([]byte) bool) {
	var record [recordBytes]byte
	for i := range int(s.k) {
		e := s.entry(i)
		binary.LittleEndian.PutUint32(record[:], e.fingerprint)
		binary.LittleEndian.PutUint32(record[recordLength:], uint32(len(e.item)))
		binary.LittleEndian.PutUint32(record[recordCount:], e.count)
		if !yield(record[:]) {
			return
		}
	}
}

func readRDB(r *rdb.Reader, gen uint32, _ store.SizeRule) store.Value {
	s := newKeeper(gen)
	sketch.EndRDB(r, "a top-k sketch", s.readFields(r))
	return store.Value{Obj: s}
}

func (s *keeper) readFields(r *rdb.Reader) error {
	err := s.setShape(shape{k: r.ModuleUnsigned(), width: r.ModuleUnsigned(), depth: r.ModuleUnsigned(), decay: r.ModuleDouble()})
	if err != nil {
		return err
	}
	r.CheckValueBytes(s.MemUsage())
	cells, records := paged.ReadRDB(r, nil, &s.owner), paged.ReadRDB(r, nil, new(paged.Owner))
	if cells.Len() != s.cells.Len() || records.Len() != int(s.k)*recordBytes {
		return sketch.ErrMalformed
	}
	s.cells = cells
	var record []byte
	for i := 0; i < int(s.k) && r.Err() == nil; i++ {
		record = records.AppendRange(record[:0], i*recordBytes, recordBytes)
		text := r.ModuleText()
		if len(text) == 0 {
			return sketch.ErrMalformed
		}
		e := entry{fingerprint: binary.LittleEndian.Uint32(record), count: binary.LittleEndian.Uint32(record[recordCount:])}
		if len(text) > 1 || e != (entry{}) {
			// RedisBloom saves an item only up to its first zero, so the text may be shorter than the record says.
			length := min(binary.LittleEndian.Uint32(record[recordLength:]), uint32(len(text)-1))
			e.item, e.used = string(text[:length]), true
			s.setEntry(i, e)
			r.CheckValueBytes(s.MemUsage())
		}
	}
	return nil
}

// Header has k, the width, the depth and the bits of the decay as uvarints. The position of a chunk of cells is its
// offset in them. The chunks of the heap all have the position behind the cells, and name their entries:
//
//	{ place uvarint  fingerprint uvarint  count uvarint  item string }*
func (s *keeper) Header() []byte {
	return store.AppendNumbers(nil, s.k, s.width, s.depth, math.Float64bits(s.decay))
}

func (s *keeper) ReadHeader(header []byte) error {
	d := store.Decoder{Rest: header}
	to := shape{k: d.Uvarint(), width: d.Uvarint(), depth: d.Uvarint(), decay: math.Float64frombits(d.Uvarint())}
	if d.Bad || len(d.Rest) > 0 {
		return sketch.ErrMalformed
	}
	return s.setShape(to)
}

func (s *keeper) Chunks(n int, yield func(position int64, chunk []byte) bool) {
	if !s.cells.Chunks(0, n, yield) {
		return
	}
	var chunk []byte
	for i, e := range s.heap {
		if e.used {
			chunk = store.AppendString(store.AppendNumbers(chunk, uint64(i), uint64(e.fingerprint), uint64(e.count)), e.item)
		}
		if len(chunk) >= n || len(chunk) > 0 && i == len(s.heap)-1 {
			if !yield(int64(s.cells.Len()), chunk) {
				return
			}
			chunk = chunk[:0]
		}
	}
}

func (s *keeper) WriteChunk(position int64, chunk []byte) bool {
	if position != int64(s.cells.Len()) {
		return s.cells.Write(position, chunk, &s.owner)
	}
	// The first pass only checks, so that an invalid chunk changes nothing.
	return s.readEntries(chunk, func(int, entry) {}) && s.readEntries(chunk, s.setEntry)
}

func (s *keeper) readEntries(chunk []byte, set func(place int, e entry)) bool {
	for d := (store.Decoder{Rest: chunk}); len(d.Rest) > 0; {
		place, fingerprint, count, item := d.Uvarint(), d.Uvarint(), d.Uvarint(), d.Bytes()
		if d.Bad || place >= s.k || max(fingerprint, count) > math.MaxUint32 || len(item) > itemBytesMax {
			return false
		}
		set(int(place), entry{item: string(item), fingerprint: uint32(fingerprint), count: uint32(count), used: true})
	}
	return true
}

func (s *keeper) WriteParts(w *store.PartWriter) { sketch.WriteParts(s, w) }
