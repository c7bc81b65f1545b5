package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// conflictScenario reproduces hashicorp/raft #697: a deposed leader's log has a conflicting tail that extends beyond
// the snapshot that it is about to receive.
type conflictScenario struct {
	cut   func()                               // cuts the old leader off
	tail  func(i int)                          // begins a write there
	next  func()                               // waits for another leader
	write func(i int)                          // writes there
	snap  func()                               // takes a snapshot on every other node
	heal  func()                               // reconnects the old leader
	ends  func() (old uint64, snapshot uint64) // where the old leader's log and the others' snapshot end
}

func (c conflictScenario) play(s *simtest.Sim) {
	s.T.Helper()
	c.cut()
	for i := range 40 {
		c.tail(i)
		time.Sleep(time.Millisecond)
	}
	c.next()
	for i := range 5 {
		c.write(i)
	}
	c.snap()
	if old, snapshot := c.ends(); old <= snapshot {
		s.T.Fatalf("the old leader's log ends at %d, the snapshot at %d: no conflict beyond it", old, snapshot)
	}
	c.heal()
}

// A follower whose conflicting tail extends beyond an installed snapshot never catches up.
//
//test:workaround
func TestWorkaround697(t *testing.T) {
	withAndWithout(t, without697, with697)
}

func without697(t *testing.T) {
	simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
		all := s.StartBare(simtest.BareConfig{Tune: func(c *raft.Config) { c.TrailingLogs = 1 }}, 3, 0)
		old := bareLeader(s, all)
		rest := others(all, old)
		mustApply(s, old, "before")
		var l *simtest.Bare
		conflictScenario{
			cut: func() {
				for _, b := range rest {
					s.Net.Cut(old.ID, b.ID)
				}
			},
			tail:  func(i int) { old.ApplyAsync(fmt.Sprint("tail", i)) },
			next:  func() { l = bareLeader(s, rest) },
			write: func(i int) { mustApply(s, l, fmt.Sprint("after", i)) },
			snap: func() {
				for _, b := range rest {
					s.WaitFor("everything applied", time.Second, func() bool { return b.Has("after4") })
					testenv.Must(s.T, b.Wait(b.Raft.Snapshot(), time.Second))
				}
			},
			ends: func() (uint64, uint64) { last, _ := old.Disk().Log().LastIndex(); return last, l.SnapshotIndex() },
			heal: s.Net.Heal,
		}.play(s)
		before := s.Counts().Installs
		time.Sleep(testenv.Size(15*time.Second, time.Minute))
		installs := s.Counts().Installs - before
		if old.Raft.LastIndex() == l.Raft.LastIndex() && old.Raft.CommitIndex() == l.Raft.CommitIndex() {
			s.T.Error("the follower has caught up: the bug did not reproduce")
		}
		s.T.Logf("%d snapshots were installed; the follower is at %d of %d",
			installs, old.Raft.CommitIndex(), l.Raft.CommitIndex())
	})
}

func with697(t *testing.T) {
	tune := func(id string, c *cluster.Config) {
		smallLogs(id, c)
		c.TrailingLogs = 1
	}
	opts := simtest.Options{Tune: tune, Supervised: true}
	runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
		fill(s, "before", 5)
		s.WaitConverged()
		old := s.WaitLeader()
		rest := restOf(s, old)
		var l *simtest.Member
		conflictScenario{
			cut:   func() { isolate(s, old) },
			tail:  func(int) { old.Node().Raft().Apply(tick(), 0) },
			next:  func() { l = s.WaitOtherLeader(old) },
			write: func(i int) { s.MustWrite("SET", fmt.Sprint("after", i), "v") },
			snap: func() {
				for _, m := range rest {
					s.WaitFor("everything applied", time.Second, func() bool {
						return m.Node().Machine().Index() == l.Node().Machine().Index()
					})
					testenv.Must(t, m.Node().Snapshot())
				}
			},
			ends: func() (uint64, uint64) {
				last, _ := old.Disk().Log().LastIndex()
				return last, l.Node().Status().SnapshotIndex
			},
			heal: s.Net.Heal,
		}.play(s)
		time.Sleep(10 * time.Second)
		s.WaitConverged()
		s.MustWrite("SET", "late", "v")
		s.WaitConverged()
		t.Logf("the node ended by itself: %v", old.Fatal())
	})
}

// Once a follower has entries after an installed snapshot, Raft no longer knows the snapshot's last entry.
//
//test:workaround
func TestWorkaroundEntryBeforeTheLog(t *testing.T) {
	withAndWithout(t, withoutEntryBeforeTheLog, TestFirstEntryAfterASnapshotIsReplaced)
}

func withoutEntryBeforeTheLog(t *testing.T) {
	simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
		all := s.StartBare(simtest.BareConfig{Tune: func(c *raft.Config) { c.TrailingLogs = 0 }}, 3, 0)
		l := bareLeader(s, all)
		f := others(all, l)[0]
		f.Crash()
		mustApply(s, l, "before")
		testenv.Must(s.T, l.Wait(l.Raft.Snapshot(), time.Second))
		time.Sleep(30 * time.Second) // Messages that were made before the snapshot time out.
		f.Start()
		mustApply(s, l, "after")
		s.WaitFor("the follower to catch up", time.Minute, func() bool { return f.Has("after") })
		if l.SendCommit(f, l.SnapshotIndex(), l.Raft.CurrentTerm(), 0) {
			s.T.Error("the message was accepted: the bug did not reproduce")
		}
	})
}

// The new leader's entries can be attached only to the snapshot.
func TestFirstEntryAfterASnapshotIsReplaced(t *testing.T) {
	tune := func(id string, c *cluster.Config) {
		smallLogs(id, c)
		c.TrailingLogs = 1
	}
	runCluster(t, 5, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		old, f := s.WaitLeader(), follower(s)
		isolate(s, f)
		fill(s, "before", 20)
		time.Sleep(30 * time.Second) // The leader gives up the messages that were lost.
		testenv.Must(t, old.Node().Snapshot())
		snapshot := old.Node().Status().SnapshotIndex
		s.Net.Heal()
		s.WaitConverged()

		for _, m := range others(s.Members(), old, f) {
			s.Net.Partition([]string{old.ID, f.ID}, []string{m.ID})
		}
		old.Node().Raft().Apply(tick(), 0)
		s.WaitOtherLeader(old)
		first, _ := f.Disk().Log().FirstIndex()
		if commit := old.Node().Raft().CommitIndex(); first != snapshot+1 || commit != snapshot {
			t.Fatalf("the snapshot ends at %d, the log begins at %d, and %d is committed", snapshot, first, commit)
		}
		s.Net.Heal()
		s.MustWrite("SET", "after", "v")
		s.WaitConverged()
	})
}

// tick is a log entry that changes nothing but the time.
func tick() []byte { return fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryTick}) }
