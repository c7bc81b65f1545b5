package nodesim

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

// newArchiveDir makes the folder of an archive. Its path gets into the members' records, and so decides how well a base
// compresses, and when the next one is due. A run that must repeat has a process of its own. It names the folder
// through its working directory, which gives the same path in every run.
func (w *world) newArchiveDir() string {
	const workingDir = "/proc/self/cwd"
	path := w.newVolume().path
	if _, err := os.Stat(workingDir); err != nil || !replay.Active {
		return path
	}
	w.must(os.Chdir(w.root))
	return filepath.Join(workingDir, filepath.Base(path))
}

// beginArchived forms the cluster as the guide's file does, with an archive in a folder that all machines share.
func (w *world) beginArchived() {
	w.archiveDir = w.newArchiveDir()
	w.beginAlike(w.addPlainShard(), composeSettings)
}

// shortRetention lets an archive delete objects during and between the moves of a scenario.
const shortRetention = 4 * time.Second

// beginExpiring is beginArchived with a short retention.
func (w *world) beginExpiring() {
	w.archiveDir = w.newArchiveDir()
	s := w.addPlainShard()
	w.set("archive-retention", shortRetention.String(), s.main...)
	w.beginAlike(s, composeSettings)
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
	frozen := w.archiveDir + "-frozen"
	audit := archivetest.Audit{
		Store: objstore.NewFolder(frozen), Shard: slots.ShardID(n.Machine().Cluster().ID),
		Digests: map[uint64]string{index: digest}, Recovered: recovered, Rand: w.random.IntN,
	}
	var current *archive.Timeline
	caughtUp := func() bool {
		time.Sleep(time.Second)
		if archivetest.Freeze(w.ctx, w.archiveDir, frozen) != nil {
			return false
		}
		s, err := archive.LoadShard(w.ctx, audit.Store, audit.Shard)
		if err != nil || len(s.Timelines) == 0 {
			return false
		}
		current = s.Timelines[0]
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
		w.checkRetention(lead, current)
	}
}

// checkRetention watches a timeline until its oldest moment has gone, and requires that no moment goes too early.
func (w *world) checkRetention(lead *machine, was *archive.Timeline) {
	w.mu.Lock()
	expires := lead.settings["archive-retention"] != ""
	w.mu.Unlock()
	n := w.nodeOf(lead)
	if !expires || n == nil {
		return
	}
	moments := []archive.Point{was.End}
	w.await(serviceLimit, func() bool {
		time.Sleep(time.Second)
		s, err := archive.LoadShard(w.ctx, objstore.NewFolder(w.archiveDir), was.Shard)
		w.must(err)
		now := s.TimelineOf(was.Head)
		moments = append(moments, now.End)
		for _, moment := range moments {
			if n.LogTime()-moment.Time <= shortRetention.Milliseconds() && !reaches(now, moment) {
				w.violatef("a wrong archive: %s is within the retention, but it has only %v", moment, now.Ranges)
				return true
			}
		}
		if reaches(now, was.Ranges[0].From) {
			return false
		}
		w.notef("the archive has deleted only what has expired, and has %v", now.Ranges)
		return true
	})
}

func reaches(t *archive.Timeline, p archive.Point) bool {
	return slices.ContainsFunc(t.Ranges, func(r archive.Range) bool { return r.From.Index <= p.Index && p.Index <= r.To.Index })
}
