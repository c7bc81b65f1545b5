package output

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Push is a pub/sub message, an invalidation or a MONITOR line for one client. All receivers share its strings.
type Push struct {
	Kind          string // "message", "pmessage", "smessage" or a constant such as LineKind; empty for an invalidation
	Pattern       string // of a pmessage
	Channel, Text string // a MONITOR line has only Text
	Invalidation  *Invalidation
	// After is the position in the log before the message's entry. It is nil for a message that is not in the log.
	After *Mark
}

// LineKind is the kind of a line for a monitor.
const LineKind = "line"

// UnsubscribeKind tells the connection's owner to end its subscription to a shard channel.
const UnsubscribeKind = "sunsubscribe"

const pushOverheadBytes = 64 // memory of a Push besides its strings

func (p *Push) bytes() int64 {
	n := int64(len(p.Pattern)+len(p.Channel)+len(p.Text)) + pushOverheadBytes
	if p.Invalidation != nil {
		n += p.Invalidation.Bytes
	}
	return n
}

// writeTo encodes a push in the connection's current protocol.
func (p *Push) writeTo(w *wire.Writer, subscribed bool) {
	if p.Invalidation != nil {
		p.Invalidation.writeTo(w, subscribed)
		return
	}
	if p.Kind == LineKind {
		w.Simple(p.Text)
		return
	}
	n := 3
	if p.Pattern != "" {
		n = 4
	}
	w.Push(n)
	w.BulkString(p.Kind)
	if p.Pattern != "" {
		w.BulkString(p.Pattern)
	}
	w.BulkString(p.Channel)
	w.BulkShared(p.Text)
}

// PushQueue holds the pushes of one connection, within client-output-buffer-limit. The goroutine that applies the log
// fills it. The owner drains it before executing commands and after their replies. That keeps the order causal: a reply
// that follows a push never reflects an older state than the push.
type PushQueue struct {
	Waiting atomic.Bool // set while the queue is not empty
	Bytes   Meter

	mu        sync.Mutex
	queue     []Push
	head      int       // index of the next push in queue
	overSince time.Time // when the soft limit was exceeded, or zero
	closed    bool
	sealed    bool
	marked    uint64 // the Index of the last Mark that the client has been told
}

// Put adds a push. If first is set, the caller must wake the owner. ok is false, once, when the queue plus the bytes
// ahead of it exceed the limit, which closes the queue.
func (q *PushQueue) Put(p Push, ahead int64, limit config.OutputLimit, now time.Time) (first, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || q.sealed {
		return false, true
	}
	q.queue = append(q.queue, p)
	q.Bytes.Grow(p.bytes())
	if OverLimit(limit, ahead+q.Bytes.Load(), &q.overSince, now) {
		q.closeLocked()
		return false, false
	}
	return !q.Waiting.Swap(true), true
}

// Expired checks the limit for a queue that gets no new pushes, and closes the queue if it is exceeded.
func (q *PushQueue) Expired(ahead int64, limit config.OutputLimit, now time.Time) bool {
	if !q.Waiting.Load() {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || !OverLimit(limit, ahead+q.Bytes.Load(), &q.overSince, now) {
		return false
	}
	q.closeLocked()
	return true
}

// Take moves pushes into w until that holds goal bytes. It stops after a push of UnsubscribeKind and returns its
// channel, because subscriptions must not change under the queue's lock. marks is set if the client takes marks.
func (q *PushQueue) Take(w *wire.Writer, goal int, subscribed, marks bool) (channel string, unsubscribe bool) {
	if !q.Waiting.Load() {
		return "", false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for ; q.head < len(q.queue) && w.Len() < goal && !unsubscribe; q.head++ {
		p := &q.queue[q.head]
		if marks {
			q.writeMark(w, p)
		}
		if p.Kind == UnsubscribeKind {
			channel, unsubscribe = p.Channel, true
		} else if p.Kind != MarkKind {
			p.writeTo(w, subscribed)
		}
		q.Bytes.Grow(-p.bytes())
		*p = Push{}
	}
	if q.head == len(q.queue) {
		q.queue, q.head = q.queue[:0], 0
		if cap(q.queue) > pushesKept {
			q.queue = nil
		}
		q.Waiting.Store(false)
		q.overSince = time.Time{}
	}
	return channel, unsubscribe
}

const pushesKept = 256 // An empty queue with a larger capacity is freed.

func (q *PushQueue) closeLocked() {
	q.closed, q.queue, q.head = true, nil, 0
	q.Bytes.Grow(-q.Bytes.Load())
	q.Waiting.Store(false)
}

// Seal discards all later pushes. The queued ones stay.
func (q *PushQueue) Seal() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sealed = true
}

// Close discards the queued pushes and all later ones.
func (q *PushQueue) Close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closeLocked()
}

// Stats returns the number and size of the queued pushes.
func (q *PushQueue) Stats() (pushes int, bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.queue) - q.head, q.Bytes.Load()
}

// Receiver is a connection that pushes can be queued for.
type Receiver interface {
	// Receive queues a push, or closes a client that is over the limit. It never blocks.
	Receive(p Push, limit config.OutputLimit, now time.Time)
}

// Delivery lets a batch of pushes share one reading of the limit and of the clock.
type Delivery struct {
	Limit config.OutputLimit
	// Except, if not nil, names the connections that get none of the pushes.
	Except Filter
	// After is given to each Push.
	After *Mark
	now   time.Time // zero until the first push
}

// Filter selects connections.
type Filter interface{ Matches(Receiver) bool }

// Send queues a push for one connection.
func (d *Delivery) Send(to Receiver, p Push) {
	if d.Except != nil && d.Except.Matches(to) {
		return
	}
	if d.now.IsZero() {
		d.now = time.Now()
	}
	p.After = d.After
	to.Receive(p, d.Limit, d.now)
}
