package resp

import (
	"math"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/wire"
)

const noLimit = math.MaxInt

// Receive queues a push. It never waits, and may be called by any goroutine.
func (c *conn) Receive(p output.Push, limit config.OutputLimit, now time.Time) {
	if c.srv.users.CameTooLate(&c.Session) { // The connection is about to be closed.
		return
	}
	first, ok := c.pushes.Put(p, c.bytesBeforePushes(), limit, now)
	if !ok {
		go c.closeSlowClient(outputLimitText) // The caller may hold locks. Close waits for the connection instead.
	} else if first {
		c.wakeOwner()
	}
	c.srv.memory.Check()
}

// bytesBeforePushes returns the queued bytes that count against the pubsub limit together with the pushes. The replies
// of a normal client have their own limit.
func (c *conn) bytesBeforePushes() int64 {
	if c.ReceivesPushes() {
		return c.sock.Out.Bytes.Load()
	}
	return 0
}

// wakeOwner makes the connection's owner check for pushes.
func (c *conn) wakeOwner() {
	switch {
	case c.Shared.Blocked.Load():
		c.wakeBlocked()
	case c.ev.loop != nil:
		c.ev.loop.wakeConn(c)
	case c.reading.Load():
		c.sock.WakeReader()
	}
}

// wakeBlocked makes a blocked command check for pushes and for reasons to stop waiting.
func (c *conn) wakeBlocked() {
	c.signalOutOfBand()
	if w := c.ev.wait.Load(); w != nil {
		w.leaveLoop()
	}
}

func (c *conn) signalOutOfBand() {
	select {
	case c.outOfBand <- struct{}{}:
	default:
	}
}

// CloseOnOverflow closes a client because a single push exceeds its limit.
func (c *conn) CloseOnOverflow() {
	c.pushes.Close()
	go c.closeSlowClient(outputLimitText) // The caller may hold locks. Close waits for the connection instead.
}

// Dismiss implements events.Listener.
func (c *conn) Dismiss() {
	if c.TakesMarks() { // Otherwise the proxy would take the end of the connection for CLIENT KILL.
		c.Receive(output.Push{Kind: output.MarkKind, After: output.Leave}, config.OutputLimit{}, time.Time{})
	}
	c.pushes.Seal()
	c.closeWhenAnswered()
}

// AbortAfter implements events.Listener. The outcome of a write in flight stays unknown to the client.
func (c *conn) AbortAfter(timeout time.Duration) {
	time.AfterFunc(timeout, func() {
		if !c.Shared.Closed.Load() {
			c.closeAfterReply() // This keeps the rest of the pipeline from running.
			c.kill()
		}
	})
}

// takePushes appends queued pushes to the replies until the Writer holds goal bytes.
func (c *conn) takePushes(goal int) { c.writePushes(c.w, goal) }

func (c *conn) writePushes(w *wire.Writer, goal int) {
	for {
		channel, unsubscribe := c.pushes.Take(w, goal, c.Subs.Total() > 0, c.TakesMarks())
		if !unsubscribe {
			return
		}
		if c.Subs.Remove(pubsub.ShardChannel, channel) {
			c.ConfirmSubscription(w, output.UnsubscribeKind, []byte(channel), pubsub.ShardChannel)
		}
	}
}

// flushBeforeBlocking sends the earlier replies before a command that may block.
func (c *conn) flushBeforeBlocking() {
	if !c.flushAndSend() {
		c.Quit = true
	}
}

// sendPushesWhileBlocked uses a Writer of its own, because the blocked command's reply may be written to c.w at any
// moment. flushBeforeBlocking has emptied c.w, so no reply is overtaken.
func (c *conn) sendPushesWhileBlocked() {
	// Served is set before the command's own pushes are queued. Those must follow the reply.
	for c.pushes.Waiting.Load() && !c.Quit && !c.prop.Served.Load() {
		w := wire.NewWriter()
		w.SetProtocol(int(c.Shared.Proto.Load()))
		c.writePushes(w, replyBytesTarget)
		c.Quit = !c.sendFrom(w)
	}
}

// closeSlow closes the clients that have been over their soft limit for too long.
func (s *Server) closeSlow() {
	now := time.Now()
	pushes := s.cfg.OutputLimit(config.PubSubClient)
	s.forEachConn(func(c *conn) {
		out := &c.sock.Out
		if out.Active.Load() && out.OverLimit(s.cfg.OutputLimit(c.outputClass()), 0, now) ||
			c.pushes.Expired(c.bytesBeforePushes(), pushes, now) {
			c.closeSlowClient(outputLimitText)
		}
	})
}

// outputClass is the connection's class in client-output-buffer-limit.
func (c *conn) outputClass() config.ClientClass {
	if c.ReceivesPushes() {
		return config.PubSubClient
	}
	return config.NormalClient
}

// receiverCount returns the reply to this connection's PUBLISH. The Writer calls it on the goroutine that applies the
// log, which owns the connection then. As in Redis 7.0, a publisher that is also a subscriber gets the message before
// the reply, except inside EXEC.
func (c *conn) receiverCount() (receivers int) {
	if c.Reply == session.ReplyOn && !c.Executing {
		c.takePushes(replyBytesTarget)
	}
	last := c.srv.events
	if c.Standalone() {
		return last.Receivers + c.srv.life.elsewhere.Receivers(last.ChannelKind, last.Channel)
	}
	return last.Receivers
}

// changesSubscriptions reports whether a command changes subscriptions. Its replies are pushes, which CLIENT REPLY does
// not mute.
func changesSubscriptions(spec *command.Spec) bool {
	return spec.Flags&(command.PubSub|command.NoScript) == command.PubSub|command.NoScript
}
