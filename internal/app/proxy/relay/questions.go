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
	askResume
	// askDatabase restores SELECT, and askTracking restores CLIENT TRACKING. All other settings use askRestore. Without
	// these two settings, later commands would use the wrong database, or fill a cache that no node keeps correct. So
	// if a node refuses either setting for good, takeAnswer has the later commands refused and the Session closed.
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

// Connected reports that the connection which Ports.Connect has asked for is open.
func (s *Session) Connected() {
	s.phase = greeting
	s.node = node{}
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
	}
	if !s.ports.Admits(hello) {
		s.fail(now, Abandoned, nil)
		return
	}
	s.phase = ready
	s.shard.greeted.Store(now.UnixNano())
	s.tellMode()
	s.restoreState()
	s.resumeSubscriptions(now, hello)
}

// restoreState sends the node those parts of the application's profile that it does not have yet.
//
// The application may have made a setting under an earlier login, whose password may have changed since. So
// restoreState usually sends only the present login, and then all settings. But the present user may lack the
// permission for a setting that an earlier user has made. The node then refuses the setting, and the Session has to
// start again on a new connection.
//
// So in two cases restoreState repeats the earlier logins, and sends each setting under the login that made it:
//
//   - A node has already refused a setting in that way (see replaysLogins).
//   - The Session cannot afford to start again, because dropping this connection would end a watch, or would close the
//     application's connection (see endsWithNode).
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
	replaceable := !s.endsWithNode() && !s.state.watchesHere() && s.node.leftWatch == 0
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
	case q == askResume:
		s.takeResumption(now, reply)
	case q == askTime:
		s.takeTime(now, reply)
	case q == askSelect && isError(reply):
		// A round trip has ended early, and the node may have run a SELECT whose reply the Session has dropped. So the
		// Session has sent another SELECT, to put the node back into the application's database (see rewindNode). That
		// SELECT has failed, for example because the user lacks the permission for it. The Session starts over on a new
		// connection, which begins in database 0 and then gets the profile.
		s.fail(now, Abandoned, nil)
	case q == askCaching && isErrorOf(reply, "ERR "):
		// The Session has repeated the application's CLIENT CACHING before a round trip (see alignCaching). A node
		// accepts CLIENT CACHING only if it fits the options of CLIENT TRACKING. The application has changed those
		// options in the meantime, so its CLIENT CACHING no longer applies, and the error can be ignored.
	case q == askTracking && !isError(reply):
		s.takeTracking()
	case q == askMulti && !isError(reply):
		s.ports.ToNode(s.state.txn.queue.Bytes())
		s.node.unwanted = s.state.txn.count
		s.state.txn.atNode = true
	case !isError(reply), isErrorOf(reply, ErrNoPassword):
	case q == askNext:
		s.takeUnnumbered()
	case isErrorOf(reply, outageCodes...), isErrorText(reply, link.ErrElsewhere):
		s.fail(now, Abandoned, nil)
	case q == askGreeting && !isErrorOf(reply, "DENIED ", errMaxClients):
		s.takeUnknownGreeting(now, reply)
	case q.restores() && isErrorOf(reply, "NOPERM ") && !s.replaysLogins && s.state.outlastsLogins():
		s.replaysLogins = true
		s.fail(now, Abandoned, nil)
	case (q == askDatabase || q == askTracking) && Lasting(textOf(reply)):
		s.noteRefusedSetting(now, reply)
		cmp.Or(s.owner, s).diverge()
		s.giveUp(now, nil)
		s.end.reach(leaving)
	case isErrorOf(reply, "WRONGPASS ", "NOAUTH ", "NOPERM "):
		// The node refuses the restored login or a setting. giveUp may send its second argument to the application, as
		// the reply to the head command. This error is not about the head command, so the argument is nil.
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

// takeUnknownGreeting handles a server that has rejected REDOUBT LINK CLIENT, the greeting that tells it the
// application's address.
func (s *Session) takeUnknownGreeting(now time.Time, reply []byte) {
	if isErrorOf(reply, "ERR unknown ", "NOAUTH ") { // Another kind of server has taken the address since its last probe.
		s.fail(now, Abandoned, nil)
		return
	}
	// The node knows the greeting, but does not serve proxies at this port. Its error explains that.
	s.toClient(reply)
	s.close()
}

// takeUnnumbered handles an error in reply to REDOUBT LINK NEXT, as when the connection is no longer logged in. The
// commands of the batch have been sent already, and the node now treats them as ordinary commands without numbers.
func (s *Session) takeUnnumbered() {
	s.trip.batchCalls = 0
	s.trip.risk = unprotected
	s.link = heldLink{}
}

// findLink borrows a link for the next batch, unless the Session holds a usable link already. It returns false if no
// link is free, and the Session must first ask the node to open a new link. It returns true if the batch need not wait
// for a link.
//
// True does not promise a link. The batch goes without a link if the application is a subscriber in RESP2, because a
// node rejects REDOUBT LINK on such a connection.
func (s *Session) findLink(now time.Time) bool {
	if s.state.onlySubscribes() {
		s.releaseLink()
		return true
	}
	if s.lastUnsentPop() != nil { // Another batch would make the link forget that pop.
		s.releaseLink()
	}
	if s.link.id == "" || now.Sub(s.link.used) >= linkIdleMax {
		s.link = s.shard.links.take(s.state.user, now)
	}
	return s.link.id != ""
}

func (s *Session) releaseLink() {
	if last := s.lastUnsentPop(); last != nil {
		last.link, last.ownsLink = s.link, true
	} else if s.link.id != "" {
		s.shard.links.put(s.link)
	}
	s.link, s.out.linkPopped = heldLink{}, false
}

func (s *Session) takeLink(now time.Time, reply []byte) {
	switch {
	case !isError(reply):
		s.link = heldLink{id: textOf(reply), user: s.state.user, used: now}
		s.shared.Counters.LinksOpened.Add(1)
		s.shared.NoteLinks()
	case s.isOutage(reply):
		s.ports.Blame()
		s.fail(now, Abandoned, nil)
	default:
		// The node has refused to open a link, and the write that needs the link gets this error as its reply. Often
		// the write would have got the same error itself, as with NOAUTH or BUSY. But the write is not sent even if it
		// could succeed. Without a link, nobody could tell after the loss of the node whether the write has run.
		s.refusal = bytes.Clone(reply)
	}
}

// takeSettlement handles the reply to SETTLE, which has one element for each unit of the batch that has run. It passes
// on the replies that the application still lacks. The commands that have not run go into the next round trip.
//
// There is an exception if the first of those commands has kindUnknown, as a command has that the proxy does not know.
// Such a command may have had an effect that the link does not record, so the Session gives up on it.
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

// answerSettled passes on the reply that SETTLE has returned for a unit.
//
// A node may know that a unit has run, and yet not have the unit's reply. SETTLE then returns the error
// link.ErrReplyLost in place of that reply. The error says "the write was applied", even if the unit was a read. The
// node cannot vary that text, because released proxies match it exactly. So for a read, answerSettled substitutes an
// error that speaks of a read.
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

// asksOthers reports whether to settle the batch again at another node. That is considered if this node says that the
// next unit has run, but lacks the unit's reply. Another node may still have that reply. The argument replies has the
// elements of this node's answer to SETTLE that the application has not got yet, beginning with the next unit's.
//
// Asking another node has a risk. The Session drops all of replies when it leaves this node, and may reach no other
// node in time. One of the dropped replies may carry a job that a pop has already removed from its queue. So the
// Session asks no other node when the head command's deadline is near. If the missing reply is only that of a read, the
// Session asks only when it risks nothing, because this node lacks all later replies too.
func (s *Session) asksOthers(now time.Time, replies [][]byte) bool {
	if !isLost(replies[0]) || s.trip.turn >= turnsMax || !s.holdsPop() && s.commandDeadline().Sub(now) <= graceTime {
		return false
	}
	return s.headWrites() || !slices.ContainsFunc(replies, func(reply []byte) bool { return !isLost(reply) })
}

// restoring reports whether the node has yet to accept the connection, or the login or a setting that the Session has
// restored there.
func (s *Session) restoring() bool {
	return s.phase == greeting || slices.ContainsFunc(s.node.questions, question.restores)
}
