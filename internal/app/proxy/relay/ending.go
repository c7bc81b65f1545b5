package relay

import (
	"cmp"
	"slices"
	"time"
)

const (
	// An application that hangs up after waiting HangUpCountsAfter or longer for a reply is taken to have timed out.
	// Its library will send the commands again, so the first copies must not run. An application that hangs up sooner
	// may only have closed its sending side, so its commands still run.
	HangUpCountsAfter = 500 * time.Millisecond
	// lastTripsMax limits how long other applications wait for an application that has hung up with writes left to run.
	// They wait because the application may go on writing over a new connection, and the old writes must not overwrite
	// the new ones (cancellations.go). The wait ends after lastTripsMax round trips. An application that has left more
	// work than that is taken to be loading data. It will not send its writes again, so nobody needs to wait for them.
	lastTripsMax = 8
	// closingTimeMax limits how long a Session goes on starting round trips once it has to close, as after CLIENT KILL.
	// The Session waits for the end of the pipeline, but some applications never pause.
	closingTimeMax = time.Second
	// Drain is given a patience, which is how long to go on serving an application that never pauses. A long pipeline or a
	// transaction gets longPipelineFactor times that long.
	longPipelineFactor = 4
	// PHP opens a connection for each web request, and does not reconnect if that connection is closed. But it soon
	// closes the connection itself. So Drain takes a connection that is younger than requestAgeMax to be in the middle
	// of a web request, and goes on serving it until it reaches that age.
	requestAgeMax = 5 * time.Second
	// requestFactor limits that extra time to a multiple of Drain's patience, which is how long Drain goes on serving
	// an application that never pauses. With a patience of 1 s, a brand-new connection gets 2 s extra, and not 5 s.
	requestFactor = 2
)

// ending has the state with which a Session decides when and how to close.
type ending struct {
	stage stage
	// patientUntil is set by Drain, and is zero otherwise. Until that time, the Session goes on serving an application
	// that keeps sending, and closes only if the application pauses.
	//
	// latest is the time after which no new round trip begins. It is zero until the Session is asked to close.
	patientUntil, latest time.Time
	// opened is when the Session was first idle, and stands for the time at which the application connected.
	//
	// requestUntil is set by Drain. A connection younger than requestAgeMax may be in the middle of a web request that
	// would fail if the connection closed. So the connection is served as usual until requestUntil.
	opened, requestUntil time.Time
	// worker is set once a blocking command has been answered during a Drain. The application is then taken to be a
	// worker, whose next command will block again. A Session that is closing sends no blocking command to a node. So it
	// does not keep the connection open for that next command (see workEnd).
	worker bool
	// lastPop is set once a blocking pop has been cut short, because the Session is to close (see hastenLastPop).
	lastPop bool
	// diverged is set once the connection may have another database or user than the application believes. For example,
	// the proxy has answered OK to a SELECT in an outage, and a node later refuses that database. The application's
	// later commands could then act on the wrong data, so all commands that have not been sent yet are refused.
	diverged bool
	// lastError is set by Truncate, when the proxy has dropped the rest of the application's input. The Session sends this
	// error after its last reply, as the reply to the first command that was dropped, and then closes.
	lastError []byte
	// held is the last reply to the input so far, which the Session keeps back during a Drain. That reveals whether the
	// pipeline has ended. An application that has sent its whole pipeline waits for this reply and falls silent,
	// whereas an application in the middle of a pipeline goes on sending.
	held Buffer
	// barrier is raised if the application hangs up with writes left to run, and makes the writes of other applications
	// wait for those. Otherwise it is nil.
	barrier *barrier
	// lastTrips counts the round trips since the barrier was raised. Once it exceeds lastTripsMax, the application is
	// taken to be loading data, and the barrier is lifted.
	lastTrips int
	// progressed is set if a command has been answered since lastTrips was last increased. A round trip is counted only
	// if progressed is set. If no command has been answered, the round trip is just another attempt at the same
	// commands, and says nothing about how much the application has sent.
	progressed bool
	checked    time.Time // is when Tick last checked whether any batch waits for a barrier
}

func (e *ending) reach(s stage) { e.stage = max(e.stage, s) }

// wanted reports whether the proxy or a node wants the Session to close, and the application has not hung up.
func (e *ending) wanted() bool { return e.stage == leaving || e.stage == dismissed }

// ClientHungUp reports that the application sends no more. If a blocking command is waiting, the Session closes at
// once, so that no element is popped for an application that is gone. The Session also closes at once if the
// application has waited for HangUpCountsAfter or longer, if the head command has met a failure, or in the phase
// passing. Otherwise the commands that have arrived still run, but not a blocking command or those behind it.
func (s *Session) ClientHungUp(now time.Time) {
	var waited time.Duration
	if !s.wait.since.IsZero() {
		waited = now.Sub(s.wait.since)
	}
	if s.client.HangsUpLate {
		waited = max(waited, HangUpCountsAfter)
	}
	if waited >= HangUpCountsAfter || s.repeats.heldUp { // A library's timeout also runs while its input is held up.
		s.ClientTimedOut(now)
	}
	if slices.ContainsFunc(s.in.calls(), mayWrite) {
		s.shared.noteHangUp(now, s.client, waited)
		s.end.barrier = s.shared.Cancellations.raise(s.scopeOf(len(s.in.calls())))
	}
	blocked := s.blocked() || (s.phase == delegating && s.headBlocks())
	if s.phase == passing || waited >= HangUpCountsAfter || s.wait.failures > 0 || blocked {
		s.end.reach(hungUp)
		s.close()
	}
	s.end.reach(hungUp)
	s.advance(now)
}

func mayWrite(c call) bool { return c.kind == kindExec || (c.kind.writes() && !c.kind.blocks()) }

// barrierDeadline returns when Tick should next check whether other writes are waiting while this Session's barrier
// stands. If they are, Tick has the Session's batch cancelled (see giveWay). barrierDeadline returns the zero time if
// the Session has no barrier.
func (s *Session) barrierDeadline() time.Time {
	if s.end.barrier == nil {
		return time.Time{}
	}
	return latest(s.wait.since.Add(HangUpCountsAfter), s.end.checked.Add(recheckPause))
}

// giveWay is called when the application has hung up, its writes are taking long, and other writes are waiting. If a
// batch has been sent and is not fully answered, the Session has that batch cancelled. The Session also sends no
// further batch, so that the other writes can go on.
//
// The cancellation puts back what that batch has popped, so the Session closes rather than pass on such a reply.
func (s *Session) giveWay() {
	s.end.reach(overtaken)
	if slices.ContainsFunc(s.in.calls(), func(c call) bool { return c.pops }) {
		s.close()
	}
	s.abandonBatch()
}

// abandonBatch orders the cancellation of the unanswered batches of the Session and of its helpers. It also lifts the
// barrier that a hang-up has raised. Later writes then wait only for those cancellations.
func (s *Session) abandonBatch() {
	s.orderCancellation()
	for _, helper := range s.helpers {
		helper.orderCancellation()
	}
	if s.end.barrier != nil {
		s.shared.Cancellations.lift(s.end.barrier)
	}
	s.end.barrier = nil
}

// orderCancellation has the unanswered batch closed, and its pops put back from the first one whose reply the
// application lacks. The Session must not pass on any further reply of that batch.
func (s *Session) orderCancellation() {
	if s.trip.batchCalls == 0 || s.link.id == "" {
		return
	}
	cancellation := Cancellation{
		Login: string(s.state.login), Link: s.link.id, Batch: s.link.batch, From: s.trip.position, marked: s.markBatch(),
		Pops: slices.ContainsFunc(s.in.calls()[:s.trip.batchCalls], func(c call) bool { return c.pops }),
	}
	if s.node.passingOn { // The application may have some of the elements.
		cancellation.From++
	}
	s.shared.Cancellations.order(cmp.Or(s.owner, s).end.barrier, s.scopeOf(s.trip.batchCalls), cancellation)
	s.link = heldLink{}
}

// Drain is called when the proxy stops. It asks the Session to close once the application's pipeline or transaction
// has ended. patience is how long the Session goes on serving an application that never pauses. Long pipelines and
// transactions get more time (longPipelineFactor). So does a recently opened connection, which may belong to a web
// request of PHP that would not connect again (requestAgeMax).
func (s *Session) Drain(now time.Time, patience time.Duration) {
	if s.end.stage == serving && !s.client.AlwaysAnswered {
		s.end.requestUntil = earliest(cmp.Or(s.end.opened, now).Add(requestAgeMax), now.Add(requestFactor*patience))
		start := latest(now, s.end.requestUntil)
		s.end.patientUntil = start.Add(patience)
		s.end.latest = start.Add(longPipelineFactor * patience)
	}
	s.Leave(now)
}

// Leave asks the Session to close once the application's pipeline has ended. It does not wait for a blocking command,
// but ends that command's wait. In the phase passing, the Session closes at once.
func (s *Session) Leave(now time.Time) {
	s.end.reach(leaving)
	if s.phase == passing {
		s.close()
	} else if s.phase == inFlight && s.blocked() {
		// Leaving the node ends the blocking command's wait. For a pop, settling then tells whether it has taken an
		// element.
		s.NodeLost(now, Abandoned)
	}
	s.advance(now)
}

// idle is called when all complete commands have been answered.
func (s *Session) idle(now time.Time) {
	// s.refusal is the error with which a node has refused to open a link, kept as the reply for the write that needed
	// the link. That write has been answered by now, so the error is forgotten. The next write asks for a link again,
	// because the node's reason to refuse may be gone by then.
	s.refusal = nil
	between := s.in.bytes.Len() == 0
	if between && s.pipeline.answered.IsZero() {
		s.pipeline.answered = now
	}
	if s.end.opened.IsZero() {
		s.end.opened = now
	}
	s.limitStranger()
	switch {
	case s.end.lastError != nil:
		s.toClient(s.end.lastError)
		s.close()
	case s.end.stage == serving:
		s.resumeBroadcasts()
	case s.owner != nil, s.end.lastPop && between:
		s.close()
	case now.Before(s.workEnd()):
		s.releaseReply()
	case s.end.stage >= hungUp, between && !now.Before(s.pipelineEnd()), !between && !s.pipeline.mayHaveWritten():
		s.close()
	}
}

// InTransaction reports whether the application has sent WATCH or MULTI, and has not yet ended the watch or the
// transaction.
func (s *Session) InTransaction() bool { return s.state.watching || s.state.txn.open }

// draining reports whether Drain has given the Session time to finish its work. It is false again once the application
// has hung up, or a node has closed the connection on purpose.
func (e *ending) draining() bool { return e.stage == leaving && !e.patientUntil.IsZero() }

// workEnd returns the time until which a Drain keeps an idle connection open, because the application may be in the
// middle of work that takes several requests, such as a transaction. It returns the zero time if there is no reason to
// wait.
func (s *Session) workEnd() time.Time {
	switch {
	case !s.end.draining(), s.end.worker:
	case s.state.endsWithNode() && (!s.state.watching || s.state.watchLost):
		// This application is a subscriber, or has a cache that the Session cannot empty. If its node is lost, only the
		// closing of its connection tells it that it is missing messages. The node may be lost already, so the
		// application gets no extra time. The exception is an application whose WATCH is still in force. The next case
		// lets that application finish its transaction.
	case s.InTransaction():
		// If the connection closed now, ioredis would silently reconnect and send the rest of the transaction without
		// the WATCH or MULTI.
		return s.end.latest
	case s.pipeline.mayHaveWritten(), s.pipeline.answered.IsZero():
		return s.end.requestUntil
	default:
		// The application has only read so far. It may be serving a web request on a long-lived connection, so the
		// Session waits briefly for the next command.
		return latest(s.end.requestUntil, earliest(s.pipeline.answered.Add(piecePauseMax), s.end.patientUntil))
	}
	return time.Time{}
}

// pauseEnd is for a Session that is about to close. It returns the time until which the Session waits for more input,
// or the zero time if no timer is needed. No timer is needed in these cases:
//
//   - Commands are still unanswered. The Session decides about closing once they have their replies.
//   - Only a part of a command has arrived, and the pipeline may have written. Closing would make the library repeat
//     those writes, so the Session waits for the rest of the command.
//   - Neither workEnd nor pipelineEnd gives a reason to wait.
func (s *Session) pauseEnd() time.Time {
	if len(s.in.calls()) > 0 || (s.in.bytes.Len() > 0 && s.pipeline.mayHaveWritten()) {
		return time.Time{}
	}
	return latest(s.workEnd(), s.pipelineEnd())
}

// pipelineEnd returns the time until which a closing Session waits for the next piece of a pipeline, or the zero time
// if the Session need not wait. Waiting matters if the pipeline may have written, because the library would repeat
// those writes. A connection that has not been served yet waits too, because its first command may be on the way.
func (s *Session) pipelineEnd() time.Time {
	p := &s.pipeline
	end := p.answered.Add(piecePauseMax)
	long := p.bytes >= pieceBytesMin
	switch {
	case p.answered.IsZero(), s.served && !p.mayHaveWritten(), !long && s.end.patientUntil.IsZero():
		return time.Time{}
	case !long:
		return earliest(end, s.end.patientUntil)
	case s.end.latest.IsZero():
		return end
	}
	return earliest(end, s.end.latest.Add(refusalTimeMax))
}

// deliver sends the reply to the head command to the application. During a Drain, deliver keeps the reply back if no
// further input has arrived, to find out whether the pipeline has ended (see ending.held). The reply to a blocking
// command is never held back, because it may carry a popped element.
func (s *Session) deliver(reply []byte) {
	if s.node.passingOn {
		return
	}
	if s.end.draining() && s.headBlocks() {
		s.end.worker = true
	}
	if !s.end.patientUntil.IsZero() && s.in.bytes.Len() == len(s.in.head()) && !s.headBlocks() {
		s.end.held.Append(reply)
		return
	}
	s.toClient(reply)
}

func (s *Session) toClient(b []byte) {
	s.releaseReply()
	s.out.written += int64(len(b))
	s.ports.ToClient(b)
}

func (s *Session) releaseReply() {
	if s.end.held.Len() > 0 {
		s.out.written += int64(s.end.held.Len())
		s.ports.ToClient(s.end.held.Bytes())
		s.end.held.Reset()
	}
}

// Truncate reports that the caller has dropped the rest of the application's input. The Session answers the complete
// commands that it already has, then sends an error with the given text, and closes. In the phase passing, it closes at
// once without that error.
func (s *Session) Truncate(now time.Time, text string) {
	s.end.lastError = errorReply(text)
	if s.phase == passing {
		s.close()
	}
	s.advance(now)
}

// Abort closes the Session at once.
func (s *Session) Abort() { s.close() }

// Reject answers the application's oldest unanswered command with an error and closes the Session. It does nothing and
// returns false if there is no such command, or if the command may already be at a node.
func (s *Session) Reject(text string) bool {
	if s.phase >= inFlight || s.trip.calls > 0 || s.in.bytes.Len() == 0 {
		return false
	}
	s.toClient(errorReply(text))
	s.close()
	return true
}

func (s *Session) close() {
	if s.phase == closed {
		return
	}
	if s.end.draining() && s.state.watching {
		s.shared.Log.Warn("closing a client that has not ended its WATCH; a library that connects again in silence "+
			"may run the transaction without it", "client", s.client.Addr)
	}
	countWrites := s.endRepeats()
	s.phase = closed
	s.returnHeldPops()
	s.abandonBatch()
	countWrites()
	s.shared.Cancellations.forget(s.ports)
	s.releaseLink()
	s.releaseReply()
	s.leaveOwner()
	s.forgetTrail()
	s.trip = roundTrip{}
	s.in.bytes.Reset()
	s.in = input{}
	s.node.partial.Reset()
	s.node = node{}
	s.state.endTransaction()
	s.ports.Close()
}
