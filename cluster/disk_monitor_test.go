package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/defaults"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	spaceLow      = defaults.DiskReserve - 1     // below the reserve
	spaceCritical = defaults.DiskReserve/2 - 1   // below the floor
	spaceEnough   = defaults.DiskReserve * 5 / 4 // enough to resume
	observeTime   = 10 * time.Second
)

// refusing reports whether a node refuses writes for lack of space.
func refusing(m *simtest.Member) bool { return errors.Is(m.Node().WriteError(), cluster.ErrDiskFull) }

// A leader low on space refuses writes and transfers to a node with space. It may lead again once it has space.
func TestLeaderLowOnDisk(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "k", "1")
		l, other := s.WaitLeader(), follower(s)
		other.Disk().SetFree(spaceLow) // must not be chosen
		s.WaitFor("the leader to know", 2*time.Second, func() bool { return memberStatus(l, other.ID).DiskLow })
		time.Sleep(2 * time.Second) // longer than the leader's polling period
		l.Disk().SetFree(spaceLow)
		s.WaitFor("the leader to refuse writes", time.Second, func() bool { return refusing(l) })
		next := s.WaitOtherLeader(l)
		if next == other {
			t.Errorf("leadership went to %s, which has no room either", next.ID)
		}
		if refusing(next) {
			t.Errorf("the new leader refuses writes: %v", next.Node().WriteError())
		}
		s.MustWrite("SET", "k", "2")
		if l.Fatal() != nil || other.Fatal() != nil {
			t.Errorf("stopped: %v, %v", l.Fatal(), other.Fatal())
		}
		l.Disk().SetFree(spaceEnough - 1)
		time.Sleep(time.Second)
		if !refusing(l) {
			t.Error("it goes on before there is enough room")
		}
		l.Disk().SetFree(spaceEnough)
		other.Disk().SetFree(0)
		s.WaitFor("the node to take writes again", time.Second, func() bool { return !refusing(l) })
		if err := l.Node().AcquireLeadership(within(s, 5*time.Second)); err != nil {
			t.Error(err)
		}
		s.MustWrite("SET", "k", "3")
		s.WaitConverged()
	})
}

// If no node has space, the leader stays, refuses writes, serves reads and later resumes by itself.
func TestAllLowOnDisk(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "k", "1")
		l := s.WaitLeader()
		for _, m := range s.Members() {
			m.Disk().SetFree(spaceCritical)
		}
		s.WaitFor("the leader to refuse writes", time.Second, func() bool { return refusing(l) })
		time.Sleep(observeTime)
		if s.WaitLeader() != l {
			t.Error("leadership moved, and to a node without room")
		}
		if got, err := l.Read(simtest.Strong, "GET", "k"); err != nil || got[0] != "$1" {
			t.Errorf("GET k: %v, %v", got, err)
		}
		for _, m := range s.Members() {
			m.Disk().SetFree(spaceEnough)
		}
		s.WaitFor("the leader to take writes again", 3*time.Second, func() bool { return !refusing(l) })
		s.MustWrite("SET", "k", "2")
		s.WaitConverged()
	})
}

// While all disks are low, a script may still delete. One that begins by adding data fails and changes nothing.
func TestScriptsWhileLowOnDisk(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "old", "1")
		l := s.WaitLeader()
		for _, m := range s.Members() {
			m.Disk().SetFree(spaceLow)
		}
		s.WaitFor("the leader to refuse writes", time.Second, func() bool { return refusing(l) })
		s.WaitFor("the leader to admit scripts", observeTime, func() bool { return l.Write("EVAL", "return 1", "0").Err == nil })
		got := s.MustWrite("EVAL", "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[2])", "2", "new", "old")
		if !strings.HasPrefix(got.Replies[0], "-OOM ") {
			t.Errorf("a script that adds a key got %q", got.Replies)
		}
		for key, want := range map[string]string{"new": ":0", "old": ":1"} {
			if got := s.MustWrite("EVAL", "return redis.call('DEL', KEYS[1])", "1", key); got.Replies[0] != want {
				t.Errorf("a script that deletes %s got %q, want %s", key, got.Replies, want)
			}
		}
	})
}

// A leader with space refuses writes that no quorum could store.
func TestMajorityLowOnDisk(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "k", "1")
		l := s.WaitLeader()
		for i, m := range restOf(s, l) {
			m.Disk().SetFree(spaceLow)
			if i == 0 {
				time.Sleep(observeTime)
				if refusing(l) {
					t.Errorf("one of three is short, and the leader refuses: %v", l.Node().WriteError())
				}
			}
		}
		s.WaitFor("the leader to refuse writes", 3*time.Second, func() bool { return refusing(l) })
		for _, m := range s.Members() {
			m.Disk().SetFree(0)
		}
		s.WaitFor("the leader to take writes again", 3*time.Second, func() bool { return !refusing(l) })
		s.MustWrite("SET", "k", "2")
		s.WaitConverged()
	})
}

// A follower with a full disk rejects entries but stays up, and catches up from a snapshot once it has space.
func TestFullFollower(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "before", 10)
		s.WaitConverged()
		l, m := s.WaitLeader(), follower(s)
		m.Disk().SetFree(spaceCritical)
		s.WaitFor("the node to notice", time.Second, func() bool { return refusing(m) })
		at := m.Node().Status().LastIndex
		fill(s, "meanwhile", 400)
		testenv.Must(t, l.Node().Snapshot())
		fill(s, "after", 10)
		if st := m.Node().Status(); st.LastIndex > at || st.State != "follower" || m.Fatal() != nil {
			t.Errorf("a node without room is %s at %d, after %d: %v", st.State, st.LastIndex, at, m.Fatal())
		}
		m.Disk().SetFree(0)
		s.WaitFor("the node to catch up", 3*time.Second, func() bool {
			return m.Node().Status().AppliedIndex >= l.Node().Status().CommitIndex
		})
		s.WaitConverged()
	})
}

// On small disks, snapshots compact the log in time for endless overwrites. If the data outgrow the disks, DEL and
// FLUSHALL still work.
func TestSmallDisks(t *testing.T) {
	const disk, value = 8 << 20, 32 << 10
	set := func(s *simtest.Sim, i int) simtest.Write {
		return s.WaitLeader().Write("SET", fmt.Sprint("k", i), strings.Repeat("v", value))
	}
	runCluster(t, 3, simtest.Options{DiskBytes: disk}, func(t testing.TB, s *simtest.Sim) {
		for i := range 4 * disk / value {
			if w := set(s, i%32); w.Outcome != command.Applied {
				t.Fatalf("after %d bytes on disks of %d: %v %v", i*value, disk, w.Outcome, w.Err)
			}
		}
		for i := 0; ; i++ {
			if w := set(s, i); w.Outcome == command.Refused && errors.Is(w.Err, cluster.ErrDiskFull) {
				break
			} else if w.Outcome != command.Applied || i == disk/value {
				t.Fatalf("value %d on disks with room for %d: %v %v", i, disk/value, w.Outcome, w.Err)
			}
		}
		if w := s.WaitLeader().Write("DEL", "k0"); w.Outcome != command.Applied || w.Replies[0] != ":1" {
			t.Errorf("DEL on full disks: %+v", w)
		}
		if w := s.WaitLeader().Write("FLUSHALL"); w.Outcome != command.Applied {
			t.Errorf("FLUSHALL on full disks: %+v", w)
		}
		s.WaitFor("writes to be taken again", 5*time.Second, func() bool { return set(s, 0).Outcome == command.Applied })
		for _, m := range s.Members() {
			if m.Fatal() != nil {
				t.Errorf("%s met the end of its disk: %v", m.ID, m.Fatal())
			}
		}
		s.WaitConverged()
	})
}

// While memory grows faster than the log, a snapshot seems to free nothing. It must be tried before writes are refused.
func TestSmallDisksWithDataThatShrinkOnDisk(t *testing.T) {
	const disk, value = 2 << 20, 16 << 10
	runCluster(t, 3, simtest.Options{DiskBytes: disk}, func(t testing.TB, s *simtest.Sim) {
		for i := range 2 * disk / value {
			if i%(disk/value) == 0 { // before the first snapshot, and after it
				s.MustWrite("SETRANGE", fmt.Sprint("zeros", i), fmt.Sprint(disk), "x")
			}
			if w := s.WaitLeader().Write("SET", "k", strings.Repeat("v", value)); w.Outcome != command.Applied {
				t.Fatalf("after %d bytes on disks of %d: %v %v", i*value, disk, w.Outcome, w.Err)
			}
		}
		s.WaitConverged()
	})
}

// A restarted follower whose log leaves no space for the leader's snapshot compacts that log itself.
func TestRestartWithFullLog(t *testing.T) {
	const disk, value, keys = 8 << 20, 32 << 10, 32 // the data take 1 MiB, and then 2
	runCluster(t, 3, simtest.Options{DiskBytes: disk}, func(t testing.TB, s *simtest.Sim) {
		set := func(bytes, keys int) {
			for i := range bytes / value {
				s.MustWrite("SET", fmt.Sprint("k", i%keys), strings.Repeat("v", value))
			}
		}
		set(disk/3, keys)
		time.Sleep(2 * time.Second)
		m := follower(s)
		if at := m.Node().Status().SnapshotIndex; at != 0 {
			t.Fatalf("there is a snapshot at %d: the log is not long", at)
		}
		m.Crash()
		set(disk, 2*keys)
		m.Disk().Occupy(disk * 13 / 32)
		m.Start()
		s.WaitConverged()
	})
}

// memberStatus returns one node's view of another.
func memberStatus(of *simtest.Member, id string) cluster.MemberStatus {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	st := of.Node().ClusterStatus(ctx)
	m, _ := st.Member(id)
	return m
}

// Entries that would fill a follower's disk before its next check are declined too.
func TestBurstAtNearlyFullFollower(t *testing.T) {
	const diskBytes = 8 << 20
	runCluster(t, 3, simtest.Options{DiskBytes: diskBytes}, func(t testing.TB, s *simtest.Sim) {
		f := follower(s)
		f.Disk().Occupy(diskBytes - 600<<10) // just above the floor
		s.WaitFor("the follower to notice", time.Second, func() bool { return refusing(f) })
		s.MustWrite("SET", "k", strings.Repeat("v", 700<<10))
		time.Sleep(time.Second)
		testenv.Must(t, f.Fatal())
		f.Disk().Occupy(0)
		s.WaitConverged()
	})
}
