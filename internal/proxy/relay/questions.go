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

// question is a command that the Session has sent for itself.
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
	// These two are askRestore for the settings on which the application's later commands rely.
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

// Connected reports the connection that Connect has asked for. loopback says that the node takes it for a local one.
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

// takeHello restores the connection's state, if the node is ours. No command of the application is sent until that has
// succeeded. It might otherwise run as another user, or in another database.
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

// restoreState sends the node what it lacks of the application's profile. Earlier logins are a last resort, because
// their passwords may have changed.
func (s *Session) restoreState() {
	loggedIn := s.node.revision
	logIn := func(login []byte, revision int) {
		if revision > loggedIn {
			loggedIn = revision
			s.ask(askRestore, login)
		}
	}
	// A refused setting costs the connection, and with it any subscription or watch.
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
	case q == askSelect && isError(reply): // The user may not select database 0, in which a new connection begins.
		s.fail(now, Abandoned, nil)
	case q == askCaching && isErrorOf(reply, "ERR "): // A later CLIENT TRACKING has left no choice to make.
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
	case isErrorOf(reply, "WRONGPASS ", "NOAUTH ", "NOPERM "): // That is no reply to the command that waits.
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
	// ErrNoPassword answers a login whose password has been removed since.
	ErrNoPassword = "ERR AUTH <password> called without any password"
)

// takeUnknownGreeting is for a node that cannot be told where the application is. Its protected mode, and its settings
// that allow something to local clients, would take every client of a proxy on its own machine for a local one.
func (s *Session) takeUnknownGreeting(reply []byte) {
	if !isErrorOf(reply, "ERR unknown ", "NOAUTH ") { // It has links, but not at this port.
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

// takeUnnumbered is for a node that has refused to number the batch, as after its user has lost the login.
func (s *Session) takeUnnumbered() {
	s.trip.batchCalls = 0
	s.trip.risk = unprotected
	s.link = heldLink{}
}

// findLink reports whether the next batch can leave: with a link, or without one because the node would take none.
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
		// The write would meet the same error, such as NOAUTH or BUSY. If not, it must not run without a number either.
		s.refusal = bytes.Clone(reply)
	}
}

// takeSettlement passes on the replies of the commands that have run. The others are sent again.
func (s *Session) takeSettlement(now time.Time, reply []byte) {
	switch {
	case isErrorText(reply, link.ErrNoLink):
		s.shard.links.forget(s.link.user)
		s.link = heldLink{} // It needs no cancellation.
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
		// It may have changed its node without the log.
		s.giveUp(now, nil)
		return
	}
	s.endRoundTrip()
	s.link.used = now
	s.stopIfDeadly(now)
}

// answerSettled passes on the reply to a unit that has run. A node has one text for every reply that it has lost,
// because released proxies match that text.
func (s *Session) answerSettled(reply []byte) {
	if isLost(reply) && !s.headWrites() {
		reply = errorReply(errReadLost)
	}
	s.shared.Counters.Recovered.Add(1)
	s.answer(reply)
	s.Invalidate()
}

func isLost(reply []byte) bool { return isErrorText(reply, link.ErrReplyLost) }

// turnsMax is how many more nodes are asked for a reply that one has lost.
const turnsMax = 5

// asksOthers reports whether another node should be asked for the first of the settled replies that are left. That
// puts the replies behind it at risk, one of which may be the only copy of a job. So no node is asked close to the
// deadline, and none for a read unless the replies behind that read are lost too.
func (s *Session) asksOthers(now time.Time, replies [][]byte) bool {
	if !isLost(replies[0]) || s.trip.turn >= turnsMax || s.commandDeadline().Sub(now) <= graceTime {
		return false
	}
	return s.headWrites() || !slices.ContainsFunc(replies, func(reply []byte) bool { return !isLost(reply) })
}

// restoring reports whether the node has yet to accept the connection and its login.
func (s *Session) restoring() bool {
	return s.phase == greeting || slices.ContainsFunc(s.node.questions, question.restores)
}
