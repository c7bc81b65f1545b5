package relay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// question names a command that the Session has sent for its own purposes, such as a login or SETTLE. The Session
// handles the reply itself, in takeAnswer.
type question uint8

const (
	askIgnored question = iota
	askGreeting
	askHello
	askStanding
	askRestore
	askMulti
	askOpen
	askNext
	askSettle
	askTime
	askSelect
	askCaching
	// askDatabase restores SELECT, and askTracking restores CLIENT TRACKING. All other settings use askRestore. These two
	// are handled apart because the application's later commands would go wrong without them.
	askDatabase
	askTracking
)

// restores reports whether the question tells a node a part of the application's profile.
func (q question) restores() bool { return q == askRestore || q == askDatabase || q == askTracking }

func (s setting) question() question {
	switch {
	case s.name == "select":
		return askDatabase
	case s.tracks():
		return askTracking
	}
	return askRestore
}

func (s *Session) ask(q question, command []byte) {
	s.node.questions = append(s.node.questions, q)
	s.ports.ToNode(command)
}

// Connected reports that the connection which Ports.Connect has asked for is open. loopback is set if the node sees the
// connection as coming from its own machine.
func (s *Session) Connected(loopback bool) {
	s.phase = greeting
	s.node = node{loopback: loopback}
	s.ask(askGreeting, greetingCommand(s.client))
	s.ask(askHello, helloCommand)
	s.tellMode()
	if s.shared.DropCertificateLogin {
		s.ask(askRestore, resetCommand)
	}
	if s.standing == unasked {
		s.ask(askStanding, infoCommand)
	}
}

// takeHello handles the reply to REDOUBT LINK HELLO. If the node belongs to the proxy's cluster, takeHello begins to
// restore the application's profile there. No command of the application is sent until the node has accepted the
// profile, because the command might otherwise run as another user or in another database.
func (s *Session) takeHello(now time.Time, reply []byte) {
	var hello *link.Hello
	if !isError(reply) && json.Unmarshal([]byte(textOf(reply)), &hello) == nil && hello != nil {
		s.node.seal = []byte(hello.Seal + "\r\n")
		s.node.mixes = hello.Mixes
		s.node.takesTracks = hello.TakesTracks
	}
	if !s.ports.Admits(hello) {
		s.fail(now, Abandoned, nil)
		return
	}
	s.phase = ready
	s.shard.greeted.Store(now.UnixNano())
	s.tellMode()
	if s.owesTracks() {
		s.tellMode()
	}
	s.restoreState()
}

// restoreState sends the node those parts of the application's profile that it does not have yet.
//
// The application may have made a setting under an earlier login, whose password may have changed since. So
// restoreState prefers to make all settings under the present login. restoreState repeats the earlier logins in only
// two cases: a node has refused a setting under the present login before (see replaysLogins), or such a refusal would
// end a subscription or a watch.
func (s *Session) restoreState() {
	loggedIn := s.node.revision
	logIn := func(login []byte, revision int) {
		if revision > loggedIn {
			loggedIn = revision
			s.ask(askRestore, login)
		}
	}
	// If the node refuses a setting under the present login, the Session has to start again on a new connection. That
	// would end a subscription or a watch, so the attempt is made only if the connection has nothing to lose.
	replaceable := !s.state.endsWithNode() && !s.state.watchesHere() && s.node.leftWatch == 0
	if replaceable && !s.replaysLogins {
		logIn(s.state.login, s.state.loginRevision)
	}
	for _, setting := range s.state.settings {
		if setting.revision > s.node.revision {
			logIn(setting.login, setting.loginRevision)
			s.ask(setting.question(), setting.command)
		}
	}
	logIn(s.state.login, s.state.loginRevision)
	s.node.revision = s.state.revision
}

func (s *Session) takeAnswer(now time.Time, reply []byte) {
	q := s.node.questions[0]
	s.node.questions = s.node.questions[:copy(s.node.questions, s.node.questions[1:])]
	if isErrorOf(reply, errMaxClients) {
		s.shared.NoteFailedDial(now, errors.New("the node has reached maxclients"))
	}
	switch {
	case q == askIgnored:
	case q == askHello:
		s.takeHello(now, reply)
	case q == askStanding:
		s.takeStanding(reply)
	case q == askOpen:
		s.takeLink(now, reply)
	case q == askSettle:
		s.takeSettlement(now, reply)
	case q == askTime:
		s.takeTime(now, reply)
	case q == askSelect && isError(reply):
		// The Session has tried to put the node back into the application's database (see rewindNode). That has failed, for
		// example because the user lacks the permission for SELECT. The Session starts over on a new connection, which begins
		// in database 0 anyway.
		s.fail(now, Abandoned, nil)
	case q == askCaching && isErrorOf(reply, "ERR "):
		// The application has changed CLIENT TRACKING since it sent CLIENT CACHING, which therefore no longer applies.
		// The error can be ignored.
	case q == askTracking && !isError(reply):
		s.takeTracking()
	case q == askMulti && !isError(reply):
		s.ports.ToNode(s.state.txn.queue.Bytes())
		s.node.unwanted = s.state.txn.count
		s.state.txn.atNode = true
	case !isError(reply), isErrorOf(reply, ErrNoPassword):
		s.node.knowsLinks = s.node.knowsLinks || q == askGreeting
	case q == askNext:
		s.takeUnnumbered()
	case isErrorOf(reply, outageCodes...), isErrorText(reply, link.ErrElsewhere):
		s.fail(now, Abandoned, nil)
	case q == askGreeting && !isErrorOf(reply, "DENIED ", errMaxClients):
		s.takeUnknownGreeting(reply)
	case q.restores() && isErrorOf(reply, "NOPERM ") && !s.replaysLogins && s.state.outlastsLogins():
		s.replaysLogins = true
		s.fail(now, Abandoned, nil)
	case (q == askDatabase || q == askTracking) && Lasting(textOf(reply)):
		s.noteRefusedSetting(now, reply)
		cmp.Or(s.owner, s).diverge()
		s.giveUp(now, nil)
		s.end.reach(leaving)
	case isErrorOf(reply, "WRONGPASS ", "NOAUTH ", "NOPERM "):
		// The node refuses the restored login or a setting. This error is not about the head command, so giveUp does
		// not get it as a reason to pass on.
		s.noteRefusedLogin(now, reply)
		s.giveUp(now, nil)
		s.end.reach(leaving)
	case isErrorOf(reply, "DENIED "), !s.served && s.wait.failures == 0 && !s.client.Own:
		s.giveUp(now, reply)
		s.end.reach(leaving)
	default:
		s.ports.Blame()
		s.fail(now, Abandoned, reply)
	}
}

const (
	errMaxClients = "ERR max number of clients"
	// ErrNoPassword is the beginning of the error with which a node answers AUTH if no password is set. A Session gets
	// this error when it restores a login whose password has been removed meanwhile, and counts that as success.
	ErrNoPassword = "ERR AUTH <password> called without any password"
)

// takeUnknownGreeting handles a node that has rejected REDOUBT LINK CLIENT, the greeting that tells it the
// application's address. A node that is too old for the greeting sees only the proxy's address. If the proxy runs on
// that node's machine, the node would take a remote application for a local one, and exempt it from protected mode and
// similar rules. So such an application is refused.
func (s *Session) takeUnknownGreeting(reply []byte) {
	if !isErrorOf(reply, "ERR unknown ", "NOAUTH ") {
		// The node knows the greeting, but does not serve proxies at this port. Its error explains that.
		s.toClient(reply)
		s.close()
		return
	}
	if s.client.Remote && s.node.loopback {
		s.toClient(errorReply("DENIED this node would take the proxy's clients from other machines for local " +
			"ones. Upgrade it, or give the proxy an address of it that is not a loopback address."))
		s.close()
	}
}

// takeUnnumbered handles an error in reply to REDOUBT LINK NEXT, as when the connection is no longer logged in. The
// commands of the batch have been sent already, and the node now treats them as ordinary commands without numbers.
func (s *Session) takeUnnumbered() {
	s.trip.batchCalls = 0
	s.trip.risk = unprotected
	s.link = heldLink{}
}

// findLink borrows a link for the next batch, if the Session needs one. It returns false if a new link must be opened
// first. It returns true without a link if none can be used: the node or the cluster has no links, or the application
// is a subscriber in RESP2, whose connection takes no REDOUBT LINK.
func (s *Session) findLink(now time.Time) bool {
	if !s.node.knowsLinks || s.state.onlySubscribes() {
		s.releaseLink()
		return true
	}
	if s.link.id == "" || now.Sub(s.link.used) >= linkIdleMax {
		s.link = s.shard.links.take(s.state.user, now)
	}
	return s.link.id != "" || s.shared.passesThrough(now)
}

func (s *Session) releaseLink() {
	if s.link.id != "" {
		s.shard.links.put(s.link)
	}
	s.link = heldLink{}
}

func (s *Session) takeLink(now time.Time, reply []byte) {
	switch {
	case !isError(reply):
		s.link = heldLink{id: textOf(reply), user: s.state.user, used: now}
		s.shared.Counters.LinksOpened.Add(1)
		s.shared.protect()
	case isErrorText(reply, link.ErrLevel):
		if !s.shared.unprotect(now) {
			s.fail(now, Abandoned, nil)
		}
	case s.isOutage(reply):
		s.ports.Blame()
		s.fail(now, Abandoned, nil)
	default:
		// The write that needs the link gets this error as its reply. If the error is NOAUTH or BUSY, for example, the
		// write would have got it too. And even if not, the write must not be sent unprotected.
		s.refusal = bytes.Clone(reply)
	}
}

// takeSettlement handles the reply to SETTLE, which has one element for each unit of the batch that has run. It passes
// on the replies that the application still lacks. The commands that have not run go into the next round trip, unless
// the first of them has kindUnknown and must be given up.
func (s *Session) takeSettlement(now time.Time, reply []byte) {
	switch {
	case isErrorText(reply, link.ErrNoLink):
		s.shard.links.forget(s.link.user)
		s.link = heldLink{} // Nothing can run on a link that is gone, so the batch needs no cancellation.
		s.giveUp(now, nil)
		return
	case isError(reply):
		s.fail(now, Abandoned, nil)
		return
	}
	s.shared.Counters.Settled.Add(1)
	replies := respscan.Elements(reply)
	for s.trip.batchCalls > 0 && s.trip.position < len(replies) {
		switch {
		case s.asksOthers(now, replies[s.trip.position:]):
			s.trip.turn++
			s.disconnect()
			return
		case s.headPasses():
			s.answer(s.passedReply())
		case s.endsUnit():
			s.answerSettled(replies[s.trip.position])
		case s.state.txn.open:
			s.answer(queuedReply)
		default:
			s.answer(okReply)
		}
	}
	if s.trip.calls > 0 && !s.state.txn.open && s.in.calls()[0].kind == kindUnknown {
		// The log has no trace of this command. But the proxy does not know the command, which may have acted on the
		// lost node without using the log. So it must not be sent again.
		s.giveUp(now, nil)
		return
	}
	s.endRoundTrip()
	s.link.used = now
	s.stopIfDeadly(now)
}

// answerSettled passes on the reply that SETTLE has returned for a unit. If the node no longer has the reply, it
// returns link.ErrReplyLost, which speaks of a write even if the unit was a read. The node cannot vary that text,
// because released proxies match it exactly. So the proxy substitutes the right text for a read.
func (s *Session) answerSettled(reply []byte) {
	if isLost(reply) && !s.headWrites() {
		reply = errorReply(errReadLost)
	}
	s.shared.Counters.Recovered.Add(1)
	s.answer(reply)
	s.Invalidate()
}

func isLost(reply []byte) bool { return isErrorText(reply, link.ErrReplyLost) }

// turnsMax is how many other nodes are asked if the first node that settles a batch lacks a reply.
const turnsMax = 5

// asksOthers reports whether to settle the batch again at another node, because this node has lost replies[0]. replies
// are the settled replies that the application has not got yet.
//
// Leaving this node means dropping the later replies too, and the Session may fail to get them again. One of them may
// be the only copy of a popped job. So no other node is asked close to the deadline. And for the reply to a mere read,
// another node is asked only if all later replies are lost as well.
func (s *Session) asksOthers(now time.Time, replies [][]byte) bool {
	if !isLost(replies[0]) || s.trip.turn >= turnsMax || s.commandDeadline().Sub(now) <= graceTime {
		return false
	}
	return s.headWrites() || !slices.ContainsFunc(replies, func(reply []byte) bool { return !isLost(reply) })
}

// restoring reports whether the node has yet to accept the connection, or the login or a setting that the Session has
// restored there.
func (s *Session) restoring() bool {
	return s.phase == greeting || slices.ContainsFunc(s.node.questions, question.restores)
}
