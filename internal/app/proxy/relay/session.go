package relay

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// Ports are the means by which a Session acts on the outside world. Their methods must not block or call the Session,
// and must copy any bytes that they keep.
type Ports interface {
	Voters
	ToClient(b []byte)
	ToNode(b []byte)
	// Connect asks for a connection to a node. The caller of the Session keeps trying until Disconnect is called, and
	// reports success by calling Session.Connected.
	Connect(r Route)
	// Disconnect drops the connection to the node, or stops trying to connect. No further event of that connection may
	// be reported to the Session.
	Disconnect()
	// Misplaced reports whether the Session is connected to another node than the one that p prefers. It is false while
	// the preferred node is not known. For example, Misplaced(AtLeader) is true once another node leads.
	Misplaced(p Place) bool
	// Admits reports whether the connected node belongs to the proxy's cluster. hello is the node's reply to REDOUBT
	// LINK HELLO, or nil if the node has given no such reply.
	Admits(hello *link.Hello) bool
	// Blame says that the connected node has failed a command. That matters if the node is a former leader. Listeners,
	// which are subscribers and applications with a cache, stay at their node when the leader changes. If the blamed
	// node still has listeners, and another node leads, the proxy stops using the blamed node.
	Blame()
	// Led reports whether the cluster has a leader that answers.
	Led() bool
	// Wake asks for a call of Tick soon. Any goroutine may call it.
	Wake()
	// Close sends what has been written, and closes the connection to the node. Unless the Session is a helper, Close
	// also closes the application's connection.
	Close()
}

// Place says which node a Session prefers.
type Place uint8

const (
	// AtLeader stands for the leader.
	AtLeader Place = iota
	// WithListeners stands for the node at which the proxy's subscribers and caches are connected. This may be a
	// follower, because they do not leave a healthy node when the leader changes.
	WithListeners
	// OrNear can be added to either. The follower next to the proxy then takes the leader's place, if that is faster.
	OrNear
)

// Urgency orders the Sessions that need a connection at the same time. The lowest value goes first.
type Urgency uint8

const (
	// Settling is for a Session with a batch in doubt, whose writes get UNKNOWN unless they are settled in time. It is
	// also for the connection that cancels batches, because later writes wait for the cancellations.
	Settling Urgency = iota
	// Commanding is for an application that has had a reply from a node before, and now has a command that does not
	// block and is not in doubt. It is also for a subscriber that has lost its node.
	Commanding
	// Arriving is for an application that has not been served yet.
	Arriving
	// Waiting is for a blocking command. It is also for a helper that has no command to send, and connects only to log
	// in or to track keys ahead of time.
	Waiting
)

// Route tells Ports.Connect how to choose a node, and how urgent the connection is.
type Route struct {
	Place   Place
	Urgency Urgency
	// Failures counts the connections that have failed since the application last got a reply. After several failures,
	// Connect should pause before it dials.
	Failures int
	// Turn is usually 0. If a node has settled a batch but lacks a reply, the Session asks other nodes for that reply.
	// It does the same if a node lacks the messages that a subscriber has missed. Turn then counts these attempts from 1,
	// so that Connect can choose another node each time.
	Turn int
}

// Client describes an application.
type Client struct {
	// Addr is the application's address as ip:port, or empty if the application uses a Unix socket.
	Addr string
	// Own is set if the application is the proxy itself, which connects in this way to cancel batches. No other
	// application may send REDOUBT LINK.
	Own bool
	// AlwaysAnswered is set if a command that has not run must get an error, even where the Session would usually just
	// close the connection. The HTTP API needs this, because it could not tell from a closed connection whether the
	// command has run.
	AlwaysAnswered bool
	// HangsUpLate is set if each hang-up means a timeout, because whoever has connected waits before passing one on.
	HangsUpLate bool
}

// Loss says how a node's connection has ended.
type Loss uint8

const (
	// Died means that the node itself has died.
	Died Loss = iota
	// Closed means that the node has closed the connection because it is stopping or has no leader, or that the network
	// has reset the connection.
	Closed
	// Dismissed means that a healthy node has closed the connection on purpose, for example after CLIENT KILL.
	Dismissed
	// Abandoned means that the proxy has given the connection up, for example because the node is silent or cut off.
	Abandoned
)

// Session serves one application's connection. It is not safe for concurrent use.
type Session struct {
	shared *Shared
	client Client
	*upstream
	team

	in    input
	state state
	trip  roundTrip
	// unitsMax is the most units that the next round trip may have. When a node cuts a batch short, the rest must be
	// sent again, and a long pipeline could be sent again and again in that way. So unitsMax then drops to the number
	// of units that got through. It doubles after each round trip that is answered in full.
	unitsMax int

	wait     wait
	pipeline pipeline
	repeats  repeats
	out      output
	served   bool // is set once a node has answered a command of the application
	standing standing
	popHolds int // counts the calls of HoldPops that ReleasePops has not undone yet
	end      ending
}

// upstream is an application's way to one shard: the connection to a node, and the link in use there. Swap exchanges
// the upstreams of two Sessions.
type upstream struct {
	shard *Shard
	ports Ports
	mode  Mode
	phase phase
	node  node
	link  heldLink // is the zero value while no link is borrowed
	// refusal is the error with which a node has refused to open a link, or nil. The write that needed the link is
	// answered with this error.
	refusal []byte
	// replaysLogins changes how the profile is restored. An application may make a setting as one user, and then log in
	// as another user who may not make that setting. Once a node has refused a setting with NOPERM in such a case,
	// replaysLogins is set, and each setting is restored under the login that made it.
	replaysLogins bool
	// idleFailures is for a subscriber, and for an application that has turned CLIENT TRACKING on with the option BCAST.
	// Such an application expects pushes at all times, so its Session reconnects even while no command waits. The field
	// counts the connections that were lost in that idle state, so that Ports.Connect can pause after several failures.
	// The count returns to 0 when a node accepts the restored CLIENT TRACKING, or resumes the subscriptions.
	idleFailures int
	// trail is nil unless a node has been asked to mark the messages of the subscriptions (subscriptions.go).
	trail *trail
}

// node is the state of the connection to a node.
type node struct {
	seal    []byte // is the seal followed by "\r\n", or nil while the node does not seal its errors
	partial Buffer // holds an incomplete reply, or the replies that wait for the voters (reads.go)
	scanner respscan.Scanner
	// passingOn is set while the application gets a large reply piece by piece (large_reply.go).
	passingOn bool
	// mode is the Mode that the node has last been told, or empty. revision is the revision of the profile that the
	// node has been told.
	mode     Mode
	revision int
	// tracks is set once the node has accepted CLIENT TRACKING ON. caching is set if the node may have got a CLIENT
	// CACHING that it would apply to the next command.
	tracks, caching bool
	// cluster is the id of the node's cluster, or empty if the node cannot resume subscriptions. marks is set once the
	// node has been asked for marks, and aside if its next message is not in the log.
	cluster      string
	marks, aside bool
	greeted      time.Time // is when the node named its cluster
	// leftWatch is set if the application's Session has moved to another upstream while keys were watched on this
	// connection. The value is the number that identifies that watch (state.watchNumber). Otherwise leftWatch is 0.
	leftWatch int
	// leftQueue is set if the application's Session has moved to another upstream without discarding the MULTI that is
	// open on this connection (see KeepQueue).
	leftQueue bool
	// unwanted and questions say what the node's next replies belong to. First come as many replies as unwanted says,
	// which the Session drops. Then comes one reply for each element of questions. All further replies answer the
	// commands of the round trip.
	unwanted  int
	questions []question
	scratch   [128]byte // is room for encoding LINK NEXT or LINK READ without an allocation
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
		if !s.pipeline.answered.IsZero() {
			s.beginPiece(now)
		}
		s.pipeline.noteInput(now, len(b))
		s.in.bytes.Append(b)
		s.in.scan(now, s.shared.Table)
		s.beginGathering(now, len(b))
		s.advance(now)
	}
}

// HoldPops stops sending blocking pops to the nodes until ReleasePops is called. The proxy calls HoldPops before it
// closes a subscriber whose node has failed. Some workers close all their connections when their subscription ends, and
// would lose a job that was popped for them at that moment.
//
// If a pop already waits at a node, the Session leaves that node and settles the pop, which ends the wait. A pop with
// little time left is not sent even after ReleasePops, because its worker may need longer to hang up than the hold
// lasts (see wait.hold).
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

// Pops reports whether a blocking pop has been sent as a batch and has no reply yet, so that it may still bring an
// element.
func (s *Session) Pops() bool { return s.trip.batchCalls > 0 && s.blocked() }

// Subscribes reports whether the application has subscriptions at the Session's upstream.
func (s *Session) Subscribes() bool { return s.state.subscribes() }

// Listens reports whether the application has subscriptions at the Session's upstream, or has CLIENT TRACKING on. Such
// an application stays with its node when the leader changes.
func (s *Session) Listens() bool { return s.state.pinned() }

// Backlog returns the size of the unanswered input. While that is large, the caller should stop reading from the
// application.
//
// A single large command must still be able to arrive in full. So Backlog returns 0 if the input is only the beginning
// of a command. This exception is made only for an application that has logged in, or is known to need no login.
// Otherwise anybody could fill the proxy's memory without a password.
func (s *Session) Backlog() int {
	if len(s.in.calls()) == 0 && s.standing == admitted {
		return 0
	}
	return s.in.bytes.Len()
}

// Memory returns the size of the Session's buffers.
func (s *Session) Memory() int {
	size := s.in.memory() + s.node.partial.Cap() + s.end.held.Cap() + len(s.wait.rewritten) + s.trail.memory()
	if s.owner == nil { // A helper shares its owner's profile, which must not be counted twice.
		size += s.state.memory()
	}
	return size
}

// blocked reports whether the head command is a blocking command that has been sent to a node.
func (s *Session) blocked() bool { return s.trip.calls > 0 && s.headBlocks() && !s.node.passingOn }

func (s *Session) headBlocks() bool { return !s.state.txn.open && s.in.calls()[0].kind.blocks() }

func (s *Session) headPops() bool {
	return s.headBlocks() && s.in.calls()[0].kind == kindBlockingWrite
}

func (s *Session) awaitsReplies() bool {
	return s.node.unwanted+len(s.node.questions) > 0 || s.phase == inFlight
}

// advance works on the unanswered commands, one head command after another, until the Session has to wait for an event.
func (s *Session) advance(now time.Time) {
	s.pipeline.latest = now
	s.watchSubscriptions(now)
	for s.phase < inFlight {
		s.in.scan(now, s.shared.Table)
		if len(s.in.calls()) == 0 {
			s.idle(now)
			return
		}
		s.beginWait(now)
		if s.awaitsFirstCopy(now) {
			return
		}
		if !s.answerLocally(now) && s.steer(now) && !s.step(now) {
			return
		}
	}
}

// answerLocally handles the cases in which the head command must not go to a node. It then answers or drops the
// command, or closes the Session, and returns true.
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
	case s.headNeedsLostSubscriptions():
		s.end.reach(leaving)
		s.turnAway(errorReply(errClosing))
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
	case s.Repeats() && s.headWrites() && !s.headBlocks():
		s.shared.Counters.Repeated.Add(1)
		s.refuse(errorReply(errRepeated))
	case s.lateForGlide(now):
		s.refuse(errorReply(errNotSent))
	case overdue, s.end.wanted() && lingers && !s.hastenLastPop(now):
		s.turnAway(errorReply(errClosing))
	case now.Before(s.pipeline.refuseUntil), s.end.diverged:
		s.refuse(errorReply(errNotSent))
	default:
		return false
	}
	return true
}

// step takes the next step towards running the head command: it connects, settles a batch, restores the profile or
// sends a round trip. It returns false if the Session now has to wait for an event.
func (s *Session) step(now time.Time) bool {
	switch {
	case s.lateForGlide(now):
		s.giveUp(now, nil)
		return true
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
	case s.wouldMissSubscribers(now):
		s.wait.retryAt = now.Add(publisherPause)
	case s.popHolds > 0 && s.headPops():
		s.wait.hold(now)
	case s.wait.failures == 0 && s.state.movable() && s.node.leftWatch == 0 && s.ports.Misplaced(s.place(now)):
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
	s.ports.Connect(Route{
		Place: s.place(s.pipeline.latest), Urgency: s.urgency(), Failures: failures, Turn: s.trip.turn + s.resumeTurn(),
	})
}

func (s *Session) urgency() Urgency {
	switch {
	case s.Interrupted() && s.trip.risk != inDoubt:
		return Commanding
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
	s.interruptSubscriptions()
	s.phase = detached
	s.node.partial.Reset()
	s.node = node{}
	s.state.leaveTransaction()
	s.refusal = nil
	s.ports.Disconnect()
}
