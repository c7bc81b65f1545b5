package health

import (
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

// answerOf returns the response of a member, or nil if there is none.
func answerOf(id string, answers []*api.NodeStatus) *api.NodeStatus {
	for _, a := range answers {
		if a != nil && a.ID == id {
			return a
		}
	}
	return nil
}

// evaluateProgress completes a member's row with what takes more than its own response a. leader may be nil.
func (c *Collector) evaluateProgress(m *api.MemberStatus, a, leader *api.NodeStatus) {
	m.NeedsSnapshot = leader != nil && api.NeedsSnapshot(a.LastIndex, leader)
	// A member that does not judge itself may be receiving a snapshot, so it is not called stuck while it needs one.
	// A removed member has nothing more to apply, and a member that awaits a voter names that cause itself.
	if !a.TellsStuck && m.Lag > 0 && !m.NeedsSnapshot && a.State != nodestate.Removed && a.Awaits == "" {
		// This node may have watched it only for a moment, as after a restart, so the member's own count is taken too.
		still := time.Duration(a.StillMillis) * time.Millisecond
		if d := max(still, c.Progress.PeerStall(m.ID, m.AppliedIndex)); d >= api.StuckAfter {
			m.Stuck = &api.Stuck{Millis: d.Milliseconds(), Cause: causeOf(a)}
		}
	}
	// The tools of older builds know neither of the two, but wait for a member that is loading.
	m.Loading = m.Loading || m.Stuck != nil || m.NeedsSnapshot
}

// causeOf returns why a node that does not judge itself is stuck, as far as its status shows that.
func causeOf(a *api.NodeStatus) string {
	switch {
	case a.Parked != nil:
		return api.CauseParked
	case refusesEntries(a):
		return api.CauseDiskFull
	}
	return "it does not tell why; see its log, the leader's, and the network between them"
}

// refusesEntries asks for DiskLow too, because the oldest builds never set TakesEntries.
func refusesEntries(a *api.NodeStatus) bool { return a.DiskLow && !a.TakesEntries }

// keepsUp reports whether a voter that answers would store the next write, and so could stand in for one that fails.
func keepsUp(m *api.MemberStatus, a *api.NodeStatus) bool {
	return m.Stuck == nil && !m.NeedsSnapshot && !refusesEntries(a)
}
