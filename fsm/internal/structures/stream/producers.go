package stream

import (
	"cmp"
	"iter"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// Window limits how long a stream remembers a message, measured from the timestamp in its entry ID, and how many
// messages it remembers per producer.
type Window struct{ Seconds, Messages int64 }

// The default and the largest window, as in Redis.
var (
	WindowDefault = Window{Seconds: 100, Messages: 100}
	WindowMax     = Window{Seconds: 86400, Messages: 10000}
)

// Message maps a producer's idempotent ID to the entry that it added.
type Message struct {
	Producer, IID string
	ID            ID
}

// Producers remembers recent messages, so that a resent message adds no second entry. Create one with NewProducers.
type Producers struct {
	Window
	Added, Duplicates int64 // lifetime totals
	// The trees hold the same messages, which never change.
	byName, byProducer, byAge *tree.Tree[*Message]
	counts                    tree.Map[string, int] // messages per producer
	bytes                     int
}

func compareNames(a, b *Message) int {
	return cmp.Or(cmp.Compare(a.Producer, b.Producer), cmp.Compare(a.IID, b.IID))
}
func compareAges(a, b *Message) int { return cmp.Or(a.ID.Compare(b.ID), compareNames(a, b)) }

// NewProducers returns an empty Producers.
func NewProducers(w Window) *Producers {
	p := &Producers{}
	p.Reset(w)
	return p
}

// Reset sets the window and forgets all messages.
func (p *Producers) Reset(w Window) {
	p.Window, p.counts, p.bytes = w, tree.NewMap[string, int](), 0
	p.byName = tree.New(func(a, b *Message) bool { return compareNames(a, b) < 0 })
	p.byAge = tree.New(func(a, b *Message) bool { return compareAges(a, b) < 0 })
	p.byProducer = tree.New(func(a, b *Message) bool {
		return cmp.Or(cmp.Compare(a.Producer, b.Producer), compareAges(a, b)) < 0
	})
}

// Copy returns a copy-on-write clone. See Log.Copy.
func (p *Producers) Copy() *Producers {
	c := *p
	c.byName, c.byProducer, c.byAge, c.counts = p.byName.Copy(), p.byProducer.Copy(), p.byAge.Copy(), p.counts.Copy()
	return &c
}

// Len returns the number of messages, expired ones included.
func (p *Producers) Len() int { return p.byAge.Len() }

// Bytes returns the total length of the producer names and idempotent IDs.
func (p *Producers) Bytes() int { return p.bytes }

// All iterates over the messages by producer and then by age, oldest first.
func (p *Producers) All() iter.Seq[*Message] { return p.byProducer.Scan }

func (p *Producers) expired(m *Message, now int64) bool {
	return m.ID.Ms <= uint64(max(0, now-1000*p.Seconds))
}

// Find returns the entry of a message that has not expired. p may be nil.
func (p *Producers) Find(producer, iid string, now int64) (id ID, ok bool) {
	if p == nil {
		return id, false
	}
	m, ok := p.byName.Get(&Message{Producer: producer, IID: iid})
	if !ok || p.expired(m, now) {
		return id, false
	}
	return m.ID, true
}

// Add records m, and evicts its producer's oldest message if the window is full.
func (p *Producers) Add(m Message) {
	old, _ := p.byName.Get(&m)
	if n, _ := p.counts.Get(m.Producer); old == nil && int64(n) >= p.Messages {
		p.byProducer.Ascend(&Message{Producer: m.Producer}, func(first *Message) bool {
			old = first
			return false
		})
	}
	if old != nil {
		p.remove(old)
	}
	p.byName.Set(&m)
	p.byProducer.Set(&m)
	p.byAge.Set(&m)
	p.count(&m, 1)
	p.Added++
}

func (p *Producers) remove(m *Message) {
	p.byName.Delete(m)
	p.byProducer.Delete(m)
	p.byAge.Delete(m)
	p.count(m, -1)
}

func (p *Producers) count(m *Message, by int) {
	p.bytes += by * (len(m.Producer) + len(m.IID))
	if n, _ := p.counts.Get(m.Producer); n+by > 0 {
		p.counts.Set(m.Producer, n+by)
	} else {
		p.counts.Delete(m.Producer)
	}
}

// expireMessagesMax keeps one call of Expire short.
const expireMessagesMax = 100

// Expire removes some of the messages that have expired.
func (p *Producers) Expire(now int64) {
	for range expireMessagesMax {
		m, ok := p.byAge.Min()
		if !ok || !p.expired(m, now) {
			return
		}
		p.remove(m)
	}
}

// Tracked counts the messages that have not expired, and their producers.
func (p *Producers) Tracked(now int64) (producers, messages int) {
	producers, messages = p.counts.Len(), p.Len()
	gone := map[string]int{}
	for m := range p.byAge.Scan {
		if !p.expired(m, now) {
			break
		}
		messages--
		gone[m.Producer]++
		if n, _ := p.counts.Get(m.Producer); n == gone[m.Producer] {
			producers--
		}
	}
	return producers, messages
}
