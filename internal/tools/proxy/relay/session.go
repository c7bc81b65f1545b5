package relay

import "time"

// Ports are a Session's means to act. Their methods must not block or call the Session, and must copy what they keep.
type Ports interface {
	ToClient(b []byte)
	ToNode(b []byte)
	// Connect asks for a connection to a node, which is reported by Connected. It keeps trying until Disconnect.
	// failures counts the connections that were of no use since the last reply, and calls for a pause.
	Connect(failures int)
	// Disconnect drops the node's connection, or ends the attempt at one. Nothing more of it may be reported.
	Disconnect()
	// Misplaced reports that the connected node is not the one that a new connection would go to.
	Misplaced() bool
	// Close sends what has been written, and closes both connections.
	Close()
}

// Client describes an application.
type Client struct {
	// Addr is its address if it is on another machine, and empty otherwise.
	Addr string
	// AlwaysAnswered is set if it must be told that a command has not run, where another is closed. The HTTP API could
	// not tell that from a lost reply.
	AlwaysAnswered bool
}

// Loss says how a node's connection has ended.
type Loss uint8

const (
	// Died is for a connection that has ended with its node.
	Died Loss = iota
	// Closed is for one that a node has closed because it stops, or has no leader.
	Closed
	// Dismissed is for one that a healthy node has closed, as CLIENT KILL does.
	Dismissed
	// Abandoned is for one that the proxy has given up, because its node is silent or cut off.
	Abandoned
)

// Session is one application's connection. It is not safe for concurrent use.
type Session struct {
	shared *Shared
	ports  Ports
	client Client

	in     input
	state  state
	node   node
	flight flight
	link   heldLink // is the zero value unless the Session holds one
	// refusal is the error with which a node has refused a link. The next write gets it.
	refusal []byte
	// unitsMax limits a batch. It shrinks when one is cut short, or a long pipeline would be sent again and again.
	unitsMax int

	wait wait
	// wrote is set if a write may have been applied since all input was last answered.
	wrote       bool
	refuseUntil time.Time
	served      bool // A node has answered a command.
	standing    standing
	opaque      bool // Bytes are passed on unseen.
	popHolds    int  // counts the calls of HoldPops that have not been released
	end         ending
}

// node is the state of the connection to a node.
type node struct {
	connecting, connected bool
	loopback              bool
	knowsLinks            bool
	partial               Buffer // holds an incomplete reply
	scanner               replyScanner
	// The next replies are unwanted ones, then those to the Session's own questions, then those of the flight.
	unwanted  int
	questions []question
	scratch   [128]byte // for the command that begins a batch
}

// ending is how far a Session is from its end.
type ending struct {
	hungUp    bool // The application sends no more.
	wanted    bool // The Session closes once its input is answered.
	dismissed bool
	latest    time.Time // No flight begins after it, unless it is zero.
	closed    bool
}

// New returns the Session of an application that has just connected, and asks for a connection to a node.
func New(shared *Shared, ports Ports, client Client) *Session {
	s := &Session{shared: shared, ports: ports, client: client, unitsMax: flightCallsMax}
	s.connect()
	return s
}

// FromClient takes bytes that the application has sent.
func (s *Session) FromClient(now time.Time, b []byte) {
	switch {
	case s.end.closed:
	case s.opaque:
		s.ports.ToNode(b)
	default:
		s.in.bytes.Append(b)
		s.in.scan(s.shared.Table)
		s.advance(now)
	}
}

// hangUpCountsAfter is the wait from which an application that hangs up is taken to have timed out. It will send its
// commands again, so they must not run. One that hangs up sooner may only have closed its sending side.
const hangUpCountsAfter = 500 * time.Millisecond

// ClientHungUp reports that the application sends no more. A wait ends at once, so that it pops no element.
func (s *Session) ClientHungUp(now time.Time) {
	s.end.hungUp = true
	timedOut := !s.wait.since.IsZero() && now.Sub(s.wait.since) >= hangUpCountsAfter
	if s.opaque || timedOut || s.wait.failures > 0 || s.blocked() {
		s.close()
	}
	s.advance(now)
}

// Drain asks the Session to answer what it has received, and then to close.
func (s *Session) Drain(now time.Time) {
	s.end.wanted = true
	if s.opaque {
		s.close()
	} else if s.blocked() && s.node.connected {
		s.NodeLost(now, Abandoned) // Settling ends the wait, and tells whether it has been served.
	}
	s.advance(now)
}

// HoldPops keeps blocking pops from the nodes until ReleasePops. One that waits at a node is settled, which ends its
// wait. A pop that is held still times out, and a short one is held until it does.
func (s *Session) HoldPops(now time.Time) {
	s.popHolds++
	if s.Pops() && !s.flight.inDoubt {
		s.NodeLost(now, Abandoned)
	}
}

// ReleasePops undoes one call of HoldPops.
func (s *Session) ReleasePops(now time.Time) {
	s.popHolds--
	s.advance(now)
}

// Pops reports whether a numbered blocking pop has been sent, and may yet bring an element.
func (s *Session) Pops() bool { return s.flight.batchCalls > 0 && s.blocked() }

// Subscribes reports whether the application has subscriptions, and could learn of a lost node a little later without
// harm. One with a cache could not, because that would serve old values meanwhile.
func (s *Session) Subscribes() bool { return s.state.pinned() && !s.state.tracking }

// Abort closes the Session at once.
func (s *Session) Abort() { s.close() }

// Backlog returns the size of the input, unless that is only the beginning of a command which may be large. While it is
// large, the caller should read no more.
func (s *Session) Backlog() int {
	if len(s.in.calls()) == 0 && s.standing == admitted {
		return 0
	}
	return s.in.bytes.Len()
}

// Memory returns the size of the Session's buffers.
func (s *Session) Memory() int {
	return s.in.bytes.Cap() + s.node.partial.Cap() + s.state.txn.queue.Cap()
}

// blocked reports whether the flight is a command that waits.
func (s *Session) blocked() bool { return s.flight.calls > 0 && s.headBlocks() }

func (s *Session) headBlocks() bool { return !s.state.txn.open && s.in.calls()[0].kind.blocks() }

func (s *Session) headPops() bool {
	return s.headBlocks() && s.in.calls()[0].kind == kindBlockingWrite
}

func (s *Session) awaitsReplies() bool {
	return s.node.unwanted+len(s.node.questions) > 0 || s.inFlight()
}

func (s *Session) inFlight() bool { return s.flight.calls > 0 && !s.flight.inDoubt }

// advance takes steps until the Session has to wait for an event.
func (s *Session) advance(now time.Time) {
	for !s.end.closed && !s.opaque && !s.inFlight() {
		s.in.scan(s.shared.Table)
		if len(s.in.calls()) == 0 {
			s.idle()
			return
		}
		s.beginWait(now)
		if !s.answerLocally(now) && !s.step(now) {
			return
		}
	}
}

// idle is called when all complete commands have been answered.
func (s *Session) idle() {
	if s.in.bytes.Len() == 0 {
		s.wrote = false
		s.refuseUntil = time.Time{}
	}
	s.limitStranger()
	if s.end.hungUp || (s.end.wanted && !s.wrote) {
		s.close()
	}
}

// answerLocally deals with the first command if it is not for a node. It reports whether it has.
func (s *Session) answerLocally(now time.Time) bool {
	head := s.in.calls()[0]
	overdue := !s.end.latest.IsZero() && now.After(s.end.latest)
	lingers := s.headBlocks() || head.kind == kindSubscription || head.kind == kindOpaque
	switch {
	case s.flight.inDoubt:
		return false
	case overdue && !s.wrote, s.end.dismissed && !s.wrote, s.end.hungUp && s.headBlocks():
		s.close()
	case head.kind == kindEmpty:
		s.in.pop()
		s.wait = wait{}
	case head.kind == kindLink:
		s.refuse(errorReply("ERR REDOUBT LINK is not allowed through the proxy"))
	case head.kind == kindExec && s.state.txn.open && s.state.watchLost:
		s.refuse(s.state.nullArray())
	case overdue, s.end.wanted && lingers:
		s.turnAway(errorReply("CLUSTERDOWN the proxy is closing this connection"))
	case now.Before(s.refuseUntil):
		s.refuse(errorReply(errNotSent))
	default:
		return false
	}
	return true
}

// step sends what comes next. It returns false if the Session now has to wait.
func (s *Session) step(now time.Time) bool {
	switch {
	case s.node.connecting, s.awaitsReplies():
	case !s.node.connected:
		s.connect()
	case s.flight.inDoubt:
		s.ask(askSettle, s.link.settleCommand())
	case s.wait.sitsOut:
	case s.popHolds > 0 && s.headPops():
		s.wait.hold(now)
	case s.wait.failures == 0 && s.state.movable() && s.ports.Misplaced():
		s.disconnect()
		s.connect()
	default:
		return s.send(now)
	}
	return false
}

func (s *Session) connect() {
	s.node.connecting = true
	s.ports.Connect(s.wait.failures)
}

func (s *Session) disconnect() {
	s.node.partial.Reset()
	s.node = node{}
	s.state.leaveTransaction()
	s.refusal = nil
	s.ports.Disconnect()
}

func (s *Session) close() {
	if s.end.closed {
		return
	}
	s.end.closed = true
	if s.flight.batchCalls == 0 {
		s.releaseLink()
	}
	s.flight = flight{}
	s.in.bytes.Reset()
	s.in = input{}
	s.node.partial.Reset()
	s.node = node{}
	s.state.endTransaction()
	s.ports.Close()
}
