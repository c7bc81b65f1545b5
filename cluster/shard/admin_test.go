package shard_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// followerOf returns a follower, or the only node.
func followerOf(s *simtest.Shard) *simtest.Member {
	up := s.Up()
	return up[max(0, slices.IndexFunc(up, func(m *simtest.Member) bool { return m != s.Leader() }))]
}

func addRequest(s *simtest.Shard) slots.Request {
	return slots.Request{Action: slots.ActionAdd, RaftAddr: followerOf(s).Self().RaftAddr}
}

// adminOnce makes a single call, unlike simtest.Shards.Admin.
func adminOnce(at *simtest.Shard, req slots.Request) error {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	return followerOf(at).Manager().Admin(ctx, req)
}

func mustAdmin(at *simtest.Shard, req slots.Request) {
	at.T.Helper()
	if err := adminOnce(at, req); err != nil {
		at.T.Fatalf("%s: %v", req.Action, err)
	}
}

func mustRefuse(at *simtest.Shard, req slots.Request, why string) {
	at.T.Helper()
	if err := adminOnce(at, req); err == nil || errors.Is(err, shard.ErrTryAgain) || !strings.Contains(err.Error(), why) {
		at.T.Errorf("%s: got %v, want a refusal with %q", req.Action, err, why)
	}
}

func TestRefusedAddChangesNothing(t *testing.T) {
	tune := func(*cluster.Config) {}
	simtest.RunShards(t, 1, simtest.Options{Tune: func(_ string, c *cluster.Config) { tune(c) }}, func(c *simtest.Shards) {
		foreign := c.Start(2, 1)[1]
		a, full := c.NewShard(1), c.NewShard(1)
		full.MustWrite("SET", "k", "v")
		mustRefuse(a, addRequest(a), "very cluster")
		mustRefuse(a, addRequest(full), "has keys")
		mustRefuse(a, addRequest(foreign), "another cluster")
		mustRefuse(a, slots.Request{Action: slots.ActionAdd}, "must be host:port")
		mustRefuse(a, slots.Request{Action: slots.ActionFence, Shard: a.ID}, "no other shards")
		tune = func(c *cluster.Config) { c.Databases = 2 }
		other := c.NewShard(1)
		mustRefuse(a, addRequest(other), "databases")
		mustRefuse(other, addRequest(a), "databases")
		for _, s := range c.All()[2:] {
			st := s.Leader().Manager().Status(context.Background())
			if st.Cluster != "" || st.Self != s.ID || st.Shards[0].Owned != slots.All() || s.Leader().Manager().RoutingTable() != nil {
				t.Errorf("%s has become a shard: %+v", s.Name, st)
			}
		}
	})
}

func TestAdminRidesOutElections(t *testing.T) {
	simtest.RunShards(t, 1, simtest.Options{}, func(c *simtest.Shards) {
		a, b := c.NewShard(3), c.NewShard(3)
		time.Sleep(time.Second) // the last promotion is committed
		a.Leader().Crash()
		b.Leader().Crash()
		move := c.NewMigration(a, b, slots.Range(0, 9))
		for range 2 {
			mustAdmin(a, addRequest(b))
			mustAdmin(a, move)
		}
		c.HealAll()
		c.WaitSettled()
		b.Leader().Crash()
		for _, st := range followerOf(a).Manager().Status(context.Background()).Shards {
			if st.Error != "" || st.Busy || st.Shard == b.ID && (st.Owned != move.Slots || len(st.Migrations) != 1) {
				t.Errorf("status: %+v", st)
			}
		}
		move.Slots.Add(10)
		mustRefuse(a, move, "another migration")
		move.Action = slots.ActionCancel
		mustRefuse(a, move, "moved already")
		move.Shard = "x"
		mustRefuse(a, move, "no shard")
	})
}

func TestRemoveAndForget(t *testing.T) {
	simtest.RunShards(t, 1, simtest.Options{}, func(c *simtest.Shards) {
		s := c.Start(3, 1)
		a, leaving, dying := s[0], s[1], s[2]
		mustRefuse(leaving, slots.Request{Action: slots.ActionRemove, Shard: a.ID}, "still owns")
		remove := slots.Request{Action: slots.ActionRemove, Shard: leaving.ID}
		c.Cut(leaving, a)
		c.Cut(leaving, dying)
		if err := adminOnce(leaving, remove); !errors.Is(err, shard.ErrTryAgain) {
			t.Errorf("a removal that nobody has recorded: %v", err)
		}
		c.Net.Heal()
		mustAdmin(leaving, remove)
		mustRefuse(a, addRequest(leaving), "was removed")
		leaving.CrashAll()
		mustAdmin(a, remove)

		forget := slots.Request{Action: slots.ActionForget, Shard: dying.ID}
		mustRefuse(a, forget, "still answers")
		dying.CrashAll()
		mustAdmin(a, forget)
		mustAdmin(a, forget)
		if st := a.Leader().Manager().Status(context.Background()); len(st.Shards) != 1 || st.Shards[0].Owned != slots.All() {
			t.Errorf("status: %+v", st)
		}
		dying.Member("n1").Start()
		dying.WaitFor("the forgotten shard to find out", 10*time.Second, func() bool { return dying.State().Removed })
	})
}

// One follower that cannot dial the other cluster is enough, on either side, since it may come to lead.
func TestAddChecksBothWays(t *testing.T) {
	simtest.RunShards(t, 1, simtest.Options{}, func(c *simtest.Shards) {
		a, b := c.NewShard(2), c.NewShard(2)
		for _, pair := range [][2]*simtest.Shard{{a, b}, {b, a}} {
			c.Net.CutOneWay(followerOf(pair[0]).Host(), followerOf(pair[1]).Host())
			req := slots.Request{Action: slots.ActionAdd, RaftAddr: b.Leader().Self().RaftAddr}
			if err := adminOnce(a, req); err == nil || !strings.Contains(err.Error(), "cannot reach the peer port") {
				c.T.Errorf("got %v", err)
			}
			c.Net.Heal()
		}
		mustAdmin(a, slots.Request{Action: slots.ActionCheckAdd, RaftAddr: addRequest(b).RaftAddr})
		if a.State() != nil || b.State() != nil {
			c.T.Error("a cluster has become a shard")
		}
		mustAdmin(a, addRequest(b))
	})
}
