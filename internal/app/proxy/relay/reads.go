package relay

import (
	"slices"
	"strconv"
)

// Before a leader answers a read, it must check with a majority of the voters that it still leads. That costs a second
// trip over the network. For a round trip that has only reads, the proxy can save that time by asking the voters
// itself, while the reads travel to the leader (docs/adr/0085). One such poll of the voters is called a round, and its
// result is the verdict. The Session looks at none of the leader's replies until it has the verdict.

// Voters confirm that the connected node still leads.
type Voters interface {
	// AskVoters makes the Session take part in a round that is sent to the voters after this call. It returns a digest of
	// what the round checks, which is the leader's term and its voters (link.ReadQuorum). It returns 0 if no round is
	// possible, and the node must then confirm the reads itself.
	AskVoters() (digest uint64)
	// Verdict returns the state of the round that AskVoters has last joined. If the result is Pending, the Session's
	// Tick is called when the round has ended.
	Verdict() Verdict
}

// Verdict is the state of a round.
type Verdict uint8

// A round is Pending until a majority has Confirmed the leader. If that fails or takes too long, the round is
// Unconfirmed.
const (
	Pending Verdict = iota
	Confirmed
	Unconfirmed
)

// heldBytesMax is how many bytes of replies may wait for a verdict before the proxy stops reading from the node.
const heldBytesMax = 256 << 10

// HoldsReplies reports whether the caller should stop reading from the node for now, because many replies are already
// waiting for the voters' verdict.
func (s *Session) HoldsReplies() bool {
	return s.trip.awaitsVoters && s.node.partial.Len() >= heldBytesMax
}

// askVoters is called just before a round trip without writes is sent. It decides whether the proxy, instead of the
// node, checks with the voters that the node still leads. If so, askVoters joins a round, which is one poll of the
// voters. It also sends REDOUBT LINK READ, which tells the node to skip its own check for these reads.
func (s *Session) askVoters() {
	if s.wait.resent || !s.state.readsPlainly() || slices.ContainsFunc(s.in.calls()[:s.trip.calls], s.needsLeader) {
		return
	}
	digest := s.ports.AskVoters()
	if digest == 0 {
		s.shared.Counters.ReadsUnasked.Add(int64(s.trip.calls))
		return
	}
	var digits [20]byte
	b := append(s.node.scratch[:0], "*5\r\n$7\r\nREDOUBT\r\n$4\r\nLINK\r\n$4\r\nREAD\r\n"...)
	b = appendBulk(b, strconv.AppendUint(digits[:0], digest, 10))
	b = appendBulk(b, strconv.AppendInt(digits[:0], int64(s.trip.calls), 10))
	s.ports.ToNode(b)
	// The reply to LINK READ does not matter. A node that refuses the command confirms the reads itself.
	s.node.unwanted++
	s.trip.awaitsVoters = true
}

// needsLeader reports whether, for this command, the leader itself must check with the voters that it still leads. If
// needsLeader returns false, the proxy may make that check instead.
//
// When the proxy's check fails, the node has run the commands already, and the Session sends them again. So the proxy
// checks only for commands that can run twice without any effect. Those are reads of named keys, and whole transactions
// of such reads. A transaction after WATCH does not qualify: the first run would end the watch, and the second run
// would be unwatched.
func (s *Session) needsLeader(c call) bool {
	if c.kind == kindMulti || c.kind == kindExec {
		return !s.trip.execs || s.state.watching
	}
	return c.kind != kindRead || !c.spec.NamesAllKeys()
}

// readsPlainly reports whether the connection's state allows the proxy to confirm reads: no transaction is open, the
// application is no listener, and it has not chosen a level with REDOUBT CONSISTENCY.
func (st *state) readsPlainly() bool {
	choseLevel := slices.ContainsFunc(st.settings, func(s setting) bool { return s.name == "redoubt|consistency" })
	return !st.txn.open && !st.pinned() && !choseLevel
}

// takeVerdict returns false while the voters' verdict is pending, and true once the node's replies can be handled. If
// the voters have not confirmed the leader, all replies of the round trip are marked to be dropped. The commands are
// then sent again, and this time the node confirms them itself.
func (s *Session) takeVerdict() bool {
	switch s.ports.Verdict() {
	case Pending:
		return false
	case Confirmed:
		s.shared.Counters.ReadsConfirmed.Add(int64(s.trip.calls))
		s.trip.awaitsVoters = false
	case Unconfirmed:
		s.shared.Counters.ReadsRepeated.Add(int64(s.trip.calls))
		s.node.unwanted += s.trip.calls
		s.wait.resent = true
		s.endRoundTrip()
	}
	return true
}
