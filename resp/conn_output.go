package resp

import (
	"bytes"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/sockio"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/output"
	"github.com/redoubtdb/redoubt/resp/wire"
)

const (
	// sendBytesMax is the size of one write from the output buffer.
	sendBytesMax = 64 << 10
	// writeNowBytesMax is the most that is written without a goroutine: copying more would hold up an event loop.
	writeNowBytesMax = 512 << 10
	// Once backpressureBytes are queued, the server stops executing until the client reads. But a client that has read
	// nothing for stallTime may want to send its whole pipeline first. Its input is then read ahead, and executed if
	// there is a lot of it or if it has effects that other clients can see.
	backpressureBytes = 1 << 20
	stallTime         = 100 * time.Millisecond
	stallPollMin      = time.Millisecond
)

// stall is the backpressure state of a client that does not read.
type stall struct {
	recheckAt int64 // queue size at which the input is checked again
	scanned   int   // bytes of input that are known to hold only reads
}

// backpressured reports whether execution should wait for the client to read. next is the next command, if known.
func (c *conn) backpressured(next ...[]byte) bool {
	o := &c.out
	queued := o.Bytes.Load()
	switch {
	case queued <= backpressureBytes, !o.Active.Load(), o.IsClosed():
		return false
	case o.Stalled() < stallTime:
		c.stall.recheckAt, c.stall.scanned = 0, 0
		return true
	case queued <= c.stall.recheckAt:
		return false
	case c.in.readAhead(c.sock) && !c.hasPendingEffects(next):
		return true
	}
	c.stall.recheckAt = queued + backpressureBytes
	return false
}

// hasPendingEffects reports whether the input holds anything but reads. Such commands run even for a client that never
// reads its replies, because other clients may be waiting for their effects.
func (c *conn) hasPendingEffects(next [][]byte) bool {
	all := len(c.in.ahead) + c.rd.Pending()
	if all > 0 && all == c.stall.scanned {
		return false
	}
	matters := func(args [][]byte) bool {
		s := c.srv.table.Lookup(args)
		return s != nil && s.Is(command.Write|command.MayReplicate|command.PubSub|command.Admin)
	}
	parsed, rest := c.rd.Peek()
	if matters(next) || matters(parsed) {
		return true
	}
	r := wire.NewReader(bytes.NewReader(slices.Concat(rest, c.in.ahead)), nil)
	r.SetAuthenticated(true)
	for args, err := r.Next(); err == nil; args, err = r.Next() {
		if matters(args) {
			return true
		}
	}
	c.stall.scanned = all
	return false
}

// awaitClient waits while the client is backpressured. This bounds its memory however much it has requested.
func (c *conn) awaitClient(next ...[]byte) {
	for again, ahead := stallPollMin, 0; c.backpressured(next...); again = min(2*again, stallTime) {
		if n := len(c.in.ahead); n != ahead {
			again, ahead = stallPollMin, n
		}
		select {
		case <-c.out.Progress:
		case <-time.After(again): // No event signals new input, so poll for it.
		}
	}
}

// send writes the replies to the socket and queues what does not fit. It never blocks. It returns false if the
// connection must be closed.
func (c *conn) send() bool {
	if c.w.Len() == 0 {
		return true
	}
	c.publishBuffers() // CLIENT LIST must be current once the client has its reply.
	return c.sendFrom(c.w)
}

// pushesDue reports whether pushes should be sent now. While the client is behind they stay in the queue, where all
// receivers share their text, until a command has to be executed.
func (c *conn) pushesDue() bool { return c.pushes.Waiting.Load() && !c.out.Active.Load() }

// sendDuePushes sends pushes while they are due. It returns false if the connection must be closed.
func (c *conn) sendDuePushes() bool {
	for c.pushesDue() {
		c.takePushes(sendBytesMax)
		if !c.send() {
			return false
		}
	}
	return true
}

// sendPushes sends all queued pushes. It returns false if the connection must be closed.
func (c *conn) sendPushes() bool {
	for c.pushes.Waiting.Load() {
		c.takePushes(batchBytesTarget)
		if !c.send() {
			return false
		}
	}
	return true
}

// sendFrom sends the contents of w and resets it.
func (c *conn) sendFrom(w *wire.Writer) bool {
	n := w.Len()
	defer w.Reset()
	sent := 0
	if n <= writeNowBytesMax && !c.out.Active.Load() {
		var err error
		if sent, err = c.writeNow(w); err != nil {
			return false
		}
	}
	return sent == n || c.queueReplies(w, sent)
}

// writeNow writes what the socket accepts without blocking. A TLS write cannot be partial, so it is attempted only if
// the socket is known to have room.
func (c *conn) writeNow(w *wire.Writer) (n int, err error) {
	switch head, shared, tail := w.Pieces(); {
	case c.sock == nil:
		return 0, nil
	case !c.Secure && shared == nil:
		n, err = sockio.WriteNow(c.sock, head)
	case !c.Secure:
		n, err = sockio.WritevNow(c.sock, head, shared, tail)
	case c.socketHasRoom(w.Len()):
		n, err = c.nc.Write(w.Bytes())
	}
	if err == sockio.ErrWouldBlock {
		return 0, nil
	}
	c.srv.stats.BytesOut.Add(int64(n))
	c.srv.stats.Writes.Add(1)
	return n, err
}

// socketHasRoom reports whether the socket will accept n bytes without blocking. An empty socket accepts ChunkBytes, so
// the kernel is asked only once per ChunkBytes.
func (c *conn) socketHasRoom(n int) bool {
	if c.tlsUncheckedBytes += n; c.tlsUncheckedBytes > output.ChunkBytes {
		if n > output.ChunkBytes || netpoll.Unsent(c.sock) != 0 {
			c.tlsUncheckedBytes = output.ChunkBytes // Ask again next time.
			return false
		}
		c.tlsUncheckedBytes = n
	}
	return true
}

// queueReplies moves the replies into the output buffer, except for the bytes already sent.
func (c *conn) queueReplies(w *wire.Writer, sent int) bool {
	left := w.Bytes()[sent:]
	class := c.outputClass()
	more := int64(len(left))
	if class == config.PubSubClient {
		more += c.pushes.Bytes.Load()
	}
	if c.out.OverLimit(c.srv.cfg.OutputLimit(class), more, time.Now()) {
		c.closeSlowClient(outputLimitText)
		return false
	}
	own := len(left) >= output.ChunkBytes
	if own && w.Cap() > 2*len(left) {
		left = bytes.Clone(left)
	}
	if own {
		if w.Detach(); w == c.w {
			c.publishBuffers() // The memory counts in the output buffer from now on.
		}
	}
	if c.out.Put(left, own) {
		go c.sendQueued() // release waits until it has emptied the buffer.
	}
	c.srv.checkClientMemory()
	return true
}

// sendQueued is the goroutine that empties the output buffer.
func (c *conn) sendQueued() {
	for left := c.out.Next(); left != nil; left = c.out.Next() {
		for len(left) > 0 {
			n, err := c.nc.Write(left[:min(len(left), sendBytesMax)])
			c.srv.stats.BytesOut.Add(int64(n))
			c.srv.stats.Writes.Add(1)
			if left = left[n:]; err != nil {
				c.out.Close()
				c.kill()
				break
			}
			c.out.NoteProgress()
		}
	}
	if c.pushes.Waiting.Load() {
		c.wakeOwner()
	}
}

// sendPaced sends the replies, and waits while too many are queued.
func (c *conn) sendPaced() bool {
	open := c.send()
	c.awaitClient()
	return open
}

// sendAll sends the replies and waits until the output buffer is empty.
func (c *conn) sendAll() bool {
	open := c.send()
	c.out.Wait()
	return open && !c.out.IsClosed()
}

// These are the log messages for closing a client that uses too much memory.
const (
	outputLimitText  = "closing a client whose output passed client-output-buffer-limit"
	clientsLimitText = "evicting the largest client: client memory passed maxmemory-clients or its default"
)

// closeSlowClient ends the connection of a client for which too much is queued.
func (c *conn) closeSlowClient(why string) {
	if c.Shared.Killed.Swap(true) {
		return
	}
	if why == clientsLimitText {
		c.srv.stats.EvictedClients.Add(1)
	} else {
		c.srv.stats.OutputLimit.Add(1)
	}
	c.srv.log.Warn(why, "client", c.Addr, "bytes", c.memory())
	c.out.Close()
	go c.kill() // Closing a TLS connection can block.
}
