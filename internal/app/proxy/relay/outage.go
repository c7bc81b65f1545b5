package relay

import (
	"bytes"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// graceTime is the least time that a command has left after its first failure. A command may have used up its
	// timeout at the node that was lost, and this still leaves time to settle it.
	graceTime = 200 * time.Millisecond
	// recheckPause is how often the Session checks a condition whose change is not reported by any event.
	recheckPause = 100 * time.Millisecond
	// shortPopTime is the timeout of the pops that the workers of Celery, a job queue, send. The proxy sometimes holds
	// all pops back for a moment, because a worker may be about to hang up and would lose its job (HoldPops). A held
	// pop that has at most shortPopTime left is never sent (see wait.hold).
	shortPopTime = time.Second
	// refusalTimeMax limits how long the rest of a pipeline is refused after a command was given up. The refusal
	// usually ends as soon as all input has been answered, but that may never happen if the application sends without a
	// pause.
	refusalTimeMax = time.Second
	// When a node is lost, all its Sessions need a new connection at once, and they have to take turns.
	// queueStallsAfter distinguishes such a queue from an outage. If no Session has got a connection to the shard for
	// this long, the Sessions that wait for a connection are taken to be in an outage (see inCrowd).
	queueStallsAfter = time.Second
	// A command may itself be what kills its node (docs/adr/0043). Once deathsMax nodes have died while they had the
	// same command, the Session does not send that command again.
	deathsMax = 2
	// If a node dies after a blocking command has waited there for longer than waitIsInnocentAfter, that command was
	// not the cause, and the death does not count towards deathsMax.
	waitIsInnocentAfter = 100 * time.Millisecond
)

const (
	errInDoubt       = "UNKNOWN the write may or may not have been applied: the proxy found no node that could tell"
	errReadInDoubt   = "UNKNOWN the read has no reply, and the writes that were sent with it may or may not have been applied"
	errReadLost      = "UNKNOWN the read was served, but its reply is lost"
	errNotExecuted   = "CLUSTERDOWN the command was not executed: "
	errNotSent       = errNotExecuted + "the proxy could not reach the cluster"
	errBehindBarrier = errNotExecuted + "the proxy could not yet cancel an earlier write that was given up"
	errLateForGlide  = errNotExecuted + "a pop of this connection has waited for so long that GLIDE would discard its reply"
	errClosing       = "CLUSTERDOWN the proxy is closing this connection"
	errDeadly        = "ERR the command was not executed: the proxy does not send it again, because two nodes failed under it"
)

// wait records how long the head command has been waiting for its reply, and what has gone wrong meanwhile. It is reset
// when the command is answered.
type wait struct {
	since    time.Time // is when the wait began, or zero before that
	blockEnd time.Time // is when a blocking command times out, or zero if the command has no timeout
	// resent is set if the command goes to a node later than usual. Either it has to be sent again, or it has had to
	// wait: for a barrier, for the end of an outage, or because the proxy was holding pops back (HoldPops). The flag
	// has two effects:
	//
	//   - A blocking command is sent with only the time that is left of its timeout.
	//   - For a read, the proxy does not poll the voters, but leaves it to the node to check that it still leads.
	resent  bool
	sitsOut bool // is set for a pop that will not be sent, and whose connection is closed at blockEnd
	// leaderless is set if no leader was known when the wait began.
	leaderless bool
	// limit is when the Session gives up on the command. It is set at the first failure or ELSEWHERE. While it is zero,
	// the Session gives up once the command has waited for Shared.Timeout.
	limit time.Time
	// busyUntil is a time before which the Session does not give up, even if limit has passed. It is set while the cluster
	// works but is slow.
	busyUntil        time.Time
	ticket           ticket
	failures, deaths int
	lastError        []byte
	// refusedAfter is how long the last node that reported an outage had kept the command before it did so. The Session
	// expects another attempt to take as long (see wouldOverrun).
	refusedAfter time.Duration
	// detours counts how often a shard has answered the command with ELSEWHERE, because it does not serve the slot.
	detours int
	// retryAt, unless it is zero, is the time before which the command is not sent.
	retryAt time.Time
	// gatherUntil, unless it is zero, is the time until which the command may wait for the rest of its pipeline to
	// arrive (gather.go).
	gatherUntil time.Time
	// rewritten, unless it is nil, is sent in place of the head command (see Rewrite).
	rewritten []byte
	// confirmed counts the confirmations that a command such as SUBSCRIBE has got so far.
	confirmed int
}

// hold notes that the head command is a pop which must not be sent now, because the proxy has called HoldPops.
//
// Some workers close all their connections when their subscription ends, and would lose a job that is popped for them
// at that moment. So the proxy holds all pops back for a moment when it closes a subscriber whose node has failed.
//
// Such a worker may take longer to hang up than the hold lasts. So a pop with at most shortPopTime left is not sent
// even after the hold, and its connection is closed when it times out. A worker that is still alive connects again.
func (w *wait) hold(now time.Time) {
	w.resent = true // If the pop is sent later, its timeout is cut to the time that is left.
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
	if s.headPops() && (s.pipeline.disrupted || s.state.glide && now.After(s.in.popArrivals[0])) {
		// A node was lost while this pop, or a command before it, was waiting. Or the pop has waited behind another
		// caller of GLIDE. So the pop may have arrived long before it became the head command. The library's own timer
		// has been running all that time, so the pop's timeout counts from its arrival.
		s.wait.since = s.in.popArrivals[0]
		s.wait.resent = true
	}
	s.wait.blockEnd = s.wait.since.Add(timeout)
}

// wouldOverrun reports whether sending the head command now would probably keep it at a node beyond wait.limit, the
// time at which the Session should give up. The Session does not give up on a command that is at a node. So a write
// could then run late, just when its library times out and sends it a second time.
//
// An overrun is expected if there is still no leader, and the last node took longer to refuse the command than the time
// that is left. For example, the last node waited 2 s for a leader before it refused, and only 1 s is left. For a
// blocking command or a pop that is held, wouldOverrun is always false.
func (s *Session) wouldOverrun(now time.Time) bool {
	w := &s.wait
	return w.refusedAfter > 0 && now.Add(w.refusedAfter).After(w.limit) && !s.headBlocks() && !s.ports.Led() && !s.holdsPop()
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

// fail drops the connection to the node, and decides what becomes of the unanswered commands. Depending on the round
// trip's risk (phase.go), they are sent again, settled or given up. In some cases fail closes the Session instead, for
// example if the application has hung up. reply is nil, or an error that the application may get if no other node can
// serve the head command.
func (s *Session) fail(now time.Time, how Loss, reply []byte) {
	if s.node.passingOn {
		s.close()
		return
	}
	missesEntries := s.blocked() && now.Sub(s.trip.sent) > waitIsInnocentAfter && s.headReadsFromLastID()
	if how == Dismissed && !s.restoring() {
		s.countHarm(&s.shared.Counters.Dismissed)
		s.end.reach(dismissed)
	} else if s.endsWithNode() {
		s.end.reach(leaving)
	}
	if len(s.in.calls()) > 0 {
		s.countFailure(now, how, reply)
	} else if s.Broadcasts() || s.Subscribes() {
		s.idleFailures++
	}
	s.in.leaderUntil = now.Add(leaderStay)
	s.disconnect()
	if s.end.stage >= hungUp || s.state.onlySubscribes() && !s.Interrupted() {
		s.close()
		return
	}
	switch f := &s.trip; f.risk {
	case harmless:
		s.endRoundTrip()
		if missesEntries {
			s.turnAway(nil)
		} else {
			s.stopIfDeadly(now)
		}
	case numbered, inDoubt:
		f.calls = f.batchCalls
		f.risk = inDoubt
	case nodeBound, unprotected:
		if how != Abandoned && (f.risk == unprotected || s.repeatable()) {
			s.close() // The application sees what it would have seen with a direct connection to the node.
		} else {
			s.giveUp(now, nil)
		}
	}
}

// headReadsFromLastID reports whether the head command is an XREAD with a "$" that the Router could not replace, as
// when the user may not run XREVRANGE. Sent again after a wait, it would miss the entries that were added in between.
func (s *Session) headReadsFromLastID() bool {
	sent := s.wait.rewritten
	if sent == nil {
		sent = s.in.head()
	}
	return s.in.calls()[0].is("xread") && slices.ContainsFunc(argsOf(sent), func(arg []byte) bool { return string(arg) == "$" })
}

// countHarm adds 1 to a counter of failures that applications notice. It does not count the failures of the proxy's own
// connections, which simply try again.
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
		// The blocking command has waited at this node for longer than the timeout, so any earlier outage is over. The
		// failures of that outage are forgotten.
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
		// The Session should give up before the library's own timeout ends, which has been running since the command
		// arrived. So the proxy's timeout usually counts from the start of the command's wait. In two cases it counts
		// from now instead:
		//
		//   - The command blocks. Its wait so far was intended.
		//   - The application is still connected although the proxy's timeout has long passed. Its library evidently
		//     has a longer timeout, so there is time for another attempt.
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

// earliest returns the earlier of two times, where the zero time stands for "never".
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// stopIfDeadly refuses the head command and the rest of its pipeline if deathsMax nodes have died while they had that
// command. The caller must be certain that the command has not run.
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
	deadline = earliest(deadline, s.resumeDeadline())
	if s.end.stage == serving {
		return deadline
	}
	return earliest(deadline, earliest(s.pauseEnd(), s.barrierDeadline()))
}

// commandDeadline returns when the Session gives up on the head command, or the zero time if there is no deadline.
// There is none while a node is answering a round trip, because a node that works may just be slow. Pops have their own
// rules (pops.go).
func (s *Session) commandDeadline() time.Time {
	w := &s.wait
	glide := s.glideDeadline()
	switch {
	case s.phase >= inFlight, w.since.IsZero(), s.node.unwanted > 0, s.holdsPop(), s.headPops() && !glide.IsZero():
		return glide
	case s.headAwaitsResumption():
		return time.Time{}
	case w.sitsOut:
		return w.blockEnd
	}
	limit := w.limit
	if limit.IsZero() {
		limit = w.since.Add(s.shared.Timeout)
	}
	return earliest(glide, latest(limit, w.busyUntil))
}

// Tick tells the Session the time, so that it can act on the deadlines that have passed. It must be called at the time
// that Deadline returns, and after Ports.Wake.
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
	case s.lateForGlide(now):
		s.giveUp(now, nil)
	case s.wait.sitsOut:
		s.turnAway(nil)
	case unsent && s.ports.Led() && s.behindBarrier() && !s.headBlocks():
		s.giveUpBehindBarrier(now)
	case unsent && s.ports.Led() && (s.phase.conversing() || s.inCrowd(now)):
		// The cluster is only busy, so the command goes on waiting. For example, a long script delays the Session's
		// login or its request for a link, just as the script would delay the command itself.
		s.wait.busyUntil = now.Add(recheckPause)
	default:
		s.giveUp(now, s.wait.lastError)
	}
	s.advance(now)
}

// inCrowd reports whether the Session is merely waiting for its turn among many Sessions that need a connection, as
// after the loss of a node. That is assumed if the Session is connecting and two things hold. First, the head command
// has met at most one failure. One is allowed because the loss of the old node counts as a failure. Second, some
// Session has got a connection to the shard within the last queueStallsAfter, so connecting works.
func (s *Session) inCrowd(now time.Time) bool {
	return s.phase == connecting && s.wait.failures <= 1 && now.Sub(time.Unix(0, s.shard.greeted.Load())) < queueStallsAfter
}

// behindBarrier reports whether the Session is ready to send its next batch, but has to wait for a barrier
// (cancellations.go).
func (s *Session) behindBarrier() bool {
	return s.phase == ready && s.wait.ticket.upTo != 0 && !s.shared.Cancellations.pass(&s.wait.ticket, s.ports)
}

// giveUpBehindBarrier is called when the head command's timeout has passed while it waited for a barrier. It refuses
// the command and the rest of the pipeline. The connections to the application and to the node stay open, because they
// work, whereas new connections might not.
//
// The exception is a command that began its wait without a leader, or has met a failure. Most of its time may then have
// gone to an outage, with the leader back for only an instant, so the barrier is not to blame. The command ends as in
// any other outage, which closes the application's connection where that is safe. That matters to workers, which
// survive a closed connection but exit on an error.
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

// giveUp stops waiting for the cluster, and tells the application so. If commands are in doubt, giveUp has their batch
// cancelled, and answers them with UNKNOWN or closes the connection. Otherwise the head command has not run, and
// turnAway answers that command or closes the connection. reason is the error of a node, or nil.
func (s *Session) giveUp(now time.Time, reason []byte) {
	s.disconnect()
	s.countHarm(&s.shared.Counters.GivenUp)
	s.pipeline.refuseUntil = now.Add(refusalTimeMax)
	switch {
	case s.trip.calls == 0:
		s.turnAway(reason)
		return
	case s.headBlocks() && s.repeatable() && !s.state.glide:
		// A worker reconnects when its connection closes, but would exit on an error.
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

// turnAway ends a head command that has not run and will not be sent. It answers the command or closes the connection,
// whichever does the application less harm. reason is an error that explains why, or nil.
func (s *Session) turnAway(reason []byte) {
	// final is set if the node's error is about the command itself, and not about an outage. The signs are that several
	// attempts have failed, that there is a leader, and that the error is not CLUSTERDOWN. For example, a search index
	// is loading, or a script runs for too long. The application should then see that error, if the switch below allows
	// it.
	final := reason != nil && !isErrorOf(reason, "CLUSTERDOWN ") && s.wait.failures > 1 && s.ports.Led()
	switch {
	case len(s.in.calls()) == 0:
		s.closeWith(reason)
	case isErrorOf(reason, "DENIED ") && s.repeatable():
		s.closeWith(reason)
	case s.headSelects():
		// refuse turns the error into OK for a SELECT (select.go). turnAway then deals with the next command, which has
		// become the head command.
		s.refuse(errorReply(errNotSent))
		if len(s.in.calls()) > 0 {
			s.turnAway(reason)
		}
	case final && s.repeatable() && !s.headBlocks():
		s.refuse(reason)
	case !s.glideDeadline().IsZero():
		s.refuse(errorReply(errLateForGlide))
	case !s.repeatable(), s.client.AlwaysAnswered, s.keepsSubscriber():
		s.refuse(errorReply(errNotSent))
	case s.headPops(): // A worker reconnects when its connection closes, but would exit on an error.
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

// inDoubtReply returns the error for the head command when its batch is given up. A read of that batch gets UNKNOWN
// too. If the read got CLUSTERDOWN, a library might send the whole pipeline again, including the writes.
func (s *Session) inDoubtReply() []byte {
	if k := s.in.calls()[0].kind; k == kindRead || k == kindQuery {
		return errorReply(errReadInDoubt)
	}
	return errorReply(errInDoubt)
}
