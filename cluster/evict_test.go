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

const (
	evictEntryBytes = 16 << 10
	evictInflight   = 2
	evictLimit      = fsm.MemoryBase + 256<<10
)

func limited(policy string) simtest.Options {
	p, _ := fsm.PolicyByName(policy)
	return simtest.Options{Tune: func(_ string, c *cluster.Config) {
		c.BatchBytesGoal, c.BatchInflight = evictEntryBytes, evictInflight
		c.Eviction = fsm.Eviction{Limit: evictLimit, Policy: p, Samples: 5}
	}}
}

// Pipelined writes exceed the limit by no more than the entries in flight, none is refused, and the next leader
// enforces the limit too.
//
//test:race
func TestEvictionUnderLoad(t *testing.T) {
	const (
		bursts, burst = 20, 50
		valueBytes    = 1000
		overshoot     = evictInflight * evictEntryBytes * 3 / 2 // a key takes more than its command
	)
	value := strings.Repeat("v", valueBytes)
	runCluster(t, 3, limited("allkeys-lru"), func(t testing.TB, s *simtest.Sim) {
		load := func(l *simtest.Member, name string) {
			for b := range bursts {
				var writes []*simtest.Pending
				for i := range burst {
					writes = append(writes, l.Propose(simtest.Call("SET", fmt.Sprint(name, b, ":", i), value)))
				}
				for _, w := range writes {
					if got := w.Wait(); got.Outcome != command.Applied || got.Replies[0] != "+OK" {
						t.Fatalf("%+v", got)
					}
					if used := l.Node().Machine().Memory(); used > evictLimit+overshoot {
						t.Fatalf("%d bytes are %d more than the limit", used, used-evictLimit)
					}
				}
			}
		}
		first := s.WaitLeader()
		load(first, "a")
		s.WaitConverged()
		evicted := first.Node().Machine().Counters().Evicted
		for _, m := range s.Members() {
			if got := m.Node().Machine().Counters().Evicted; got != evicted || got < bursts*burst/2 {
				t.Errorf("%s has evicted %d keys, the leader %d", m.ID, got, evicted)
			}
		}
		first.Crash()
		load(s.WaitOtherLeader(first), "b")
		s.WaitConverged()
	})
}

// Without eviction, writes that need memory fail until some is freed, including those that have already passed the
// server's check.
func TestOutOfMemory(t *testing.T) {
	runCluster(t, 3, limited("noeviction"), func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		half := strings.Repeat("v", 200<<10)
		s.MustWrite("SET", "a", half)
		if l.Node().OutOfMemory() {
			t.Error("refused below the limit")
		}
		s.MustWrite("SET", "b", half)
		for _, m := range s.Members() {
			if m.Node().OutOfMemory() != (m == l) {
				t.Errorf("%s: out of memory is %t", m.ID, m.Node().OutOfMemory())
			}
		}
		if got := l.Write("SET", "late", "v"); got.Outcome != command.Applied || got.Replies[0] != "-"+command.ErrOOM {
			t.Errorf("a write that had passed the gate: %+v", got)
		}
		s.MustWrite("DEL", "b")
		if l.Node().OutOfMemory() {
			t.Error("refused although there is room again")
		}
		s.MustWrite("SET", "late", "v")
		s.WaitConverged()

		lru, _ := fsm.PolicyByName("allkeys-lru")
		l.Node().SetEviction(fsm.Eviction{Limit: 1, Policy: lru, Samples: 5})
		if n := l.Node().Machine().Snapshot().Keys(); n != 0 || !l.Node().OutOfMemory() {
			t.Errorf("%d keys are left of a limit that none would be too many for", n)
		}
	})
}

// After the limit is lowered, writes go on beside the eviction. However much they add, the data shrink.
func TestWritesGoOnWhileEvicting(t *testing.T) {
	const keys, keysPerWrite = 20_000, 1000
	for _, valueBytes := range []int{1, 100 << 10} {
		t.Run(fmt.Sprint(valueBytes, " bytes"), func(t *testing.T) {
			opts := simtest.Options{Tune: func(_ string, c *cluster.Config) {
				c.WriteTimeout = func() time.Duration { return 500 * time.Millisecond }
			}}
			runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
				for i := 0; i < keys; i += keysPerWrite {
					words := []string{"MSET"}
					for j := range keysPerWrite {
						words = append(words, fmt.Sprint(i+j), "v")
					}
					s.MustWrite(words...)
				}
				s.Net.SetDelay(20*time.Millisecond, 21*time.Millisecond)
				l := s.WaitLeader()
				m := l.Node().Machine()
				before, limit := m.Memory(), fsm.MemoryBase+(m.Memory()-fsm.MemoryBase)/4
				random, _ := fsm.PolicyByName("allkeys-random")
				go l.Node().SetEviction(fsm.Eviction{Limit: limit, Policy: random, Samples: 5})
				writes := 0
				for end := time.Now().Add(time.Minute); m.Memory() > limit+2*int64(valueBytes); writes++ {
					got := l.Write("SETRANGE", fmt.Sprint("new", writes), fmt.Sprint(valueBytes), "v")
					if got.Outcome != command.Applied || got.Replies[0][0] != ':' {
						t.Fatalf("%+v", got)
					}
					if used := m.Memory(); used > before+3*int64(valueBytes)+1000 || time.Now().After(end) {
						t.Fatalf("%d bytes after %d writes; it began with %d, and the limit is %d", used, writes, before, limit)
					}
				}
				if writes < 5 {
					t.Errorf("only %d writes during the eviction", writes)
				}
				s.WaitConverged()
			})
		})
	}
}

// A follower may apply a DEL long before the leader, which decides whether the follower's next write has room.
func TestForwardedWriteGetsTheRoomOfAnEarlierDelete(t *testing.T) {
	o := simtest.Options{Forward: true, Tune: func(_ string, c *cluster.Config) {
		c.BatchInflight, c.Eviction = 8, fsm.Eviction{Limit: evictLimit}
	}}
	runCluster(t, 3, o, func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		leader.SlowApplier(500 * time.Millisecond)
		for round := range 30 {
			follower := s.Members()[round%3]
			if follower == leader {
				continue
			}
			s.MustWrite("SET", "large", strings.Repeat("v", evictLimit))
			s.WaitConverged()
			leader.Propose(simtest.Call("DEL", "none")) // The leader's applier stalls behind its own write.
			time.Sleep(20 * time.Millisecond)
			removal := follower.Propose(simtest.Call("DEL", "large"))
			for !removal.CompletesWithin(10 * time.Millisecond) {
				_, _ = follower.Read(simtest.Follower, "EXISTS", "large") // The leader then tells of the commit.
			}
			if got := follower.Write("SET", "k", "v"); got.Outcome != command.Applied || got.Replies[0] != "+OK" {
				t.Fatalf("%+v", got)
			}
		}
	})
}
