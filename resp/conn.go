package resp

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/inflow"
	"github.com/redoubtdb/redoubt/resp/internal/longread"
	"github.com/redoubtdb/redoubt/resp/internal/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/session"
	"github.com/redoubtdb/redoubt/resp/internal/transaction"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/output"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// conn is one client connection. Only its current owner (see eventLoop) may use the fields that are neither atomic nor
// guarded by a mutex.
type conn struct {
	srv   *Server
	nc    net.Conn
	in    *input
	rd    *wire.Reader
	w     *wire.Writer
	ev    loopState
	out   output.Buffer
	stall stall
	// sock is the socket under nc, or nil.
	sock syscall.RawConn
	// halfClosed is set once the sending side has been shut down.
	halfClosed bool
	// tlsUncheckedBytes counts the bytes written with TLS since the socket's send queue was last seen empty.
	tlsUncheckedBytes int

	// The current batch holds either writes, in prop and pending, or reads.
	prop    *command.Proposal
	asking  askingState
	reads   []command.Call
	pending []pendingCall
	results []wire.CallResult // scratch space of recordCalls
	// readsDone is how many reads the last View executed. shouldStop caches the method value replyBufferFull.
	readsDone  int
	shouldStop func(executed int) bool
	// pipelinedReadsMax is how many reads may join the next batch of writes.
	pipelinedReadsMax int
	// copies and inflow are the connection's turns among long reads and among large writes.
	copies longread.Pass
	inflow inflow.Client

	bulkMax, queryMax int64 // the limits that rd has, in bytes

	session.Session
	// relaying is set if the batch holds messages to be relayed to the leader.
	relaying bool
	// scripts is the current read, if it runs scripts.
	scripts *scripts.Read
	// reading is set while the connection's goroutine waits for input.
	reading atomic.Bool
	// pushes may be filled by any goroutine.
	pushes output.PushQueue
	// outOfBand wakes a blocked command to send pushes or to stop waiting. Its capacity is 1.
	outOfBand chan struct{}
	// throttled is set if the command that was checked last must wait for its slot's migration.
	throttled bool
	routed    *slots.State // see command.Call.Routed
	// heldInVain is when a command with more input behind it last gave up waiting for its slot, or zero.
	heldInVain time.Time

	// handoff, if set, takes over the socket after the last command.
	handoff func()

	// buffers is the size of the owner's buffers when it was last published.
	buffers output.Meter

	// cancel ends Ctx.
	cancel context.CancelFunc
}

// pendingCall remembers a batched call, for statistics and for an error reply if the batch fails.
type pendingCall struct {
	spec      *command.Spec
	args      [][]byte
	units     int  // 1, or 0 for the calls of a transaction after the first and for reads
	read      bool // a read inside a batch of writes
	monitored bool // already shown to monitors
}

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{srv: s, nc: nc, in: &input{nc: nc, stats: s.stats}, w: wire.NewWriter(), outOfBand: make(chan struct{}, 1), pipelinedReadsMax: readRunMax}
	c.rd = wire.NewReader(c.in, nil)
	c.rd.SetThrottle(inputThrottle{c})
	c.copies, c.inflow = s.longReads.NewPass(), s.inflow.NewClient()
	if _, c.Secure = nc.(*tls.Conn); c.Secure {
		c.w.Redirect = s.roles.TLSAddr
	}
	c.sock = netpoll.SocketOf(nc)
	c.out.Init(&s.clientBuffers)
	c.buffers.Total, c.pushes.Bytes.Total = &s.clientBuffers, &s.clientBuffers
	c.updateReaderLimits()
	c.shouldStop = c.replyBufferFull
	c.prop = command.NewProposal(c.w)
	c.w.Receivers, c.w.Quota, c.w.OnUnanswered = c.receiverCount, s.replyQuota, c.noteUnanswered
	c.SawLeader, c.Sentinel = s.roles.AppearsAsLeader(), s.onSentinelPort(nc)
	c.Shared.SawLeader.Store(c.SawLeader)
	if c.Subs.Hub, c.Subs.Client = s.events.Hub, c; c.Sentinel {
		c.Subs.Hub = s.events.SentinelHub
	}
	c.Init(s.nextID.Add(1), s.now())
	c.Addr, c.LAddr, c.OnLogin = nc.RemoteAddr(), nc.LocalAddr(), c.rd.SetAuthenticated
	_, c.InProcess = nc.(internalConn)
	c.Ctx, c.cancel = context.WithCancel(context.Background())
	c.resetSession()
	return c
}

// serve is the goroutine of a connection that is not in an event loop. It runs until either side closes.
func (c *conn) serve() {
	defer c.release()
	if !c.handshake() {
		return
	}
	c.keepAlive()
	for {
		args, err := c.nextCommand()
		if err != nil {
			c.replyProtocolError(err)
			return
		}
		if !c.processPipeline(args) {
			return
		}
	}
}

// processPipeline executes a command and those buffered after it, and sends the replies. It returns false if the
// connection must be closed.
func (c *conn) processPipeline(args [][]byte) bool {
	c.awaitClient(args...)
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
	return c.flushAndSend() && open && !c.finished()
}

// bufferStats are the sizes of a connection's buffers, in bytes.
type bufferStats struct{ query, queryBuffer, args, queued, reply int64 }

// publishBuffers makes the buffer sizes visible to CLIENT LIST. The owner calls it before it sends or waits.
func (c *conn) publishBuffers() {
	c.publishBufferStats(bufferStats{query: int64(c.rd.Pending())})
}

// publishCall publishes the buffer sizes including the current command, as Redis reports them.
func (c *conn) publishCall(args [][]byte) {
	c.publishBufferStats(bufferStats{query: int64(c.rd.Pending()) + wire.RequestBytes(args), args: int64(transaction.ArgBytes(args))})
}

func (c *conn) publishBufferStats(f bufferStats) {
	f.queryBuffer, f.reply, f.queued = int64(c.rd.BufferBytes()+cap(c.in.ahead)), int64(c.w.Cap()), c.Txn.Memory
	sh := &c.Shared
	sh.Buffers.Query.Store(f.query)
	sh.Buffers.QueryCap.Store(f.queryBuffer)
	sh.Buffers.Args.Store(f.args)
	sh.Buffers.Queued.Store(f.queued)
	sh.Buffers.Reply.Store(f.reply)
	if more := f.queryBuffer + f.args + f.queued + f.reply - c.buffers.Load(); more != 0 {
		c.buffers.Grow(more)
		c.srv.checkClientMemory()
	}
	if f.reply > sh.Buffers.Peak.Load() {
		sh.Buffers.Peak.Store(f.reply)
	}
}

// finished reports whether a connection that is to be closed has no command or push left.
func (c *conn) finished() bool {
	return c.Shared.Closing.Load() && !c.rd.Buffered() && !c.pushes.Waiting.Load()
}

// hidden reports whether CLIENT LIST leaves the connection out: it has ended, and nothing is left to send.
func (c *conn) hidden() bool {
	return c.Shared.Killed.Load() || c.Shared.Closed.Load() && !c.out.Active.Load()
}

// handshake completes TLS under a deadline.
func (c *conn) handshake() bool {
	t, ok := c.nc.(*tls.Conn)
	if !ok {
		return true
	}
	ctx, cancel := context.WithTimeout(c.Ctx, tlsHandshakeTimeout)
	defer cancel()
	if err := t.HandshakeContext(ctx); err != nil {
		c.srv.log.Debug("TLS handshake failed", "client", c.Addr, "err", err)
		return false
	}
	c.srv.users.LoginByCertificate(&c.Session, t.ConnectionState())
	return true
}

const tlsHandshakeTimeout = 10 * time.Second

// keepAlive applies tcp-keepalive. Go's listeners enable probes by default, so 0 has to disable them.
func (c *conn) keepAlive() {
	nc := c.nc
	if secured, ok := nc.(*tls.Conn); ok {
		nc = secured.NetConn()
	}
	if t, ok := nc.(*net.TCPConn); ok {
		every := c.srv.cfg.Duration("tcp-keepalive")
		_ = t.SetKeepAliveConfig(net.KeepAliveConfig{Enable: every > 0, Idle: every, Interval: max(every/3, time.Second), Count: 3})
	}
}

// replyProtocolError handles an error of the Reader. Only protocol errors get a reply.
func (c *conn) replyProtocolError(err error) {
	if pe, ok := errors.AsType[*wire.ProtocolError](err); ok {
		c.w.Error(pe.Reply())
		c.srv.stats.ProtocolErrors.Add(1)
		c.send()
		return
	}
	if errors.Is(err, wire.ErrQueryBufferLimit) {
		c.srv.stats.QueryLimit.Add(1)
		c.srv.log.Warn("closing a client that reached client-query-buffer-limit", "client", c.Addr)
	}
}

// flushAndSend executes the batch, and sends its replies followed by queued pushes.
func (c *conn) flushAndSend() bool {
	c.flush()
	c.takePushes(batchBytesTarget)
	return c.send()
}

// sendLarge sends replies in the middle of a pipeline if they have grown large.
func (c *conn) sendLarge() bool {
	if c.w.Len() < batchBytesTarget {
		return true
	}
	open := c.flushAndSend()
	c.awaitClient()
	return open
}

// setWriteTimeout sets the write deadline to d from now, or clears it if d is 0. The deadline of Server.Close overrides
// it.
func (c *conn) setWriteTimeout(d time.Duration) {
	end := time.Time{}
	if d > 0 {
		end = time.Now().Add(d)
	}
	_ = c.nc.SetWriteDeadline(end)
	if closing := c.srv.closeDeadline.Load(); closing != nil { // Checked last, to win a race with Close.
		_ = c.nc.SetWriteDeadline(*closing)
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

const sentinelPortSetting = "sentinel-port"

// onSentinelPort reports whether a client has come to the port on which only Sentinel's commands work.
func (s *Server) onSentinelPort(nc net.Conn) bool {
	port := s.cfg.Int(sentinelPortSetting)
	a, ok := nc.LocalAddr().(*net.TCPAddr)
	return ok && port != 0 && int64(a.Port) == port
}
