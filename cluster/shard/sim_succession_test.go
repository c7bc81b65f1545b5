package shard_test

import (
	"context"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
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
			recovered := recoverBeside(c, original, 0)
			survivor := survivorOf(recovered)
			survivor.Start()

			for _, elects := range []*simtest.Shard{original, other, original} {
				time.Sleep(c.Between(4*time.Second, 6*time.Second))
				elects.WaitLeader().Restart(2 * time.Second)
			}
			time.Sleep(5 * time.Second)
			// Without a leader for longer than a check's period, the search for one ends at the recovered node.
			original.CrashAll()
			outage, cancel := context.WithTimeout(context.Background(), 1200*time.Millisecond)
			defer cancel()
			for _, s := range other.WaitLeader().Manager().Status(outage).Shards {
				if s.Shard == original.ID && s.Error == "" {
					t.Errorf("the recovered node answers for the original: %+v", s)
				}
			}
			<-outage.Done()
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

// Two nodes of a lost shard are recovered, and the one that starts first takes over. The other must not displace it,
// whichever has the later time. An ordinary fence still passes.
func TestSimRivalRecoveryDisplacesNothing(t *testing.T) {
	eachSeed(t, "rival", 2, func(t *testing.T, seed uint64) {
		simtest.RunShards(t, seed, simOptions(seed), func(c *simtest.Shards) {
			other, original := c.NewShard(3), c.NewShard(3)
			c.Admin(addFirstNode(original))
			c.Migrate(other, original, quarter(moving))
			time.Sleep(time.Second) // All members save the routing table.
			original.CrashAll()
			both := []*simtest.Shard{recoverBeside(c, original, 0), recoverBeside(c, original, 1)}
			original.PutBack(nil) // It is lost with all its disks.
			chosen, rival := both[seed%2], both[1-seed%2]
			serves := func() bool {
				s := chosen.State()
				return s != nil && s.Recovery != 0 && s.Owned == quarter(moving)
			}
			survivorOf(chosen).Start()
			other.WaitFor("the recovery to be accepted", 30*time.Second, serves)
			time.Sleep(2 * time.Second)

			survivorOf(rival).Start()
			for range 100 {
				time.Sleep(100 * time.Millisecond)
				if !serves() {
					t.Fatal("the rival has displaced the shard")
				}
				awaitRoutes(other, original, "the shard and not its rival", time.Millisecond, func(p *slots.ShardInfo) bool {
					return p.Nodes[0].RespAddr == survivorOf(chosen).Self().RespAddr
				})
			}
			testenv.Must(t, chosen.WaitLeader().Node().ApplySlots(slots.Step{Op: slots.OpFence}, nil))
			other.WaitFor("an ordinary fence to pass", 2*time.Second, serves)
			if !rival.State().Fenced {
				t.Error("the rival serves")
			}
		})
	})
}

// recoverBeside recovers a member of a shard, which must be down, while the others go on. It returns the recovered
// cluster, which has checkers of its own and is not started yet. Its last member has taken that one's addresses.
func recoverBeside(c *simtest.Shards, original *simtest.Shard, member int) *simtest.Shard {
	first := original.Members()[member]
	recovered := c.NewShard(member + 1) // The survivor needs the name that is on its disk.
	recovered.CrashAll()
	recovered.ID = original.ID
	survivor := survivorOf(recovered)
	survivor.MoveTo(first.Self().RaftAddr, first.Self().RespAddr)
	recovered.Recover(simtest.Image{survivor: first.Disk().Copy()}, survivor)
	return recovered
}

func survivorOf(recovered *simtest.Shard) *simtest.Member {
	members := recovered.Members()
	return members[len(members)-1]
}
