package mux

import (
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

const (
	// batchBytesMax is the output from which waiting for the end of a Batch saves nothing.
	batchBytesMax = 64 << 10
	// queueBytesMax is the output from which streams have to wait for their turn.
	queueBytesMax = 256 << 10
	// backlogBytesMax also bounds the frames that never wait, such as the answers to pings.
	backlogBytesMax = 2 << 20
)

// output is the sending half of a Conn, whose lock guards it.
type output struct {
	queued bufpool.Queue
	// While busy is set, one goroutine owns sending and writes it to the socket. It also takes care of queued.
	sending bufpool.Queue
	busy    bool
	left    chan struct{} // passes that job to sendLoop
	// blocked is when sendLoop began its current write, or zero.
	blocked time.Time
	// turns has the streams that wait for room in queued, in order.
	turns   []*Stream
	batched bool // A Batch is going to flush.
	shut    bool // Nothing more is sent.
}

func (c *Conn) queue(h header, payload []byte) {
	if c.out.shut {
		return
	}
	encoded := h.encode()
	c.out.queued.Append(encoded[:])
	c.out.queued.Append(payload)
	c.cfg.Memory.Add(int64(headerBytes + len(payload)))
}

func (c *Conn) dropOutput() {
	c.out.shut = true
	c.cfg.Memory.Add(-int64(c.out.queued.Len()))
	c.out.queued.Reset()
}

func (c *Conn) finished() bool { return c.retired && len(c.streams) == 0 }

// flush writes what the socket accepts, and leaves the rest to sendLoop. It releases the lock meanwhile.
func (c *Conn) flush() {
	o := &c.out
	if c.finished() && c.linger == nil && c.err == nil {
		c.linger = time.AfterFunc(lingerTime, c.Close)
	}
	if o.busy || o.shut {
		return
	}
	o.busy = true
	if c.socket != nil && c.takeQueued() {
		c.mu.Unlock()
		n, _ := c.socket.WriteNow(o.sending.Bytes()) // After an error, sendLoop meets it again.
		o.sending.Discard(n)
		c.mu.Lock()
	}
	o.busy = o.sending.Len()+o.queued.Len() > 0 || c.finished()
	if o.busy {
		signal(o.left)
	}
}

// takeQueued refills sending if that is empty, and reports whether there is anything to send.
func (c *Conn) takeQueued() bool {
	o := &c.out
	if o.sending.Len() == 0 {
		o.sending, o.queued = o.queued, o.sending
		c.cfg.Memory.Add(-int64(o.sending.Len()))
		o.callNext()
	}
	return o.sending.Len() > 0
}

func (c *Conn) sendLoop() {
	for {
		select {
		case <-c.done:
			return
		case <-c.out.left:
		}
		switch last, err := c.sendAll(); {
		case err != nil:
			c.Receive() // What the peer has sent before its end still counts.
			c.end(err)
		case last && c.socket != nil:
			_ = c.socket.CloseWrite() // Closing with unread input could destroy the last frames.
		case last:
			c.Close()
		}
	}
}

// sendAll writes until nothing is queued. last is set if nothing will be any more.
func (c *Conn) sendAll() (last bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.out
	for err == nil && c.takeQueued() {
		o.blocked = time.Now()
		c.mu.Unlock()
		size := int64(o.sending.Len())
		c.cfg.Memory.Add(size)
		_, err = c.nc.Write(o.sending.Bytes())
		c.cfg.Memory.Add(-size)
		c.mu.Lock()
		o.sending.Reset()
	}
	o.blocked = time.Time{}
	o.busy = false
	if err != nil || c.finished() {
		c.dropOutput()
	}
	return o.shut, err
}

// Backlog returns the size of the output that waits for a full socket, and how long the current write has taken.
func (c *Conn) Backlog() (bytes int, age time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.blocked.IsZero() {
		return 0, 0
	}
	return c.out.queued.Len() + c.out.sending.Len(), time.Since(c.out.blocked)
}

// admits reports whether a stream may queue a frame of data.
func (o *output) admits(s *Stream) bool {
	return o.queued.Len() < queueBytesMax && (len(o.turns) == 0 || o.turns[0] == s)
}

func (o *output) callNext() {
	if len(o.turns) > 0 {
		o.turns[0].changed.Broadcast()
	}
}

func (o *output) joinLine(s *Stream) {
	if !s.inLine {
		s.inLine = true
		o.turns = append(o.turns, s)
	}
}

func (o *output) leaveLine(s *Stream) {
	if s.inLine {
		s.inLine = false
		i := slices.Index(o.turns, s)
		o.turns = slices.Delete(o.turns, i, i+1)
		o.callNext()
	}
}

// Batch gathers what streams write during a round of an event loop, so that each connection needs one system call. The
// zero value is ready. Rounds may overlap, and the end of any sends all that has been gathered.
type Batch struct {
	mu     sync.Mutex // is taken after Conn.mu
	rounds int
	conns  []*Conn
}

// Begin begins a round.
func (b *Batch) Begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rounds++
}

// End ends a round.
func (b *Batch) End() {
	b.mu.Lock()
	b.rounds--
	conns := b.conns
	b.conns = nil
	b.mu.Unlock()
	for _, c := range conns {
		c.mu.Lock()
		c.out.batched = false
		c.flush()
		c.mu.Unlock()
	}
}

// takes reports whether the Batch, which may be nil, is going to flush a connection.
func (b *Batch) takes(c *Conn) bool {
	if b == nil || c.out.queued.Len() >= batchBytesMax {
		return false
	}
	if c.out.batched {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rounds > 0 {
		b.conns = append(b.conns, c)
		c.out.batched = true
	}
	return c.out.batched
}
