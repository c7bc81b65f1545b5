package storage

import (
	"errors"
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The power fails before each sync and each change of a name, and after each call. The node must then start with all
// that it had acknowledged. See powerRun for what is tried.
func TestPowerCutAtEveryStep(t *testing.T) {
	t.Parallel()
	for name, life := range map[string]func(*powerRun){
		"creating and voting":      createAndVote,
		"appending and truncating": appendAndTruncate,
		"snapshots and compacting": snapshotAndCompact,
		"receiving a snapshot":     receiveSnapshots,
		"recovering":               recoverCluster,
		"starting over":            startOver,
	} {
		for _, kind := range testenv.Size([]string{LogWAL}, kinds) {
			runInBubble(t, kind+"/"+name, func(t *testing.T) { life(newPowerRun(t, kind)) })
		}
	}
	runInBubble(t, "wal/deferring syncs", func(t *testing.T) { deferSyncs(newPowerRun(t, LogWAL)) })
	runInBubble(t, "boltdb/the first entry", func(t *testing.T) {
		r := newPowerRun(t, LogBoltDB)
		r.begin(0)
		r.append(1, 1, 1)
	})
}

func createAndVote(r *powerRun) {
	r.step("creating the directory", r.open)
	r.step("joining", func() error { return r.dir.SetClusterID("old") })
	r.setTerm(1)
	r.vote(1, "n2")
	r.setTerm(2)
	r.vote(2, "n3")
}

func appendAndTruncate(r *powerRun) {
	r.begin(0)
	r.append(1, 1, 1)
	r.append(2, 3, 1)
	r.append(4, 9, 1) // This fills the first segment.
	r.append(10, 11, 1)
	r.syncAll("the periodic sync", r.dir.log.syncTick)
	r.setTerm(2)
	r.deleteRange(11, 11)
	r.deleteRange(6, 10)
	r.append(6, 6, 2)
	r.syncAll("stopping", r.close)
}

func snapshotAndCompact(r *powerRun) {
	r.begin(12)
	// Some tools leave out empty folders when they copy a directory.
	testenv.Must(r.t, errors.Join(r.close(), os.Remove(r.opts.Path+"/"+snapshotsName)))
	r.step("starting", r.open)
	r.snapshot(10, 1)
	r.deleteRange(1, 10)
	r.prepare(func() { snapshot(r.t, r.dir, 11, 1, entry(11, 1).Data) })
	r.snapshot(12, 1) // This removes the first.
}

// receiveSnapshots follows Raft, which stores the leader's snapshot and then empties the log.
func receiveSnapshots(r *powerRun) {
	r.begin(2)
	r.snapshot(20, 1)
	r.deleteRange(1, 2)
	r.append(21, 22, 1)
	if !testing.Short() {
		r.setTerm(2)
		r.snapshot(22, 2) // It contradicts the last entry.
		r.deleteRange(21, 22)
		r.append(23, 23, 2)
	}
}

func recoverCluster(r *powerRun) {
	r.begin(2)
	r.step("recovering", func() error { return r.dir.Recover("new", 2, []*raft.Log{entry(3, 2), entry(4, 2)}) })
}

func startOver(r *powerRun) {
	r.begin(2)
	r.step("setting the data aside", func() error { return errors.Join(r.close(), Quarantine(r.opts.Path), r.open()) })
	former := r.dir.Former(formerName)
	r.step("keeping the former data", func() (err error) {
		former, err = former.Keep("instance", "a reason")
		return err
	})
	r.step("deleting the former data", func() error { return former.Delete() })
}

// deferSyncs may lose the entries since the last sync, and nothing else.
func deferSyncs(r *powerRun) {
	r.begin(1)
	r.setFsync(FsyncEverySec)
	r.append(2, 2, 1)
	r.append(3, 3, 1)
	r.append(4, 9, 1) // This fills the first segment.
	r.append(10, 10, 1)
	r.syncAll("the periodic sync", r.dir.log.syncTick)
	r.append(11, 11, 1)
	r.setFsync(FsyncAlways)
	r.setFsync(FsyncNo)
	r.append(12, 12, 1)
	if !testing.Short() {
		r.snapshot(12, 1)
		r.append(13, 14, 1)
		r.deleteRange(14, 14)
		r.deleteRange(1, 12)
		r.append(14, 14, 1)
	}
	r.syncAll("stopping", r.close)
}
