package relay

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// When one command of a pipeline gets certain errors, some libraries assume that the whole pipeline was refused, and
// send all of it again. That is right for a single Redis, which refuses all commands alike while it loads or is a
// replica. Behind the proxy, the other commands may have run at another shard, or at another node after a pause. For
// example, go-redis sends
//
//	GET page      => CLUSTERDOWN, because the shard of that key is down
//	INCR counter  => 1
//
// three more times, and the counter ends at 4. So if a write of the pipeline may run, the proxy gives such an error the
// code NOTAPPLIED, which no library knows. The original code follows in lower case, because some libraries search the
// whole text for the codes that they know.

var (
	// resentAtFront has the errors on which go-redis resends a pipeline if the pipeline's first command gets them. A
	// Session cannot tell where a pipeline begins, so any command may be the first. The Session therefore rewords these
	// errors for any command that is followed by a write which may run.
	resentAtFront = []string{"CLUSTERDOWN ", "TRYAGAIN ", "NOREPLICAS "}
	// resentAnywhere has the errors on which redis-py or redis-rb resend a pipeline, whichever command gets them.
	resentAnywhere = []string{"LOADING ", "READONLY ", "MASTERDOWN ", "WRONGPASS ", errMaxClients}
	// refusalsOfScripts has the beginnings of the errors by which the proxy or a node refuses to run a script. Any
	// other error may be the script's own result, which must reach the application unchanged.
	refusalsOfScripts = []string{
		errNotExecuted, errClosing, command.ErrReadOnly, "NOREPLICAS Not enough good replicas", errMaxClients,
		"WRONGPASS invalid username-password pair",
	}
)

// guardAgainstResend returns the reply that the application gets for the head command. That is the given reply, unless
// it is an error on which a library would resend the pipeline and so repeat a write. Such an error gets the code
// NOTAPPLIED.
func (s *Session) guardAgainstResend(reply []byte) []byte {
	head := s.in.calls()[0]
	if !isError(reply) || !invitesResend(head, reply) {
		s.pipeline.applied = s.pipeline.applied || s.headWrites()
		return reply
	}
	repeatsEarlier := s.pipeline.applied && isErrorOf(reply, resentAnywhere...)
	if s.client.AlwaysAnswered || !repeatsEarlier && !s.laterWriteMayRun() {
		// Either no write could be repeated, or the client is no Redis library and does not resend on these codes, as
		// with the HTTP API.
		return reply
	}
	code, reason, _ := strings.Cut(textOf(reply), " ")
	return errorReply(fmt.Sprintf("NOTAPPLIED %s: %s", strings.ToLower(code), reason))
}

// invitesResend reports whether an error is a refusal on which some library sends a pipeline again.
func invitesResend(c call, reply []byte) bool {
	switch {
	case c.is("auth", "hello") && isErrorOf(reply, "WRONGPASS "):
		// A single Redis gives the same reply to a wrong password, so the application must see it unchanged.
		return false
	case c.spec == nil || c.spec.RunsScript():
		return isErrorOf(reply, refusalsOfScripts...)
	}
	return isErrorOf(reply, resentAtFront...) || isErrorOf(reply, resentAnywhere...)
}

// headWrites reports whether the head command may write. Within a transaction, that is true only of EXEC, and only if a
// queued command may write.
func (s *Session) headWrites() bool {
	k := s.in.calls()[0].kind
	if s.state.txn.open {
		return k == kindExec && s.state.txn.holds.writes
	}
	return k.writes()
}

// laterWriteMayRun reports whether a write that comes after the head command has run, or still may run.
func (s *Session) laterWriteMayRun() bool {
	if s.in.bytes.Len() > s.in.scanned {
		// Part of the input has not been classified yet, and may contain a write.
		return true
	}
	// The Session refuses the rest of the pipeline after it has given up on a command (refuseUntil), and when the
	// database or user may be wrong (diverged). A refused write is not sent, and so does not run. But that settles the
	// matter only between round trips. During a round trip or a fan-out, later writes may be at a node already.
	refusesRest := s.phase < inFlight && (!s.pipeline.refuseUntil.IsZero() || s.end.diverged)
	if refusesRest {
		return false
	}
	head := s.in.calls()[0]
	queuedWrite := head.kind != kindExec && s.state.txn.holds.writes
	return queuedWrite || s.in.writesBehindHead()
}
