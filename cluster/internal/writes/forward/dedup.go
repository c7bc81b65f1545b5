package forward

import (
	"errors"
	"maps"
	"sync"
)

// ErrDuplicate answers a request that was delivered before. Its sender learns the outcome from the log.
var ErrDuplicate = errors.New("duplicate message")

// Dedup remembers forwarded requests so that a duplicate is never logged. That includes requests refused before this
// node led, because their sender has retried under a new number. Each request names the oldest attempt that its sender
// still wants, and older ones are dropped. The zero value is ready, and safe for concurrent use.
type Dedup struct {
	// turn is held from the check of a request until it is queued. It is apart from mu so that NodeOf never waits for
	// the queue.
	turn sync.Mutex

	mu       sync.Mutex
	byOrigin map[uint64]*dedupOrigin // by origin
	order    []uint64                // origins, oldest first, for eviction
}

type dedupOrigin struct {
	node     string
	oldest   uint64
	attempts map[uint64]struct{}
}

const dedupOriginsMax = 1024 // every start of a node creates a new origin

// Deliver calls queue if the request of node is new and still wanted, and reports whether it did. Requests take turns,
// so one that its sender has given up is either queued ahead of the later ones or dropped. queue must not block.
func (d *Dedup) Deliver(node string, req Request, queue func()) bool {
	d.turn.Lock()
	defer d.turn.Unlock()
	if !d.firstDelivery(node, req.Origin, req.Attempt, req.Oldest) {
		return false
	}
	queue()
	return true
}

// firstDelivery records a request of a process of node, and reports whether it is new.
func (d *Dedup) firstDelivery(node string, origin, attempt, oldest uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.byOrigin[origin]
	if f == nil {
		if d.byOrigin == nil {
			d.byOrigin = make(map[uint64]*dedupOrigin)
		}
		if len(d.order) == dedupOriginsMax {
			delete(d.byOrigin, d.order[0])
			d.order = append(d.order[:0], d.order[1:]...)
		}
		f = &dedupOrigin{node: node, attempts: make(map[uint64]struct{})}
		d.byOrigin[origin], d.order = f, append(d.order, origin)
	}
	if oldest > f.oldest {
		f.oldest = oldest
		maps.DeleteFunc(f.attempts, func(t uint64, _ struct{}) bool { return t < oldest })
	}
	if _, known := f.attempts[attempt]; known || attempt < f.oldest {
		return false
	}
	f.attempts[attempt] = struct{}{}
	return true
}

// NodeOf returns the ID of the node that a process belongs to, or "" if it has forwarded nothing.
func (d *Dedup) NodeOf(origin uint64) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.byOrigin[origin]; f != nil {
		return f.node
	}
	return ""
}
