package resp

import (
	"bytes"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/undo"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// blocks reports whether a call outside a transaction may have to wait for another client's write.
func (c *conn) blocks(spec *command.Spec, args [][]byte) bool {
	if !spec.Is(command.Blocking) || spec.Timeout == nil {
		return false
	}
	_, ok := spec.Timeout(args)
	return ok
}

// blockWrite executes a blocking write. It gets a proposal to itself, because later replies have to wait for it. The
// call waits in the replicated state (fsm/engine); the connection only watches for its timeout and for a disconnect.
func (c *conn) blockWrite(spec *command.Spec, args [][]byte) {
	c.flushBeforeBlocking()
	if c.quit || !c.srv.pauses.WaitWrites(c.ctx) {
		c.quit = true
		return
	}
	if size := callBytes(args); size > c.srv.entryBytesMax {
		c.rejectCommand(spec, c.tooLarge(size))
		return
	}
	c.addWrite(spec, args)
	c.monitorPending()
	c.prop.MayBlock = true
	c.w.Replied = &c.prop.Served // The backend sets Served only for a call that had to wait.
	millis, _ := spec.Timeout(args)
	start, mark := time.Now(), c.w.Len()
	c.beginBlocked(millis, c.prop)
	ended := c.awaitProposal(millis)
	c.srv.pollHangups()
	c.endBlocked()
	if !ended {
		c.detachProposal(spec, args)
		return
	}
	c.w.Replied = nil
	applied, waited := c.prop.Outcome == command.Applied, c.prop.Waiter != 0
	if applied && c.w.Len() == mark { // The call was unblocked without a reply.
		c.quit = true
		if !c.disconnected() {
			c.w.Error(errUnblockedByRole)
			c.w.EndCall()
		}
	}
	c.endWrites(start, mark)
	if !applied || !c.shared.hungUp.Load() {
		return
	}
	reply := bytes.Clone(c.w.Bytes()[mark:])
	if waited { // As in Redis, a half-closed client that had to wait gets no reply.
		c.quit = true
		c.w.Truncate(mark)
	} else if c.sendAll() && netpoll.Delivered(c.sock, lingerTimeout) {
		return
	}
	c.srv.undoPop(spec, c.db, args, reply)
}

// disconnected reports whether a blocked client has hung up or was killed. It gets no reply then.
func (c *conn) disconnected() bool { return c.shared.hungUp.Load() || c.shared.killed.Load() }

// detachProposal ends the connection while its proposal is in flight. The backend keeps the proposal and its Writer, so
// the connection gets new ones.
func (c *conn) detachProposal(spec *command.Spec, args [][]byte) {
	c.quit = true
	s, db, prop, w := c.srv, c.db, c.prop, c.w
	args = slices.Clone(args)
	for i := range args { // They point into the read buffer.
		args[i] = bytes.Clone(args[i])
	}
	go func() { // Every proposal finishes, so this goroutine does too.
		if <-prop.Done; prop.Outcome == command.Applied {
			s.undoPop(spec, db, args, w.Bytes())
		}
	}()
	c.w = wire.NewWriter()
	c.prop = command.NewProposal(c.w)
	c.pending = nil
}

// beginBlocked marks the client as blocked. It wakes the client once, because pushes or a reason to unblock may have
// arrived before the mark was visible.
func (c *conn) beginBlocked(millis int64, prop *command.Proposal) {
	c.srv.hangups.watch(c, prop)
	if prop != nil {
		// Propose first, so that no write can overtake the call of a client that INFO reports as blocked.
		c.srv.propose(prop)
	}
	c.shared.unblock.Store(0)
	c.shared.blocked.Store(true)
	c.shared.timed.Store(millis != 0)
	c.wakeBlocked()
}

func (c *conn) endBlocked() {
	c.srv.hangups.unwatch(c)
	c.shared.blocked.Store(false)
	c.shared.timed.Store(false)
}

// awaitProposal waits for a blocking command's proposal, and asks the backend to unblock it when there is a reason. It
// returns false if the connection is closing and the outcome is still unknown after killTimeout.
func (c *conn) awaitProposal(millis int64) (ended bool) {
	over := blockTimer(millis)
	killed, asked := c.ctx.Done(), command.UnblockReason(0)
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
			limit = time.After(killTimeout)
		}
	}
}

// unblockReason sends queued pushes and returns the reason to stop waiting, or 0 if there is none.
func (c *conn) unblockReason() command.UnblockReason {
	c.sendPushesWhileBlocked()
	switch unblock := c.shared.unblock.Load(); {
	case c.quit, c.shared.hungUp.Load(), c.srv.ctx.Err() != nil:
		return command.UnblockGone
	case unblock == unblockError:
		return command.UnblockError
	case unblock == unblockTimeout:
		return command.UnblockTimeout
	}
	return 0
}

const (
	errUnblockedByRole   = "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)"
	errUnblockedByClient = "UNBLOCKED client unblocked via CLIENT UNBLOCK"
)

// blockRead executes a blocking read. It changes nothing, so it waits on this node only, outside the log.
func (c *conn) blockRead(spec *command.Spec, args [][]byte) {
	c.flushBeforeBlocking()
	if c.quit || !c.srv.pauses.WaitReads(c.ctx) {
		c.quit = true
		return
	}
	start, mark := time.Now(), c.w.Len()
	call := command.Call{Spec: spec, Args: slices.Clone(args), DB: c.db}
	c.pending = append(c.pending, pendingCall{spec: spec, args: args})
	c.monitorPending()
	c.readOrWait(&call)
	c.recordCalls(time.Since(start))
	if c.quit && c.disconnected() {
		c.w.Truncate(mark)
	}
	c.dropMuted(mark)
	c.clearPending()
}

func (c *conn) readOrWait(call *command.Call) {
	millis, _ := call.Spec.Timeout(call.Args)
	over := blockTimer(millis)
	var answered <-chan struct{}
	var leave func() bool
	err := c.confirmAndView(func(o command.ReadOptions) (ok bool) {
		answered, leave, ok = c.srv.backend.ViewBlocking(call, o, c.w)
		return ok
	})
	switch {
	case err != nil:
		c.w.Error(readErrorText(err))
		c.w.EndCall()
	case answered != nil:
		// The client counts as blocked only now that a write would reach it.
		c.beginBlocked(millis, nil)
		defer c.endBlocked()
		c.awaitAnswer(answered, leave, over)
	}
}

// awaitAnswer waits for the reply to a blocked read. If the wait ends early, it writes the reply itself.
func (c *conn) awaitAnswer(answered <-chan struct{}, leave func() bool, over <-chan time.Time) {
	how := command.UnblockReason(0)
	for how == 0 {
		select {
		case <-answered:
			return
		case <-over:
			how = command.UnblockTimeout
		case <-c.ctx.Done():
			how = command.UnblockGone
		case <-c.outOfBand:
			select {
			case <-answered: // Later pushes must follow the reply.
				return
			default:
			}
			if how = c.unblockReason(); c.shared.closing.Load() { // shutdown, or loss of leadership
				how = command.UnblockGone
			}
		}
	}
	c.quit = c.quit || how == command.UnblockGone
	if !leave() {
		return
	}
	switch how {
	case command.UnblockTimeout:
		c.w.NullArray()
	case command.UnblockError:
		c.w.Error(errUnblockedByClient)
	case command.UnblockGone:
		c.w.Error(errUnblockedByRole)
	}
	c.w.EndCall()
}

// blockTimer returns a channel that fires after the timeout. A timeout of 0 never fires.
func blockTimer(millis int64) <-chan time.Time {
	if millis == 0 {
		return nil
	}
	return time.After(time.Duration(millis) * time.Millisecond)
}

// undoPop puts back what a blocking command took for a client that has left. It returns once that is committed or has
// become impossible.
func (s *Server) undoPop(spec *command.Spec, db int, args [][]byte, reply []byte) {
	call := undo.Command(spec.Name, args, reply)
	if call == nil {
		return
	}
	outcome, slot := command.Refused, s.table.Lookup(call).Slot(call)
	for start := time.Now(); s.acceptsWrites() && s.ctx.Err() == nil; s.sleep(waitPollPeriod) {
		if st := s.backend.Slots(); st == nil || slot >= 0 && st.Owns(slot) {
			outcome = s.writeHere(db, call)
		} else if slot >= 0 && time.Since(start) < undoTimeout {
			outcome = s.backend.WriteAtOwner(s.ctx, slot, db, call)
		} else {
			break
		}
		if outcome != command.Refused {
			break // After an unknown outcome, a retry could insert the element twice.
		}
	}
	if outcome != command.Applied {
		s.log.Warn("elements popped for a disconnected client may not have been put back", "command", spec.Name)
	}
}

// undoTimeout is how long undoPop tries to reach the owner of a slot that has left since the pop.
const undoTimeout = time.Minute

// writeHere logs a write that has no client. It counts as refused if its slot leaves before it is applied.
func (s *Server) writeHere(db int, call [][]byte) command.Outcome {
	result := wire.NewCapture()
	p := command.NewProposal(result)
	p.AddCall(db, call)
	s.propose(p)
	switch <-p.Done; {
	case p.Outcome != command.Applied || result.Err == "":
		return p.Outcome
	case s.isRoutingError(result.Err):
		return command.Refused
	}
	return command.Unknown // It has failed, for example at maxmemory, and a script may have done a part of its work.
}
