package relay

import (
	"cmp"
	"math"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Redis never refuses SELECT because of an outage, and libraries rely on that. If two SELECTs of a pipeline fail,
// ioredis takes back only the last, and from then on connects to the wrong database. So the proxy accepts a SELECT that
// no node can answer. The database is part of the profile, which each node gets ahead of any command. A node that
// refuses the database ends the Session, so no command runs in another database than the application believes.

// headSelects reports whether the first command is a SELECT that a node with enough databases would accept.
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

// acceptSelect returns the reply to the first command, given the reply that an outage may have left it with.
func (s *Session) acceptSelect(reply []byte) []byte {
	switch {
	case !isErrorOf(reply, outageCodes...) && !isErrorOf(reply, errDeadly), !s.headSelects():
		return reply
	case s.state.txn.open:
		return queuedReply
	}
	return okReply
}

// diverge ends a Session whose database or user may not be what the application believes. No further command runs.
func (s *Session) diverge() {
	s.end.diverged = true
	s.end.reach(leaving)
}

// noteRefusedSetting explains why a client is closed whose SELECT or CLIENT TRACKING a node does not take over.
func (s *Session) noteRefusedSetting(now time.Time, reply []byte) {
	if s.shared.settingLog.allows(now) {
		s.shared.Log.Warn("closing a client, because a node refuses the database or the tracking that the client has chosen",
			"client", cmp.Or(s.client.Addr, "local"), "err", textOf(reply))
	}
}
