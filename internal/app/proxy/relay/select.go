package relay

import (
	"cmp"
	"math"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Redis never refuses SELECT because of an outage, and libraries rely on that. For example, if two SELECTs of a
// pipeline fail, ioredis undoes only the last in its own records, and from then on connects to the wrong database. So
// the proxy answers OK to a SELECT that no node can answer, and records the database in the profile.
//
// That is safe, because each node is told the profile before it gets any command. If a node refuses the database, the
// Session closes. So no command runs in another database than the application believes.

// headSelects reports whether the head command is a well-formed SELECT. The proxy does not check whether the nodes have
// that many databases.
func (s *Session) headSelects() bool {
	if len(s.in.calls()) == 0 || !s.in.calls()[0].is("select") {
		return false
	}
	args := argsOf(s.in.head())
	if len(args) != 2 {
		return false
	}
	db, ok := command.ParseInt(args[1])
	return ok && db >= 0 && db <= math.MaxInt32
}

// acceptSelect replaces an error by success if the head command is a SELECT that has failed only because no node could
// serve it. That is so if reply is the error of an outage, or is errDeadly, which says that two nodes have died while
// they had the command. The result is then OK, or QUEUED within a transaction. In any other case acceptSelect returns
// reply unchanged.
func (s *Session) acceptSelect(reply []byte) []byte {
	switch {
	case !isErrorOf(reply, outageCodes...) && !isErrorOf(reply, errDeadly), !s.headSelects():
		return reply
	case s.state.txn.open:
		return queuedReply
	}
	return okReply
}

// diverge is for a Session whose database or user may not be what the application believes. It makes the Session refuse
// the commands that have not been sent yet, and close once the pipeline has ended.
func (s *Session) diverge() {
	s.end.diverged = true
	s.end.reach(leaving)
}

// noteRefusedSetting logs that an application is being closed, because a node has refused to restore its SELECT or
// CLIENT TRACKING.
func (s *Session) noteRefusedSetting(now time.Time, reply []byte) {
	if s.shared.settingLog.allows(now) {
		s.shared.Log.Warn("closing a client, because a node refuses the database or the tracking that the client has chosen",
			"client", cmp.Or(s.client.Addr, "local"), "err", textOf(reply))
	}
}
