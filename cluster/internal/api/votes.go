package api

import "github.com/redoubtdb/redoubt/internal/base/contract/nodestate"

// CanVote reports whether the member counts toward a majority at the moment. The status, "redoubt cluster recover" and
// whatever else asks if a majority is left all count by it, so that they cannot contradict each other. A new reason why
// a member that answers does not help belongs here.
func (m MemberStatus) CanVote() bool {
	runs := m.State != StateUnreachable && m.State != nodestate.Failed
	// An old copy may have forgotten a vote or an acknowledgement, so it gives neither until it has caught up. A
	// node that awaits a voter cannot rule out that it is one.
	remembers := m.OldCopy == "" && m.Awaits == ""
	return m.Voter && runs && remembers
}
