package nodesim

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/archive"
	"github.com/redoubtdb/redoubt/internal/base/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
)

// beginArchived forms the cluster as the guide's file does, with an archive in a folder that all machines share.
func (w *world) beginArchived() {
	w.archiveDir = w.newVolume().path
	w.beginAlike(w.addPlainShard(), composeSettings)
}

// checkArchive requires that the archive catches up with the leader, and that a replay of it has the leader's data. The
// audit knows only one history, so it is left out if there may have been two.
func (w *world) checkArchive() {
	w.mu.Lock()
	lead, forked, recovered := w.shards[0].leaderLocked(), len(w.ledger.reasons) > 0, len(w.ledger.recoveries) > 0
	w.mu.Unlock()
	if w.archiveDir == "" || lead == nil || forked {
		return
	}
	n := w.nodeOf(lead)
	if n == nil {
		return
	}
	index, digest := n.Machine().DigestAt()
	audit := archivetest.Audit{
		Store: objstore.NewFolder(w.archiveDir), Shard: slots.ShardID(n.Machine().Cluster().ID),
		Digests: map[uint64]string{index: digest}, Recovered: recovered, Rand: w.random.IntN,
	}
	caughtUp := func() bool {
		time.Sleep(time.Second)
		s, err := archive.LoadShard(w.ctx, audit.Store, audit.Shard)
		if err != nil || len(s.Timelines) == 0 {
			return false
		}
		current := s.Timelines[0]
		if rival := s.Rival(); rival != nil && rival.Head.Generation != current.Head.Generation { // A recovery was undone.
			audit.Timeline = current.ID
		}
		return current.Whole() && current.End.Index >= index
	}
	if !w.await(serviceLimit, caughtUp) {
		w.violatef("no archive: it has not come to entry %d", index)
	} else if found, err := audit.Run(w.ctx); err != nil {
		w.violatef("a wrong archive: %v", err)
	} else {
		w.notef("the archive has the data: %v", found)
	}
}
