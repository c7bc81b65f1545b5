package simtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

const settleLimit, settlePoll = 2 * time.Minute, 50 * time.Millisecond

// WaitSettled waits until no migration or fence is left, every slot has one owner, no running member holds a key of a
// slot that its shard does not own, and all routing tables are correct. Clients may keep writing.
func (c *Shards) WaitSettled() {
	c.T.Helper()
	for end := time.Now().Add(settleLimit); ; time.Sleep(settlePoll) {
		err := c.checkSettled()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			events := c.world.trace.window(SinceStart(end)-settleLimit, SinceStart(end))
			c.T.Fatalf("the shards do not settle: %v\n%s%s", err, c.describe(), events)
		}
	}
}

func (c *Shards) checkSettled() error {
	active := c.Active()
	var owned slots.Set
	for _, s := range active {
		switch state := s.State(); {
		case state == nil && len(active) == 1:
			return nil
		case state == nil || len(openWork(state)) > 0 || len(state.Others()) != len(active)-1:
			return fmt.Errorf("shard %s is busy", s.Name)
		case owned.Overlaps(state.Owned):
			return fmt.Errorf("slots %s have two owners", owned.Intersect(state.Owned))
		default:
			owned = owned.Union(state.Owned)
		}
	}
	if owned != slots.All() {
		return fmt.Errorf("slots %s have no owner", slots.All().Minus(owned))
	}
	for _, s := range active {
		for _, m := range s.Members() {
			if p := m.process(); p != nil && !p.node.Removed() {
				if err := p.checkSettled(active); err != nil {
					return fmt.Errorf("%s: %w", m.Host(), err)
				}
			}
		}
	}
	return nil
}

func (p *process) checkSettled(active []*Shard) error {
	table := p.manager.RoutingTable()
	if table == nil || len(table.Shards) != len(active) {
		return fmt.Errorf("its routing table does not have %d infos", len(active))
	}
	routes := map[string]slots.Set{}
	for i, set := range table.Routes() {
		routes[table.Shards[i].Shard] = set
	}
	for _, s := range active {
		info, leader := table.Shard(s.ID), s.Leader()
		if info == nil || routes[s.ID] != s.State().Owned {
			return fmt.Errorf("its routing table routes slots %q to shard %s", routes[s.ID], s.Name)
		}
		if named := info.Leader(); info.Unreachable || leader == nil || named == nil || named.RespAddr != leader.Self().RespAddr {
			return fmt.Errorf("its routing table does not name the leader of shard %s: %+v", s.Name, *info)
		}
	}
	var stray error
	state := p.m.sim.shard.State()
	p.node.Machine().ForEachKey(func(k fsm.KeyInfo) { // This includes hidden keys, and does not rely on the index by slot.
		if !state.Owns(slots.Of([]byte(k.Key))) {
			stray = fmt.Errorf("it holds the key %q of another shard", k.Key)
		}
	})
	return stray
}

// openWork lists what a shard has yet to finish.
func openWork(s *slots.State) (work []string) {
	add := func(open bool, format string, args ...any) {
		if open {
			work = append(work, fmt.Sprintf(format, args...))
		}
	}
	add(!s.Joined, "joining")
	add(s.Fenced, "fenced, waiting for %.4s", s.WaitingFor())
	add(len(s.Releases) > 0, "released %s", s.Releasing())
	add(!s.Garbage.Empty(), "garbage %s", s.Garbage)
	if im := s.Import; im != nil {
		add(true, "import of %s at batch %d", im.Slots, im.Last.Seq)
	}
	for _, id := range s.Others() {
		add(s.Peers[id].Fenced, "%.4s is fenced", id)
	}
	for i := range s.Migrations {
		m := &s.Migrations[i]
		add(!m.Phase.Ended(), "%s from %.4s %s %q", &m.Slots, m.Source, m.Phase, m.Error)
	}
	return work
}

func describeState(s *slots.State) string {
	if s == nil {
		return "not a shard"
	}
	text := fmt.Sprintf("%.4s at %x.%d, epoch %d, owns %q", s.Shard, s.Incarnation, s.Version, s.Epoch, s.Owned)
	if s.Removed {
		text += ", removed"
	}
	return strings.Join(append([]string{text}, openWork(s)...), "; ")
}

func (c *Shards) describe() (text string) {
	for _, s := range c.All() {
		text += fmt.Sprintf("shard %s: %s\n", s.Name, describeState(s.State()))
		if s.Leader() == nil {
			text += s.describe()
		} else if table := s.Leader().process().manager.RoutingTable(); table != nil {
			for _, p := range table.Shards {
				text += fmt.Sprintf("  its info of %.4s (unreachable: %v):", p.Shard, p.Unreachable)
				for _, n := range p.Nodes {
					text += " " + n.Name + "@" + n.RaftAddr
				}
				text += "\n"
			}
		}
	}
	return text
}

// Reconnect does what the manual tells an operator to do if two shards have lost each other because all addresses of
// both have changed, or if the addition of a shard was interrupted. It leaves other pairs alone, and returns how many
// it has reconnected.
func (c *Shards) Reconnect() (pairs int) {
	c.T.Helper()
	active := c.Active()
	for i, a := range active {
		for _, b := range active[:i] {
			if !a.joinWasInterrupted() && (!a.hasLost(b) || !b.hasLost(a)) {
				continue
			}
			pairs++
			a.WaitFor("two shards to be reconnected", time.Minute, func() bool {
				req := slots.Request{Action: slots.ActionAdd, RaftAddr: a.WaitLeader().Self().RaftAddr}
				return b.WaitLeader().process().manager.Admin(c.T.Context(), req) == nil
			})
		}
	}
	return pairs
}

// joinWasInterrupted reports whether s has logged its join, but has not learned the address of any other shard.
func (s *Shard) joinWasInterrupted() bool {
	table := s.WaitLeader().process().manager.RoutingTable()
	return table != nil && len(table.Shards) == 1 && !s.State().Joined
}

// hasLost reports whether the leader of s has a ShardInfo of another shard in which no address is right.
func (s *Shard) hasLost(other *Shard) bool {
	table := s.WaitLeader().process().manager.RoutingTable()
	return table != nil && slices.ContainsFunc(table.Shards, func(p *slots.ShardInfo) bool {
		return p.Shard == other.ID && !slices.ContainsFunc(p.Nodes, func(n slots.Node) bool {
			return slices.ContainsFunc(other.Members(), func(m *Member) bool { return m.ID == n.Name && m.Self().RaftAddr == n.RaftAddr })
		})
	})
}
