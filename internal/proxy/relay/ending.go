package relay

import (
	"cmp"
	"slices"
	"time"
)

const (
	// HangUpCountsAfter is the wait from which an application that hangs up is taken to have timed out. It will send
	// its commands again, so they must not run. One that hangs up sooner may only have closed its sending side.
	HangUpCountsAfter = 500 * time.Millisecond
	// lastTripsMax is how many round trips of an application that has hung up go before the writes of others. One that
	// needs more is loading data, and is not going to repeat them.
	lastTripsMax = 8
	// closingTimeMax ends a Session whose node is gone for good, but whose application never pauses.
	closingTimeMax = time.Second
	// longPipelineFactor multiplies the patience of Drain for a pipeline in large pieces, and for a transaction.
	longPipelineFactor = 4
	// requestAgeMax is the age up to which a connection is taken for that of one web request, as PHP opens them. The
	// application does not connect again, but soon closes by itself. requestFactor multiplies the patience for it.
	requestAgeMax = 5 * time.Second
	requestFactor = 2
)

// ending is what a Session needs to come to its end.
type ending struct {
	stage stage
	// A pause of the application is awaited until patientUntil, and no round trip begins after latest. Each may be
	// zero.
	patientUntil, latest time.Time
	// opened is when the Session was first idle. A young one is served as usual until requestUntil.
	opened, requestUntil time.Time
	// worker is set once a blocking command has been answered during a Drain. Further ones would only be turned away.
	worker bool
	// diverged is set once the application may be wrong about its database or its user. What follows relies on those.
	diverged bool
	// lastError, unless it is nil, answers the first of the commands that were dropped.
	lastError []byte
	// held is the last reply. An application that waits for it pauses, and one that goes on is still in its pipeline.
	held Buffer
	// barrier, unless it is nil, holds back the writes of others since the application hung up, lastTrips ago.
	barrier   *barrier
	lastTrips int
	// progressed says that a command has been answered since the last round trip that counted. One that only repeats
	// refused commands loads no data, and does not count.
	progressed bool
	checked    time.Time // is when Tick last looked whether anybody waits
}

func (e *ending) reach(s stage) { e.stage = max(e.stage, s) }

// wanted reports whether the end comes from the proxy or a node.
func (e *ending) wanted() bool { return e.stage == leaving || e.stage == dismissed }

// ClientHungUp reports that the application sends no more. A wait ends at once, so that it pops no element.
func (s *Session) ClientHungUp(now time.Time) {
	var waited time.Duration
	if !s.wait.since.IsZero() {
		waited = now.Sub(s.wait.since)
	}
	if slices.ContainsFunc(s.in.calls(), mayWrite) {
		s.shared.noteHangUp(now, s.client, waited)
		s.end.barrier = s.shared.Cancellations.raise(s.scopeOf(len(s.in.calls())))
	}
	blocked := s.blocked() || (s.phase == delegating && s.headBlocks())
	if s.phase == passing || waited >= HangUpCountsAfter || s.wait.failures > 0 || blocked {
		s.close()
	}
	s.end.reach(hungUp)
	s.advance(now)
}

func mayWrite(c call) bool { return c.kind == kindExec || (c.kind.writes() && !c.kind.blocks()) }

// barrierDeadline returns when to look whether the Session must give way, or zero.
func (s *Session) barrierDeadline() time.Time {
	if s.end.barrier == nil {
		return time.Time{}
	}
	return latest(s.wait.since.Add(HangUpCountsAfter), s.end.checked.Add(recheckPause))
}

// giveWay is called when the writes of an application that has hung up have taken too long to go before others.
func (s *Session) giveWay() {
	s.end.reach(overtaken)
	s.abandonBatch()
}

// abandonBatch has the open batches of the Session and its helpers cancelled. From then on, later writes wait for
// nothing else of this Session.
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

func (s *Session) orderCancellation() {
	if s.trip.batchCalls > 0 && s.link.id != "" {
		cancellation := Cancellation{Login: string(s.state.login), Link: s.link.id, Batch: s.link.batch}
		s.shared.Cancellations.order(cmp.Or(s.owner, s).end.barrier, s.scopeOf(s.trip.batchCalls), cancellation)
		s.link = heldLink{}
	}
}

// Drain asks the Session to close once its pipeline, transaction or web request has ended. An application that never
// pauses is given patience.
func (s *Session) Drain(now time.Time, patience time.Duration) {
	if s.end.stage == serving && !s.client.AlwaysAnswered {
		s.end.requestUntil = earliest(cmp.Or(s.end.opened, now).Add(requestAgeMax), now.Add(requestFactor*patience))
		start := latest(now, s.end.requestUntil)
		s.end.patientUntil = start.Add(patience)
		s.end.latest = start.Add(longPipelineFactor * patience)
	}
	s.Leave(now)
}

// Leave asks the Session to close once its pipeline has ended.
func (s *Session) Leave(now time.Time) {
	s.end.reach(leaving)
	if s.phase == passing {
		s.close()
	} else if s.phase == inFlight && s.blocked() {
		s.NodeLost(now, Abandoned) // Settling ends the wait, and tells whether it has been served.
	}
	s.advance(now)
}

// idle is called when all complete commands have been answered.
func (s *Session) idle(now time.Time) {
	s.refusal = nil // Its write has ended in another way, and its cause may be gone when the next one comes.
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
	case s.owner != nil:
		s.close()
	case now.Before(s.workEnd()):
		s.releaseReply()
	case s.end.stage >= hungUp, between && !now.Before(s.pipelineEnd()), !between && !s.pipeline.mayHaveWritten():
		s.close()
	}
}

// InTransaction reports whether the application has sent WATCH or MULTI, and has yet to end that.
func (s *Session) InTransaction() bool { return s.state.watching || s.state.txn.open }

// draining reports whether Drain is the only reason for the Session to close.
func (e *ending) draining() bool { return e.stage == leaving && !e.patientUntil.IsZero() }

// workEnd returns until when a Drain lets the application go on with work that takes several round trips, or zero.
func (s *Session) workEnd() time.Time {
	switch {
	case !s.end.draining(), s.end.worker:
	case s.state.endsWithNode() && (!s.state.watching || s.state.watchLost): // Its messages may have ended with its node.
	case s.InTransaction(): // ioredis would connect again in silence, and send the rest without its beginning.
		return s.end.latest
	case s.pipeline.mayHaveWritten(), s.pipeline.answered.IsZero():
		return s.end.requestUntil
	default: // A request on a persistent connection may have only read so far.
		return latest(s.end.requestUntil, earliest(s.pipeline.answered.Add(piecePauseMax), s.end.patientUntil))
	}
	return time.Time{}
}

// pauseEnd returns until when a Session that is to close waits for more input, or zero if no time ends its wait.
func (s *Session) pauseEnd() time.Time {
	if len(s.in.calls()) > 0 || (s.in.bytes.Len() > 0 && s.pipeline.mayHaveWritten()) {
		return time.Time{}
	}
	return latest(s.workEnd(), s.pipelineEnd())
}

// pipelineEnd returns until when the next piece of a pipeline is awaited, or zero if it is not. A connection that has
// only just been accepted waits too.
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

// deliver sends the reply to the first command, or holds it. An element that was popped is never held.
func (s *Session) deliver(reply []byte) {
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
	s.ports.ToClient(b)
}

func (s *Session) releaseReply() {
	if s.end.held.Len() > 0 {
		s.ports.ToClient(s.end.held.Bytes())
		s.end.held.Reset()
	}
}

// Truncate reports that the rest of the input is dropped. The Session answers the commands that it has, gives the error
// to the next one, and closes.
func (s *Session) Truncate(now time.Time, text string) {
	s.end.lastError = errorReply(text)
	if s.phase == passing {
		s.close()
	}
	s.advance(now)
}

// Abort closes the Session at once.
func (s *Session) Abort() { s.close() }

// Reject closes the Session with an error for its next command, unless that has been sent. It reports whether it has.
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
	s.phase = closed
	s.abandonBatch()
	s.shared.Cancellations.forget(s.ports)
	s.releaseLink()
	s.releaseReply()
	s.leaveOwner()
	s.trip = roundTrip{}
	s.in.bytes.Reset()
	s.in = input{}
	s.node.partial.Reset()
	s.node = node{}
	s.state.endTransaction()
	s.ports.Close()
}
