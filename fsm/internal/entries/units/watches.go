package units

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// WatchesNeedTick reports whether a watched key or one of its fields has expired by the reader's clock but not in log
// time. The watch can then only be decided after log time has advanced.
func WatchesNeedTick(tx *engine.Tx, watches []command.Watch) bool {
	for i := range watches {
		w := &watches[i]
		if w.DB < 0 || w.DB >= len(tx.State.DBs) {
			continue
		}
		if it := tx.State.DBs[w.DB].Get(tx.State.Hash.Sum(w.Key), w.Key); it != nil {
			tx.Present(it)
			if h := store.UnpackedHash(it); h != nil {
				h.Expired(tx)
			}
		}
	}
	return tx.NeedsTick
}
