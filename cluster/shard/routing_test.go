package shard_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// awaitRoutes waits until ok holds for the ShardInfo of one shard on every running node of another.
func awaitRoutes(in, of *simtest.Shard, what string, limit time.Duration, ok func(*slots.ShardInfo) bool) {
	in.T.Helper()
	in.WaitFor(what, limit, func() bool {
		return !slices.ContainsFunc(in.Up(), func(m *simtest.Member) bool {
			b := m.Manager().RoutingTable()
			return b == nil || b.Shard(of.ID) == nil || !ok(b.Shard(of.ID))
		})
	})
}

func awaitRouteToLeader(in, of *simtest.Shard, limit time.Duration) {
	in.T.Helper()
	of.WaitLeader()
	awaitRoutes(in, of, "the leader of "+of.Name, limit, func(p *slots.ShardInfo) bool {
		leader := of.Leader()
		return leader != nil && !p.Unreachable && p.Leader().RespAddr == leader.Self().RespAddr
	})
}

// pushLimit is far less than the period of the checks, so only a push can meet it.
const pushLimit = 100 * time.Millisecond

func TestRoutingTableFollowsChanges(t *testing.T) {
	simtest.RunShards(t, 1, simtest.Options{}, func(c *simtest.Shards) {
		s := c.Start(3, 3)
		a, b, cutOff := s[0], s[1], s[2]
		c.Cut(a, cutOff)
		c.Cut(b, cutOff)
		mustAdmin(a, c.NewMigration(a, b, slots.Range(0, 9)))
		awaitRoutes(a, b, "the new slots", 3*pushLimit, func(p *slots.ShardInfo) bool { return p.Owned == slots.Range(0, 9) })
		b.Leader().Crash()
		awaitRouteToLeader(a, b, pushLimit)

		awaitRoutes(a, cutOff, "the mark", 20*time.Second, func(p *slots.ShardInfo) bool { return p.Unreachable })
		for _, st := range followerOf(a).Manager().Status(context.Background()).Shards {
			if (st.Error != "") != (st.Shard == cutOff.ID) || len(st.Nodes) != 3 {
				t.Errorf("status: %+v", st)
			}
		}
		c.Net.Heal()
		awaitRouteToLeader(a, cutOff, 10*time.Second)
		awaitRouteToLeader(cutOff, b, 10*time.Second)
		a.Join("n4")
		awaitRouteToLeader(a, b, 2*time.Second)
		awaitRoutes(b, a, "the new member", time.Second, func(p *slots.ShardInfo) bool { return len(p.Nodes) == 4 })
	})
}

// Two shards that both move while everything is down find each other through a third, or else through the operator.
func TestShardsFindEachOtherAfterMoving(t *testing.T) {
	simtest.RunShards(t, 1, simtest.Options{}, func(c *simtest.Shards) {
		s := c.Start(3, 1)
		for moving := 2; moving <= 3; moving++ {
			for _, each := range s {
				each.CrashAll()
			}
			for i, each := range s {
				if i < moving {
					each.Member("n1").Move(fmt.Sprint(each.Name, moving))
				}
				each.Member("n1").Start()
			}
			if moving == len(s) {
				mustAdmin(s[2], addRequest(s[0]))
				mustAdmin(s[2], addRequest(s[1]))
			}
			awaitRouteToLeader(s[0], s[1], 10*time.Second)
			awaitRouteToLeader(s[1], s[0], 10*time.Second)
			time.Sleep(time.Second) // the routing tables are saved
		}
	})
}

// A shard that is put back from a copy writes ShardInfos with a lower term, and here with an earlier time too.
func TestInfoOfShardThatWentBack(t *testing.T) {
	simtest.RunShards(t, 1, simtest.Options{}, func(c *simtest.Shards) {
		s := c.Start(2, 1)
		a, b := s[0], s[1]
		image := b.CopyDisks()
		b.Member("n1").Clock.Set(time.Hour)
		for range 3 {
			b.Member("n1").Restart(time.Second)
			b.WaitLeader()
		}
		later, _, _ := b.Leader().Node().LeaderTerm()
		awaitRoutes(a, b, "the later term", time.Second, func(p *slots.ShardInfo) bool { return p.Term == later })
		b.Member("n1").Clock.Set(0)
		b.PutBack(image)
		b.Member("n1").Start()
		awaitRoutes(a, b, "the earlier term", 10*time.Second, func(p *slots.ShardInfo) bool { return p.Term < later })
	})
}

type countedPeers struct {
	cluster.Peers
	calls, bytes *atomic.Int64
}

func (p countedPeers) Go(to transport.Target, method byte, req []byte, deadline time.Time, done func([]byte, transport.Identity, error)) {
	p.calls.Add(1)
	p.bytes.Add(int64(len(req)))
	p.Peers.Go(to, method, req, deadline, done)
}

func TestIdleTrafficIsBounded(t *testing.T) {
	var calls, bytes atomic.Int64
	count := func(cfg *shard.Config) { cfg.Peers = countedPeers{cfg.Peers, &calls, &bytes} }
	simtest.RunShards(t, 1, simtest.Options{TuneShard: count}, func(c *simtest.Shards) {
		const seconds = 3
		shards := int64(testenv.Size(3, 12))
		first := c.NewShard(1)
		time.Sleep(seconds * time.Second)
		if calls.Load() != 0 {
			t.Errorf("a cluster without other shards made %d calls", calls.Load())
		}
		for range shards - 1 {
			mustAdmin(first, addRequest(c.NewShard(1)))
		}
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(4500 * time.Millisecond)))
		calls.Store(0)
		bytes.Store(0)
		time.Sleep(seconds * time.Second)
		if n := calls.Load(); n == 0 || n > min(8, shards)*shards*seconds || bytes.Load() > 300*n {
			t.Errorf("%d calls with %d bytes", n, bytes.Load())
		}
	})
}
