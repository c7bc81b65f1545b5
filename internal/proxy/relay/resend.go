package relay

import (
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Some libraries take a refusal of one command for a refusal of its whole pipeline, and send all of the pipeline again.
// That is right at one Redis, which refuses all commands alike while it loads or is a replica. Behind the proxy, the
// other commands may have gone to another shard, or to another node after a pause. For example, go-redis sends
//
//	GET page      => CLUSTERDOWN, because the shard of that key is down
//	INCR counter  => 1
//
// three more times, and the counter ends at 4. So wherever a write of the pipeline may run, such a refusal gets the
// code NOTAPPLIED, which no library knows. The former code follows in lower case, because some libraries search the
// whole text for theirs.

var (
	// resentAtFront begin the refusals on which go-redis resends, if the first command of a pipeline gets one. A
	// Session cannot tell where a pipeline begins, so these count in front of any write.
	resentAtFront = []string{"CLUSTERDOWN ", "TRYAGAIN ", "NOREPLICAS "}
	// resentAnywhere begin the refusals on which redis-py or redis-rb resend, whichever command gets one.
	resentAnywhere = []string{"LOADING ", "READONLY ", "MASTERDOWN ", "WRONGPASS ", errMaxClients}
	// refusalsOfScripts begin the errors by which the proxy or a node refuses a script. Any other error may be the
	// script's own result, which must reach the application unchanged.
	refusalsOfScripts = []string{
		errNotExecuted, errClosing, command.ErrReadOnly, "NOREPLICAS Not enough good replicas", errMaxClients,
		"WRONGPASS invalid username-password pair",
	}
)

// guardAgainstResend returns what the application gets for the reply to its first command.
func (s *Session) guardAgainstResend(reply []byte) []byte {
	head := s.in.calls()[0]
	if !isError(reply) || !invitesResend(head, reply) {
		s.pipeline.applied = s.pipeline.applied || s.headWrites()
		return reply
	}
	repeatsEarlier := s.pipeline.applied && isErrorOf(reply, resentAnywhere...)
	if s.client.AlwaysAnswered || !repeatsEarlier && !s.laterWriteMayRun() { // No library of HTTP resends on a code.
		return reply
	}
	code, reason, _ := strings.Cut(textOf(reply), " ")
	return errorReply(fmt.Sprintf("NOTAPPLIED %s: %s", strings.ToLower(code), reason))
}

// invitesResend reports whether an error is a refusal on which some library sends a pipeline again.
func invitesResend(c call, reply []byte) bool {
	switch {
	case c.is("auth", "hello") && isErrorOf(reply, "WRONGPASS "): // One Redis says the same.
		return false
	case c.spec == nil || c.spec.RunsScript():
		return isErrorOf(reply, refusalsOfScripts...)
	}
	return isErrorOf(reply, resentAtFront...) || isErrorOf(reply, resentAnywhere...)
}

// headWrites reports whether the first command writes, or ends a transaction that does.
func (s *Session) headWrites() bool {
	k := s.in.calls()[0].kind
	if s.state.txn.open {
		return k == kindExec && s.state.txn.holds.writes
	}
	return k.writes()
}

// laterWriteMayRun reports whether a write behind the first command has run, or still may.
func (s *Session) laterWriteMayRun() bool {
	if s.in.bytes.Len() > s.in.scanned { // The pipeline goes on beyond the commands that have been classified.
		return true
	}
	// During a round trip or a fan-out, later commands may be at a node already.
	refusesRest := s.phase < inFlight && (!s.pipeline.refuseUntil.IsZero() || s.end.diverged)
	if refusesRest {
		return false
	}
	head := s.in.calls()[0]
	queuedWrite := head.kind != kindExec && s.state.txn.holds.writes
	return queuedWrite || s.in.writesBehindHead()
}
