// Package rdbsize measures what the keys of an RDB file would take in memory, before any node loads them (ADR 42).
package rdbsize

import (
	"io"

	indexes "github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Measure is fsm.MeasureRDB. base is the size of a machine without keys.
func Measure(src io.Reader, base, now int64, valueBytesMax int) (int64, error) {
	in, err := rdb.NewReader(src)
	if err != nil {
		return 0, err
	}
	in.OnUnsupported = func(*rdb.Record, string) {}
	in.KnowsModule = store.KnowsModule
	in.LimitValues(valueBytesMax)
	var defined *indexes.Catalog
	var estimate *live.Estimate
	for memory, db := base, uint64(0); ; {
		switch rec, err := in.Next(); {
		case err != nil || rec.Op == rdb.End:
			return memory + estimate.Bytes(), err
		case rec.Op == rdb.Aux && string(rec.Name) == indexes.Field && len(rec.Value) > 0:
			defined, _ = defined.Load(rec.Value[1:]) // The restore reports a malformed one.
			estimate = live.NewEstimate(defined)
		case rec.Op == rdb.Aux && string(rec.Name) == indexes.VocabularyField && len(rec.Value) > 0:
			defined, _ = defined.LoadVocabulary(rec.Value[1:])
			estimate = live.NewEstimate(defined)
		case rec.Op == rdb.Database:
			db = rec.DB
		case rec.Op == rdb.Key:
			v := store.ReadRDB(in, 0, store.ByRedisRules)
			if in.Err() != nil || rec.Deadline != 0 && rec.Deadline <= now {
				continue
			}
			it := store.NewItem(store.UnsafeString(rec.Name), v, rec.Deadline, 0)
			memory += it.Size()
			if estimate != nil && db == 0 {
				estimate.Add(it)
			}
		}
	}
}
