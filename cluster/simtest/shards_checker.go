package simtest

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Nodes apply entries in batches, lag and restart, so their states cannot show that no slot ever has two owners. The
// checker therefore applies each shard's committed log to a state machine of its own, one entry at a time. It catches
// up on all shards before any disk changes. So it misses no entry, and sees a step before any step that it has caused.

// slotReplay is the checker's copy of a shard.
type slotReplay struct {
	machine *fsm.Machine
	// trustedFrom is the index from which the claims of a shard that went back in time count again.
	trustedFrom uint64
	expiries    *expiryLog // is a pointer so that Shard is comparable
}

// expiryLog has the events "expired" and "hexpired" of a shard's log.
type expiryLog struct {
	seen []expiry
	// former has those that were seen when the shard went back in time.
	former []expiry
}

type expiry struct {
	index uint64
	key   string
}

// skipTo takes over the events of the entries that a snapshot stands for, because those are not applied again.
func (l *expiryLog) skipTo(index uint64) {
	l.seen = slices.DeleteFunc(slices.Clone(l.former), func(e expiry) bool { return e.index > index })
}

func newReplay(trustedFrom uint64) slotReplay {
	r := slotReplay{fsm.New(), trustedFrom, new(expiryLog)}
	r.machine.OnEvents(command.EventExpired|command.EventHash, func(index uint64, events []command.Event) {
		for _, e := range events {
			if e.Name == "expired" || e.Name == "hexpired" {
				r.expiries.seen = append(r.expiries.seen, expiry{index, e.Key})
			}
		}
	})
	return r
}

// Expiries returns how often the logs of all shards have announced the expiry of a key or of its fields. ok is false
// if a shard has noticed that it went back in time.
func (c *Shards) Expiries(key string) (n int, ok bool) {
	c.replayLogs()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.shards {
		for _, e := range s.replay.expiries.seen {
			if e.key == key {
				n++
			}
		}
	}
	return n, !slices.ContainsFunc(c.shards, func(s *Shard) bool {
		state := s.replay.machine.Slots()
		return state != nil && state.Incarnation != 0
	})
}

// lastState returns the slot state, also if the cluster is a plain one again.
func (r *slotReplay) lastState() *slots.State {
	return cmp.Or(r.machine.Slots(), r.machine.FormerSlots())
}

// claim returns the shard's state, or nil if it has none that counts.
func (r *slotReplay) claim() *slots.State {
	if r.machine.Index() < r.trustedFrom {
		return nil
	}
	return r.machine.Slots()
}

// State returns the slot state after the last entry that any member has applied. Any goroutine may call it.
func (s *Shard) State() *slots.State {
	s.all.replayLogs()
	return load(&s.all.mu, &s.replay).machine.Slots()
}

func (c *Shards) replayLogs() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.shards {
		for _, m := range s.Members() {
			if p := m.process(); p != nil {
				s.replayLogLocked(p)
			}
		}
	}
}

func (s *Shard) replayLogLocked(p *process) {
	applied := p.node.Machine().Index()
	if p.killed() { // A killed sole voter still commits, to a disk that no longer counts.
		return
	}
	for s.replay.machine.Index() < applied {
		before := s.replay.lastState()
		entry, err := s.replay.next(p.disk)
		if err != nil {
			s.Violation("the log of %s cannot be replayed: %v", p.m.ID, err)
			return
		}
		after := s.replay.lastState()
		if after != before {
			step, _ := decodeStep(entry)
			s.stepAppliedLocked(Step{Step: step, On: s, Applied: true, Before: before, After: after})
		}
		if after != before || entry.Index == s.replay.trustedFrom {
			s.checkOwnersLocked()
		}
	}
}

// next applies the next entry. The log of a shard that went back in time may begin with a snapshot instead.
func (r *slotReplay) next(d *Disk) (*raft.Log, error) {
	entry := &raft.Log{}
	if index := r.machine.Index(); d.Log().GetLog(index+1, entry) != nil {
		list, _ := d.Snapshots().List()
		if index > 0 || len(list) == 0 {
			return nil, fmt.Errorf("index %d is missing", index+1)
		}
		_, data, err := d.Snapshots().Open(list[0].ID)
		if err != nil {
			return nil, err
		}
		r.expiries.skipTo(list[0].Index)
		return entry, errors.Join(r.machine.Restore(data), data.Close())
	}
	batch := r.machine.Begin()
	defer batch.End()
	if entry.Type != raft.LogCommand {
		batch.Skip(entry.Index)
		return entry, nil
	}
	return entry, batch.Apply(entry.Index, entry.Data, nil)
}

func (s *Shard) checkOwnersLocked() {
	ours := s.replay.claim()
	for _, other := range s.all.shards {
		theirs := other.replay.claim()
		if other != s && ours != nil && theirs != nil && ours.Cluster == theirs.Cluster && ours.Owned.Overlaps(theirs.Owned) {
			s.Violation("slots %s have two owners: %s and %s", ours.Owned.Intersect(theirs.Owned), s.Name, other.Name)
		}
	}
}

// Step is a step of the slot protocol in the log of the shard On.
type Step struct {
	slots.Step
	On *Shard
	// Applied is false when the leader appends the entry. After is then only a prediction.
	Applied       bool
	Before, After *slots.State
}

type stepWatcher struct {
	match func(*Step) bool
	seen  chan struct{}
}

// Watch returns a channel that is closed at the first step of a sharded cluster that matches, before any virtual time
// passes. match runs under the checker's lock and must call no method of the simulation.
func (c *Shards) Watch(match func(*Step) bool) <-chan struct{} {
	w := &stepWatcher{match, make(chan struct{})}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watchers = append(c.watchers, w)
	return w.seen
}

func (c *Shards) notifyLocked(step *Step) {
	c.watchers = slices.DeleteFunc(c.watchers, func(w *stepWatcher) bool {
		matches := step.Before != nil && w.match(step)
		if matches {
			close(w.seen)
		}
		return matches
	})
}

func (s *Shard) stepAppliedLocked(step Step) {
	if step.After.Fenced {
		s.replay.trustedFrom = 0
	}
	if step.Op != slots.OpBatch || step.After.Revision != step.Before.Revision {
		s.trace.add("step %q %s: %s", step.Op, step.Reason, describeState(step.After))
	}
	s.all.notifyLocked(&step)
}

// entryAppended runs under the locks of a disk and of the Raft checker, so it leaves the work to another goroutine.
func (s *Shard) entryAppended(entry *raft.Log) {
	step, ok := decodeStep(entry)
	if !ok {
		return
	}
	s.Net.spawn(func() {
		if before := s.State(); before != nil {
			after, _ := before.Apply(before.Shard, 0, step) // A refused step leaves the state as it is.
			s.all.mu.Lock()
			defer s.all.mu.Unlock()
			s.all.notifyLocked(&Step{Step: step, On: s, Before: before, After: after})
		}
	})
}

func decodeStep(entry *raft.Log) (step slots.Step, ok bool) {
	h, body, err := fsm.DecodeEntry(entry.Data)
	if entry.Type != raft.LogCommand || err != nil || h.Kind != fsm.EntrySlots {
		return step, false
	}
	length, n := binary.Uvarint(body)
	err = json.Unmarshal(body[n:][:length], &step)
	return step, err == nil
}
