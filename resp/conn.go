package resp

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/clients/socket"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/sentinelcmd"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/features/searches"
	"github.com/redoubtdb/redoubt/resp/internal/features/tracking"
	"github.com/redoubtdb/redoubt/resp/internal/limits/inflow"
	"github.com/redoubtdb/redoubt/resp/internal/limits/longread"
	"github.com/redoubtdb/redoubt/resp/internal/observe/stopwatch"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/outage"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/routing"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// conn is one client connection. Only its current owner (see eventLoop) may use the fields that are neither atomic nor
// guarded by a mutex.
type conn struct {
	session.Session
	srv *Server
	// cancel ends Ctx.
	cancel context.CancelFunc

	sock socket.Socket
	rd   *wire.Reader // that of sock
	w    *wire.Writer
	// pushes may be filled by any goroutine.
	pushes output.PushQueue
	// buffers is the size of the owner's buffers when it was last published.
	buffers output.Meter
	// handoff, if set, takes over the socket after the last command.
	handoff func()

	ev loopState
	// reading is set while the connection's goroutine waits for input.
	reading atomic.Bool
	// outOfBand wakes a blocked command to send pushes or to stop waiting. Its capacity is 1.
	outOfBand chan struct{}

	// route is that of the command that was checked last. It is throttled only if the command does write.
	route routing.Route
	// heldInVain is when a command with more input behind it last gave up waiting for its slot, or zero.
	heldInVain time.Time
	// outage is nil unless the client came to the standalone port.
	outage *outage.Client

	// batch has the commands that await their replies. prop is the proposal of those in flight.
	batch   batch.Batch
	flight  flight
	prop    *command.Proposal
	link    linkcmd.Batch // numbers the commands of a proxy
	proof   reads.Proof
	pace    replyPace
	results []wire.CallResult // scratch space of record
	// scripts is the current read, if it runs scripts.
	scripts *scripts.Read
	run     readRun
	// copies and inflow are the connection's turns among long reads and among large writes.
	copies   longread.Pass
	inflow   inflow.Client
	searches searches.Reads
}

// These parts get a connection as an output.Receiver, and assert what else they need of it.
var (
	_ events.Listener        = (*conn)(nil)
	_ sentinelcmd.Subscriber = (*conn)(nil)
	_ tracking.Conn          = (*conn)(nil)
)

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{srv: s, w: wire.NewWriter(), outOfBand: make(chan struct{}, 1)}
	c.Port = session.PortAt(nc.LocalAddr(), s.cfg)
	c.Init(s.life.ids.Next(c.Standalone()), s.now())
	c.Ctx, c.cancel = context.WithCancel(context.Background())
	c.searches.Init(c.Ctx)
	c.Addr, c.LAddr = nc.RemoteAddr(), nc.LocalAddr()
	if path, ok := c.LAddr.(*net.UnixAddr); ok { // Its clients have no name, and Redis shows them like this.
		c.Addr = &net.UnixAddr{Net: path.Net, Name: path.Name + ":0"}
		c.LAddr = c.Addr
	}
	_, c.Secure = nc.(*tls.Conn)
	_, inMemory := nc.(*socket.Pipe)
	c.InProcess = inMemory && c.Port != session.HTTPPort
	c.SawLeader = s.roles.AppearsAsLeader()
	c.Shared.SawLeader.Store(c.SawLeader)
	c.Subs.Hub, c.Subs.Client = s.events.Hub, c
	if c.Sentinel() {
		c.Subs.Hub = s.events.SentinelHub
	}

	c.sock.Init(nc, s.table, s.stats, &s.memory.Used)
	c.rd, c.OnLogin = c.sock.Reader, c.sock.SetAuthenticated
	c.rd.SetThrottle(inputThrottle{c})
	c.updateReaderLimits()
	c.buffers.Total, c.pushes.Bytes.Total = &s.memory.Used, &s.memory.Used
	c.copies, c.inflow = s.memory.LongReads.NewPass(longReader{c}), s.memory.Inflow.NewClient()

	c.w.Receivers, c.w.Quota, c.w.OnUnanswered = c.receiverCount, s.memory.Replies, c.noteUnanswered
	c.w.Stopwatch.Clock = stopwatch.Monotonic
	if stream := c.sock.Stream; stream != nil {
		c.Secure = stream.TLS != nil
	}
	if c.Secure {
		c.w.Redirect = s.roles.TLSAddr
	}
	if c.Standalone() {
		c.outage = outage.New(c.Ctx, outageConn{c}, s.cfg.StandaloneWriteTimeout)
		c.outage.AlwaysAnswered = c.Port == session.HTTPPort
	}
	c.prop = command.NewProposal(c.w)
	c.run = readRun{shouldStop: c.replyBufferFull}
	c.resetSession()
	if c.Secure && !c.needsHandshake() {
		// All streams of a proxy have one certificate, so only the handshake of their connection goes into the ACL log.
		s.users.LoginByCertificate(&c.Session, *c.sock.Stream.TLS)
	}
	return c
}

// serve is the goroutine of a connection that is not in an event loop. It runs until either side closes.
func (c *conn) serve() {
	defer c.release()
	c.sock.KeepAlive(c.srv.cfg.Duration("tcp-keepalive"))
	if c.needsHandshake() && !c.handshake() {
		return
	}
	for {
		args, err := c.nextCommand()
		if err != nil {
			c.replyProtocolError(err)
			return
		}
		c.pace = replyPace{since: time.Now()}
		if !c.processPipeline(args) {
			return
		}
	}
}

// needsHandshake reports whether the connection begins with TLS. A stream has the handshake of its shared connection.
func (c *conn) needsHandshake() bool { return c.Secure && c.sock.Stream == nil }

// handshake completes TLS, for which it waits for the client. It returns false if the connection must be closed.
func (c *conn) handshake() bool {
	state, err := sockio.HandshakeWithClient(c.Ctx, c.sock.Conn)
	c.setWriteTimeout(0) // This restores the deadline of a shutdown.
	if err != nil {
		c.srv.log.Debug("TLS handshake failed", "client", c.Addr, "err", err)
		return false
	}
	c.loginByCertificate(state)
	return true
}

// processPipeline executes a command and those buffered after it, and sends the replies. It returns false if the
// connection must be closed.
func (c *conn) processPipeline(args [][]byte) bool {
	c.sock.AwaitClient(args...)
	return c.processBuffered(c.processCommand(args))
}

// processBuffered is the rest of processPipeline, given the result of its first command.
func (c *conn) processBuffered(open bool) bool {
	for open && c.rd.Buffered() {
		args, err := c.rd.Next()
		if err != nil {
			if c.flushAndSend() { // Earlier commands still run and get their replies.
				c.replyProtocolError(err)
			}
			return false
		}
		open = c.processCommand(args)
		open = c.sendLarge() && open
	}
	return c.flushAndSend() && open && !c.Quit && !c.finished()
}

// finished reports whether a connection that is to be closed has no command or push left.
func (c *conn) finished() bool {
	return c.Shared.Closing.Load() && !c.rd.Buffered() && !c.pushes.Waiting.Load()
}

// hidden reports whether CLIENT LIST leaves the connection out: it has ended, and nothing is left to send.
func (c *conn) hidden() bool {
	return c.Shared.Killed.Load() || c.Shared.Closed.Load() && !c.sock.Out.Active.Load()
}

// replyProtocolError handles an error of the Reader. Only a malformed or oversized request gets a reply.
func (c *conn) replyProtocolError(err error) {
	switch malformed, isMalformed := errors.AsType[*wire.ProtocolError](err); {
	case isMalformed:
		c.w.Error(malformed.Reply())
		c.srv.stats.ProtocolErrors.Add(1)
	case errors.Is(err, wire.ErrQueryBufferLimit):
		c.w.Error("ERR the command or transaction is larger than client-query-buffer-limit")
		c.srv.stats.QueryLimit.Add(1)
		c.srv.log.Warn("closing a client that reached client-query-buffer-limit", "client", c.Addr)
	default:
		return
	}
	c.sock.Refused = c.send() && c.Authenticated
}

// flushAndSend executes the batch, and sends its replies followed by queued pushes.
func (c *conn) flushAndSend() bool {
	c.flush()
	c.takePushes(replyBytesTarget)
	return c.send()
}

// sendLarge sends replies in the middle of a pipeline if they have grown large.
func (c *conn) sendLarge() bool {
	if c.w.Len() < replyBytesTarget {
		return true
	}
	open := c.flushAndSend()
	c.awaitClient(nil)
	return open
}

// setWriteTimeout sets the write deadline to d from now, or clears it if d is 0. The deadline of Server.Close overrides
// it.
func (c *conn) setWriteTimeout(d time.Duration) {
	end := time.Time{}
	if d > 0 {
		end = time.Now().Add(d)
	}
	_ = c.sock.Conn.SetWriteDeadline(end)
	if closing := c.srv.life.closeDeadline.Load(); closing != nil { // Checked last, to win a race with Close.
		_ = c.sock.Conn.SetWriteDeadline(*closing)
	}
}

// resetSession is RESET.
func (c *conn) resetSession() {
	c.State = session.State{}
	c.srv.users.Logout(&c.Session)
	c.w.SetProtocol(wire.RESP2)
	c.rd.SetQueued(0)
	c.publishSession()
}

// publishSession makes the session's state visible to CLIENT LIST.
func (c *conn) publishSession() { c.Publish(c.w.Protocol()) }

// roles returns the node's role as it appears at the client's port.
func (c *conn) roles() *role.View { return c.srv.roles.For(&c.Session) }

// UsesTLS implements sentinelcmd.Subscriber.
func (c *conn) UsesTLS() bool { return c.Secure }
