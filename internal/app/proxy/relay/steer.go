package relay

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// With shards, an application has an upstream to each shard that it uses, and its Session holds one of these upstreams
// at a time. Each other upstream is held by a helper. A helper is a Session that has no application of its own. It
// works for the application's Session, which is called its owner. A helper passes on the messages that its node sends,
// and runs subrequests, which are commands that the Router gives it. The Router uses subrequests for a fan-out, in
// which it asks several shards and combines their replies.
//
// A shard answers ELSEWHERE to a command whose slot it does not serve. The command has then not run, and is routed
// again. That is called a detour.

// Router decides which upstream a Session holds (docs/adr/0078).
type Router interface {
	// Steer chooses the upstream for the head command. The Session calls it before sending that command, but never
	// while a batch is in doubt. Steer may call the Session's Swap, SetMode, Answer, Rewrite and Reject.
	//
	// Steer returns how many commands, beginning with the head, may be sent on the upstream that the Session now holds. It
	// returns 0 if it has answered the head command itself, or has begun a fan-out. After a fan-out has begun, the Session
	// has no usable upstream until the Router calls Resume.
	Steer(now time.Time) int
	// Answered is called with each command and its reply, before the Session updates its own state from them.
	Answered(c Call, reply Reply)
	// Misrouted is called when a shard has answered a command with ELSEWHERE.
	Misrouted()
}

// Mode tells a node how the proxy routes commands. The Session sends it with REDOUBT LINK ROUTES.
type Mode string

const (
	// Plain says that the proxy believes the cluster to have no shards. If the node does belong to a shard, it answers
	// ELSEWHERE. Otherwise a command such as DBSIZE would silently cover only a part of the data.
	Plain Mode = "plain"
	// Sharded says that the proxy sends each command to the shard that owns its slot.
	Sharded Mode = "sharded"
	// Events is like Sharded, but the subscriptions to channels and patterns on this connection get only the shard's
	// keyspace events, and no published messages. A keyspace event arises at the shard that owns the key, so the Router
	// repeats a subscription to such events at every shard. One of the application's connections gets the published
	// messages, and the others have the mode Events.
	Events Mode = "events"
)

const (
	// After ELSEWHERE, a command pauses before it is tried again. The first pause is detourPauseMin, and the pause
	// doubles with each further ELSEWHERE, at most detourDoublingsMax times.
	detourPauseMin     = time.Millisecond
	detourDoublingsMax = 6
	// ErrNoOwner is the error for a command that shards have kept answering with ELSEWHERE until the timeout.
	ErrNoOwner = errNotExecuted + "no shard serves its slots at the moment"
)

// DetourPause returns how long to pause before trying a command again after ELSEWHERE. detours is the number of times
// that the command had got ELSEWHERE before.
func DetourPause(detours int) time.Duration {
	return detourPauseMin << min(detours, detourDoublingsMax)
}

// team ties an application's Session to its Router and its helpers.
type team struct {
	router  Router // may be nil
	steered int    // is how many commands, from the head on, Router.Steer has last allowed on this upstream
	helpers []*Session
	// owner and done are set only in a helper. owner is the application's Session, and done takes the reply to each
	// subrequest.
	owner *Session
	done  func(Reply)
	// followed is used only in a helper, which works with a copy of its owner's profile. The field is the owner's
	// revision at the time of the last copy, or of the last ShareSetting. If the helper's own revision is higher, a
	// subrequest has since made a setting that the owner's profile lacks (see followOwner).
	followed int
}

// SetRouter lets r choose the upstream for each command. Call it before reporting the first event to the Session.
func (s *Session) SetRouter(r Router) { s.router = r }

// SetMode sets the Mode of the Session's upstream. The node is told before the next round trip. But no node is told a
// Mode until the proxy is able to find out whether the cluster has shards (Shared.Routes).
func (s *Session) SetMode(m Mode) { s.mode = m }

// NewHelper returns a helper with a new upstream to shard, which connects when it is first used. done is called with
// the reply to each subrequest, even if the helper closes before a node has answered.
//
// If shard is nil, the upstream is a placeholder that leads nowhere. The application's Session holds this placeholder
// during a fan-out, and sends nothing meanwhile.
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

// Swap exchanges the upstreams of the application's Session and a helper. Call it only while neither of the two has
// commands in flight. Subscriptions and watches stay with their upstream. An open transaction is discarded on the old
// upstream, and queued again on the new one, unless KeepQueue has been called.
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

// KeepQueue makes the next Swap leave the open transaction at its node. Swap would usually send DISCARD, but that would
// also end the application's WATCH. The Router needs this for a fan-out in the middle of a watched transaction, as when
// it has to load a script at the shards.
//
// Until the Session has swapped back, the caller must obey two rules. It must give no subrequest to the helper that
// holds this upstream, because the node would queue the subrequest in the transaction. And it must not make the Session
// answer a command, because the Session's record of the queue would then differ from the node's queue.
func (s *Session) KeepQueue() {
	s.node.leftQueue = s.state.txn.atNode
	s.state.txn.atNode = false
}

var unwatchCommand = respclient.AppendCommand(nil, "UNWATCH")

// dropEndedWatch sends UNWATCH if the upstream still has a watch that the application has meanwhile ended at another
// shard. That stale watch could make the next transaction on this upstream fail. The argument is the state of the
// application's Session.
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
	// The answer to a pending LINK OPEN is ignored. A link belongs to one user, and the application may log in as
	// another user before it returns to this upstream. Neither the link nor a refusal would apply to that user.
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

// followOwner copies the application's present profile to a helper, so that the helper acts with the same login and
// settings.
func (s *Session) followOwner() {
	owner := s.owner
	owner.standing = max(owner.standing, s.standing)
	s.standing = owner.standing
	// If a subrequest has changed a setting, the helper has increased its own revision and node.revision, but the owner
	// has not. The owner will use the same number for its next change, and the node would wrongly seem to have that
	// change already. So node.revision goes back to the last revision that came from the owner.
	s.node.revision = min(s.node.revision, s.followed)
	s.followed = owner.state.revision
	s.state.profile = owner.state.profile
	s.in.place, s.in.listens = owner.in.place, owner.in.listens
	s.in.leaderUntil = latest(s.in.leaderUntil, owner.in.leaderUntil)
	s.served = owner.served
}

// Run gives subrequests to a helper. Call it only after the helper has finished its earlier subrequests, and never with
// only a part of a transaction. If a subrequest makes a setting that the owner then records too, the Router calls
// ShareSetting, so that the helper does not send the setting twice.
//
// The helper reports each reply to the function that NewHelper was given. If a shard answers a subrequest with
// ELSEWHERE, the helper reports a nil Reply for that subrequest and for all later ones. Within a transaction only EXEC
// gets the nil Reply, and the other commands get OK or QUEUED.
func (s *Session) Run(now time.Time, commands []byte) {
	s.followOwner()
	s.dropEndedWatch(&s.owner.state)
	s.pipeline = pipeline{}
	// A CLIENT CACHING may be left over from a subrequest that got ELSEWHERE. It must not apply to these commands.
	s.state.caching = nil
	s.FromClient(now, commands)
}

// CatchUp makes an idle helper send the application's login and CLIENT TRACKING to its node now, instead of with the
// next subrequest.
//
// The login cannot wait, because the password may change before the next subrequest. A connection that is logged in
// stays so after such a change, as with a single Redis, but a late login with the old password would fail.
//
// CLIENT TRACKING cannot wait if it has the option BCAST, which asks to hear of changes even to keys that the
// application has never read. Every shard must report such changes, even a shard to which the application sends
// nothing.
func (s *Session) CatchUp() {
	s.followOwner()
	if s.phase == detached {
		s.connect()
	} else if s.phase == ready && max(s.state.loginRevision, s.state.cache.revision) > s.node.revision {
		s.tellMode()
		s.restoreState()
	}
}

// ShareSetting tells a helper that its last subrequest has made the same setting that the owner has just recorded in
// its profile. The helper's node has that setting already, so the helper does not send it again.
func (s *Session) ShareSetting() { s.followed = s.owner.state.revision }

// Answer answers the head command with a reply that the Router has made. If the reply is an error and a transaction is
// open, the transaction's EXEC will fail. A MULTI that opens a transaction, and a DISCARD that ends one, get OK
// whatever the reply (see refuse).
func (s *Session) Answer(now time.Time, reply Reply) {
	if s.state.txn.open && reply.IsError() {
		s.state.txn.refused = true
	}
	s.refuse(reply)
	if len(s.in.calls()) > 0 {
		s.beginWait(now)
	}
}

// Forward answers the head command with the reply that a helper has got for that command. If the reply to MULTI is an
// error, the application gets that error, whereas Answer would replace it by OK. Once the caller has forwarded one
// reply of a transaction, it must forward the rest before it reports another event to the Session.
func (s *Session) Forward(now time.Time, reply Reply) {
	// Of the commands that the profile records, the Router forwards the reply to only one: a SELECT of the database
	// that is selected already. That SELECT has no effect. Recording it would still raise the revision, and every
	// upstream would then spend a round trip on restoring the profile. So the profile is put back afterwards.
	unchanged := s.state.profile
	s.answer(s.acceptSelect(reply))
	s.state.profile = unchanged
	if len(s.in.calls()) > 0 {
		s.beginWait(now)
	}
}

// Push sends the application a message that a helper has received from its node.
func (s *Session) Push(message []byte) { s.toClient(message) }

// Rewrite makes the Session send the given command in place of the head command. Call it only for a blocking command,
// and with a replacement that means the same. For example, the Router replaces the "$" of an XREAD by an ID.
func (s *Session) Rewrite(command []byte) { s.wait.rewritten = command }

// Rewritten reports whether Rewrite has been called for the head command.
func (s *Session) Rewritten() bool { return s.wait.rewritten != nil }

// RefuseRest makes the Session refuse the rest of the pipeline, for at most refusalTimeMax. It is called when a command
// has been given up, because the later commands must not run without that command, or before it.
func (s *Session) RefuseRest(now time.Time) { s.pipeline.refuseUntil = now.Add(refusalTimeMax) }

// RefusalOfRest tells the Router whether to refuse the commands of a fan-out that it has not sent yet. The argument
// is the time at which the fan-out began.
//
// After giving up on a command, the Session refuses the rest of the pipeline for a while (see RefuseRest). If such a
// refusal was in force at any moment of the fan-out, RefusalOfRest returns the error for the unsent commands. Otherwise
// it returns nil.
func (s *Session) RefusalOfRest(since time.Time) Reply {
	if since.Before(s.pipeline.refuseUntil) {
		return errorReply(errNotSent)
	}
	return nil
}

// Resume lets the Session continue after a fan-out. Call it only after the fan-out's subrequests have all ended, and
// the Session has been given an upstream to a shard again.
func (s *Session) Resume(now time.Time) {
	s.countRoundTrip(now)
	s.advance(now)
}

// steer lets the Router choose the upstream. It reports whether the head command is to be sent on the upstream that the
// Session then holds.
func (s *Session) steer(now time.Time) bool {
	if s.router == nil || s.trip.risk == inDoubt {
		return true
	}
	s.steered = s.router.Steer(now)
	if s.steered == 0 {
		return false
	}
	if s.state.watchAway && s.headFollowsWatch() {
		// This command goes to the shard that owns the watched keys, yet the watch is not on this upstream. So the keys have
		// moved to another shard, or the connection that had the watch is lost.
		s.state.watchAway = false
		s.state.watchLost = true
	}
	return true
}

// headFollowsWatch reports whether the Router sends the head command to the shard that owns the watched keys. That is
// true of the commands of a transaction, and of a further WATCH.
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
		// The node passes this write on to the other shards, and the link cannot tell whether it has run there. So the write
		// is given kindUnknown, a kind that is never sent again after its node is lost.
		head.kind = kindUnknown
	}
	return calls[:min(s.steered, len(calls))]
}

// outdated reports whether the node must be told the Mode or a change of the profile before the next round trip.
func (s *Session) outdated() bool { return s.node.revision != s.state.revision || s.owesMode() }

func (s *Session) owesMode() bool {
	return s.node.mode != s.mode && s.shared.Routes.Load()
}

// tellMode sends REDOUBT LINK ROUTES if the node has yet to learn the upstream's Mode. The option TRACKS says that this
// proxy can keep a cache correct across shards. tellMode sends nothing until the proxy is able to find out whether the
// cluster has shards (Shared.Routes).
func (s *Session) tellMode() {
	if !s.owesMode() {
		return
	}
	args := []string{"REDOUBT", "LINK", "ROUTES", string(s.mode), "TRACKS"}
	if s.shared.Order == Split {
		args = append(args, "SPLITS")
	}
	s.ask(askIgnored, respclient.AppendCommand(nil, args...))
	s.node.mode = s.mode
}

// takeElsewhere handles the reply ELSEWHERE, which says that the head command has not run because the shard does not
// serve its slot. The application's Session tries the command again after a pause, until the timeout. A helper does not
// try again, but reports a nil Reply, so that the Router can route the command anew.
func (s *Session) takeElsewhere(now time.Time, reply []byte) {
	head := s.in.calls()[0]
	if s.state.onlySubscribes() && head.kind != kindSubscription && head.spec != nil && !head.is("ping", "quit", "reset") {
		// A subscriber in RESP2 may not send this command at all. The slot's owner might run it nevertheless, if the
		// application has no subscription at that shard. So the proxy gives the error that Redis would give.
		s.answer(errorReply("ERR Can't execute '" + head.spec.Name +
			"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"))
		return
	}
	s.shared.Counters.Rerouted.Add(1)
	if s.trip.risk == unprotected && s.trip.calls > 1 && !s.state.onlySubscribes() {
		// Without a link, the node has not skipped the later writes of the round trip. They may have run, so the round
		// trip cannot be sent again.
		s.answer(errorReply(ErrNoOwner))
		return
	}
	s.cutShort(reply)
	if s.owner != nil {
		if s.state.txn.atNode { // The transaction is still open at the node, because its EXEC has not been sent.
			s.ask(askIgnored, discardCommand)
		}
		s.releaseLink()
		s.dropSubrequests(nil)
		return
	}
	s.router.Misrouted()
	w := &s.wait
	if s.headBlocks() {
		if w.blockEnd.IsZero() || now.Before(w.blockEnd) || w.detours == 0 {
			w.limit = now.Add(s.shared.Timeout)
		}
	} else if w.detours == 0 {
		// The limit counts from the command's arrival, as the library's own timeout does. If the proxy kept trying for
		// longer, the library might time out and send the command again just when the first copy runs.
		w.limit = latest(w.since.Add(s.shared.Timeout), now.Add(graceTime))
	}
	switch {
	case now.After(w.limit) && !s.holdsPop():
		s.countHarm(&s.shared.Counters.GivenUp)
		s.RefuseRest(now)
		s.refuse(errorReply(ErrNoOwner))
	default:
		w.retryAt = now.Add(DetourPause(w.detours))
		w.detours++
	}
}

// report passes on the reply to the head command. A helper gives the reply to the Router, through s.done. The
// application's Session sends it to the application.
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

// dropSubrequests ends all remaining subrequests of a helper with the given reply. A subrequest that is at a node and
// may have run gets UNKNOWN instead. A transaction is ended as a whole: its MULTI gets OK, its queued commands get
// QUEUED, and only its EXEC gets the given reply or UNKNOWN.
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

// leaveOwner is called when a Session closes. If the Session is a helper, leaveOwner ends its subrequests and removes
// it from its owner's helpers. It also empties the application's cache if the helper's node was tracking keys.
func (s *Session) leaveOwner() {
	if s.owner != nil {
		if s.node.tracks {
			s.Invalidate()
		}
		s.dropSubrequests(errorReply(errNotSent))
		s.owner.helpers = slices.DeleteFunc(s.owner.helpers, func(h *Session) bool { return h == s })
	}
}

// noteRefusedLogin logs that a node has refused a login which another node had accepted. In a helper, it also ends all
// subrequests with the node's error.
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
