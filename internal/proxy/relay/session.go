package relay

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// Ports are a Session's means to act. Their methods must not block or call the Session, and must copy what they keep.
type Ports interface {
	Voters
	ToClient(b []byte)
	ToNode(b []byte)
	// Connect asks for a connection to a node, which is reported by Connected. It keeps trying until Disconnect.
	Connect(r Route)
	// Disconnect drops the node's connection, or ends the attempt at one. Nothing more of it may be reported.
	Disconnect()
	// Misplaced reports that the connected node is not the one that a new connection would go to.
	Misplaced(p Place) bool
	// Admits reports whether the connected node is of the proxy's cluster. hello is nil if the node is too old for it.
	Admits(hello *link.Hello) bool
	// Blame says that the connected node has failed a command.
	Blame()
	// Led reports whether the cluster has a leader that answers.
	Led() bool
	// Wake asks for a call of Tick soon. Any goroutine may call it.
	Wake()
	// Close sends what has been written, and closes both connections.
	Close()
}

// Place is the node at which a Session wants to be.
type Place uint8

const (
	// AtLeader is fastest.
	AtLeader Place = iota
	// WithListeners is where the proxy's subscribers and caches are, which do not follow a new leader.
	WithListeners
)

// Urgency orders the Sessions that need a connection at the same time. The lowest value goes first.
type Urgency uint8

const (
	// Settling is for a write that ends as unknown unless it is settled in time, and for cancellations, which hold up
	// all writes.
	Settling Urgency = iota
	// Commanding is for any other command of an application that has been served before.
	Commanding
	// Arriving is for a new application.
	Arriving
	// Waiting is for a blocking command, and for a login that no command needs yet.
	Waiting
)

// Route says which node a new connection is for.
type Route struct {
	Place   Place
	Urgency Urgency
	// Failures counts the connections that were of no use since the last reply, and calls for a pause.
	Failures int
	// Turn counts up from 1 while the Session asks one node after the other, and is 0 otherwise.
	Turn int
}

// Client describes an application.
type Client struct {
	// Addr is its address as ip:port, or empty at a Unix socket. Remote is set unless that is on this machine.
	Addr   string
	Remote bool
	// Own is set if it is the proxy itself, which may send REDOUBT LINK.
	Own bool
	// AlwaysAnswered is set if it must be told that a command has not run, where another is closed. The HTTP API could
	// not tell that from a lost reply.
	AlwaysAnswered bool
}

// Loss says how a node's connection has ended.
type Loss uint8

const (
	// Died is for a connection that has ended with its node.
	Died Loss = iota
	// Closed is for one that a node has closed because it stops or has no leader, or that the network has reset.
	Closed
	// Dismissed is for one that a healthy node has closed, as CLIENT KILL does.
	Dismissed
	// Abandoned is for one that the proxy has given up, because its node is silent or cut off.
	Abandoned
)

// Session is one application's connection. It is not safe for concurrent use.
type Session struct {
	shared *Shared
	client Client
	*upstream
	team

	in    input
	state state
	trip  roundTrip
	// unitsMax limits a batch. It shrinks when one is cut short, or a long pipeline would be sent again and again.
	unitsMax int

	wait     wait
	pipeline pipeline
	served   bool // A node has answered a command.
	standing standing
	popHolds int // counts the calls of HoldPops that have not been released
	end      ending
}

// upstream is an application's way to one shard. It passes from one Session to another by Swap.
type upstream struct {
	shard *Shard
	ports Ports
	mode  Mode
	phase phase
	node  node
	link  heldLink // is the zero value unless the upstream holds one
	// refusal is the error with which a node has refused a link. The next write gets it.
	refusal []byte
	// replaysLogins is set once the present user has been refused a setting that an earlier one has made.
	replaysLogins bool
	// idleFailures counts the nodes that a cache with BCAST has lost while no command waited, since a node last took
	// that cache over.
	idleFailures int
}

// node is the state of the connection to a node.
type node struct {
	loopback   bool
	knowsLinks bool
	mixes      bool   // see link.Hello
	seal       []byte // ends the node's own errors, with the end of the line; nodes of 0.5.0 have none
	partial    Buffer // holds an incomplete reply
	scanner    respscan.Scanner
	// mode is what the node has been told, or empty. revision is that of the state which it has.
	mode     Mode
	revision int
	// takesTracks is as in link.Hello. toldTracks is set if the last ROUTES had that option.
	takesTracks, toldTracks bool
	// tracks is set once the node has accepted CLIENT TRACKING. caching is set if a CLIENT CACHING may be pending there.
	tracks, caching bool
	// leftWatch, unless it is 0, is the number of a watch that stayed here when its Session went to another shard.
	leftWatch int
	leftQueue bool // An open transaction has stayed here too.
	// The next replies are unwanted ones, then those to the Session's own questions, then those of the round trip.
	unwanted  int
	questions []question
	scratch   [128]byte // for the command that begins a batch
}

// New returns the Session of an application that has just connected, and asks for a connection to a node of shard.
func New(shared *Shared, shard *Shard, ports Ports, client Client) *Session {
	s := &Session{shared: shared, client: client, unitsMax: tripCallsMax}
	s.upstream = &upstream{shard: shard, ports: ports, mode: Plain}
	s.connect()
	return s
}

// FromClient takes bytes that the application has sent.
func (s *Session) FromClient(now time.Time, b []byte) {
	switch s.phase {
	case closed:
	case passing:
		s.ports.ToNode(b)
	default:
		s.releaseReply()
		s.pipeline.noteInput(now, len(b))
		s.in.bytes.Append(b)
		s.in.scan(now, s.shared.Table)
		s.beginGathering(now, len(b))
		s.advance(now)
	}
}

// HoldPops keeps blocking pops from the nodes until ReleasePops. One that waits at a node is settled, which ends its
// wait. A pop that is held still times out, and a short one is held until it does.
func (s *Session) HoldPops(now time.Time) {
	s.popHolds++
	if s.Pops() && s.phase == inFlight {
		s.NodeLost(now, Abandoned)
	}
}

// ReleasePops undoes one call of HoldPops.
func (s *Session) ReleasePops(now time.Time) {
	s.popHolds--
	s.advance(now)
}

// Pops reports whether a numbered blocking pop has been sent, and may yet bring an element.
func (s *Session) Pops() bool { return s.trip.batchCalls > 0 && s.blocked() }

// Subscribes reports whether the application has subscriptions at the Session's upstream.
func (s *Session) Subscribes() bool { return s.state.subscribes() }

// Listens reports whether the application gets messages or invalidations, and so stays with its node.
func (s *Session) Listens() bool { return s.state.pinned() }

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
	size := s.in.memory() + s.node.partial.Cap() + s.end.held.Cap() + len(s.wait.rewritten)
	if s.owner == nil { // A helper shares its owner's state.
		size += s.state.memory()
	}
	return size
}

// blocked reports whether the command in flight is one that waits.
func (s *Session) blocked() bool { return s.trip.calls > 0 && s.headBlocks() }

func (s *Session) headBlocks() bool { return !s.state.txn.open && s.in.calls()[0].kind.blocks() }

func (s *Session) headPops() bool {
	return s.headBlocks() && s.in.calls()[0].kind == kindBlockingWrite
}

func (s *Session) awaitsReplies() bool {
	return s.node.unwanted+len(s.node.questions) > 0 || s.phase == inFlight
}

// advance takes steps until the Session has to wait for an event.
func (s *Session) advance(now time.Time) {
	for s.phase < inFlight {
		s.in.scan(now, s.shared.Table)
		if len(s.in.calls()) == 0 {
			s.idle(now)
			return
		}
		s.beginWait(now)
		if !s.answerLocally(now) && s.steer(now) && !s.step(now) {
			return
		}
	}
}

// answerLocally deals with the first command if it is not for a node. It reports whether it has.
func (s *Session) answerLocally(now time.Time) bool {
	head := s.in.calls()[0]
	overdue := !s.end.latest.IsZero() && now.After(s.end.latest)
	lingers := s.headBlocks() || head.kind == kindSubscription || head.kind == kindOpaque
	if overdue {
		s.RefuseRest(now)
	} else if !now.Before(s.pipeline.refuseUntil) {
		s.pipeline.refuseUntil = time.Time{}
	}
	switch {
	case s.trip.risk == inDoubt:
		return false
	case (overdue || s.end.stage == dismissed) && s.repeatable(), s.end.stage >= hungUp && s.headBlocks():
		s.close()
	case head.kind == kindEmpty:
		s.in.pop()
		s.wait = wait{}
	case head.kind == kindLink && !s.client.Own:
		s.refuse(errorReply("ERR REDOUBT LINK is not allowed through the proxy"))
	case head.kind == kindExec && s.state.txn.open && s.state.doomed() && len(argsOf(s.in.head())) > 1:
		s.refuse(errorReply("EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command"))
	case head.kind == kindExec && (s.state.txn.refused || s.state.txn.failed && s.state.doomed()):
		s.refuse(errorReply("EXECABORT Transaction discarded because of previous errors."))
	case head.kind == kindExec && s.state.txn.open && s.state.watchCrossed:
		s.refuse(errorReply(command.ErrCrossSlot))
	case head.kind == kindExec && s.state.txn.open && s.state.doomed():
		s.refuse(s.state.nullArray())
	case s.popExpired(now):
		s.refuse(s.state.nullArray())
	case overdue, s.end.wanted() && lingers:
		s.turnAway(errorReply(errClosing))
	case now.Before(s.pipeline.refuseUntil), s.end.diverged:
		s.refuse(errorReply(errNotSent))
	default:
		return false
	}
	return true
}

// step sends what comes next. It returns false if the Session now has to wait.
func (s *Session) step(now time.Time) bool {
	switch {
	case s.phase == connecting, s.awaitsReplies():
	case s.phase == detached:
		s.connect()
	case s.trip.risk == inDoubt:
		s.settle()
	case s.outdated():
		s.tellMode()
		s.restoreState()
	case s.wait.sitsOut, !s.wait.retryAt.IsZero(), s.Gathers():
	case s.wouldOverrun(now):
		s.wait.retryAt = now.Add(recheckPause)
	case s.popHolds > 0 && s.headPops():
		s.wait.hold(now)
	case s.wait.failures == 0 && s.state.movable() && s.node.leftWatch == 0 && s.ports.Misplaced(s.in.place):
		s.disconnect()
		s.connect()
	default:
		return s.send(now)
	}
	return false
}

func (s *Session) connect() {
	s.phase = connecting
	failures := s.wait.failures
	if len(s.in.calls()) == 0 {
		failures = s.idleFailures
	}
	s.ports.Connect(Route{Place: s.in.place, Urgency: s.urgency(), Failures: failures, Turn: s.trip.turn})
}

func (s *Session) urgency() Urgency {
	switch {
	case len(s.in.calls()) > 0 && s.headBlocks(), len(s.in.calls()) == 0 && s.owner != nil:
		return Waiting
	case s.client.Own, s.trip.risk == inDoubt:
		return Settling
	case s.served:
		return Commanding
	}
	return Arriving
}

func (s *Session) disconnect() {
	if s.node.tracks {
		s.Invalidate()
	}
	s.phase = detached
	s.node.partial.Reset()
	s.node = node{}
	s.state.leaveTransaction()
	s.refusal = nil
	s.ports.Disconnect()
}
