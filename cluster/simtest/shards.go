package simtest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Shards is a cluster of several shards under virtual time.
type Shards struct {
	T testing.TB
	// Net carries the calls between shards, and knows members by Member.Host. Each shard has another network for its
	// own traffic, so a leader that has lost its followers may still talk to other shards.
	Net *Network

	// world has no members. It provides Net, the trace and the random numbers that belong to no shard.
	world *Sim

	mu       sync.Mutex // guards the fields below and each Shard.replay
	shards   []*Shard
	watchers []*stepWatcher
}

// Shard is one Raft cluster of Shards. Members are called n1, n2 and so on in every shard.
type Shard struct {
	*Sim
	// Name is "a" for the first shard, then "b" and so on. ID is its id in the protocol.
	Name, ID string

	all    *Shards
	replay slotReplay
}

// RunShards runs f on a cluster that has no shards yet, in its own bubble, and shuts it down afterwards.
func RunShards(t *testing.T, seed uint64, opts Options, f func(c *Shards)) {
	t.Helper()
	runBubble(t, seed, opts, "shards", func(t *testing.T) {
		world := newSim(t, seed, opts, newTrace())
		c := &Shards{T: t, Net: world.Net, world: world}
		defer c.close()
		f(c)
	})
}

func (c *Shards) close() {
	c.OnClose(func() {
		for _, s := range c.All() {
			s.stop()
		}
	})
	c.world.close()
}

// These methods are like those of Sim.
func (c *Shards) OnClose(f func())                     { c.world.OnClose(f) }
func (c *Shards) Violation(format string, args ...any) { c.world.Violation(format, args...) }
func (c *Shards) Violations() []string                 { return c.world.Violations() }
func (c *Shards) Rand(n int) int                       { return c.world.Rand(n) }
func (c *Shards) Between(least, most time.Duration) time.Duration {
	return c.world.Between(least, most)
}
func (c *Shards) NewHistory() *History { return c.world.NewHistory() }

// Start creates a cluster of n shards with the given number of voters each. The first shard owns all slots.
func (c *Shards) Start(n, voters int) []*Shard {
	c.T.Helper()
	c.NewShard(voters)
	for range n - 1 {
		c.Admin(slots.Request{Action: slots.ActionAdd, RaftAddr: c.NewShard(voters).randomMember().Self().RaftAddr})
	}
	c.WaitSettled()
	return c.All()
}

// NewShard starts a Raft cluster that is ready to be added with slots.ActionAdd.
func (c *Shards) NewShard(voters int) *Shard {
	c.T.Helper()
	s := &Shard{Name: string(rune('a' + len(c.All()))), all: c, replay: newReplay(0)}
	s.Sim = newSim(c.T, c.world.entropy(), c.world.opts, &trace{s.Name + ": ", c.world.trace.eventLog})
	s.shard = s
	s.checker.beforeWrite = func() { s.checkApplied(); c.replayLogs() }
	s.checker.onEntry = s.entryAppended
	store(&c.mu, &c.shards, append(c.All(), s))
	s.Start(voters)
	s.ID = slots.ShardID(s.WaitLeader().Disk().ClusterID())
	return s
}

// All returns the shards in the order of their creation, including those that were removed or never added. Any
// goroutine may call it.
func (c *Shards) All() []*Shard { return slices.Clone(load(&c.mu, &c.shards)) }

// Active returns the shards that belong to the cluster. Any goroutine may call it.
func (c *Shards) Active() []*Shard {
	all := c.All()
	first := all[0]
	return slices.DeleteFunc(all, func(s *Shard) bool {
		if state := s.State(); state != nil {
			return state.Removed
		}
		return s != first
	})
}

func (c *Shards) randomShard() *Shard {
	active := c.Active()
	return active[c.Rand(len(active))]
}

// Admin sends a request to random members until one accepts it, and fails the test after adminTimeout.
func (c *Shards) Admin(req slots.Request) {
	c.T.Helper()
	if err := c.TryAdmin(req, adminTimeout); err != nil {
		c.T.Fatalf("%s: %v\n%s", req.Action, err, c.describe())
	}
}

// TryAdmin is like Admin, but returns the last error after timeout. Any goroutine may call it.
func (c *Shards) TryAdmin(req slots.Request, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for {
		err := ErrDown
		if p := c.randomShard().randomMember().process(); p != nil {
			err = p.manager.Admin(ctx, req)
			if p.killed() {
				err = ErrDown
			}
		}
		if err == nil || sleep(100*time.Millisecond, nil, ctx.Done()) != nil {
			return err
		}
	}
}

// NewMigration returns a request to move slots, with a new id. Any goroutine may call it.
func (c *Shards) NewMigration(from, to *Shard, set slots.Set) slots.Request {
	id := fmt.Sprintf("%040x", c.world.entropy())
	return slots.Request{Action: slots.ActionMigrate, Migration: id, Source: from.ID, Shard: to.ID, Slots: set}
}

// Migrate moves slots and waits until the cluster has settled.
func (c *Shards) Migrate(from, to *Shard, set slots.Set) {
	c.T.Helper()
	req := c.NewMigration(from, to, set)
	c.Admin(req)
	c.WaitSettled()
	if m := to.Migration(req.Migration); m.Phase != slots.Done {
		c.T.Fatalf("the migration did not succeed: %+v", m)
	}
}

// Migration returns the committed state of a migration to this shard, or the zero value.
func (s *Shard) Migration(id string) slots.Migration {
	if state := s.State(); state != nil {
		for i := range state.Migrations {
			if state.Migrations[i].ID == id {
				return state.Migrations[i]
			}
		}
	}
	return slots.Migration{}
}
