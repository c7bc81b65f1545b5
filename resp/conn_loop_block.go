package resp

import (
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// The worker of a busy queue finds an element at once, so its BRPOP is as short as any write. An event loop therefore
// proposes a blocking write together with the other writes of its round, and answers that write itself if an element
// comes soon. The wait gets a goroutine, which watches for the timeout and for pushes, only if the wait lasts or if
// something wakes the client.

const (
	// loopWaitPeriod is the time between two sweeps. A wait stays in its loop for one or two periods.
	loopWaitPeriod = 5 * time.Millisecond
	// asideBytesMax is the size of the earlier replies that may wait for the end of such a wait.
	asideBytesMax = 256
)

// loopWait is a blocking write that an event loop has proposed.
type loopWait struct {
	blockedWrite
	conn *conn
	prop *command.Proposal

	mu sync.Mutex
	// submitted is set once the backend has the proposal. The end of the proposal, a sweep and a wake-up of the client
	// may then race for the connection. The first of them sets claimed, and so becomes the connection's owner.
	submitted, claimed bool
}

// loopWaits are the recent waits of one event loop, including those that have ended.
type loopWaits struct {
	unsubmitted []*loopWait // belongs to the reader

	mu sync.Mutex
	// young has the waits that have begun since the last sweep, and old has the waits of the period before. A timer for
	// the next sweep runs while either list has a wait.
	young, old []*loopWait
}

// blockInLoop adds a blocking write to the proposals of this round, so that the writes and waits of the loop's clients
// keep the order in which they were read. The connection must have no batch.
func (l *eventLoop) blockInLoop(c *conn, r *request) {
	c.Shared.LastCmd.Store(r.spec)
	c.setRepliesAside()
	w := &loopWait{blockedWrite: c.addBlockedWrite(r), conn: c, prop: c.prop}
	c.encodeBlocked()
	c.prop.Ended = w.ended
	c.ev.wait.Store(w)
	c.watchHangUp(c.prop)
	l.waits.unsubmitted = append(l.waits.unsubmitted, w)
	if c.prepare(c.prop) {
		l.proposals = append(l.proposals, c.prop)
	}
}

// setRepliesAside empties the Writer, which the backend owns during a wait. Behind a proxy, the Writer has the reply to
// LINK NEXT. Sending that reply together with the element saves both sides a system call.
func (c *conn) setRepliesAside() {
	if c.w.Len() == 0 {
		return
	}
	if c.ev.aside == nil {
		c.ev.aside = wire.NewWriter()
	}
	c.ev.aside.Raw(c.w.Bytes())
	c.w.Truncate(0)
}

// sendRepliesAside must precede any other output of the connection. A failure shows again at the next send.
func (c *conn) sendRepliesAside() {
	if w := c.ev.aside; w != nil && w.Len() > 0 {
		c.sendFrom(w)
	}
}

// noteSubmitted is called when the backend has the proposals of this round.
func (ws *loopWaits) noteSubmitted() {
	if len(ws.unsubmitted) == 0 {
		return
	}
	for _, w := range ws.unsubmitted {
		w.markSubmitted()
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if len(ws.young)+len(ws.old) == 0 {
		time.AfterFunc(loopWaitPeriod, ws.sweep)
	}
	ws.young = append(ws.young, ws.unsubmitted...)
	clear(ws.unsubmitted)
	ws.unsubmitted = ws.unsubmitted[:0]
}

// sweep gives a goroutine to each wait that has lasted for a whole period.
func (ws *loopWaits) sweep() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, w := range ws.old {
		w.leaveLoop()
	}
	clear(ws.old)
	ws.old, ws.young = ws.young, ws.old[:0]
	if len(ws.old) > 0 {
		time.AfterFunc(loopWaitPeriod, ws.sweep)
	}
}

func (w *loopWait) markSubmitted() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.submitted = true
	if !w.claimed {
		w.conn.markBlocked(w.millis)
	}
}

// leaveLoop gives the wait a goroutine, unless the wait has ended or has yet to be submitted.
// Any goroutine may call leaveLoop.
func (w *loopWait) leaveLoop() {
	w.mu.Lock()
	leaves := w.submitted && !w.claimed
	w.claimed = w.claimed || leaves
	w.mu.Unlock()
	if leaves {
		w.offload()
	}
}

// ended is called when the proposal has its outcome. It tells the wait's goroutine if there is such a goroutine, and
// otherwise passes the connection to the loop's reply goroutine.
func (w *loopWait) ended() {
	w.mu.Lock()
	hasGoroutine := w.claimed
	w.claimed = true
	w.mu.Unlock()
	if hasGoroutine {
		w.prop.Done <- struct{}{}
	} else {
		w.conn.ev.loop.proposalEnded(w.conn)
	}
}

// offload continues the wait in the way of a connection that has a goroutine.
func (w *loopWait) offload() {
	c := w.conn
	c.ev.wait.Store(nil)
	c.ev.loop.offload(c, func() bool {
		c.sendRepliesAside()
		c.awaitBlockedWrite(w.blockedWrite)
		c.afterBlockedWrite(w.spec)
		return c.processBuffered(c.open())
	})
}

// answerWait is answerWrites for a wait that has ended in the loop. A goroutine takes over if the call must be proposed
// again, or if its element may have to be put back.
func (l *eventLoop) answerWait(w *loopWait) {
	c := w.conn
	c.endBlocked()
	if c.prop.Outcome != command.Applied || c.interrupted(w.blockedWrite) || c.mayHaveLeftPops() || c.Shared.HungUp.Load() {
		c.prop.Done <- struct{}{}
		w.offload()
		return
	}
	c.ev.wait.Store(nil)
	c.w.Replied = nil
	c.completeBlockedWrite()
	c.afterBlockedWrite(w.spec)
	l.deliver(c)
}

// afterBlockedWrite prepares the connection for its next command. carryOutInTurn does that for other commands, but a
// blocking write that the loop has proposed never passes through carryOutInTurn.
func (c *conn) afterBlockedWrite(spec *command.Spec) {
	c.proof = reads.Proof{}
	c.link.Advance(spec)
	c.afterCommand(spec)
}
