package relay

import (
	"cmp"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// roundTrip describes the commands that have been sent to a node and are not answered yet. They are at the start of the
// input, and the field calls says how many they are.
type roundTrip struct {
	calls int
	// batchCalls is how many of the unanswered commands belong to the batch. position is how many units of the batch
	// have been answered.
	batchCalls, position int
	risk                 risk
	// turn counts the nodes that have settled the batch but could not supply one of its replies (see asksOthers).
	turn int
	// time is the reply for any TIME command in a batch that has to be settled. A node answers TIME without the log, so
	// SETTLE returns no reply for TIME. The Session therefore sends a TIME of its own just before SETTLE, and keeps the
	// reply here (see takeTime).
	time []byte
	// execs is set if the round trip has an EXEC. selects is set if the round trip has a SELECT that does not travel
	// alone.
	execs, selects bool
	sent           time.Time
	// confirmations is for commands such as SUBSCRIBE, to which a node sends one confirmation for each channel. The
	// field begins at the number of the command's arguments, and each confirmation subtracts 1. The command is complete
	// when the field reaches 0.
	//
	// UNSUBSCRIBE without arguments begins at 0, so its first confirmation makes the field negative. That command is
	// complete when a confirmation shows that no channel is left (see takeConfirmation).
	confirmations int
	// awaitsVoters is set until the voters have confirmed that the node still leads (reads.go). Until then, the node's
	// replies might be stale, and are not passed on.
	awaitsVoters bool
}

var (
	multiCommand   = respclient.AppendCommand(nil, "MULTI")
	discardCommand = respclient.AppendCommand(nil, "DISCARD")
	okReply        = []byte("+OK\r\n")
	queuedReply    = []byte("+QUEUED\r\n")
)

// send sends the next round trip. If something is needed first, such as a link, send asks the node for that instead.
//
// If the head command is a write and the node has refused to open a link, send answers the command with that refusal.
// Only then does it return true.
func (s *Session) send(now time.Time) (answered bool) {
	calls := s.steeredCalls()
	p := s.state.planRoundTrip(calls, tripRules{
		unitsMax: s.unitsMax, mayWrite: s.refusal == nil && (!s.Repeats() || s.headBlocks()), sharded: s.mode != Plain,
	})
	if p.calls == 0 {
		s.refuse(s.refusal)
		s.refusal = nil
		return true
	}
	if p.batchUnits > 0 && !s.prepareBatch(now, p) {
		return false
	}
	s.alignCaching()
	if s.state.txn.open && !s.state.txn.atNode {
		s.ask(askMulti, multiCommand)
		return false
	}
	// A SUBSCRIBE within a transaction gets one confirmation for each channel, but the array that EXEC returns counts
	// it as one reply. Replies can then no longer be matched to commands, as after an opaque command.
	if k := calls[0].kind; k == kindOpaque || (k == kindSubscription && s.state.txn.open) {
		s.becomeOpaque()
		return false
	}
	s.transmit(now, p)
	return false
}

// prepareBatch reports whether the planned batch can be sent now. If not, prepareBatch has done one of three things:
//
//   - It has closed the Session. That happens if the application has hung up, and its remaining writes have taken so
//     long that the writes of others have been allowed to overtake them (see giveWay).
//   - It has asked the node to open a link.
//   - It has made the Session wait for a barrier (cancellations.go).
func (s *Session) prepareBatch(now time.Time, p plan) bool {
	stage := cmp.Or(s.owner, s).end.stage
	s.wait.ticket.onlyCancellations = stage == hungUp
	s.wait.ticket.scope = scope{shard: s.shard}
	if s.mode != Plain && s.shared.Cancellations.Standing() > 0 {
		s.wait.ticket.scope = s.scopeOf(p.batchCalls)
	}
	switch {
	case stage == overtaken:
		s.close()
	case !s.findLink(now):
		s.ask(askOpen, openCommand)
	case !s.shared.Cancellations.pass(&s.wait.ticket, s.ports):
		s.wait.resent = true
	default:
		return true
	}
	return false
}

// countRoundTrip is called for each round trip or fan-out. It applies two limits to a Session that is about to close.
//
// The first limit is for an application that has hung up with writes left to run. A barrier makes the writes of other
// applications wait for those writes. countRoundTrip lifts that barrier after lastTripsMax round trips, so that the
// others do not wait for the whole of a long pipeline.
//
// The second limit is for a Session that the proxy or a node wants closed. Such a Session waits for the end of the
// pipeline, but some applications never pause. So unless there is a deadline already, countRoundTrip sets one: new
// round trips may begin for only another closingTimeMax.
//
// Call countRoundTrip only while the Session has no unanswered batch. It may call abandonBatch, which would cancel that
// batch.
func (s *Session) countRoundTrip(now time.Time) {
	if s.end.barrier != nil && s.end.progressed {
		s.end.progressed = false
		s.end.lastTrips++
		if s.end.lastTrips > lastTripsMax {
			s.abandonBatch()
		}
	}
	if s.end.wanted() && s.end.latest.IsZero() {
		s.end.latest = now.Add(closingTimeMax)
	}
}

func (s *Session) transmit(now time.Time, p plan) {
	s.countRoundTrip(now)
	s.phase = inFlight
	s.wait.ticket = ticket{}
	s.wait.gatherUntil = time.Time{}
	if p.batchUnits > 0 {
		cmp.Or(s.owner, s).repeats.judged = true
	}
	s.trip = roundTrip{calls: p.calls, execs: p.execs, selects: p.selects, sent: now}
	near := s.onShortWay()
	if near {
		s.shared.Counters.ShortWay.Add(int64(p.calls))
	}
	if p.batchUnits > 0 && s.link.id != "" {
		s.trip.risk = numbered
		s.trip.batchCalls = p.batchCalls
		s.ask(askNext, s.link.appendNext(s.node.scratch[:0], p.batchUnits))
		s.shared.Counters.Batches.Add(1)
	} else if s.state.onlySubscribes() && s.Resumable() {
		s.trip.risk = harmless // The node refuses whatever could change data.
	} else if p.batchUnits > 0 || s.state.onlySubscribes() {
		s.trip.risk = unprotected
		s.shared.Counters.Unprotected.Add(int64(p.batchUnits))
	} else if p.once {
		s.trip.risk = nodeBound
	} else if !near {
		s.askVoters()
	}
	size := 0
	for _, c := range s.in.calls()[:p.calls] {
		size += c.size
	}
	commands := s.in.bytes.Bytes()[:size]
	if s.wait.rewritten != nil {
		commands = s.wait.rewritten
	}
	switch head := s.in.calls()[0]; {
	case head.kind == kindSubscription:
		commands = s.prepareSubscription(commands)
	case !s.wait.blockEnd.IsZero() && s.wait.resent:
		commands = withTimeout(head.spec, commands, s.wait.blockEnd.Sub(now))
	}
	s.ports.ToNode(commands)
	s.refusal = nil
}

func (s *Session) becomeOpaque() {
	if s.node.seal != nil {
		// From now on errors reach the application unparsed, so the seal could not be removed from them. Sending REDOUBT LINK
		// CLIENT again makes the node stop sealing its errors. becomeOpaque is called again once the node has answered.
		s.node.seal = nil
		s.ask(askIgnored, greetingCommand(s.client))
		return
	}
	name := "(malformed)"
	if spec := s.in.calls()[0].spec; spec != nil {
		name = spec.Name
	}
	s.shared.warnOpaque(name)
	s.phase = passing
	s.forgetTrail()
	s.releaseLink()
	s.ports.ToNode(s.in.bytes.Bytes())
	s.in.bytes.Reset()
	s.in = input{}
	s.toClient(s.node.partial.Bytes())
	s.node.partial.Reset()
	s.wait = wait{}
	if s.end.stage >= hungUp || s.end.lastError != nil {
		s.close()
	}
}

// FromNode takes bytes from the connected node. Except in the phase passing and for very large replies, only complete
// replies are passed on to the application. If the node were lost in the middle of a reply, no other node could supply
// the rest.
func (s *Session) FromNode(now time.Time, b []byte) {
	if s.phase == passing {
		s.toClient(b)
		return
	}
	if s.lateForGlide(now) { // The timer has not fired yet, as when the proxy was frozen.
		s.giveUp(now, nil)
		s.advance(now)
		return
	}
	// Handling a reply may disconnect, which frees s.node.partial while its bytes are still being read. So the buffer
	// is taken out of s.node until the replies have been handled.
	buffer := s.node.partial
	s.node.partial = Buffer{}
	if buffer.Len() > 0 {
		if buffer.Room() < len(b) {
			buffer.Reserve(s.replyRoom(buffer.Bytes()))
		}
		buffer.Append(b)
		b = buffer.Bytes()
	}
	rest := s.takeReplies(now, b)
	if buffer.Len() > 0 {
		buffer.Discard(len(b) - len(rest))
	} else {
		buffer.Reserve(s.replyRoom(rest))
		buffer.Append(rest)
	}
	s.node.partial = buffer
	s.advance(now)
}

// takeReplies handles the complete replies in b, and returns the bytes that must be kept for later. Those are an
// incomplete last reply, or all of b while the voters' verdict is pending.
func (s *Session) takeReplies(now time.Time, b []byte) (rest []byte) {
	if s.trip.awaitsVoters && !s.takeVerdict() {
		return b
	}
	for s.phase.conversing() && len(b) > 0 {
		size, err := s.node.scanner.Scan(b)
		if err == respscan.ErrIncomplete {
			return s.passOn(b)
		}
		if err != nil {
			s.fail(now, Closed, nil)
			return nil
		}
		s.takeReply(now, b[:size])
		b = b[size:]
	}
	return nil
}

func (s *Session) takeReply(now time.Time, reply []byte) {
	subscribing := s.phase == inFlight && s.in.calls()[0].kind == kindSubscription
	if s.trip.risk == numbered && len(s.node.questions) == 0 {
		s.noteBatchTime(now)
	}
	switch {
	case s.node.passingOn:
		s.endPassingOn(reply)
	case s.node.marks && s.takeMark(now, reply):
	case subscribing && s.takeConfirmation(reply):
	case !s.state.resp3 && Reply(reply).IsInvalidation():
		// The application has switched to RESP2 at another shard, and this node has not been told yet. RESP2 has no
		// pushes, so the invalidation is dropped.
	case s.state.isMessage(reply), !s.awaitsReplies():
		s.countMessage(reply)
		s.toClient(reply)
	case s.node.unwanted > 0:
		s.node.unwanted--
	case len(s.node.questions) > 0:
		reply, _ = s.node.unseal(reply)
		s.takeAnswer(now, reply)
	case isError(reply):
		s.takeError(now, reply)
	default:
		s.answer(reply)
	}
}

// takeConfirmation handles a reply while a command such as SUBSCRIBE is in flight. If the reply is one of that
// command's confirmations, takeConfirmation passes it on and returns true. The last confirmation completes the command.
func (s *Session) takeConfirmation(reply []byte) bool {
	left, confirms := s.state.noteConfirmation(s.in.calls()[0].spec.Name, reply)
	if !confirms {
		return false
	}
	s.noteName(s.in.calls()[0].spec.Name, reply)
	s.trip.confirmations--
	endsAll := s.trip.confirmations < 0
	if s.trip.confirmations == 0 || (endsAll && left == 0) {
		s.answer(reply)
	} else {
		s.toClient(reply)
	}
	return true
}

// cutShort ends a round trip early, because the node has answered that it has not run the head command. reply is that
// answer. It has one of three causes: an earlier unit of the batch was refused, the link is gone, or the command's slot
// is at another shard.
//
// A unit runs only after all earlier units of its batch, so no later write of the batch can run either. The head
// command and all commands behind it therefore go into a later round trip.
//
// The node may still answer the reads among those commands, and the Session drops these replies. For example, if "SET k
// 1" has not run, a "GET k" behind it returns the old value, whereas the application must see 1.
func (s *Session) cutShort(reply []byte) {
	s.node.unwanted = s.trip.calls - 1
	s.unitsMax = max(s.trip.position, 1)
	if s.trip.execs {
		s.state.leaveTransaction()
	}
	s.rewindNode()
	if isErrorText(reply, link.ErrNoLink) {
		s.shard.links.forget(s.link.user)
		s.link = heldLink{}
	}
	s.endRoundTrip()
	s.wait.resent = true
}

// endsUnit reports whether the head command is the last command of a unit: an EXEC, or a command outside any
// transaction.
func (s *Session) endsUnit() bool {
	k := s.in.calls()[0].kind
	return k == kindExec || (k != kindMulti && !s.state.txn.open)
}

// answer gives the application the reply to the head command, updates the state of the connection accordingly, and
// removes the command from the input. A helper gives the reply to the Router instead of the application.
func (s *Session) answer(reply []byte) {
	head := s.in.calls()[0]
	fromNode := s.phase == inFlight
	if head.pops {
		s.noteUnsentPop(reply)
	}
	if s.owner == nil && s.headWrites() && !s.headBlocks() {
		s.noteAnsweredWrite()
	}
	if s.trip.calls > 0 {
		s.countReply()
		s.noteStanding(head, reply)
	}
	if head.kind == kindExec && len(s.state.txn.settings) > 0 && isErrorOf(reply, "UNKNOWN ") {
		// The transaction has a setting such as SELECT, and nobody knows whether the transaction has run. So the
		// Session cannot know which database or user the application's later commands are meant for, and must refuse
		// them.
		s.diverge()
	}
	s.report(head, reply)
	before := s.Login()
	s.state.note(head, s.in.head(), reply)
	if login := s.Login(); login != before && login != 0 && !s.client.Own {
		s.shared.Cancellations.noteLogin(s.state.user, s.state.login)
	}
	if fromNode {
		s.node.revision = s.state.revision
		s.node.tracks = s.state.cache.tracking
		s.node.caching = s.state.caching != nil
	}
	s.in.pop()
	s.end.progressed = true
	// If the round trip has more commands, the next one has been waiting since the round trip was sent.
	s.wait = wait{since: s.trip.sent}
	if s.trip.batchCalls == 0 {
		s.releaseLink()
	}
	if head.kind == kindQuit {
		s.close()
	}
}

func (s *Session) countReply() {
	f := &s.trip
	s.served = true
	s.pipeline.wrote = s.pipeline.wrote || f.batchCalls > 0 || f.risk == unprotected
	if f.batchCalls > 0 {
		f.batchCalls--
		if s.endsUnit() && !s.headPasses() {
			f.position++
		}
		if f.batchCalls == 0 {
			f.risk = harmless
		}
	}
	f.calls--
	if f.calls == 0 {
		s.endRoundTrip()
		s.unitsMax = min(2*s.unitsMax, tripCallsMax)
	}
}

// endRoundTrip ends the round trip. Commands that have no reply stay in the input, and go into the next round trip.
func (s *Session) endRoundTrip() {
	s.trip = roundTrip{}
	if s.phase == inFlight {
		s.phase = ready
	}
}

// refuse answers the head command with a reply that the proxy has made itself, usually an error. If the command is
// opaque, refuse closes the Session instead. refuse takes care that a transaction runs either as a whole or not at all:
//
//   - MULTI gets OK instead of the error. Otherwise the commands after MULTI would run one by one.
//   - DISCARD gets OK too. Otherwise the transaction would stay open, and a later EXEC would run it.
//   - If a transaction is open at the node, refuse discards it there. The node does not see the refused command, so the
//     node's queue would differ from the queue that the application believes it has.
func (s *Session) refuse(reply []byte) {
	head := s.in.calls()[0]
	k := head.kind
	if k == kindOpaque { // The input may be malformed, and then the start of the next command is unknown.
		s.close()
		return
	}
	if s.state.txn.atNode {
		s.ask(askIgnored, discardCommand)
		s.state.leaveTransaction()
	}
	reply = s.acceptSelect(reply)
	switch open := s.state.txn.open; {
	case k == kindMulti && !open, head.is("discard") && open:
		reply = okReply
	case head.is("reset"), head.is("auth", "hello") && !open:
		if isErrorOf(reply, "CLUSTERDOWN ", errInDoubt, errDeadly) {
			s.diverge()
		}
	}
	s.answer(reply)
	s.state.txn.atNode = false
}
