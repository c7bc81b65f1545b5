package shard_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// rewind is a way in which shards lose the end of their logs.
type rewind struct {
	source, target bool
	// putBack puts all disks back from a copy. Otherwise the shard is recovered from one survivor.
	putBack bool
}

// Shards that go back to any point of a move end with one owner for each slot.
func TestSimRewind(t *testing.T) {
	eachPoint(t, "recover-source", rewind{source: true}.run, cutPoint{"synced", true})
	eachPoint(t, "recover-target", rewind{target: true}.run)
	eachPoint(t, "recover-both", rewind{source: true, target: true}.run)
	eachPoint(t, "put-back-source", rewind{source: true, putBack: true}.run)
	eachPoint(t, "put-back-target", rewind{target: true, putBack: true}.run)
	eachPoint(t, "put-back-both", rewind{source: true, target: true, putBack: true}.run)
}

func (r rewind) run(s *scene, p cutPoint) {
	checkFeed := func() {}
	if !r.putBack { // Shards that are put back may never notice it, and then neither can a feed.
		checkFeed = s.startFeed()
	}
	s.feedLags.Store(s.Rand(2) == 0)
	before := s.startWorkload(moving, 3, s.NewHistory())
	accepted := s.migrateUntil(p)
	images := r.copyDisks(s)
	accepted()
	time.Sleep(s.Between(0, []time.Duration{20 * time.Millisecond, time.Second}[s.Rand(2)]))
	for each := range images {
		each.CrashAll()
	}
	before.end()
	// Writes are lost only with the log that has the last copy of them.
	safeAtTarget := !r.target && s.ownerOf(moving) == s.target
	safeAtSource := !r.source && s.ownerOf(moving) == s.source
	for each, image := range images {
		if r.putBack {
			each.PutBack(image)
		} else {
			each.Recover(image, each.Members()[s.Rand(3)])
		}
	}
	if s.Rand(2) == 0 { // The two run for a while before they meet.
		s.Cut(s.source, s.target)
		s.source.HealAll()
		s.target.HealAll()
		time.Sleep(s.Between(0, 4*time.Second))
	}
	if r.putBack { // Such a shard may serve slots that are not its own until it hears from the others.
		s.heal()
		time.Sleep(3 * time.Second)
		s.WaitSettled()
	}
	after := s.startWorkload(moving, 3, s.history)
	s.heal()
	s.feedLags.Store(false)
	if !r.putBack {
		s.repeatFeedCreate()
	}
	if safeAtTarget || safeAtSource {
		before.check()
	}
	var lost []int
	if !s.source.State().Lost.Union(s.target.State().Lost).Empty() {
		lost = append(lost, moving)
		if !r.target || safeAtSource || slices.Index(protocolSteps, p.step) > slices.Index(protocolSteps, "last-batch") {
			s.Violation("slots are reported as lost, though a shard had their keys")
		}
	}
	s.moveAgain()
	after.check()
	s.fixture.check(lost...)
	checkFeed()
}

// copyDisks copies the disks of the shards that will go back. The copies of two shards are from different moments.
func (r rewind) copyDisks(s *scene) map[*simtest.Shard]simtest.Image {
	images := map[*simtest.Shard]simtest.Image{}
	for each, chosen := range map[*simtest.Shard]bool{s.source: r.source, s.target: r.target} {
		if chosen {
			time.Sleep(time.Duration(len(images)) * s.Between(0, 50*time.Millisecond))
			images[each] = each.CopyDisks()
		}
	}
	return images
}

// moveAgain shows that the slots can still move, whichever shard has them.
func (s *scene) moveAgain() {
	s.T.Helper()
	from, to := s.ownerOf(moving), s.target
	if from == to {
		to = s.source
	}
	s.Migrate(from, to, quarter(moving))
}

// A backup from before a move, restored at any point of it, neither changes an owner nor leaves keys in two shards.
func TestSimRestore(t *testing.T) {
	testenv.FullOnly(t, "TestSimRewind")
	eachPoint(t, "source", func(s *scene, p cutPoint) { s.restoreAt(p, s.source) })
	eachPoint(t, "target", func(s *scene, p cutPoint) { s.restoreAt(p, s.target) })
}

func (s *scene) restoreAt(p cutPoint, on *simtest.Shard) {
	node, cl, newer := on.WaitLeader().Node(), newSlotClient(s.Shards), quarterTags[moving]+"newer"
	checkFeed := s.startFeed()
	var backup bytes.Buffer
	writeErr := node.WriteBackup(&backup)
	cl.must(0, "SET", newer, "v")
	before := s.startWorkload(moving, 2, s.NewHistory())
	accepted := s.migrateUntil(p)
	on.WaitFor("the shard to accept a restore", time.Minute, func() bool {
		_, err := node.Restore(fsm.RestoreStep{Op: fsm.RestoreBegin, ID: 1, Bytes: int64(backup.Len())}, nil)
		return err == nil && node.Restoring().ID == 1
	})
	replaced := s.ownerOf(moving) == on // A shard's slots must not change during a restore.
	_, partErr := node.Restore(fsm.RestoreStep{Op: fsm.RestorePart, ID: 1}, backup.Bytes())
	time.Sleep(s.Between(0, 100*time.Millisecond))
	_, endErr := node.Restore(fsm.RestoreStep{Op: fsm.RestoreEnd, ID: 1}, nil)
	if err := errors.Join(writeErr, partErr, endErr); err != nil || node.Restoring().Restored != 1 {
		s.T.Fatalf("the restore failed: %v", err)
	}
	after := s.startWorkload(moving, 2, s.history)
	accepted()
	s.WaitSettled()
	s.wantPhase(slots.Done)
	s.moveAgain()
	after.check()
	if gone := cl.must(0, "GET", newer)[0] == "_"; gone != replaced {
		s.T.Errorf("the owner was restored: %v; the key that is newer than the backup is gone: %v", replaced, gone)
	}
	if replaced && on == s.target { // Its backup has no keys of these slots.
		s.fixture.check(moving)
	} else {
		s.fixture.check()
	}
	before.end()
	checkFeed()
}
