package output

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
)

// ChunkBytes is the size of the chunks that collect small replies, like Redis's PROTO_REPLY_CHUNK_BYTES.
const ChunkBytes = 16 << 10

// Buffer queues the replies that a client has not read yet. The server must keep reading meanwhile, because a client
// may send a whole pipeline before it reads. The connection's owner fills the Buffer, and a sender goroutine, which
// exists only while it is not empty, drains it.
type Buffer struct {
	Active       atomic.Bool   // set while the sender runs; nothing else may write to the socket
	Bytes        Meter         // memory of all chunks, including the one being sent
	lastProgress atomic.Int64  // when the client last read, in Unix nanoseconds
	Progress     chan struct{} // capacity 1; signals progress or Close to the owner

	mu        sync.Mutex
	queue     [][]byte
	sending   int64     // the memory of the chunk that is being sent
	overSince time.Time // when the soft limit was exceeded, or zero
	closed    bool
	// put and sent count the bytes that have been queued, and those of them that may have left.
	put, sent int64
	pops      []queuedPop
}

// Put queues replies and reports whether the caller must start the sender. It copies b unless own passes ownership.
// Even then it writes only to the spare capacity of b, so a slice without any may be shared with other readers.
func (o *Buffer) Put(b []byte, own bool) (start bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return false
	}
	o.put += int64(len(b))
	if last := len(o.queue) - 1; last >= 0 && len(b) <= cap(o.queue[last])-len(o.queue[last]) {
		o.queue[last] = append(o.queue[last], b...)
		return false
	}
	if !own {
		b = append(make([]byte, 0, max(len(b), ChunkBytes)), b...)
	}
	o.queue = append(o.queue, b)
	o.Bytes.Grow(int64(cap(b)))
	if o.Active.Load() {
		return false
	}
	o.lastProgress.Store(time.Now().UnixNano())
	o.Active.Store(true)
	return true
}

// Next releases the previous chunk and returns the next one. If it returns nil, the sender must exit.
func (o *Buffer) Next() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Bytes.Grow(-o.sending)
	o.sending = 0
	if len(o.queue) == 0 {
		o.queue, o.overSince = nil, time.Time{}
		o.Active.Store(false)
		o.signal()
		return nil
	}
	chunk := o.queue[0]
	o.queue[0] = nil
	o.queue, o.sending = o.queue[1:], int64(cap(chunk))
	return chunk
}

// signal wakes the owner if it waits.
func (o *Buffer) signal() {
	select {
	case o.Progress <- struct{}{}:
	default:
	}
}

// Close discards the queued replies and all later ones.
func (o *Buffer) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	for _, chunk := range o.queue {
		o.Bytes.Grow(-int64(cap(chunk)))
	}
	o.queue = nil
	o.signal()
}

// IsClosed reports whether Close was called.
func (o *Buffer) IsClosed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closed
}

// Wait waits until nothing is queued any more.
func (o *Buffer) Wait() {
	for o.Active.Load() {
		<-o.Progress
	}
}

// OverLimit reports whether the buffer would exceed the limit with more bytes.
func (o *Buffer) OverLimit(limit config.OutputLimit, more int64, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return OverLimit(limit, o.Bytes.Load()+more, &o.overSince, now)
}

// Stats returns the size of the chunk being sent, and the number and size of the others.
func (o *Buffer) Stats() (sending int64, chunks int, bytes int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sending, len(o.queue), o.Bytes.Load() - o.sending
}

// Init prepares an empty Buffer whose memory also counts in total.
func (o *Buffer) Init(total *atomic.Int64) { o.Progress, o.Bytes.Total = make(chan struct{}, 1), total }

// NoteProgress records that the client has read some bytes.
func (o *Buffer) NoteProgress() {
	o.lastProgress.Store(time.Now().UnixNano())
	o.signal()
}

// Stalled returns the time since the client last read.
func (o *Buffer) Stalled() time.Duration { return time.Since(time.Unix(0, o.lastProgress.Load())) }
