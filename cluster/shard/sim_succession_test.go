package shard_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// A node is recovered by mistake. The other shards stay with the original through everyone's elections, and accept the
// recovery once the original is gone.
func TestSimRecoveryWaitsForTheOriginalsEnd(t *testing.T) {
	eachSeed(t, "mistake", 2, func(t *testing.T, seed uint64) {
		simtest.RunShards(t, seed, simOptions(seed), func(c *simtest.Shards) {
			other, original := c.NewShard(3), c.NewShard(5)
			c.Admin(addFirstNode(original))
			c.Migrate(other, original, quarter(moving))
			time.Sleep(time.Second) // All members save the routing table.
			original.Members()[0].Crash()
			recovered := recoverBeside(c, original)
			survivor := recovered.Members()[0]
			survivor.Start()

			for _, elects := range []*simtest.Shard{original, other, original} {
				time.Sleep(c.Between(4*time.Second, 6*time.Second))
				elects.WaitLeader().Restart(2 * time.Second)
			}
			time.Sleep(5 * time.Second)
			// Without a leader for longer than a check's period, the search for one ends at the recovered node.
			original.CrashAll()
			time.Sleep(1200 * time.Millisecond)
			for _, m := range original.Members()[1:] {
				m.Start()
			}
			time.Sleep(5 * time.Second)
			if original.State().Fenced || !recovered.State().Fenced {
				t.Fatalf("fenced: the original %v, the recovered node %v", original.State().Fenced, recovered.State().Fenced)
			}
			awaitRouteToLeader(other, original, time.Second)

			original.PutBack(nil) // It is lost with all its disks.
			other.WaitFor("the recovery to be accepted", 30*time.Second, func() bool {
				return recovered.State().Owned == quarter(moving)
			})
			awaitRoutes(other, original, "the recovered node", time.Second, func(p *slots.ShardInfo) bool {
				return len(p.Nodes) == 1 && p.Nodes[0].RespAddr == survivor.Self().RespAddr
			})
		})
	})
}

// recoverBeside recovers a shard's first member, which must be down, while the others go on. It returns the recovered
// cluster, which has checkers of its own and is not started yet. Its only member has taken the first one's addresses.
func recoverBeside(c *simtest.Shards, original *simtest.Shard) *simtest.Shard {
	first := original.Members()[0]
	recovered := c.NewShard(1)
	recovered.CrashAll()
	recovered.ID = original.ID
	survivor := recovered.Members()[0]
	survivor.MoveTo(first.Self().RaftAddr, first.Self().RespAddr)
	recovered.Recover(simtest.Image{survivor: first.Disk().Copy()}, survivor)
	return recovered
}
