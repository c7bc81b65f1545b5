package cluster_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Each member in turn is short of memory, while links fail and leaders crash. Growth must be refused for just as long.
//
//test:race
func TestChaosOfFragmentedHeaps(t *testing.T) {
	const limit = 400 << 20
	seeds := chaosSeeds()
	for _, seed := range seeds[:testenv.Size(1, len(seeds))] {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			var short atomic.Value // the id of that member
			policy, _ := fsm.PolicyByName("allkeys-lru")
			tune := func(id string, c *cluster.Config) {
				c.MemoryLimit = limit
				c.EntryBytesMax, c.BatchBytesGoal = smallEntryBytes, smallEntryBytes/2
				c.Eviction = fsm.Eviction{Limit: limit / 4, Policy: policy, Samples: 5}
				c.SetFragmented(func() heaproom.Fragmentation {
					if short.Load() != id {
						return heaproom.Fragmentation{}
					}
					return heaproom.Fragmentation{Holes: limit / 2, Limit: limit, Short: true}
				})
			}
			simtest.RunSeed(t, seed, simtest.Options{Tune: tune}, func(s *simtest.Sim) {
				s.Start(3)
				expect := func(want string, args ...string) {
					if got := s.MustWrite(args...).Replies[0]; !strings.HasPrefix(got, want) {
						t.Errorf("%.40q got %q while %q is short, want %q", args, got, short.Load(), want)
					}
				}
				expect(":8000001", "SETRANGE", "ballast", "8000000", "x") // The data must exceed the lowest ceiling.
				for _, m := range s.Members() {
					expect("+OK", "SET", "k", "v")
					expect("+OK", "MSET", "in parts", "v", "job", strings.Repeat("v", 1000))
					short.Store(m.ID)
					disturb(s)
					expect("-OOM", "SET", "more", "v")
					expect(":1", "DEL", "k")
					expect(":1", "DEL", spanning(3), "in parts")
					expect(":", "EVAL", "redis.call('DEL', 'job') return redis.call('INCR', 'removed')", "0")
					short.Store("")
					disturb(s)
				}
				expect(":1", "DEL", "ballast", "more")
				s.WaitConverged()
			})
		})
	}
}

// disturb returns when the cluster has been whole for some time after faults of its links and a crash of its leader.
func disturb(s *simtest.Sim) {
	s.InjectFaults(10*time.Second, simtest.LinkFaults)
	leader := s.WaitLeader()
	leader.Crash()
	leader.Start()
	time.Sleep(10 * time.Second)
}
