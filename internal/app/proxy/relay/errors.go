package relay

import (
	"bytes"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// outageCodes are the codes of the errors that report a passing problem. The same command may succeed later, or at
// another node.
var outageCodes = []string{"UNKNOWN ", "CLUSTERDOWN ", "TRYAGAIN ", "LOADING "}

// Lasting reports whether an error says that the login or the command itself is wrong, so that trying again would bring
// the same error. The code ERR usually means that, but two errors with that code do not count. One says that the node
// has too many clients. The other is errDeadly, with which the proxy refuses a command because two nodes have died
// while they had it.
func Lasting(text string) bool {
	reply := errorReply(text)
	return isErrorOf(reply, "WRONGPASS ", "NOAUTH ", "NOPERM ", "ERR ") && !isErrorOf(reply, errMaxClients, errDeadly)
}

// unseal removes the node's seal from the end of an error. sealed reports whether the reply had the seal.
func (n *node) unseal(reply []byte) (plain []byte, sealed bool) {
	if n.seal == nil || !isError(reply) || !bytes.HasSuffix(reply, n.seal) {
		return reply, false
	}
	return errorReply(string(reply[1 : len(reply)-len(n.seal)])), true
}

// isOutage reports whether an error of the node means that the command should be tried again on a new connection.
//
// MISCONF, which reports a full disk, is a special case. A leader with a full disk hands the lead to a node that has
// room, if there is any. So if another node leads by now, or no leader is known, MISCONF counts as an outage, and the
// command is worth trying again. If the node that sent MISCONF still leads, the error is no outage.
func (s *Session) isOutage(reply []byte) bool {
	if isErrorOf(reply, "MISCONF ") {
		return !s.ports.Led() || s.ports.Misplaced(AtLeader)
	}
	return isErrorOf(reply, outageCodes...) || isErrorOf(reply, "EXECABORT Transaction discarded because of: CLUSTERDOWN ")
}

// takeError handles an error with which the node has answered the head command. Depending on the error, the application
// gets it, or the command is tried again.
func (s *Session) takeError(now time.Time, reply []byte) {
	reply, sealed := s.node.unseal(reply)
	head := s.in.calls()[0]
	mayBeScript := head.spec == nil || head.spec.RunsScript()
	f := &s.trip
	switch {
	case sealed && isErrorText(reply, link.ErrElsewhere):
		s.takeElsewhere(now, reply)
	case mayBeScript && !sealed:
		s.answer(reply)
	case f.risk == numbered && (isErrorText(reply, link.ErrSkipped) || isErrorText(reply, link.ErrNoLink)):
		s.cutShort(reply)
	case !s.isOutage(reply), f.risk == nodeBound, f.risk == unprotected && !s.headBlocks():
		s.answer(reply)
	case !sealed:
		s.fail(now, Abandoned, reply)
	default:
		if !isErrorOf(reply, "UNKNOWN ") {
			// The node has refused the command, so the command has not run. A unit runs only after all earlier units of
			// its batch, so no later write can run either, and there is nothing to settle.
			f.risk = harmless
			f.batchCalls = 0
		}
		s.wait.refusedAfter = now.Sub(f.sent)
		s.ports.Blame()
		s.fail(now, Abandoned, nil)
	}
}
