package relay

import "slices"

// A Session usually passes on only whole replies, because another node can then repeat a reply that a lost node has
// only begun. But a reply that does not fit into the proxy's memory could never be delivered in that way. So a reply
// of Shared.WholeReplyBytesMax or more is passed on as it arrives, and the node is read only as fast as the application
// reads. If the node is lost in the middle of such a reply, the Session must close.

// roomFactorMax limits the memory of an incomplete reply to a multiple of what has arrived.
const roomFactorMax = 16

// replyRoom returns the size of a buffer for the incomplete reply b, if that ends in a string whose length is known.
// Otherwise it returns 0. A buffer that grew with the input would be copied several times, and end up too large.
func (s *Session) replyRoom(b []byte) int {
	size := s.node.scanner.KnownSize(b)
	if limit := s.shared.WholeReplyBytesMax; s.node.passingOn || limit > 0 && size >= limit {
		return 0
	}
	return min(size, roomFactorMax*len(b))
}

// passOn takes the incomplete reply b. It gives the application as much of b as it may, and returns the rest.
func (s *Session) passOn(b []byte) (rest []byte) {
	if !s.node.passingOn && !s.mayPassOn(b) {
		return b
	}
	s.node.passingOn = true
	size := s.node.scanner.Release(b)
	s.toClient(b[:size])
	return b[size:]
}

// mayPassOn reports whether b is large, answers the head command, and nothing else needs to see it whole or could come
// in between.
func (s *Session) mayPassOn(b []byte) bool {
	limit := s.shared.WholeReplyBytesMax
	if limit == 0 || len(b) < limit || s.owner != nil || s.phase != inFlight || s.node.unwanted+len(s.node.questions) > 0 {
		return false
	}
	listens := s.Listens() || slices.ContainsFunc(s.helpers, (*Session).Listens)
	k := s.in.calls()[0].kind
	return !listens && !isError(b) && (k < kindMulti || k.blocks() || k == kindExec && len(s.state.txn.settings) == 0)
}

// endPassingOn takes the last bytes of that reply.
func (s *Session) endPassingOn(last []byte) {
	s.toClient(last)
	s.answer(okReply) // It stands for the reply, which deliver does not send.
	s.node.passingOn = false
}
