package shard_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Another cluster answers at the address of a shard's leader, until the shard is back.
func TestSimOtherClusterAtAShardsAddress(t *testing.T) {
	eachSeed(t, "foreign", 1, func(t *testing.T, seed uint64) {
		simtest.RunShards(t, seed, simOptions(seed), func(c *simtest.Shards) {
			first, lost := c.NewShard(2), c.NewShard(1)
			c.Admin(addFirstNode(lost))
			c.Migrate(first, lost, quarter(moving))
			gone, stranger := lost.WaitLeader(), c.NewShard(1).WaitLeader()
			gone.Crash()
			stranger.Crash()
			stranger.MoveTo(gone.Self().RaftAddr, gone.Self().RespAddr)
			stranger.Start()
			time.Sleep(2 * time.Second) // A check comes within a second, and the probes follow it.
			for _, m := range first.Members() {
				if p := m.Manager().RoutingTable().Shard(lost.ID); p.Leader() != nil || len(p.Foreign) != 1 {
					t.Errorf("%s sends clients to the other cluster: %+v", m.ID, p)
				}
			}
			st := first.WaitLeader().Manager().Status(context.Background())
			if !slices.ContainsFunc(st.Shards, func(s slots.ShardStatus) bool { return len(s.Foreign) == 1 }) {
				t.Errorf("the status does not tell: %+v", st)
			}
			stranger.Crash()
			gone.Start()
			c.WaitSettled()
		})
	})
}

func TestSimShardThatStartsAsksTheOthers(t *testing.T) {
	eachSeed(t, "start", 1, func(t *testing.T, seed uint64) {
		simtest.RunShards(t, seed, simOptions(seed), func(c *simtest.Shards) {
			all := c.Start(2, 1)
			first, second := all[0].WaitLeader(), all[1].WaitLeader()
			time.Sleep(3 * time.Second) // The routing tables are saved.
			serves := func() bool {
				table := second.Manager().RoutingTable()
				return table != nil && !table.Starting
			}

			second.Restart(0)
			all[1].WaitFor("the shard to serve once the other one has answered", time.Second, serves)

			first.Crash()
			second.Restart(0)
			all[1].WaitFor("the shard to serve without the other one", 5*time.Second, serves)

			second.Crash()
			first.Start()
			c.Admin(slots.Request{Action: slots.ActionForget, Shard: all[1].ID})
			c.Cut(all[0], all[1])
			second.Start()
			all[1].WaitLeader()
			time.Sleep(100 * time.Millisecond)
			if table := second.Manager().RoutingTable(); table == nil || !table.Starting {
				t.Error("the removed shard serves before the other one could answer")
			}
			c.Net.Heal()
			all[1].WaitFor("the shard to learn of its removal", time.Minute, func() bool { return all[1].State().Removed })
		})
	})
}
