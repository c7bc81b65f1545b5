package countmin

import (
	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const typeName = "CMSk-TYPE"

// RedisBloom's encoding is
//
//	width  depth  total  counters
var moduleID = rdb.NewModuleID(typeName, 0)

var values = &store.Type{
	Kind: kind, Name: typeName, Level: release.LevelSketches, Modules: []rdb.ModuleID{moduleID},
	ReadRDB: readRDB, ReadPart: sketch.PartReader(newTable),
}

func (t *table) WriteRDB(w *rdb.Writer) {
	w.BeginModule(moduleID)
	w.ModuleUnsigned(t.width)
	w.ModuleUnsigned(t.depth)
	w.ModuleUnsigned(t.total)
	w.ModulePieces(t.counters.Len(), t.counters.Pages)
	w.EndModule()
}

func readRDB(r *rdb.Reader, gen uint32, _ store.SizeRule) store.Value {
	t := newTable(gen)
	sketch.EndRDB(r, "a count-min sketch", t.readFields(r))
	return store.Value{Obj: t}
}

func (t *table) readFields(r *rdb.Reader) error {
	if err := t.setShape(r.ModuleUnsigned(), r.ModuleUnsigned()); err != nil {
		return err
	}
	r.CheckValueBytes(t.MemUsage())
	t.total = r.ModuleUnsigned()
	counters := paged.ReadRDB(r, nil, &t.owner)
	if counters.Len() != t.counters.Len() {
		return sketch.ErrMalformed
	}
	t.counters = counters
	return nil
}

// Header has the width, the depth and the total as uvarints. The position of a chunk is its offset in the counters.
func (t *table) Header() []byte { return store.AppendNumbers(nil, t.width, t.depth, t.total) }

func (t *table) ReadHeader(header []byte) error {
	d := store.Decoder{Rest: header}
	width, depth, total := d.Uvarint(), d.Uvarint(), d.Uvarint()
	if d.Bad || len(d.Rest) > 0 {
		return sketch.ErrMalformed
	}
	t.total = total
	return t.setShape(width, depth)
}

func (t *table) Chunks(n int, yield func(position int64, chunk []byte) bool) {
	t.counters.Chunks(0, n, yield)
}

func (t *table) WriteChunk(position int64, chunk []byte) bool {
	return t.counters.Write(position, chunk, &t.owner)
}

func (t *table) WriteParts(w *store.PartWriter) { sketch.WriteParts(t, w) }
