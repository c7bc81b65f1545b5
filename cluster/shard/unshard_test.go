package shard_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

var unshard = slots.Request{Action: slots.ActionUnshard}

// staysPlain waits until no node of s is a shard, and checks that this lasts while other shards are calling.
func staysPlain(s *simtest.Shard) {
	s.T.Helper()
	plain := func() bool {
		return !slices.ContainsFunc(s.Up(), func(m *simtest.Member) bool {
			return m.Node().Machine().FormerSlots() == nil || m.Manager().RoutingTable() != nil
		})
	}
	s.WaitFor("a plain cluster", 20*time.Second, plain)
	for range 30 {
		time.Sleep(100 * time.Millisecond)
		if !plain() {
			s.T.Fatalf("the cluster is a shard again: %+v", s.State())
		}
	}
	s.MustWrite("MSET", "a", "1", "b", "2")
	if got, err := s.WaitLeader().Read(simtest.Strong, "MGET", "a", "b"); !slices.Equal(got, []string{"*2", "$1", "$2"}) {
		s.T.Errorf("MGET: %q, %v", got, err)
	}
}

// awaitShard returns as soon as a cluster has become a shard.
func awaitShard(s *simtest.Shard) {
	for s.State() == nil {
		time.Sleep(100 * time.Microsecond)
	}
}

func TestSimFailedFirstAdd(t *testing.T) {
	for name, fault := range map[string]func(c *simtest.Shards, a, b *simtest.Shard){
		"the new shard dies": func(_ *simtest.Shards, a, b *simtest.Shard) { awaitShard(a); b.CrashAll() },
		"all nodes die":      func(_ *simtest.Shards, a, b *simtest.Shard) { awaitShard(a); a.CrashAll(); b.CrashAll() },
		"cut after the join": func(c *simtest.Shards, a, b *simtest.Shard) { awaitShard(b); c.Cut(a, b) },
	} {
		eachSeed(t, name, 1, func(t *testing.T, seed uint64) {
			opts := simOptions(seed)
			opts.Supervised = false
			simtest.RunShards(t, seed, opts, func(c *simtest.Shards) {
				a, b := c.NewShard(3), c.NewShard(3)
				fixture := writeFixture(c)
				added := make(chan error)
				go func() { added <- adminOnce(a, addRequest(b)) }()
				fault(c, a, b)
				if err := <-added; err == nil {
					t.Fatal("the addition succeeded")
				}
				// If the scheduler has stalled the fault, a has recorded b, and the repeated command finishes the work.
				state := a.State()
				recorded := state != nil && len(state.Peers) > 0
				c.HealAll()
				if !recorded {
					staysPlain(a)
				}
				mustAdmin(a, addRequest(b))
				c.Migrate(a, b, quarter(moving))
				fixture.check()
			})
		})
	}
}

func TestSimUnshard(t *testing.T) {
	eachSeed(t, "seed", 1, func(t *testing.T, seed uint64) {
		simtest.RunShards(t, seed, simOptions(seed), func(c *simtest.Shards) {
			s := c.Start(3, 1)
			a, removed, forgotten := s[0], s[1], s[2]
			fixture := writeFixture(c)
			c.Migrate(a, removed, quarter(moving))
			c.Migrate(removed, a, quarter(moving))
			mustRefuse(a, unshard, "must be removed first")
			mustAdmin(a, slots.Request{Action: slots.ActionRemove, Shard: removed.ID})
			c.Cut(a, forgotten)
			c.Cut(removed, forgotten)
			mustAdmin(a, slots.Request{Action: slots.ActionForget, Shard: forgotten.ID})
			time.Sleep(time.Second)
			if a.State() == nil {
				t.Fatal("the shards ended unasked")
			}
			mustAdmin(a, unshard)
			mustAdmin(a, unshard)
			mustRefuse(a, addRequest(removed), "was removed")
			a.CrashAll()
			c.HealAll()
			staysPlain(a)
			forgotten.WaitFor("the forgotten shard to find out", 10*time.Second, func() bool { return forgotten.State().Removed })

			// A copy of the plain cluster must not keep the slots that it has given away since.
			image, next := a.CopyDisks(), c.NewShard(1)
			mustAdmin(a, addRequest(next))
			c.Migrate(a, next, quarter(moving))
			a.CrashAll()
			a.PutBack(image)
			c.HealAll()
			a.WaitFor("the copy to find out", 20*time.Second, func() bool { return a.State() != nil })
			c.WaitSettled()
			if next.State().Owned != quarter(moving) {
				t.Errorf("the new shard owns %s", next.State().Owned)
			}
			fixture.check()
		})
	})
}
