package resp

import (
	"cmp"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/hangup"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/outage"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// blockedWrite is a blocking write that has been proposed.
type blockedWrite struct {
	spec   *command.Spec
	args   [][]byte
	millis int64 // the timeout, or 0
	mark   int   // offset of the reply in the Writer
	began  time.Time
	// foundEmpty is set once the call has waited in the log. Only then may it get the reply of a timeout.
	foundEmpty bool
}

// blockWrite executes a blocking write. It gets a proposal to itself, because later replies have to wait for it. The
// call waits in the replicated state (fsm/engine); the connection only watches for its timeout and for a disconnect.
func (c *conn) blockWrite(r *request) {
	c.flushBeforeBlocking()
	if c.Quit || !c.srv.pauses.WaitWrites(c.Ctx) {
		c.Quit = true
		return
	}
	b := c.addBlockedWrite(r)
	c.proposeBlocked(b)
	c.awaitBlockedWrite(b)
}

// addBlockedWrite makes a blocking write the only item of the batch.
func (c *conn) addBlockedWrite(r *request) blockedWrite {
	c.monitorEarly(c.addRequest(batch.Write, r))
	b := blockedWrite{spec: r.spec, args: r.args, mark: c.w.Len(), began: time.Now()}
	b.millis, _ = r.spec.Timeout(r.args)
	return b
}

// encodeBlocked fills the connection's proposal with that item.
func (c *conn) encodeBlocked() {
	c.beginFlight(1, time.Now())
	_ = c.encodeUnit(c.batch.Head(), nil, 0) // Only the answers for a script can fail.
	c.prop.MayBlock = true
	c.w.Replied = &c.prop.Served // The backend sets Served only for a call that had to wait.
}

func (c *conn) proposeBlocked(b blockedWrite) {
	c.encodeBlocked()
	c.beginBlocked(b.millis, c.prop)
}

// awaitBlockedWrite waits for the reply. A new term ends the wait in the log, and shows that nothing was consumed.
// Workers exit on an error reply, so the call is then proposed again, for the time that is left.
func (c *conn) awaitBlockedWrite(b blockedWrite) {
	over := blockTimer(b.millis, b.began)
	for repeated := false; ; repeated = true {
		ended := c.awaitProposal(over)
		c.srv.hangups.Poll()
		c.endBlocked()
		if !ended {
			c.detachProposal()
			return
		}
		c.w.Replied = nil
		b.foundEmpty = b.foundEmpty || c.prop.Waiter != 0
		paused := c.adoptPause(c.prop)
		if c.owesAnotherLook(b) {
			c.dropReplies(b.mark)
			c.prop.Reset()
			over = time.After(lookTime)
			c.proposeBlocked(b)
			continue
		}
		if c.Standalone() && (c.prop.Outcome == command.Unknown || outage.Passing(c.prop)) {
			c.endInOutage(b)
			return
		}
		refused := repeated && c.prop.Outcome == command.Refused && !paused
		if !refused && !paused && !c.interrupted(b) {
			c.endBlockedWrite(b)
			return
		}
		asked := command.UnblockReason(c.prop.Unblock.Load())
		c.dropReplies(b.mark)
		c.prop.Reset()
		refused = refused || paused && !c.srv.pauses.WaitWrites(c.Ctx)
		if c.Quit = c.Quit || refused || asked == command.UnblockGone || !c.mayWaitHere(b); c.Quit || asked != 0 {
			c.endUnserved(b, asked)
			return
		}
		c.proposeBlocked(b)
	}
}

// lookTime is how long a call may wait when it is proposed again after its timeout.
const lookTime = 100 * time.Millisecond

// owesAnotherLook reports whether a call at the standalone port has timed out before the cluster has looked at its
// keys. Such a call cannot get nil, and the failure of one other node must not close its connection. So it is
// tried for as long as a failover may take.
func (c *conn) owesAnotherLook(b blockedWrite) bool {
	if !c.Standalone() || b.foundEmpty || b.millis == 0 || !outage.Passing(c.prop) {
		return false
	}
	waited := time.Since(b.began)
	return command.UnblockReason(c.prop.Unblock.Load()) == command.UnblockTimeout && waited.Milliseconds() >= b.millis &&
		waited < c.outage.BlockedTimeout()/2 && !c.Quit && !c.Shared.Disconnected() && !c.Shared.Closing.Load()
}

// endInOutage ends a blocking write of the standalone port that the cluster has failed. Workers exit on an error reply,
// so a call that has not run ends as replyUnserved says, and one that may have popped an element gets no reply.
func (c *conn) endInOutage(b blockedWrite) {
	asked := command.UnblockReason(c.prop.Unblock.Load())
	unknown, why := c.prop.Outcome == command.Unknown, c.prop.Err
	c.dropReplies(b.mark)
	c.prop.Reset()
	if unknown {
		c.srv.log.Warn("closing a blocked client that may have been served", "client", c.Addr, "err", why)
		c.Quit = true
		c.warnProxy()
		c.batch.Drop(1)
		return
	}
	if c.outage.Starved() || asked == command.UnblockGone {
		c.Quit = true
	}
	c.endUnserved(b, asked)
}

// interrupted reports whether the log has ended the wait without an element, a timeout or CLIENT UNBLOCK.
func (c *conn) interrupted(b blockedWrite) bool {
	return c.prop.Outcome == command.Applied &&
		(c.w.Len() == b.mark || c.w.ErrorAt(b.mark) == commands.ErrUnblockedByRole)
}

// mayWaitHere reports whether the client can stay with this node for its blocking write.
func (c *conn) mayWaitHere(b blockedWrite) bool {
	return !c.Shared.Disconnected() && !c.Shared.Closing.Load() &&
		(c.srv.backend.Leading() || c.roles().Forwards()) && c.checkCommand(b.spec, b.args) == ""
}

// endUnserved answers a blocking write that has consumed nothing, and is no longer in the log.
func (c *conn) endUnserved(b blockedWrite, how command.UnblockReason) {
	switch {
	case c.Shared.Disconnected():
	case b.foundEmpty || how == command.UnblockError:
		c.replyUnserved(how, b.millis)
	default: // Nil would say that the keys are empty, which nobody has seen.
		c.Quit = true
		c.replyUnserved(0, 0)
	}
	c.complete(c.batch.Items(), time.Now(), b.mark)
}

// replyUnserved ends a wait whose timeout is millis. A client that has to move to another node gets the reply of a
// timeout before its connection is closed, because libraries take both calmly. But programs that wait without a timeout
// have no branch for that reply, so their connection is only closed.
func (c *conn) replyUnserved(how command.UnblockReason, millis int64) {
	c.w.Stopwatch.Reset() // It has run since the attempt that blocked.
	switch {
	case how == command.UnblockError:
		c.w.Error(commands.ErrUnblockedByClient)
	case (c.Quit || how != command.UnblockTimeout) && c.warnProxy():
		c.Quit = true
	case how == command.UnblockTimeout, millis != 0:
		c.w.NullArray()
	default:
		c.Quit = true
	}
	c.w.EndCall()
}

// endBlockedWrite completes a blocking write whose proposal has finished, and whose client may have left.
func (c *conn) endBlockedWrite(b blockedWrite) {
	applied, waited := c.prop.Outcome == command.Applied, c.prop.Waiter != 0
	c.completeBlockedWrite()
	if applied && waited && c.Shared.HungUp.Load() {
		c.Quit = true // As in Redis, what was sent behind a wait is not executed, and the wait gets no reply.
		if pops := c.w.TakePops(); len(pops) > 0 {
			c.w.Truncate(b.mark)
			c.awaitPutBack(pops)
		}
	}
	c.rescuePops()
}

// completeBlockedWrite records a blocking write whose proposal has finished. As in Redis, the statistics leave out the
// time that a call was blocked, or idle workers would fill SLOWLOG.
func (c *conn) completeBlockedWrite() {
	if c.prop.Waiter != 0 {
		c.flight.start = time.Now()
	}
	c.endFlight()
}

// detachProposal ends the connection while its proposal is in flight. The backend keeps the proposal and its Writer, so
// the connection gets new ones.
func (c *conn) detachProposal() {
	c.Quit = true
	c.flight.author.Leave()
	backend, prop, w := c.srv.backend, c.prop, c.w
	go func() { // Every proposal finishes, so this goroutine does too.
		<-prop.Done
		if prop.Outcome == command.Applied && w.HoldsPops() {
			backend.PutBack(w.TakePops()...)
		}
	}()
	c.w = wire.NewWriter()
	c.prop = command.NewProposal(c.w)
	c.batch.Drop(1)
	c.warnProxy()
}

// beginBlocked begins the wait of a client. It submits prop, which is nil unless the command is a write.
func (c *conn) beginBlocked(millis int64, prop *command.Proposal) {
	c.watchHangUp(prop)
	if prop != nil {
		c.propose(prop)
	}
	c.markBlocked(millis)
}

func (c *conn) watchHangUp(prop *command.Proposal) {
	client := hangup.Client{ID: c.ID(), Socket: c.sock.Raw, HungUp: &c.Shared.HungUp, Wake: c.wakeBlocked, Write: prop}
	client.Stream = c.sock.Stream
	client.Probe = c.sock.HangUpProbe()
	if prop != nil {
		client.Spec, client.Args = c.batch.Head().Spec, c.batch.Head().Args
	}
	c.srv.hangups.Watch(client)
}

// markBlocked shows the client as blocked. Its proposal must have been submitted, so that no write can overtake the
// call of a client that INFO reports as blocked. Pushes or a reason to unblock may have arrived before the mark was
// visible, so the wait begins with a look at both.
func (c *conn) markBlocked(millis int64) {
	c.Shared.Unblock.Store(0)
	c.Shared.Blocked.Store(true)
	c.Shared.Timed.Store(millis != 0)
	c.signalOutOfBand()
}

func (c *conn) endBlocked() {
	c.srv.hangups.Unwatch(c.ID())
	c.Shared.Blocked.Store(false)
	c.Shared.Timed.Store(false)
}

// awaitProposal waits for a blocking command's proposal, and asks the backend to unblock it when there is a reason. It
// returns false if the outcome is still unknown killTimeout after the connection began to close or, at the standalone
// port, long after the wait should have ended.
func (c *conn) awaitProposal(over <-chan time.Time) (ended bool) {
	killed, asked := c.Ctx.Done(), command.UnblockReason(0)
	var limit <-chan time.Time
	for {
		how := asked
		select {
		case <-c.prop.Done:
			return true
		case <-limit:
			return false
		case <-over:
			how, over = max(how, command.UnblockTimeout), nil
		case <-killed:
			how, killed = command.UnblockGone, nil
		case <-c.outOfBand:
			if c.prop.Served.Load() { // Pushes that the command has caused must follow its reply.
				<-c.prop.Done
				return true
			}
			how = max(how, c.unblockReason())
		}
		if how == asked {
			continue
		}
		asked = how
		c.srv.backend.Unblock(c.prop, how)
		if how == command.UnblockGone {
			limit = time.After(c.srv.timeouts.departure)
		} else if c.Standalone() {
			limit = time.After(c.outage.BlockedTimeout())
		}
	}
}

// unblockReason sends queued pushes and returns the reason to stop waiting, or 0 if there is none.
func (c *conn) unblockReason() command.UnblockReason {
	c.sendPushesWhileBlocked()
	if !c.batch.Empty() && c.srv.users.Revoked(&c.Session, c.batch.Head().Spec, c.batch.Head().Args) {
		c.Quit = true
	}
	switch unblock := c.Shared.Unblock.Load(); {
	case c.Quit, c.Shared.HungUp.Load(), c.srv.ctx.Err() != nil:
		return command.UnblockGone
	case unblock == session.UnblockError:
		return command.UnblockError
	case unblock == session.UnblockTimeout:
		return command.UnblockTimeout
	}
	return 0
}

// blockRead executes a blocking read. It changes nothing, so it waits on this node only, outside the log.
func (c *conn) blockRead(spec *command.Spec, args [][]byte) {
	c.flushBeforeBlocking()
	if c.Quit || !c.srv.pauses.WaitReads(c.Ctx) {
		c.Quit = true
		return
	}
	start, mark := time.Now(), c.w.Len()
	call := command.Call{Spec: spec, Args: slices.Clone(args), DB: c.DB}
	c.monitorEarly(c.add(batch.Read, spec, args))
	blocked := c.readOrWait(&call)
	c.complete(c.batch.Items(), start.Add(blocked), mark)
	if c.Quit && c.Shared.Disconnected() {
		c.w.Truncate(mark)
	}
}

// readOrWait answers a blocking read, and returns how long it was blocked.
func (c *conn) readOrWait(call *command.Call) (blocked time.Duration) {
	millis, _ := call.Spec.Timeout(call.Args)
	over := blockTimer(millis, time.Now())
	var answered <-chan struct{}
	var leave func() bool
	err := c.confirmAndView(func(o command.ReadOptions) (ok bool) {
		o.User = cmp.Or(o.User, c.srv.users.FeedWaiter(&c.Session, call.Spec, call.Args))
		answered, leave, ok = c.srv.backend.ViewBlocking(call, o, c.w)
		return ok
	})
	switch {
	case err != nil:
		c.w.Error(c.outage.WordBlocking(reads.ErrorText(err)))
		c.w.EndCall()
	case answered != nil:
		// The client counts as blocked only now that a write would reach it.
		since := time.Now()
		c.beginBlocked(millis, nil)
		defer c.endBlocked()
		if how := c.awaitAnswer(answered, over); how != 0 && leave() {
			c.replyUnserved(how, millis)
		}
		return time.Since(since)
	}
	return 0
}

// awaitAnswer waits for the reply to a blocked read. It returns why the wait has ended early, or 0.
func (c *conn) awaitAnswer(answered <-chan struct{}, over <-chan time.Time) command.UnblockReason {
	how := command.UnblockReason(0)
	for how == 0 {
		select {
		case <-answered:
			return 0
		case <-over:
			how = command.UnblockTimeout
		case <-c.Ctx.Done():
			how = command.UnblockGone
		case <-c.outOfBand:
			select {
			case <-answered: // Later pushes must follow the reply.
				return 0
			default:
			}
			how = c.unblockReason()
			if c.Shared.Closing.Load() { // shutdown, or loss of leadership
				how = command.UnblockGone
			}
		}
	}
	c.Quit = c.Quit || how == command.UnblockGone
	return how
}

// blockTimer returns a channel that fires once the timeout has passed since began. A timeout of 0 never fires.
func blockTimer(millis int64, began time.Time) <-chan time.Time {
	if millis == 0 {
		return nil
	}
	return time.After(time.Duration(millis)*time.Millisecond - time.Since(began))
}

// mayBlock reports whether a call of a blocking command may have to wait for another client's write.
func mayBlock(spec *command.Spec, args [][]byte) bool {
	if spec.Timeout == nil {
		return false
	}
	_, ok := spec.Timeout(args)
	return ok
}
