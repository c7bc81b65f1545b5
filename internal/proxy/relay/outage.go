package relay

import (
	"bytes"
	"sync/atomic"
	"time"
)

const (
	// graceTime is given to a command that has used up its timeout at a node, so that it can still be settled.
	graceTime = 200 * time.Millisecond
	// recheckPause is the time between two looks at something that causes no event.
	recheckPause = 100 * time.Millisecond
	// popWaitTime is how much longer than other commands a pop waits for the cluster, if it has no timeout or is in
	// doubt. An element that it has popped is lost with the connection. A link lasts longer.
	popWaitTime = 50 * time.Second
	// shortPopTime is the timeout with which Celery's workers poll.
	shortPopTime = time.Second
	// refusalTimeMax ends the refusal of a pipeline whose application never pauses.
	refusalTimeMax = time.Second
	// queueStallsAfter is the time without a new connection from which the Sessions that wait for one are in an outage.
	queueStallsAfter = time.Second
	// deathsMax is the number of nodes that may die under a command, which could be the cause (docs/adr/0043).
	deathsMax = 2
	// waitIsInnocentAfter is the time after which a blocked command is not the cause of a node's death.
	waitIsInnocentAfter = 100 * time.Millisecond
)

const (
	errInDoubt       = "UNKNOWN the write may or may not have been applied: the proxy found no node that could tell"
	errReadInDoubt   = "UNKNOWN the read has no reply, and the writes that were sent with it may or may not have been applied"
	errReadLost      = "UNKNOWN the read was served, but its reply is lost"
	errNotExecuted   = "CLUSTERDOWN the command was not executed: "
	errNotSent       = errNotExecuted + "the proxy could not reach the cluster"
	errBehindBarrier = errNotExecuted + "the proxy could not yet cancel an earlier write that was given up"
	errClosing       = "CLUSTERDOWN the proxy is closing this connection"
	errDeadly        = "ERR the command was not executed: the proxy does not send it again, because two nodes failed under it"
)

// wait is what the first command has met so far.
type wait struct {
	since    time.Time
	blockEnd time.Time // is when a blocking command times out, or zero
	resent   bool
	sitsOut  bool // is set for a pop that no node gets any more, and that ends at blockEnd
	// leaderless is set if no leader was known when the wait began.
	leaderless bool
	// limit is when the Session gives up. It is zero before the first failure.
	limit time.Time
	// busyUntil puts the limit off while the cluster is only slow.
	busyUntil        time.Time
	ticket           ticket
	failures, deaths int
	lastError        []byte
	// refusedAfter is how long a node last held the command before it reported an outage.
	refusedAfter time.Duration
	// detours counts how often a shard has sent the command elsewhere.
	detours int
	// The command rests until retryAt, unless that is zero.
	retryAt time.Time
	// gatherUntil, unless it is zero, is how long the command may wait for the rest of its pipeline (gather.go).
	gatherUntil time.Time
	// rewritten, unless it is nil, is sent in place of a blocking command.
	rewritten []byte
}

// nilDue returns when a blocking command with a timeout gets nil from the proxy, if no node has it.
func (w *wait) nilDue() time.Time {
	return latest(latest(w.blockEnd, w.busyUntil), w.since.Add(graceTime))
}

// hold notes that a pop is held back. A worker that is closing reads no reply, and may take longer than the hold to
// hang up. So a short pop is left to time out, after which a worker that is alive sends the next one.
func (w *wait) hold(now time.Time) {
	w.resent = true // If it is sent, then with the time that is left.
	w.sitsOut = !w.blockEnd.IsZero() && w.blockEnd.Sub(now) <= shortPopTime
}

func (s *Session) beginWait(now time.Time) {
	if !s.wait.since.IsZero() {
		return
	}
	s.wait.since = now
	s.wait.leaderless = !s.ports.Led()
	if !s.headBlocks() {
		return
	}
	timeout, _ := timeoutOf(s.in.calls()[0].spec, s.in.head())
	if timeout == 0 {
		return
	}
	if s.pipeline.disrupted && s.headPops() { // Its library has been counting while it was queued.
		s.wait.since = s.in.popArrivals[0]
		s.wait.resent = true
	}
	s.wait.blockEnd = s.wait.since.Add(timeout)
}

// popExpired reports whether the first command is a pop whose time has run out in an outage. GLIDE gives such a pop up
// without closing its connection, and would discard the element.
func (s *Session) popExpired(now time.Time) bool {
	w := &s.wait
	return s.pipeline.disrupted && s.headPops() && !w.blockEnd.IsZero() && now.After(latest(w.blockEnd, w.since.Add(graceTime)))
}

// wouldOverrun reports whether a node would probably hold the first command beyond its limit, because there is still no
// leader. A write could then run just when its library gives up and sends it again.
func (s *Session) wouldOverrun(now time.Time) bool {
	w := &s.wait
	return w.refusedAfter > 0 && now.Add(w.refusedAfter).After(w.limit) && !s.headBlocks() && !s.ports.Led()
}

// NodeLost reports the end of the node's connection.
func (s *Session) NodeLost(now time.Time, how Loss) {
	if s.phase == passing {
		s.close()
	}
	if s.phase != closed {
		s.fail(now, how, nil)
		s.advance(now)
	}
}

// fail leaves the node. reply is an error that the application should get if no other node does better, or nil.
func (s *Session) fail(now time.Time, how Loss, reply []byte) {
	if how == Dismissed && !s.restoring() {
		s.countHarm(&s.shared.Counters.Dismissed)
		s.end.reach(dismissed)
	} else if s.state.endsWithNode() {
		s.end.reach(leaving)
	}
	if len(s.in.calls()) > 0 {
		s.countFailure(now, how, reply)
	} else if s.Broadcasts() {
		s.idleFailures++
	}
	s.disconnect()
	if s.end.stage >= hungUp || s.state.onlySubscribes() {
		s.close()
		return
	}
	switch f := &s.trip; f.risk {
	case harmless:
		s.endRoundTrip()
		s.stopIfDeadly(now)
	case numbered, inDoubt:
		f.calls = f.batchCalls
		f.risk = inDoubt
	case nodeBound, unprotected:
		if how != Abandoned && (f.risk == unprotected || s.repeatable()) {
			s.close() // So would the node's own connection have ended.
		} else {
			s.giveUp(now, nil)
		}
	}
}

// countHarm counts what an application notices. The proxy's own connections just try again.
func (s *Session) countHarm(counter *atomic.Int64) {
	if !s.client.Own {
		counter.Add(1)
	}
}

func (s *Session) countFailure(now time.Time, how Loss, reply []byte) {
	innocent := s.phase != inFlight || (s.blocked() && now.Sub(s.trip.sent) > waitIsInnocentAfter)
	s.beginWait(now)
	w := &s.wait
	if s.phase == inFlight && now.Sub(s.trip.sent) > s.shared.Timeout && s.blocked() {
		// The node has taken the command and let it wait, so an earlier outage is over.
		*w = wait{since: w.since, blockEnd: w.blockEnd, rewritten: w.rewritten}
	}
	if how == Died && !innocent {
		w.deaths++
	}
	s.pipeline.disrupted = true
	w.failures++
	w.busyUntil = time.Time{}
	w.resent = true
	if isError(reply) && !isErrorOf(reply, "UNKNOWN ") {
		w.lastError = bytes.Clone(reply)
	}
	if w.limit.IsZero() {
		// The library's own timeout has been running since the command came, unless the command is meant to wait. If
		// the application is still there long after the proxy's timeout, it has a longer one.
		w.limit = latest(w.since.Add(s.shared.Timeout), now.Add(graceTime))
		if s.headBlocks() || now.Sub(w.since) > s.shared.Timeout+HangUpCountsAfter {
			w.limit = now.Add(s.shared.Timeout)
		}
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// earliest ignores a time that is zero.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// stopIfDeadly is called when it is certain that the first command has not run.
func (s *Session) stopIfDeadly(now time.Time) {
	if s.wait.deaths >= deathsMax {
		s.refuse(errorReply(errDeadly))
		s.pipeline.refuseUntil = now.Add(refusalTimeMax)
	}
}

// Deadline returns when Tick must be called, or the zero time.
func (s *Session) Deadline() time.Time {
	if s.phase == closed {
		return time.Time{}
	}
	deadline := earliest(s.commandDeadline(), earliest(s.wait.retryAt, s.wait.gatherUntil))
	if s.end.stage == serving {
		return deadline
	}
	return earliest(deadline, earliest(s.pauseEnd(), s.barrierDeadline()))
}

// commandDeadline returns when the first command is given up, or zero. A round trip at a working node may just be slow.
func (s *Session) commandDeadline() time.Time {
	w := &s.wait
	if s.phase >= inFlight || w.since.IsZero() || s.node.unwanted > 0 {
		return time.Time{}
	}
	limit := w.limit
	if limit.IsZero() {
		limit = w.since.Add(s.shared.Timeout)
	}
	limit = latest(limit, w.busyUntil)
	switch {
	case !s.headPops(), s.end.wanted():
		return limit
	case w.blockEnd.IsZero(), s.trip.risk == inDoubt:
		return latest(limit, w.blockEnd).Add(popWaitTime)
	}
	return w.nilDue()
}

// Tick reports the time.
func (s *Session) Tick(now time.Time) {
	if s.trip.awaitsVoters {
		s.FromNode(now, nil)
	}
	due := func(deadline time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }
	if due(s.barrierDeadline()) {
		s.end.checked = now
		if s.shared.Cancellations.awaited() {
			s.giveWay()
		}
	}
	if due(s.wait.retryAt) {
		s.wait.retryAt = time.Time{}
	}
	if due(s.wait.gatherUntil) {
		s.wait.gatherUntil = time.Time{}
	}
	unsent := s.trip.risk != inDoubt
	switch {
	case !due(s.commandDeadline()):
	case unsent && due(s.wait.blockEnd) && s.onlyDelayed(now):
		s.wait.busyUntil = now.Add(recheckPause) // Its keys may have elements, and no node has looked at them yet.
	case unsent && due(s.wait.blockEnd):
		s.refuse(s.state.nullArray())
	case unsent && s.ports.Led() && s.behindBarrier() && !s.headBlocks():
		s.giveUpBehindBarrier(now)
	case unsent && s.ports.Led() && (s.phase.conversing() || s.inCrowd(now)):
		s.wait.busyUntil = now.Add(recheckPause) // A long script holds up a login or a link like any command.
	default:
		s.giveUp(now, s.wait.lastError)
	}
	s.advance(now)
}

// onlyDelayed reports whether the first command has met no outage, and waits for its connection, login or link.
func (s *Session) onlyDelayed(now time.Time) bool {
	if s.pipeline.disrupted || s.wait.leaderless || !s.ports.Led() {
		return false
	}
	if s.phase == connecting {
		return now.Sub(s.wait.since) < s.shared.Timeout || s.inCrowd(now)
	}
	return len(s.node.questions) > 0
}

// inCrowd reports whether the Session only waits for its turn to connect: it has at most lost its node, and others get
// their connections.
func (s *Session) inCrowd(now time.Time) bool {
	return s.phase == connecting && s.wait.failures <= 1 && now.Sub(time.Unix(0, s.shard.greeted.Load())) < queueStallsAfter
}

// behindBarrier reports whether only a barrier keeps the next batch from leaving.
func (s *Session) behindBarrier() bool {
	return s.phase == ready && s.wait.ticket.upTo != 0 && !s.shared.Cancellations.pass(&s.wait.ticket, s.ports)
}

// giveUpBehindBarrier refuses the rest of the pipeline. Both connections stay, because they work, and new ones may not.
//
// If an outage has used up some of the timeout, the cancellation may have had a leader for only an instant. The command
// then ends as in any other outage, because workers survive a closed connection, but no error.
func (s *Session) giveUpBehindBarrier(now time.Time) {
	s.shared.Cancellations.forget(s.ports)
	if s.wait.leaderless || s.wait.failures > 0 {
		s.giveUp(now, nil)
		return
	}
	s.countHarm(&s.shared.Counters.GivenUp)
	s.pipeline.refuseUntil = now.Add(refusalTimeMax)
	s.refuse(errorReply(errBehindBarrier))
}

// giveUp tells the application that its commands have failed. reason is a node's error, or nil.
func (s *Session) giveUp(now time.Time, reason []byte) {
	s.disconnect()
	s.countHarm(&s.shared.Counters.GivenUp)
	s.pipeline.refuseUntil = now.Add(refusalTimeMax)
	switch {
	case s.trip.calls == 0:
		s.turnAway(reason)
		return
	case s.headBlocks() && s.repeatable(): // A worker survives a closed connection, but no error.
		s.shared.Counters.Unknown.Add(1)
		s.close()
		return
	}
	s.abandonBatch()
	s.pipeline.wrote = true
	for s.trip.calls > 0 {
		if s.endsUnit() {
			s.shared.Counters.Unknown.Add(1)
			s.refuse(s.inDoubtReply())
		} else if s.state.txn.open {
			s.refuse(queuedReply)
		} else {
			s.refuse(okReply)
		}
	}
}

// turnAway deals with a first command that has not run and will not. reason is an error for it, or nil.
func (s *Session) turnAway(reason []byte) {
	// Such an error is not about an outage. An index may be loading, or a script may be running for too long.
	final := reason != nil && !isErrorOf(reason, "CLUSTERDOWN ") && s.wait.failures > 1 && s.ports.Led()
	switch {
	case len(s.in.calls()) == 0:
		s.closeWith(reason)
	case isErrorOf(reason, "DENIED ") && s.repeatable():
		s.closeWith(reason)
	case s.headSelects(): // The commands behind it then end as they would without it.
		s.refuse(errorReply(errNotSent))
		if len(s.in.calls()) > 0 {
			s.turnAway(reason)
		}
	case s.headPops() && !s.wait.blockEnd.IsZero():
		s.end.reach(leaving)
		s.refuse(s.state.nullArray())
	case final && s.repeatable() && !s.headBlocks():
		s.refuse(reason)
	case !s.repeatable(), s.client.AlwaysAnswered:
		s.refuse(errorReply(errNotSent))
	case s.headPops(): // It has no timeout, so its caller expects no nil.
		s.close()
	default:
		s.closeWith(reason)
	}
}

func (s *Session) closeWith(reason []byte) {
	if !s.end.wanted() {
		s.toClient(reason)
	}
	s.close()
}

// inDoubtReply returns the reply to the first command of a batch that is given up. A read gets UNKNOWN too, because a
// library would send the whole pipeline again on a refusal.
func (s *Session) inDoubtReply() []byte {
	if k := s.in.calls()[0].kind; k == kindRead || k == kindQuery {
		return errorReply(errReadInDoubt)
	}
	return errorReply(errInDoubt)
}
