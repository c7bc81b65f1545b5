package relay

import (
	"bytes"
	"cmp"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// roundTrip describes the commands at the start of the input that have been sent and not answered.
type roundTrip struct {
	calls int
	// batchCalls of them are numbered. position is the number of the batch's units that have been answered.
	batchCalls, position int
	risk                 risk
	// turn counts the nodes that have settled the batch, and lacked a reply.
	turn int
	// time is the reply to TIME of the last of them.
	time           []byte
	execs, selects bool
	sent           time.Time
	// confirmations counts those that a subscription command still lacks. It is negative if that ends all
	// subscriptions.
	confirmations int
	// awaitsVoters is set while the replies may be those of a leader that has been replaced.
	awaitsVoters bool
}

var (
	multiCommand   = respclient.AppendCommand(nil, "MULTI")
	discardCommand = respclient.AppendCommand(nil, "DISCARD")
	okReply        = []byte("+OK\r\n")
	queuedReply    = []byte("+QUEUED\r\n")
)

// send begins the next round trip, or asks for what that needs first. It returns true if it has answered a command
// instead.
func (s *Session) send(now time.Time) (answered bool) {
	calls := s.steeredCalls()
	p := s.state.planRoundTrip(calls, tripRules{
		unitsMax: s.unitsMax, mayWrite: s.refusal == nil, mixes: s.node.mixes, sharded: s.mode != Plain,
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
	// The confirmations of a subscription in a transaction do not fit the length that EXEC's reply states.
	if k := calls[0].kind; k == kindOpaque || (k == kindSubscription && s.state.txn.open) {
		s.becomeOpaque()
		return false
	}
	s.transmit(now, p)
	return false
}

// prepareBatch reports whether a batch can leave now. If not, it has asked for what is missing, or closed the Session.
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

// countRoundTrip brings a Session that is to close nearer to its end. No batch may be open.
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
	s.trip = roundTrip{calls: p.calls, execs: p.execs, selects: p.selects, sent: now}
	if p.batchUnits > 0 && s.link.id != "" {
		s.trip.risk = numbered
		s.trip.batchCalls = p.batchCalls
		s.ask(askNext, s.link.appendNext(s.node.scratch[:0], p.batchUnits, s.node.mixes && p.batchUnits > 1))
		s.shared.Counters.Batches.Add(1)
	} else if p.batchUnits > 0 || s.state.onlySubscribes() {
		s.trip.risk = unprotected
		s.shared.Counters.Unprotected.Add(int64(p.batchUnits))
	} else if p.once {
		s.trip.risk = nodeBound
	} else {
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
		s.trip.confirmations = len(argsOf(commands)) - 1
	case !s.wait.blockEnd.IsZero() && s.wait.resent:
		commands = withTimeout(head.spec, commands, s.wait.blockEnd.Sub(now))
	}
	s.ports.ToNode(commands)
	s.refusal = nil
}

func (s *Session) becomeOpaque() {
	if s.node.seal != nil { // The application must not see it.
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

// FromNode takes bytes from the connected node. The application gets only whole replies, because no other node could
// continue one.
func (s *Session) FromNode(now time.Time, b []byte) {
	if s.phase == passing {
		s.toClient(b)
		return
	}
	// A reply may end the connection, so the buffer is kept out of reach meanwhile.
	buffer := s.node.partial
	s.node.partial = Buffer{}
	if buffer.Len() > 0 {
		buffer.Append(b)
		b = buffer.Bytes()
	}
	rest := s.takeReplies(now, b)
	if buffer.Len() > 0 {
		buffer.Discard(len(b) - len(rest))
	} else {
		buffer.Append(rest)
	}
	s.node.partial = buffer
	s.advance(now)
}

// takeReplies handles the complete replies in b, and returns the beginning of the next.
func (s *Session) takeReplies(now time.Time, b []byte) (rest []byte) {
	if s.trip.awaitsVoters && !s.takeVerdict() {
		return b
	}
	for s.phase.conversing() && len(b) > 0 {
		size, err := s.node.scanner.Scan(b)
		if err == respscan.ErrIncomplete {
			return b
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
	switch {
	case subscribing && s.takeConfirmation(reply):
	case !s.state.resp3 && Reply(reply).IsInvalidation(): // This shard has yet to hear of HELLO 2.
	case s.state.isMessage(reply), !s.awaitsReplies():
		s.toClient(reply)
	case s.node.unwanted > 0:
		s.node.unwanted--
	case len(s.node.questions) > 0:
		reply, _ = s.node.unseal(reply)
		s.takeAnswer(now, reply)
	case isError(reply):
		s.takeError(now, reply)
	case s.node.seal == nil && s.Pops() && s.wait.blockEnd.IsZero() && bytes.Equal(reply, s.state.nullArray()):
		s.fail(now, Abandoned, nil) // A node of 0.5.0 ends a wait so in an outage. Settling tells that from CLIENT UNBLOCK.
	default:
		s.answer(reply)
	}
}

// takeConfirmation reports whether a reply confirms a part of the subscription command in flight.
func (s *Session) takeConfirmation(reply []byte) bool {
	left, confirms := s.state.noteConfirmation(s.in.calls()[0].spec.Name, reply)
	if !confirms {
		return false
	}
	s.trip.confirmations--
	endsAll := s.trip.confirmations < 0
	if s.trip.confirmations == 0 || (endsAll && left == 0) {
		s.answer(reply)
	} else {
		s.toClient(reply)
	}
	return true
}

// cutShort ends a round trip at a command that has not run, because one before it was refused or the link is gone. No
// later write of the batch can run either. The replies of later reads are dropped, because they must follow those
// writes.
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

// endsUnit reports whether the first command is the last of a unit.
func (s *Session) endsUnit() bool {
	k := s.in.calls()[0].kind
	return k == kindExec || (k != kindMulti && !s.state.txn.open)
}

// answer gives the application the reply to its first command.
func (s *Session) answer(reply []byte) {
	head := s.in.calls()[0]
	fromNode := s.phase == inFlight
	if s.trip.calls > 0 {
		s.countReply()
		s.noteStanding(head, reply)
	}
	if head.kind == kindExec && len(s.state.txn.settings) > 0 && isErrorOf(reply, "UNKNOWN ") {
		s.diverge() // Nobody knows whether the settings of that transaction have been made.
	}
	s.report(head, reply)
	s.state.note(head, s.in.head(), reply)
	if fromNode {
		s.node.revision = s.state.revision
		s.node.tracks = s.state.cache.tracking
		s.node.caching = s.state.caching != nil
	}
	s.in.pop()
	s.end.progressed = true
	s.wait = wait{since: s.trip.sent} // The rest of a round trip has been waiting as long.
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

// endRoundTrip ends the round trip. Those of its commands that have no reply go into the next.
func (s *Session) endRoundTrip() {
	s.trip = roundTrip{}
	if s.phase == inFlight {
		s.phase = ready
	}
}

// refuse answers the first command in place of a node. A transaction stays whole: MULTI is accepted, or the commands
// behind it would run by themselves. So is DISCARD, or a later EXEC would run its queue. And the node's queue is
// dropped, because it now differs from the application's.
func (s *Session) refuse(reply []byte) {
	head := s.in.calls()[0]
	k := head.kind
	if k == kindOpaque { // It may not be known where the next command begins.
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
