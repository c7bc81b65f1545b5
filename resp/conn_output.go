package resp

import (
	"bytes"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/socket"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// send writes the replies to the socket and queues what does not fit. It never blocks. It returns false if the
// connection must be closed.
func (c *conn) send() bool {
	keepBytes, last := c.outage.Answering()
	if last && keepBytes < c.w.Len() {
		c.w.Truncate(keepBytes)
	}
	if c.w.Len() == 0 {
		if c.w.Cap() > bufpool.KeepBytes { // A reply was dropped, and its buffer counts against those of other clients.
			c.w.Reset()
		}
		return !last && !c.sock.SendFailed
	}
	c.publishBuffers() // CLIENT LIST must be current once the client has its reply.
	return c.sendFrom(c.w) && !last
}

// pushesDue reports whether pushes should be sent now. While the client is behind they stay in the queue, where all
// receivers share their text, until a command has to be executed.
func (c *conn) pushesDue() bool { return c.pushes.Waiting.Load() && !c.sock.Out.Active.Load() }

// sendDuePushes sends pushes while they are due. It returns false if the connection must be closed.
func (c *conn) sendDuePushes() bool {
	for c.pushesDue() {
		c.takePushes(socket.SendBytesMax)
		if !c.send() {
			return false
		}
	}
	return true
}

// sendPushes sends all queued pushes. It returns false if the connection must be closed.
func (c *conn) sendPushes() bool {
	for c.pushes.Waiting.Load() {
		c.takePushes(replyBytesTarget)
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
	c.putBack(w.TakeWithheldPops())
	if c.sock.SendFailed {
		c.putBack(w.TakePops())
		return false
	}
	sent, err := c.sock.WriteNow(w)
	if err != nil && sent == 0 && !c.Secure { // TLS may have sent whole records before the error.
		c.putBack(w.TakePops())
	}
	delivered := err == nil && (sent == n || c.queueReplies(w, sent))
	c.sock.SendFailed = !delivered
	return delivered
}

// queueReplies moves the replies into the output buffer, except for the bytes already sent.
func (c *conn) queueReplies(w *wire.Writer, sent int) bool {
	w.TakePopsFrom(sent, c.sock.Out.HoldPop)
	class := c.outputClass()
	more := int64(w.Len() - sent)
	if class == config.PubSubClient {
		more += c.pushes.Bytes.Load()
	}
	if c.sock.Out.OverLimit(c.srv.cfg.OutputLimit(class), more, time.Now()) {
		c.closeSlowClient(outputLimitText)
		return false
	}
	pieces, own := takeUnsent(w, sent)
	if own && w == c.w {
		c.publishBuffers() // The memory counts in the output buffer from now on.
	}
	start := false
	for _, piece := range pieces {
		if len(piece) > 0 && c.sock.Out.Put(piece, own) {
			start = true
		}
	}
	if start {
		go c.sendQueued() // release waits until it has emptied the buffer.
	}
	c.srv.memory.Check()
	return true
}

// takeUnsent returns the bytes of w from offset sent on, in pieces that may be empty. If own is set, w has given up its
// large buffer and the caller may keep the pieces. Otherwise they are valid until w is reset.
//
// A long value of the dataset never changes, so the value itself is a piece if it makes up most of the replies. It then
// counts as the client's memory just as a copy would, because the client keeps it alive after its key is deleted.
func takeUnsent(w *wire.Writer, sent int) (pieces [3][]byte, own bool) {
	head, shared, tail := w.Pieces()
	sentOfHead := min(sent, len(head))
	sentOfShared := sent - sentOfHead
	if 2*(len(shared)-sentOfShared) > w.Len() {
		pieces = [3][]byte{bytes.Clone(head[sentOfHead:]), shared[sentOfShared:], bytes.Clone(tail)}
		w.Reset()
		return pieces, true
	}
	left := w.Bytes()[sent:]
	if len(left) < output.ChunkBytes {
		return [3][]byte{left}, false
	}
	if w.Cap() > 2*len(left) {
		left = bytes.Clone(left)
	}
	w.Detach()
	return [3][]byte{left}, true
}

// sendQueued is the goroutine that empties the output buffer.
func (c *conn) sendQueued() {
	c.sock.SendQueued(c.kill)
	c.putBack(c.sock.Out.TakeUnsentPops())
	if c.pushes.Waiting.Load() {
		c.wakeOwner()
	}
}

const (
	// replyBytesTarget is the size at which replies are sent in the middle of a pipeline.
	replyBytesTarget = 256 << 10
	// replyDelayMax is the time after which they are. A client that hears nothing during a backlog takes its server for
	// dead, and sends its writes again.
	replyDelayMax = 10 * time.Millisecond
)

// replyPace follows the replies to the input that has been read.
type replyPace struct {
	// since is when that input was read, or when some of its replies were last sent.
	since time.Time
	sent  bool
}

// sendEarly sends the replies so far if they are large or have waited long. More commands must be waiting.
func (c *conn) sendEarly() {
	large := c.w.Len() >= replyBytesTarget
	if !large && (c.w.Len() == 0 || c.pace.since.IsZero() || time.Since(c.pace.since) < replyDelayMax) {
		return
	}
	c.pace = replyPace{since: time.Now(), sent: true}
	c.takePushes(replyBytesTarget)
	// As in Redis, the commands that have been read still run if their client has left. The last send fails too.
	if open := c.send(); large {
		c.Quit = c.Quit || !open
		c.awaitClient(c.batch.NextWrite())
	}
}

// awaitClient waits while too many replies are queued. next is a command that others may be waiting for, or nil.
func (c *conn) awaitClient(next [][]byte) {
	if c.sock.Backpressured(next...) {
		c.sock.AwaitClient(next...)
		c.proof = reads.Proof{} // A client must not keep a confirmation for as long as it likes.
	}
}

// sendAll sends the replies and waits until the output buffer is empty.
func (c *conn) sendAll() bool {
	open := c.send()
	c.sock.Out.Wait()
	return open && !c.sock.Out.IsClosed()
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
	c.sock.Out.Close()
	go c.kill() // Closing can block with TLS over a network that has no sockets.
}
