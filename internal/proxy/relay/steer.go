package relay

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// With shards, an application has an upstream to each shard that it uses, and its Session holds one of them at a time.
// Each other upstream is held by a helper: a Session without an application, which passes on messages and runs
// subrequests.

// Router decides which upstream a Session holds (docs/adr/0078).
type Router interface {
	// Steer is called before the first command may leave, but never while a batch is in doubt. It may call Swap,
	// SetMode, Answer, Rewrite and Reject. It returns how many commands may leave on the upstream that the Session then
	// holds. That is 0 if it has answered the first, or has left the Session without an upstream until Resume.
	Steer(now time.Time) int
	// Answered is told of each reply before the Session's state follows it.
	Answered(c Call, reply Reply)
	// Misrouted is told that a shard has sent a command elsewhere.
	Misrouted()
}

// Mode is what an upstream tells its node about the proxy's routing.
type Mode string

const (
	// Plain says that the proxy knows of no shards. A shard then runs nothing, so no reply covers only a part of the
	// data.
	Plain Mode = "plain"
	// Sharded says that the proxy routes.
	Sharded Mode = "sharded"
	// Events is Sharded for an upstream whose channels and patterns get nothing but the shard's keyspace events.
	Events Mode = "events"
)

const (
	// The pause before a command that was sent elsewhere is tried again doubles from detourPauseMin, at most so often.
	detourPauseMin     = time.Millisecond
	detourDoublingsMax = 6
	// ErrNoOwner answers a command that has been sent elsewhere until the timeout.
	ErrNoOwner = errNotExecuted + "no shard serves its slots at the moment"
)

// DetourPause returns how long a command rests that has been sent elsewhere so often before.
func DetourPause(detours int) time.Duration {
	return detourPauseMin << min(detours, detourDoublingsMax)
}

// team ties an application's Session to its Router and its helpers.
type team struct {
	router  Router // may be nil
	steered int    // is the last result of Steer
	helpers []*Session
	// These are set in a helper.
	owner *Session
	done  func(Reply)
	// followed is the revision of the owner's profile that the helper has last taken.
	followed int
}

// SetRouter must be called before the first event.
func (s *Session) SetRouter(r Router) { s.router = r }

// SetMode sets the Mode of the Session's upstream. The node is told before the next round trip.
func (s *Session) SetMode(m Mode) { s.mode = m }

// NewHelper returns a helper with a new upstream, which connects when it is first used. If shard is nil, the upstream
// leads nowhere, and a Session that holds it sends nothing. done takes the reply to each subrequest, even if the helper
// closes.
func (s *Session) NewHelper(shard *Shard, ports Ports, done func(Reply)) *Session {
	h := &Session{shared: s.shared, client: s.client, unitsMax: tripCallsMax, team: team{owner: s, done: done}}
	h.client.AlwaysAnswered = true
	h.in.subrequests = true
	h.upstream = &upstream{shard: shard, ports: ports, mode: Sharded}
	if shard == nil {
		h.phase = delegating
	}
	s.helpers = append(s.helpers, h)
	return h
}

// Swap exchanges upstreams with a helper. Neither may have commands in flight. Subscriptions and watches stay with
// their upstream, and an open transaction is queued again on the new one.
func (s *Session) Swap(helper *Session) {
	s.leaveUpstream()
	helper.followOwner()
	s.upstream, helper.upstream = helper.upstream, s.upstream
	s.state.subscribed, helper.state.subscribed = helper.state.subscribed, s.state.subscribed
	s.wait.retryAt = time.Time{}
	s.wait.failures = 0
	s.dropEndedWatch(&s.state)
	if s.node.leftWatch != 0 {
		s.node.leftWatch = 0
		s.state.watchAway = false
	}
	if s.node.leftQueue {
		s.node.leftQueue = false
		s.state.txn.atNode = true
	}
}

// KeepQueue lets an open transaction stay at its node during the next Swap, since DISCARD would end its watch too. The
// helper must then get no subrequest, and the Session must answer nothing, before they swap back.
func (s *Session) KeepQueue() {
	s.node.leftQueue = s.state.txn.atNode
	s.state.txn.atNode = false
}

var unwatchCommand = respclient.AppendCommand(nil, "UNWATCH")

// dropEndedWatch removes a watch from the upstream if the application has ended it at another. It would fail the next
// transaction here.
func (s *Session) dropEndedWatch(application *state) {
	stands := application.watchAway && s.node.leftWatch == application.watchNumber
	if s.node.leftWatch != 0 && !stands {
		s.ask(askIgnored, unwatchCommand)
		s.node.leftWatch = 0
	}
}

func (s *Session) leaveUpstream() {
	st := &s.state
	if i := slices.Index(s.node.questions, askMulti); i >= 0 {
		s.node.questions[i] = askIgnored
		st.txn.atNode = true
	}
	// The application may log in before it returns, and then neither that link nor its refusal would apply.
	if i := slices.Index(s.node.questions, askOpen); i >= 0 {
		s.node.questions[i] = askIgnored
	}
	if st.txn.atNode {
		s.ask(askIgnored, discardCommand)
		st.leaveTransaction()
	}
	if st.watchesHere() {
		st.watchAway = true
		st.watchNumber++
		s.node.leftWatch = st.watchNumber
	}
	if s.wait.ticket.upTo != 0 {
		s.shared.Cancellations.forget(s.ports)
	}
	s.releaseLink()
	s.refusal = nil
}

// followOwner makes a helper act for the application as it is now.
func (s *Session) followOwner() {
	owner := s.owner
	owner.standing = max(owner.standing, s.standing)
	s.standing = owner.standing
	// A subrequest may have repeated a setting. The owner gives that revision to its next change, which the node lacks.
	s.node.revision = min(s.node.revision, s.followed)
	s.followed = owner.state.revision
	s.state.profile = owner.state.profile
	s.in.place = owner.in.place
	s.served = owner.served
}

// Run gives subrequests to a helper that has none. When one is sent elsewhere, it and all later ones get a nil reply.
// Of a transaction, which must be complete, only EXEC does. A subrequest that changes a setting needs
// ShareSetting.
func (s *Session) Run(now time.Time, commands []byte) {
	s.followOwner()
	s.dropEndedWatch(&s.owner.state)
	s.pipeline = pipeline{}
	s.state.caching = nil // The subrequest that it was meant for has been sent elsewhere.
	s.FromClient(now, commands)
}

// CatchUp has a helper without subrequests make the application's login and CLIENT TRACKING now. The login may be
// refused later, when the password has changed, although one server would keep the application logged in. And a cache
// with BCAST must hear of each shard's changes, even if the application sends that shard no command.
func (s *Session) CatchUp() {
	s.followOwner()
	if s.phase == detached {
		s.connect()
	} else if s.phase == ready && max(s.state.loginRevision, s.state.cache.revision) > s.node.revision {
		s.tellMode()
		s.restoreState()
	}
}

// ShareSetting says that the helper's last subrequest has made the very setting that its owner has just answered. The
// helper's node then need not be told again.
func (s *Session) ShareSetting() { s.followed = s.owner.state.revision }

// Answer answers the first command in place of a node. An error makes an open transaction fail.
func (s *Session) Answer(now time.Time, reply Reply) {
	if s.state.txn.open && reply.IsError() {
		s.state.txn.refused = true
	}
	s.refuse(reply)
	if len(s.in.calls()) > 0 {
		s.beginWait(now)
	}
}

// Forward answers the first command with the reply that a helper has got for it, even if that refuses a MULTI. The
// replies of a transaction must all be forwarded before the next event.
func (s *Session) Forward(now time.Time, reply Reply) {
	unchanged := s.state.profile // A new revision would cost every other upstream a round trip.
	s.answer(s.acceptSelect(reply))
	s.state.profile = unchanged
	if len(s.in.calls()) > 0 {
		s.beginWait(now)
	}
}

// Push passes a message of a helper's upstream to the application.
func (s *Session) Push(message []byte) { s.toClient(message) }

// Rewrite replaces the first command, which must block, by one with the same meaning.
func (s *Session) Rewrite(command []byte) { s.wait.rewritten = command }

// Rewritten reports whether Rewrite has been called for the first command.
func (s *Session) Rewritten() bool { return s.wait.rewritten != nil }

// RefuseRest refuses the rest of the pipeline, which must not overtake a command that was given up.
func (s *Session) RefuseRest(now time.Time) { s.pipeline.refuseUntil = now.Add(refusalTimeMax) }

// RefusalOfRest returns the error for the rest of the pipeline if that was refused at any moment since a time, or nil.
func (s *Session) RefusalOfRest(since time.Time) Reply {
	if since.Before(s.pipeline.refuseUntil) {
		return errorReply(errNotSent)
	}
	return nil
}

// Resume goes on when the subrequests are done, and the Session holds an upstream again.
func (s *Session) Resume(now time.Time) {
	s.countRoundTrip(now)
	s.advance(now)
}

// steer reports whether the first command is to leave on the Session's upstream.
func (s *Session) steer(now time.Time) bool {
	if s.router == nil || s.trip.risk == inDoubt {
		return true
	}
	s.steered = s.router.Steer(now)
	if s.steered == 0 {
		return false
	}
	if s.state.watchAway && s.headFollowsWatch() { // The keys have moved, or their node is lost.
		s.state.watchAway = false
		s.state.watchLost = true
	}
	return true
}

// headFollowsWatch reports whether the first command goes to the owner of the watched keys.
func (s *Session) headFollowsWatch() bool {
	head := s.in.calls()[0]
	return s.state.txn.open || head.kind == kindMulti || head.is("watch") && len(argsOf(s.in.head())) > 1
}

// steeredCalls returns the commands that may go into the next round trip.
func (s *Session) steeredCalls() []call {
	calls := s.in.calls()
	if s.router == nil {
		return calls
	}
	if head := &calls[0]; s.mode != Plain && head.kind == kindWrite && head.spec.AllShards {
		head.kind = kindUnknown // Its node passes it on to the other shards, where no link covers it.
	}
	return calls[:min(s.steered, len(calls))]
}

// outdated reports whether the node must be told something before the next round trip.
func (s *Session) outdated() bool { return s.node.revision != s.state.revision || s.owesMode() }

func (s *Session) owesMode() bool {
	return (s.node.mode != s.mode || s.owesTracks()) && s.shared.Routes.Load()
}

// owesTracks reports whether the node has yet to learn that the client's cache would survive shards. The first ROUTES
// leaves before the node's Hello arrives, so it cannot have the option. Only a client with a cache pays for a second.
func (s *Session) owesTracks() bool {
	if !s.node.takesTracks || s.node.toldTracks || s.state.txn.atNode { // A transaction would queue ROUTES.
		return false
	}
	calls := s.in.calls()
	return s.Tracks() || len(calls) > 0 && calls[0].is("client|tracking")
}

// tellMode says that the proxy routes. A node that is too old for that answers with an error, which does no harm.
func (s *Session) tellMode() {
	if !s.owesMode() {
		return
	}
	args := []string{"REDOUBT", "LINK", "ROUTES", string(s.mode)}
	if s.shared.Order == Split {
		args = append(args, "SPLITS")
	}
	if s.node.takesTracks {
		args = append(args, "TRACKS")
		s.node.toldTracks = true
	}
	s.ask(askIgnored, respclient.AppendCommand(nil, args...))
	s.node.mode = s.mode
}

// takeElsewhere handles a shard's word that the first command has not run, because its slot is not there.
func (s *Session) takeElsewhere(now time.Time, reply []byte) {
	head := s.in.calls()[0]
	if s.state.onlySubscribes() && head.kind != kindSubscription && head.spec != nil && !head.is("ping", "quit", "reset") {
		// The slot's owner might run it, because it does not know that the application is a subscriber.
		s.answer(errorReply("ERR Can't execute '" + head.spec.Name +
			"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"))
		return
	}
	s.shared.Counters.Rerouted.Add(1)
	if s.trip.risk == unprotected && s.trip.calls > 1 && !s.state.onlySubscribes() {
		s.answer(errorReply(ErrNoOwner)) // The writes behind it have no numbers, so they may have run.
		return
	}
	s.cutShort(reply)
	if s.owner != nil {
		if s.state.txn.atNode { // Its EXEC has not been sent.
			s.ask(askIgnored, discardCommand)
		}
		s.releaseLink()
		s.dropSubrequests(nil)
		return
	}
	s.router.Misrouted()
	w := &s.wait
	if s.headBlocks() {
		w.limit = now.Add(s.shared.Timeout)
	} else if w.detours == 0 { // Later on, its library might send it again just when it runs.
		w.limit = latest(w.since.Add(s.shared.Timeout), now.Add(graceTime))
	}
	// A busy shard may have used up the command's timeout, although the new owner has elements for it.
	if !w.blockEnd.IsZero() && w.detours == 0 {
		w.busyUntil = now.Add(graceTime)
	}
	switch {
	case !w.blockEnd.IsZero() && now.After(w.nilDue()):
		s.refuse(s.state.nullArray())
	case now.After(w.limit):
		s.countHarm(&s.shared.Counters.GivenUp)
		s.RefuseRest(now)
		s.refuse(errorReply(ErrNoOwner))
	default:
		w.retryAt = now.Add(DetourPause(w.detours))
		w.detours++
	}
}

// report passes on the reply to the first command.
func (s *Session) report(head call, reply []byte) {
	if owner := s.owner; owner != nil {
		owner.served = true
		owner.pipeline.wrote = owner.pipeline.wrote || s.pipeline.wrote
		if head.kind.writes() || s.state.txn.holds.writes {
			owner.pipeline.refuseUntil = latest(owner.pipeline.refuseUntil, s.pipeline.refuseUntil)
		}
		s.done(reply)
		return
	}
	if s.router != nil {
		s.router.Answered(Call{head.spec, s.in.head(), head.kind}, reply)
	}
	s.deliver(s.guardAgainstResend(reply))
}

// dropSubrequests gives one reply to all subrequests that are left, unless they may have run. Of a transaction, only
// EXEC gets it.
func (s *Session) dropSubrequests(reply []byte) {
	for ; s.in.bytes.Len() > 0; s.in.pop() {
		if len(s.in.calls()) == 0 {
			s.in.scan(time.Time{}, s.shared.Table)
		}
		head, outcome := s.in.calls()[0], reply
		if s.trip.calls > 0 && s.trip.risk != harmless {
			s.trip.calls--
			s.pipeline.wrote = true
			outcome = errorReply(errInDoubt)
		}
		switch {
		case head.kind == kindMulti:
			s.state.txn.open = true
			s.report(head, okReply)
		case s.state.txn.open && head.kind != kindExec:
			s.report(head, queuedReply)
		default:
			s.report(head, outcome)
			s.state.endTransaction()
		}
	}
	s.wait = wait{}
}

// leaveOwner is called when a Session closes.
func (s *Session) leaveOwner() {
	if s.owner != nil {
		if s.node.tracks {
			s.Invalidate()
		}
		s.dropSubrequests(errorReply(errNotSent))
		s.owner.helpers = slices.DeleteFunc(s.owner.helpers, func(h *Session) bool { return h == s })
	}
}

// noteRefusedLogin explains a login that has worked at one node, and fails at the next.
func (s *Session) noteRefusedLogin(now time.Time, reply []byte) {
	if !s.client.Own && s.shared.loginLog.allows(now) {
		s.shared.Log.Warn("a node refuses the login that a client has made earlier; its password may have changed, "+
			"or the shards may differ in their users", "user", s.state.user, "err", textOf(reply))
	}
	if s.owner != nil {
		s.abandonBatch()
		s.dropSubrequests(reply)
	}
}
