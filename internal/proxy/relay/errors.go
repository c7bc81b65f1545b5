package relay

import (
	"bytes"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// outageCodes begin the errors that another attempt, or another node, may not give.
var outageCodes = []string{"UNKNOWN ", "CLUSTERDOWN ", "TRYAGAIN ", "LOADING "}

// Lasting reports whether an error rejects a login or a command as such, so that another attempt would get it too.
func Lasting(text string) bool {
	reply := errorReply(text)
	return isErrorOf(reply, "WRONGPASS ", "NOAUTH ", "NOPERM ", "ERR ") && !isErrorOf(reply, errMaxClients, errDeadly)
}

// unseal returns a reply without the node's seal, and whether it had it.
func (n *node) unseal(reply []byte) (plain []byte, sealed bool) {
	if n.seal == nil || !isError(reply) || !bytes.HasSuffix(reply, n.seal) {
		return reply, false
	}
	return errorReply(string(reply[1 : len(reply)-len(n.seal)])), true
}

// isOutage reports whether a node's own error calls for another attempt. A leader whose disk is full hands over if
// the others have room, so only the leader's word counts for that.
func (s *Session) isOutage(reply []byte) bool {
	if isErrorOf(reply, "MISCONF ") {
		return !s.ports.Led() || s.ports.Misplaced(AtLeader)
	}
	return isErrorOf(reply, outageCodes...) || isErrorOf(reply, "EXECABORT Transaction discarded because of: CLUSTERDOWN ")
}

// takeError handles an error in reply to the first command of the round trip.
func (s *Session) takeError(now time.Time, reply []byte) {
	reply, sealed := s.node.unseal(reply)
	head := s.in.calls()[0]
	mayBeScript := head.spec == nil || head.spec.RunsScript()
	f := &s.trip
	switch {
	case sealed && isErrorText(reply, link.ErrElsewhere):
		s.takeElsewhere(now, reply)
	case mayBeScript && !sealed && s.node.seal != nil:
		s.answer(reply)
	case f.risk == numbered && (isErrorText(reply, link.ErrSkipped) || isErrorText(reply, link.ErrNoLink)):
		s.cutShort(reply)
	case !s.isOutage(reply), f.risk == nodeBound, f.risk == unprotected && !s.headBlocks():
		s.answer(reply)
	case !sealed:
		s.fail(now, Abandoned, reply)
	default:
		if !isErrorOf(reply, "UNKNOWN ") { // It has taken no position, so no write behind it can run either.
			f.risk = harmless
			f.batchCalls = 0
		}
		s.wait.refusedAfter = now.Sub(f.sent)
		s.ports.Blame()
		s.fail(now, Abandoned, nil)
	}
}
