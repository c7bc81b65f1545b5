package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

const smallEntryBytes = 64 << 10

func entriesOf64K(id string, c *cluster.Config) {
	smallLogs(id, c)
	c.EntryBytesMax, c.BatchBytesGoal = smallEntryBytes, smallEntryBytes/2
}

// spanning returns a value that takes about the given number of entries, and whose parts all differ.
func spanning(entries int) string {
	var b strings.Builder
	for i := 0; b.Len() < entries*smallEntryBytes; i++ {
		fmt.Fprintf(&b, "%1000d", i)
	}
	return b.String()
}

func TestWriteSpansEntries(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: entriesOf64K, Forward: true}, func(t testing.TB, s *simtest.Sim) {
		for _, m := range s.Members() {
			want := m.ID + spanning(5)
			w := m.Propose(simtest.Call("SET", "k", want), simtest.Call("STRLEN", "k")).Wait()
			if w.Err != nil || !strings.Contains(fmt.Sprint(w.Replies), fmt.Sprint(len(want))) {
				t.Fatalf("%s: %v %.100v", m.ID, w.Err, w.Replies)
			}
			if value(s, s.WaitLeader(), simtest.Strong) != "$"+want {
				t.Errorf("the value written at %s differs", m.ID)
			}
		}
		s.WaitConverged()
	})
}

// The parts are replicated state: they survive the leader, and reach a node that gets them in a snapshot.
func TestStagedWriteOutlivesItsLeader(t *testing.T) {
	opts := simtest.Options{Tune: entriesOf64K, Forward: true, DiskDelay: 10 * time.Millisecond}
	runCluster(t, 5, opts, func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		client, absent := restOf(s, leader)[0], restOf(s, leader)[1]
		absent.Crash()
		fill(s, "key", 150)
		want, from := spanning(100), leader.Node().Machine().Index()
		pending := client.Propose(simtest.Call("SET", "k", want))
		s.WaitFor("some parts", time.Minute, func() bool { return leader.Node().Machine().Index() > from+10 })
		for _, m := range s.Up() {
			_ = m.Node().Snapshot()
		}
		if got, _ := leader.Read(simtest.Strong, "EXISTS", "k"); got[0] != ":0" {
			t.Fatal("the write is over too early")
		}
		leader.Crash()
		absent.Start()
		if w := pending.Wait(); w.Err != nil {
			t.Fatal(w.Err)
		}
		s.WaitConverged()
		if value(s, absent, simtest.Follower) != "$"+want {
			t.Error("the value differs")
		}
	})
}

func TestInterruptedStagingIsRefused(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: entriesOf64K, DiskDelay: 10 * time.Millisecond}, func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		from := leader.Node().Machine().Index()
		pending := leader.Propose(simtest.Call("SET", "large", spanning(100)))
		s.WaitFor("some parts", time.Minute, func() bool { return leader.Node().Machine().Index() > from+10 })
		isolate(s, leader)
		if w := pending.Wait(); w.Outcome != command.Refused {
			t.Fatalf("%v: %v", w.Outcome, w.Err)
		}
		time.Sleep(2 * time.Minute)
		s.Net.Heal()
		waitWrite(s)
		s.WaitConverged()
		var snapshot strings.Builder
		if _, err := leader.Node().Machine().Snapshot().WriteTo(&snapshot); err != nil || snapshot.Len() > smallEntryBytes {
			t.Errorf("the parts are still there: %d bytes, %v", snapshot.Len(), err)
		}
	})
}

func TestStagingKeepsToTheBudget(t *testing.T) {
	limited := func(id string, c *cluster.Config) {
		entriesOf64K(id, c)
		c.MemoryLimit = 16 << 20
	}
	runCluster(t, 3, simtest.Options{Tune: limited}, func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		peak := leader.Node().Machine().Budget().Peak
		w := leader.Write("SET", "k", spanning(int(peak/2/smallEntryBytes)))
		if w.Outcome != command.Refused || w.Err.Error() != command.ErrOOM {
			t.Errorf("%v: %v", w.Outcome, w.Err)
		}
		s.MustWrite("SET", "k", spanning(3))
	})
}

func TestLongDeleteWorksWhenMemoryIsFull(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: entriesOf64K, Forward: true}, func(t testing.TB, s *simtest.Sim) {
		for _, m := range s.Members() {
			s.MustWrite("SET", m.ID, "v")
		}
		for _, m := range s.Members() {
			m.Node().SetEviction(fsm.Eviction{Limit: 1})
		}
		for _, m := range s.Members() {
			if w := m.Write("SET", "k", spanning(3)); w.Outcome != command.Refused || w.Err.Error() != command.ErrOOM {
				t.Errorf("SET at %s: %v: %v", m.ID, w.Outcome, w.Err)
			}
			w := m.Propose(simtest.Call("SET", "k", "v"), simtest.Call("DEL", spanning(3), m.ID)).Wait()
			if w.Err != nil || fmt.Sprint(w.Replies) != "[-"+command.ErrOOM+" :1]" {
				t.Errorf("SET and DEL at %s: %v, %v", m.ID, w.Replies, w.Err)
			}
		}
		s.WaitConverged()
	})
}
