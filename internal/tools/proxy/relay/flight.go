package relay

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
)

// flight describes the commands at the start of the input that have been sent and not answered.
type flight struct {
	calls int
	// batchCalls of them are numbered. position is the number of the batch's units that have been answered.
	batchCalls, position int
	// inDoubt is set if the batch has to be settled, because its connection is gone.
	inDoubt bool
	// once is set if the flight is for one node, and unprotected if it has writes without numbers. Neither is sent
	// again.
	once, unprotected bool
	execs             bool
	sent              time.Time
	// confirmations counts those that a subscription command still lacks. It is negative if that ends all
	// subscriptions.
	confirmations int
}

var (
	multiCommand   = respclient.AppendCommand(nil, "MULTI")
	discardCommand = respclient.AppendCommand(nil, "DISCARD")
	okReply        = []byte("+OK\r\n")
	queuedReply    = []byte("+QUEUED\r\n")
)

// closingTimeMax ends a Session that should close, but whose application never pauses.
const closingTimeMax = time.Second

// send begins the next flight, or asks for what that needs first. It returns true if it has answered a command instead.
func (s *Session) send(now time.Time) (answered bool) {
	calls := s.in.calls()
	p := s.state.planFlight(calls, s.unitsMax, s.refusal == nil)
	if p.calls == 0 {
		s.refuse(s.refusal)
		s.refusal = nil
		return true
	}
	if p.batchUnits > 0 && !s.findLink(now) {
		s.ask(askOpen, openCommand)
		return false
	}
	if s.state.txn.open && !s.state.txn.atNode {
		s.ask(askMulti, multiCommand)
		return false
	}
	// The confirmations of a subscription in a transaction do not fit the length that EXEC's reply states.
	if k := calls[0].kind; k == kindOpaque || (k == kindSubscription && s.state.txn.open) {
		s.becomeOpaque()
		return false
	}
	s.launch(now, p)
	return false
}

func (s *Session) launch(now time.Time, p plan) {
	s.flight = flight{calls: p.calls, once: p.once, execs: p.execs, sent: now}
	if p.batchUnits > 0 && s.link.id != "" {
		s.flight.batchCalls = p.batchCalls
		s.ask(askNext, s.link.appendNext(s.node.scratch[:0], p.batchUnits, now))
		s.shared.Counters.Batches.Add(1)
	} else if p.batchUnits > 0 || s.state.onlySubscribes() {
		s.flight.unprotected = true
		s.shared.Counters.Unprotected.Add(int64(p.batchUnits))
	}
	size := 0
	for _, c := range s.in.calls()[:p.calls] {
		size += c.size
	}
	commands := s.in.bytes.Bytes()[:size]
	switch head := s.in.calls()[0]; {
	case head.kind == kindSubscription:
		s.flight.confirmations = len(argsOf(commands)) - 1
	case !s.wait.blockEnd.IsZero() && s.wait.resent:
		commands = withTimeout(head.spec, commands, s.wait.blockEnd.Sub(now))
	}
	s.ports.ToNode(commands)
	s.refusal = nil
	if s.end.wanted && s.end.latest.IsZero() {
		s.end.latest = now.Add(closingTimeMax)
	}
}

func (s *Session) becomeOpaque() {
	name := "(malformed)"
	if spec := s.in.calls()[0].spec; spec != nil {
		name = spec.Name
	}
	s.shared.warnOpaque(name)
	s.opaque = true
	s.releaseLink()
	s.ports.ToNode(s.in.bytes.Bytes())
	s.in.bytes.Reset()
	s.in = input{}
	s.ports.ToClient(s.node.partial.Bytes())
	s.node.partial.Reset()
	s.wait = wait{}
	if s.end.hungUp {
		s.close()
	}
}

// FromNode takes bytes from the connected node. The application gets only whole replies, because no other node could
// continue one.
func (s *Session) FromNode(now time.Time, b []byte) {
	if s.opaque {
		s.ports.ToClient(b)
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
	for s.node.connected && len(b) > 0 {
		size, err := s.node.scanner.scan(b)
		if err == errIncomplete {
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
	subscribing := s.inFlight() && s.in.calls()[0].kind == kindSubscription
	switch {
	case subscribing && s.takeConfirmation(reply):
	case s.state.isMessage(reply), !s.awaitsReplies():
		s.ports.ToClient(reply)
	case s.node.unwanted > 0:
		s.node.unwanted--
	case len(s.node.questions) > 0:
		s.takeAnswer(now, reply)
	case s.flight.batchCalls > 0 && (isErrorText(reply, link.ErrSkipped) || isErrorText(reply, link.ErrNoLink)):
		s.cutShort(reply)
	case isErrorOf(reply, outageCodes...) && s.flight.repeatable():
		s.fail(now, Abandoned, reply)
	default:
		s.answer(reply)
	}
}

// outageCodes begin the errors that another attempt, or another node, may not give.
var outageCodes = []string{"UNKNOWN ", "CLUSTERDOWN ", "TRYAGAIN ", "LOADING "}

// repeatable reports whether what has not run of the flight can be told, and be sent again.
func (f *flight) repeatable() bool { return f.batchCalls > 0 || !(f.once || f.unprotected) }

// takeConfirmation reports whether a reply confirms a part of the subscription command in flight.
func (s *Session) takeConfirmation(reply []byte) bool {
	left, confirms := s.state.noteConfirmation(s.in.calls()[0].spec.Name, reply)
	if !confirms {
		return false
	}
	s.flight.confirmations--
	endsAll := s.flight.confirmations < 0
	if s.flight.confirmations == 0 || (endsAll && left == 0) {
		s.answer(reply)
	} else {
		s.ports.ToClient(reply)
	}
	return true
}

// cutShort ends a flight at a command that has not run, because one before it was refused or the link is gone. No later
// write of the batch can run either. The replies of later reads are dropped, because they must follow those writes.
func (s *Session) cutShort(reply []byte) {
	s.node.unwanted = s.flight.calls - 1
	s.unitsMax = max(s.flight.position, 1)
	if s.flight.execs {
		s.state.leaveTransaction()
	}
	if isErrorText(reply, link.ErrNoLink) {
		s.shared.links.forget(s.link.user)
		s.link = heldLink{}
	}
	s.flight = flight{}
	s.wait.resent = true
}

// takesPosition reports whether the first command is the last of a unit.
func (s *Session) takesPosition() bool {
	k := s.in.calls()[0].kind
	return k == kindExec || (k != kindMulti && !s.state.txn.open)
}

// answer gives the application the reply to its first command.
func (s *Session) answer(reply []byte) {
	head := s.in.calls()[0]
	if s.flight.calls > 0 {
		s.countReply()
		s.noteStanding(head, reply)
	}
	s.ports.ToClient(reply)
	s.state.note(head, s.in.head(), reply)
	s.in.pop()
	s.wait = wait{since: s.flight.sent} // The rest of a flight has been waiting as long.
	if s.flight.batchCalls == 0 {
		s.releaseLink()
	}
	if head.kind == kindQuit {
		s.close()
	}
}

func (s *Session) countReply() {
	f := &s.flight
	s.served = true
	s.wrote = s.wrote || f.batchCalls > 0 || f.unprotected
	if f.batchCalls > 0 {
		f.batchCalls--
		if s.takesPosition() {
			f.position++
		}
	}
	f.calls--
	if f.calls == 0 {
		*f = flight{}
		s.unitsMax = min(2*s.unitsMax, flightCallsMax)
	}
}

// refuse answers the first command in place of a node. A transaction stays whole: MULTI is accepted, or the commands
// behind it would run by themselves, and the node's queue is dropped, because it now differs from the application's.
func (s *Session) refuse(reply []byte) {
	k := s.in.calls()[0].kind
	if k == kindOpaque { // It may not be known where the next command begins.
		s.close()
		return
	}
	if s.state.txn.atNode {
		s.ask(askIgnored, discardCommand)
		s.state.leaveTransaction()
	}
	if k == kindMulti && !s.state.txn.open {
		reply = okReply
	}
	s.answer(reply)
	s.state.txn.atNode = false
}
