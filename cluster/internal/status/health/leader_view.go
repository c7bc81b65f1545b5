package health

import (
	"context"
	"encoding/json"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/transport"
)

// A node knows the members from its own log. While it catches up, it hears of today's leader, but has the members of
// the day that it has come to. A status that mixed the two would describe a cluster that has never existed, so such a
// node passes on the leader's.

// catchesUp reports whether a node's list of members may be long out of date.
func catchesUp(own api.NodeStatus) bool { return own.Loading || own.State == nodestate.Joining }

// leaderView returns the status as the leader has it. ok is false if no leader tells it,
// or if the leader does not reach this node, which then knows more about itself.
func (c *Collector) leaderView(ctx context.Context, detail bool) (st api.ClusterStatus, ok bool) {
	leader, known := c.cfg.RPC.Leader()
	if !known {
		return st, false
	}
	// The leader itself waits for one StatusTimeout if a member is down.
	ctx, cancel := context.WithTimeout(ctx, 2*api.StatusTimeout(c.cfg.Profile))
	defer cancel()
	if err := c.cfg.RPC.CallJSON(ctx, leader, peerrpc.MethodClusterStatus, detail, &st); err != nil {
		return st, false
	}
	self, member := st.Member(c.cfg.ID)
	_, led := st.Leader()
	st.NodeID = c.cfg.ID
	return st, led && member && self.State != api.StateUnreachable
}

// HandleClusterStatus serves peerrpc.MethodClusterStatus.
func (c *Collector) HandleClusterStatus(_ transport.Identity, req []byte) ([]byte, error) {
	detail := string(req) == "true"
	return json.Marshal(c.ownView(context.Background(), c.host.LocalStatus(detail), detail))
}

// outdated reports whether the asked node is behind a leader that serves. Such a leader has a majority, even if that
// is not to be found among the members that the node knows.
func outdated(out *api.ClusterStatus) bool {
	self, _ := out.Member(out.NodeID)
	_, led := out.Leader()
	behind := self.Loading || self.State == nodestate.Joining
	return led && behind && self.Lag > 0
}

// ledBySilentVoters reports whether voters that did not answer may be upholding a leader. Raft has connections of its
// own, and a leader resigns once it has heard from no majority for the length of its lease.
func (c *Collector) ledBySilentVoters(out *api.ClusterStatus) bool {
	possible := 0
	for _, m := range out.Members {
		if m.CanVote() || m.Voter && m.State == api.StateUnreachable {
			possible++
		}
	}
	own := c.host.LocalStatus(false) // The lease may have ended during the wait for the answers.
	inContact := own.LastContactMillis >= 0 && own.LastContactMillis < c.cfg.Profile.LeaderLease.Milliseconds()
	return possible >= out.Quorum && own.LeaderID != "" && own.LeaderID == out.LeaderID && inContact
}
