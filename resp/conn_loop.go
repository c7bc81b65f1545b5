package resp

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/base/process/sparethread"
	"github.com/redoubtdb/redoubt/resp/internal/clients/socket"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// eventLoop serves many connections with three goroutines. The reader batches the commands that have arrived and
// proposes the writes of all connections together. The reply goroutine sends the replies once their entry is applied,
// and the third closes connections. A goroutine per connection would wake twice per command, which costs more than the
// command itself (ADR 12).
//
// The loop handles only writes, short waits for an element, fast reads and the commands that never wait, such as PING.
// For anything else it offloads the connection to a goroutine, which runs the same code as a connection without a loop
// and returns it when its input is answered.
//
// A connection is either idle or has exactly one owner: the reader during its turn, the backend while its proposal is
// in flight, or the goroutine that it was passed to. The last owner calls setIdle or end.
type eventLoop struct {
	srv    *Server
	poller *netpoll.Poller
	// The reader collects these during one round of events.
	proposals []*command.Proposal
	rounds    reads.Queue[*conn] // reads that wait for a read-index round
	leases    reads.Queue[*conn] // reads that wait for the lease, or for committed entries to be applied
	proxied   reads.Queue[*conn] // reads whose round a proxy makes
	waits     loopWaits

	// shared has the *mux.Conn of each id that carries streams, and batch gathers the replies to those streams.
	shared sync.Map
	batch  mux.Batch
	// awake is set while the reader is sure to look at ready before it waits again.
	awake atomic.Bool

	mu     sync.Mutex
	conns  map[int64]*conn
	closed bool

	ready   connQueue     // connections that need a turn without a socket event
	ended   connQueue     // connections whose proposals have finished
	replies chan struct{} // capacity 1; signals that ended is not empty
	closing connQueue     // connections for closeLoop
	closes  chan struct{} // capacity 1; signals that closing is not empty
	wg      sync.WaitGroup
}

// loopState is the event loop's state for one connection.
type loopState struct {
	loop  *eventLoop
	ended func() // for command.Proposal.Ended
	// wait is set while a blocking write has no goroutine. aside, if not nil, has the replies in front of that write.
	wait  atomic.Pointer[loopWait]
	aside *wire.Writer
	// lastTurn is set if the connection was already closing when its turn began.
	lastTurn bool
	// lingerEnd is set once the connection has ended and only discards input.
	lingerEnd time.Time

	mu        sync.Mutex
	busy      bool // has an owner
	again     bool // an event came while it was busy
	hungUp    bool
	idleSince time.Time // when it last became idle
}

// loopsMax limits the number of event loops. With more cores than this, the log is the bottleneck.
const loopsMax = 8

// startLoops starts an event loop for every two cores, or none if the platform has no poller. A loop reads on one core
// while it replies on another, and more loops would only make batches and read-index rounds smaller.
func startLoops(s *Server) (loops []*eventLoop) {
	for range min((sparethread.Regular()+1)/2, loopsMax) {
		p, err := netpoll.New()
		if err != nil {
			s.log.Debug("no event loop; connections have goroutines", "err", err)
			break
		}
		l := &eventLoop{srv: s, poller: p, conns: make(map[int64]*conn)}
		l.replies, l.closes = make(chan struct{}, 1), make(chan struct{}, 1)
		l.wg.Go(l.readLoop)
		l.wg.Go(l.replyLoop)
		l.wg.Go(l.closeLoop)
		loops = append(loops, l)
	}
	return loops
}

// attach assigns a new connection to this loop. It returns false if the connection needs a goroutine.
func (l *eventLoop) attach(c *conn) bool {
	if !c.sock.Poll() {
		return false
	}
	c.ev.loop, c.ev.idleSince = l, time.Now()
	c.ev.busy = c.needsHandshake() // The handshake is its first owner.
	c.ev.ended = func() { l.proposalEnded(c) }
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[c.ID()] = c
	return true
}

func (l *eventLoop) detach(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c.ID())
}

func (l *eventLoop) lookup(id int64) *conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conns[id]
}

// start begins to serve an attached connection.
func (l *eventLoop) start(c *conn) {
	if stream := c.sock.Stream; stream != nil {
		stream.OnReadable(func(bool) { l.wakeConn(c) })
		return
	}
	if c.Standalone() { // A proxy asks for faster probes here, which startKeepAlives must not replace.
		c.sock.KeepAlive(c.srv.cfg.Duration("tcp-keepalive"))
	}
	// Polling comes first, so that the loop also sees the end of a connection whose handshake fails.
	if err := l.poller.Add(c.sock.Raw, c.ID()); err != nil { // perhaps it is closed already
		l.srv.log.Debug("cannot poll a connection", "client", c.Addr, "err", err)
		c.kill()
	}
	if c.Secure {
		l.offload(c, c.handshake)
	}
}

// close stops the loop's goroutines. All its connections must have ended.
func (l *eventLoop) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.poller.Wake()
	close(l.replies)
	close(l.closes)
	l.wg.Wait()
	_ = l.poller.Close()
}

// readLoop is the reader's goroutine.
func (l *eventLoop) readLoop() {
	var ready []*conn
	for {
		err := l.poller.Wait(!l.rounds.Gathering() && !l.leases.Gathering() && !l.proxied.Gathering(), l.onEvent)
		l.mu.Lock()
		closed := l.closed
		l.mu.Unlock()
		if closed {
			return
		}
		if err != nil { // Keep going: giving up would strand every connection of this loop.
			l.srv.log.Error("event loop failed to poll", "err", err)
			time.Sleep(time.Second)
		}
		l.awake.Store(false)
		ready = l.ready.takeAll(ready)
		l.batch.Begin()
		for _, c := range ready {
			l.onReadable(c)
		}
		l.batch.End()
		l.submit()
	}
}

// onEvent serves a socket that has input. The streams of a shared one get their turns through ready.
func (l *eventLoop) onEvent(id int64, hungUp bool) {
	if c := l.lookup(id); c != nil {
		if c.ev.acquire(hungUp) {
			l.onReadable(c)
		}
	} else if shared, ok := l.shared.Load(id); ok {
		l.awake.Store(true)
		shared.(*mux.Conn).OnReadable(hungUp)
	}
}

// acquire makes the caller the owner of an idle connection. If it is busy, it requests another turn and returns
// false.
func (ev *loopState) acquire(hungUp bool) bool {
	ev.mu.Lock()
	defer ev.mu.Unlock()
	ev.hungUp = ev.hungUp || hungUp
	if ev.busy {
		ev.again = true
		return false
	}
	ev.busy = true
	return true
}

// wakeConn schedules a turn for a connection. Any goroutine may call it.
func (l *eventLoop) wakeConn(c *conn) {
	if c.ev.acquire(false) {
		l.schedule(c)
	}
}

// schedule passes a connection that the caller owns to the reader.
func (l *eventLoop) schedule(c *conn) {
	if l.ready.put(c) && !l.awake.Load() {
		l.poller.Wake()
	}
}

// setIdle makes a connection idle, or schedules another turn if it has more input or pushes.
func (l *eventLoop) setIdle(c *conn) {
	c.restInput()
	c.publishBuffers()
	l.disown(c, !c.sock.Drained() || c.rd.Buffered() || c.pushesDue())
}

// disown ends the caller's ownership. The connection gets another turn if due is set or an event came meanwhile.
func (l *eventLoop) disown(c *conn, due bool) {
	c.ev.mu.Lock()
	due = due || c.ev.again
	c.ev.again, c.ev.busy, c.ev.idleSince = false, due, time.Now()
	c.ev.mu.Unlock()
	if due {
		l.schedule(c)
	}
}

// closeIdle closes the connection if it has been idle for longer than limit.
func (c *conn) closeIdle(limit time.Duration) {
	c.ev.mu.Lock()
	idle := !c.ev.busy && time.Since(c.ev.idleSince) > limit && !c.ReceivesPushes() && !c.sock.Out.Active.Load()
	c.ev.busy = c.ev.busy || idle
	c.ev.mu.Unlock()
	if idle {
		c.ev.loop.end(c)
	}
}

// onReadable is one turn of a connection: it reads the commands that have arrived and batches them.
func (l *eventLoop) onReadable(c *conn) {
	if !c.ev.lingerEnd.IsZero() {
		l.linger(c)
		return
	}
	closing := c.finished()
	if c.Shared.Killed.Load() || closing && c.ev.lastTurn {
		l.end(c)
		return
	}
	c.ev.lastTurn = closing // Input that has already arrived is still served.
	c.ev.mu.Lock()
	c.sock.BeginTurn(c.ev.hungUp)
	c.ev.mu.Unlock()
	if c.pushesDue() && !l.inBatch(c, (*conn).sendDuePushes) {
		l.end(c)
		return
	}
	if c.sock.Backpressured() {
		l.offload(c, func() bool {
			c.sock.AwaitClient()
			return true
		})
		return
	}
	c.updateReaderLimits()
	c.pace = replyPace{since: time.Now()}
	for {
		args, err := c.rd.Next()
		switch {
		case err == sockio.ErrWouldBlock:
			l.dispatch(c)
			return
		case err == wire.ErrThrottled: // Only the first call of a turn reads, so there is no batch.
			c.ev.lastTurn = false
			l.offload(c, c.awaitInputMemory)
			return
		case err != nil && c.batch.Len()+c.w.Len() == 0 && !c.pushes.Waiting.Load():
			c.replyProtocolError(err)
			l.end(c)
			return
		case err != nil:
			l.offload(c, func() bool {
				if c.flushAndSend() { // Earlier commands still run and get their replies.
					c.replyProtocolError(err)
				}
				return false
			})
			return
		case c.pushes.Waiting.Load(): // These pushes predate the command.
			l.offload(c, func() bool { return c.sendPushes() && c.processPipeline(args) })
			return
		}
		r := c.newRequest(args)
		switch admitted := c.admit(&r); {
		case !admitted && r.act == actBlockWrite && c.batch.Empty() && c.w.Len() <= asideBytesMax && !c.mustWait(&r):
			l.blockInLoop(c, &r)
			return
		case !admitted:
			l.offload(c, func() bool { return c.processPipeline(args) })
			return
		case !c.rd.Buffered(), c.batch.Full():
			// The batch points into the read buffer, so nothing more can be read until it has been answered.
			l.dispatch(c)
			return
		}
	}
}

// dispatch passes the batch of a turn to the log or to the read path.
func (l *eventLoop) dispatch(c *conn) {
	if c.batch.Empty() {
		l.deliver(c)
		return
	}
	switch step, ok := c.nextStep(loopStepNode{stepNode{c}}); {
	case ok && step.Kind == batch.Read && step.Items == c.batch.Len():
		l.dispatchReads(c)
	case !ok, step.Kind != batch.Write, step.Asks, step.Bytes > c.srv.limits.EntryBytesMax:
		l.offload(c, c.flushAndSend)
	case c.looksLikeNoOps(step, true):
		l.rounds.Collect(c)
	default:
		l.dispatchWrites(c, step)
	}
}

func (l *eventLoop) dispatchWrites(c *conn, step batch.Step) {
	c.beginFlight(step.Items, c.pace.since)
	_ = c.encode(step) // The step does not ask.
	if !c.inflow.TryPropose(len(c.prop.Body)) {
		l.offload(c, func() bool {
			c.awaitFlight(step)
			return c.flushAndSend()
		})
		return
	}
	c.followEntry(step)
	c.prop.Ended = c.ev.ended
	if c.prepare(c.prop) {
		l.proposals = append(l.proposals, c.prop)
	}
}

// submit passes on the batches of this round together, so that writes share an entry and reads share a confirmation.
func (l *eventLoop) submit() {
	l.proposeWrites()
	l.waits.noteSubmitted()
	l.confirm(&l.rounds, confirmByRound)
	l.confirm(&l.leases, confirmByLease)
	l.confirm(&l.proxied, confirmByProxy)
}

func (l *eventLoop) proposeWrites() {
	if len(l.proposals) > 0 {
		l.srv.hangups.Propose(l.proposals...)
		clear(l.proposals)
		l.proposals = l.proposals[:0]
	}
}

// proposalEnded passes a connection to the reply goroutine. It runs while the log is applied, and must not block.
func (l *eventLoop) proposalEnded(c *conn) {
	if l.ended.put(c) {
		l.replies <- struct{}{} // Only the first put after takeAll sends, so this cannot block.
	}
}

// replyLoop is the goroutine that answers writes.
func (l *eventLoop) replyLoop() {
	var ended []*conn
	for range l.replies {
		ended = l.ended.takeAll(ended)
		if slices.ContainsFunc(ended, func(c *conn) bool { return c.ev.wait.Load() != nil }) {
			l.srv.hangups.Poll() // An element must not be sent to a client that has left.
		}
		l.batch.Begin()
		for _, c := range ended {
			if w := c.ev.wait.Load(); w != nil {
				l.answerWait(w)
			} else {
				l.answerWrites(c)
			}
		}
		l.batch.End()
	}
}

func (l *eventLoop) answerWrites(c *conn) {
	if len(c.prop.Reads.Postponed) > 0 || c.mayHaveLeftPops() {
		l.offload(c, func() bool {
			c.endFlight()
			c.rescuePops()
			return c.flushAndSend()
		})
		return
	}
	c.endFlight()
	if c.batch.Empty() {
		l.deliver(c)
	} else {
		l.offload(c, c.flushAndSend)
	}
}

// deliver sends the replies and pushes of a connection that the caller owns, and ends its turn.
func (l *eventLoop) deliver(c *conn) {
	if c.pushesDue() {
		c.takePushes(socket.SendBytesMax)
	}
	if !l.sendInBatch(c) {
		l.end(c)
		return
	}
	l.endTurn(c)
}

func (l *eventLoop) sendInBatch(c *conn) bool {
	return l.inBatch(c, func(c *conn) bool {
		c.sendRepliesAside()
		return c.send()
	})
}

// inBatch lets what send writes to a stream wait for the end of the round. The replies of other goroutines must not,
// because a round may be waiting for a script that their client is about to kill.
func (l *eventLoop) inBatch(c *conn, send func(*conn) bool) bool {
	if stream := c.sock.Stream; stream != nil {
		stream.SetBatch(&l.batch)
		defer stream.SetBatch(nil)
	}
	return send(c)
}

// endTurn makes a connection idle, or closes it if that has been requested.
func (l *eventLoop) endTurn(c *conn) {
	switch closing := c.finished(); {
	case c.Quit, c.Shared.Killed.Load(), closing && c.ev.lastTurn:
		l.end(c)
		return
	case closing:
		l.schedule(c)
		return
	}
	l.setIdle(c)
}

// offload runs f on a new goroutine, which owns the connection meanwhile. If f returns false the connection is closed.
func (l *eventLoop) offload(c *conn, f func() bool) {
	go func() {
		growStack()
		if f() {
			l.endTurn(c)
		} else {
			l.end(c)
		}
	}()
}

// growStack gives a new goroutine the stack that a command needs. That is cheap while the stack is empty, whereas
// growing it later copies and adjusts every frame.
//
//go:noinline
func growStack() {
	var frame [4 << 10]byte
	runtime.KeepAlive(&frame)
}
