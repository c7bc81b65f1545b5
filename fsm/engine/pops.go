package engine

import (
	"maps"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Pops remembers the recent blocking pops, and whether a client of this node can have seen the effect of one. Only an
// unseen pop may be reversed (docs/adr/0017). This is local to a node, and never changes what an entry does.
//
// It errs toward "seen": a call sees a pop if any of its arguments is the key's name, in whichever database.
type Pops struct {
	byKey   map[string]*Pop // the last pop at each key; the order of the map is never used
	lengths uint64          // has a bit for the length of each key, modulo 64, which spares most calls the map
	count   uint64          // numbers the pops
	newest  int64           // the log time of the last pop
	seenTo  atomic.Uint64   // the pops up to this number have been seen
	// Reads of the fenced key are abandoned for as long as fenceIndex is the applied index.
	fenced     *Pop
	fenceIndex uint64
	removed    removal // by the running call of an entry
}

// Pop is what a blocking command has taken from a list or sorted set.
type Pop struct {
	Index    uint64        // of its entry
	ExpireAt int64         // the deadline that the key had, or 0
	Reply    command.Reply // identifies the client, on its own node
	Step     string        // the encoded link.Step that its reversal carries; see Links
	key      string
	group    string
	number   uint64
	seen     atomic.Bool
}

const (
	popsMax         = 4096
	popMemoryMillis = 2000 // how long pops are remembered after the last one
)

// removal is a collection that has lost elements.
type removal struct {
	key      []byte
	expireAt int64
	done     bool
}

func lengthBit(length int) uint64 { return 1 << (length % 64) }

// UnseenPop returns the last pop at a key, or nil if it has been seen or forgotten, or if its reversal would be seen.
func (m *State) UnseenPop(key []byte) *Pop {
	pop := m.Pops.at(key)
	if pop == nil || pop.seen.Load() || pop.number <= m.Pops.seenTo.Load() || m.announcesPops() {
		return nil
	}
	return pop
}

// announcesPops reports whether subscribers or Redis replicas are told of a pop and of its reversal.
func (m *State) announcesPops() bool {
	const classes = command.EventList | command.EventZset | command.EventGeneric | command.EventNew
	return m.Events.Wanted&classes != 0 || m.Propagation.Listen != nil
}

// Fence keeps reads from seeing a pop: such reads are abandoned until an entry after index is applied.
func (p *Pops) Fence(pop *Pop, index uint64) { p.fenced, p.fenceIndex = pop, index }

// Forget forgets all pops. It needs exclusive access.
func (p *Pops) Forget() { p.byKey, p.lengths, p.fenced = nil, 0, nil }

// ForgetKey forgets the pop at a key. It needs exclusive access.
func (p *Pops) ForgetKey(key []byte) { delete(p.byKey, string(key)) }

// ForgetSlots forgets the pops in some slots, whose next owner may show them to its clients.
func (p *Pops) ForgetSlots(set *slots.Set) {
	maps.DeleteFunc(p.byKey, func(key string, _ *Pop) bool { return set.Has(slots.Of([]byte(key))) })
}

// Expire forgets the pops if there has been none for a while, so that calls stop paying for them.
func (p *Pops) Expire(now int64) {
	if p.lengths != 0 && now-p.newest > popMemoryMillis {
		p.Forget()
	}
}

// SeeAll marks all pops as seen.
func (p *Pops) SeeAll() { p.seenTo.Store(p.count) }

// at returns the last pop at a key, or nil.
func (p *Pops) at(key []byte) *Pop {
	if p.lengths&lengthBit(len(key)) == 0 {
		return nil
	}
	return p.byKey[string(key)]
}

// trackPops must follow every call.
func (tx *Tx) trackPops(c *command.Call) {
	p := &tx.State.Pops
	if p.lengths != 0 {
		tx.observe(c)
	}
	if p.removed.done && tx.Write {
		if tx.Attempt != AttemptNone && c.Spec.Is(command.Blocking) {
			tx.notePop(c)
		}
		p.removed = removal{}
	}
}

// observe marks the pops that a call has seen. It abandons a read if one of them is fenced.
func (tx *Tx) observe(c *command.Call) {
	p := &tx.State.Pops
	if s := c.Spec; len(s.Keys) == 0 && (s.Group == "generic" || s.Group == "server") || s.Name == "clusterscan" {
		p.SeeAll() // The call looks at the whole keyspace.
		tx.NeedsTick = tx.NeedsTick || p.fenced != nil && p.fenceIndex == tx.State.Index
		return
	}
	for _, arg := range c.Args[1:] {
		// A call that blocks has told its client nothing yet, unless the key's type would have made it fail.
		if pop := p.at(arg); pop != nil && !(tx.Blocked && c.Spec.Group == pop.group) {
			pop.seen.Store(true)
			tx.NeedsTick = tx.NeedsTick || pop == p.fenced && p.fenceIndex == tx.State.Index
		}
	}
}

// notePop remembers the pop of the blocking call that has just run.
func (tx *Tx) notePop(c *command.Call) {
	m, p := tx.State, &tx.State.Pops
	if m.announcesPops() {
		return
	}
	p.count++
	p.newest = m.Now
	pop := &Pop{
		Index: m.Index, ExpireAt: p.removed.expireAt, Reply: tx.ReplyTo,
		key: string(p.removed.key), group: c.Spec.Group, number: p.count,
	}
	if m.Links != nil {
		step := m.Links.PutBackStep()
		pop.Step = string(step.Append(nil))
	}
	p.add(pop)
}

func (p *Pops) add(pop *Pop) {
	if p.byKey == nil || len(p.byKey) >= popsMax {
		p.byKey, p.lengths = make(map[string]*Pop), 0
	}
	p.byKey[pop.key] = pop
	p.lengths |= lengthBit(len(pop.key))
}

// copyTo prepares the Pops of a copy of the state. A read on it may go on to any key, so it sees all pops, and the
// fence applies to it too.
func (p *Pops) copyTo(c *Pops) {
	p.SeeAll()
	if p.fenced != nil {
		c.add(p.fenced)
		c.Fence(p.fenced, p.fenceIndex)
	}
}
