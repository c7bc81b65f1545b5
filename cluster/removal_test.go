package cluster_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// removalNoticedWithin is how long a removed node may take to end what its clients wait for, in virtual time.
const removalNoticedWithin = time.Second

func runRemoval(t *testing.T, test func(t testing.TB, s *simtest.Sim, leaving *simtest.Member)) {
	for name, choose := range map[string]func(*simtest.Sim) *simtest.Member{
		"a follower": follower, "the leader": (*simtest.Sim).WaitLeader,
	} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, 3, simtest.Options{Forward: true}, func(t testing.TB, s *simtest.Sim) {
				s.WaitConverged()
				s.Net.SetDelay(time.Millisecond, 10*time.Millisecond)
				test(t, s, choose(s))
			})
		})
	}
}

func TestWritesAtARemovedNodeAreAppliedOrRefused(t *testing.T) {
	runRemoval(t, func(t testing.TB, s *simtest.Sim, leaving *simtest.Member) {
		var clients sync.WaitGroup
		var applied atomic.Int64
		for range 8 {
			clients.Go(func() {
				w := leaving.Write("INCR", "k")
				for ; w.Outcome == command.Applied; w = leaving.Write("INCR", "k") {
					applied.Add(1)
				}
				if w.Outcome != command.Refused {
					t.Errorf("a write has ended as unknown: %v", w.Err)
				}
			})
			clients.Go(func() {
				for !leaving.Node().Removed() {
					_, _ = leaving.Read(simtest.Follower, "GET", "k")
					time.Sleep(time.Millisecond)
				}
			})
		}
		s.WaitFor("writes", time.Second, func() bool { return applied.Load() > 16 })
		s.Admin(op(cluster.OpRemove, leaving.ID))
		removed := time.Now()
		s.MustWrite("SET", "beyond its log", "v")
		clients.Wait()
		if waited := time.Since(removed); waited > removalNoticedWithin {
			t.Errorf("the clients have waited for %s of virtual time", waited)
		}
		if got, want := value(s, s.WaitLeader(), simtest.Strong), fmt.Sprint("$", applied.Load()); got != want {
			t.Errorf("the counter is %s after %s acknowledged writes", got, want)
		}
	})
}

func TestBlockedClientOfARemovedNodeLearnsThatItHasNoElement(t *testing.T) {
	runRemoval(t, func(t testing.TB, s *simtest.Sim, leaving *simtest.Member) {
		pop := leaving.ProposeBlocking("BLPOP", "jobs", "0")
		s.WaitFor("the wait", time.Second, func() bool { return cluster.IsBlocked(pop.Proposal()) })
		s.Admin(op(cluster.OpRemove, leaving.ID))
		s.MustWrite("RPUSH", "jobs", "job")
		if w := pop.Wait(); w.Outcome != command.Applied {
			t.Errorf("the wait has ended as %+v", w)
		}
		if w := s.MustWrite("LPOP", "jobs"); w.Replies[0] != "$job" {
			t.Errorf("the job is gone: %v", w.Replies)
		}
	})
}

// The node has stopped taking entries, so the leader cannot let it finish, just as a leader of 1.1.0 does not.
func TestCommittedWriteThatARemovedNodeLacksIsUnknownAtOnce(t *testing.T) {
	runCluster(t, 3, simtest.Options{Forward: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		leaving := follower(s)
		leaving.Node().StopTakingEntries()
		write := leaving.Propose(simtest.Call("INCR", "k"))
		s.WaitFor("the commit", time.Second, func() bool { return value(s, s.WaitLeader(), simtest.Strong) == "$1" })
		s.Admin(op(cluster.OpRemove, leaving.ID))
		if !write.CompletesWithin(removalNoticedWithin) {
			t.Error("the write still waits")
		}
		if w := write.Wait(); w.Outcome != command.Unknown || !strings.Contains(w.Err.Error(), "leader has applied it") {
			t.Errorf("the write has ended as %+v", w)
		}
	})
}
