package defrag

import (
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

const (
	// Work is counted in keys that are looked at. A step takes about a third of a millisecond.
	stepWork = 1024
	// A move costs moveWork, and one more for each bytesPerWork.
	moveWork     = 2
	bytesPerWork = 512
	// Spans are emptied in rounds: first those that are up to one eighth full, then two eighths, and so on up to seven.
	eighths = 8
)

// pass is one count of the spans, and the moves that follow from it. Writes go on meanwhile, so its figures are hints.
// It takes up to a fortieth of the memory of the spans that hold long strings.
type pass struct {
	// These are bytes of holes: what may remain, what does, what the count has found, and what the previous pass's has.
	goal, holes, found, foundBefore int64

	counted key // the next key to count
	spans   map[uintptr]*span
	// first begins the list of all spans, and next is the position in it of the current round.
	first, next *span
	round       int
}

type key struct {
	db   int
	hash uint64
}

type span struct {
	class *sizeClass
	keys  []key // nil once there is nothing to move
	next  *span
}

func newPass(goal, foundBefore int64) *pass {
	return &pass{goal: goal, foundBefore: foundBefore, spans: map[uintptr]*span{}}
}

// successor returns nil, or another pass while passes gain much. The allocator may put copies into a span that has just
// been emptied, which is then sparse again.
func (p *pass) successor() *pass {
	if p.found <= p.goal || p.found > p.foundBefore-p.foundBefore/eighths {
		return nil
	}
	return newPass(p.goal, p.found)
}

func (p *pass) step(data Dataset) (copied int64, done bool) {
	for work := 0; work < stepWork; work++ {
		switch {
		case p.counted.db < data.Databases:
			work += p.count(data.Database(p.counted.db), stepWork-work)
			p.holes = p.found
		case p.holes <= p.goal || p.round == eighths:
			return copied, true
		case p.next == nil:
			p.next = p.first
			p.round++
		default:
			s := p.next
			p.next = s.next
			if n := len(s.keys); n > 0 && n*eighths <= s.class.slots*p.round {
				work += n * (moveWork + s.class.bytes/bytesPerWork)
				copied += p.evacuate(s, data)
			}
		}
	}
	return copied, false
}

// count looks at up to limit further keys of a database.
func (p *pass) count(db Database, limit int) (work int) {
	from := p.counted
	p.counted = key{db: from.db + 1}
	db.Allocations(from.hash, func(hash uint64, a Allocation) bool {
		if work == limit {
			p.counted = key{from.db, hash}
			return false
		}
		work++
		p.add(key{from.db, hash}, a)
		return true
	})
	return work
}

func (p *pass) add(k key, a Allocation) {
	base, class := spanOf(a)
	if class == nil {
		return
	}
	s := p.spans[base]
	if s == nil || s.class != class {
		s = &span{class: class, next: p.first}
		p.first = s
		p.spans[base] = s
		p.found += int64(class.slots * class.bytes)
	} else if s.keys == nil {
		return
	}
	p.found -= int64(class.bytes)
	if s.keys = append(s.keys, k); len(s.keys) == class.slots {
		s.keys = nil
	}
}

func (p *pass) evacuate(s *span, data Dataset) (copied int64) {
	for _, k := range p.settle(s) {
		if k.db >= data.Databases {
			continue
		}
		to := data.Database(k.db).Move(k.hash)
		if base, class := spanOf(to); class != nil {
			copied += int64(to.Bytes)
			heaproom.Defrag.Moves.Add(1)
			p.settle(p.spans[base]) // The allocator fills one span before it takes the next.
		}
	}
	return copied
}

// settle takes a span, which may be nil, out of the pass, and returns its keys.
func (p *pass) settle(s *span) (keys []key) {
	if s != nil && s.keys != nil {
		keys, s.keys = s.keys, nil
		p.holes -= int64((s.class.slots - len(keys)) * s.class.bytes)
	}
	return keys
}
