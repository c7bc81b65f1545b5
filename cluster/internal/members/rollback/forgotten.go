package rollback

import "github.com/redoubtdb/redoubt/transport"

// A sole voter asks nobody when it starts, so it leads on an old copy until a member that joined later reports to it.
//
// That the member is unknown proves nothing: a deposed leader may have begun its join, or its removal may be half done.
// The proof is that it has committed an entry that the leader lacks, because a leader has all committed entries (Raft
// thesis, section 3.6).

// ForgottenMember is a node that has given that proof.
type ForgottenMember struct {
	ClusterID string `json:"cluster_id"`
	NodeID    string `json:"node_id"`
	Instance  string `json:"instance"`
}

// checkForgotten keeps the proof if a peer's report has it. What follows from the proof is for the node's owner to
// decide, which is told at once, so that the node acknowledges no further write.
func (r *Monitor) checkForgotten(peer transport.Identity, theirs Report) {
	m := ForgottenMember{peer.ClusterID, peer.NodeID, peer.Instance}
	// Without syncs a power cut shortens the log, which the operator has accepted.
	if !r.cfg.SyncsLog() || !r.host.LeadsAloneWithout(m) {
		return
	}
	// The log is read second, because it need not have been complete before the node led.
	if theirs.Committed.Index <= r.cfg.Raft.LastIndex() && !r.contradicts(theirs) {
		return
	}
	r.guard.setForgotten(m)
	r.save(true) // A node that has been stopped saves nothing, so the proof is shown only afterwards.
	r.forgotten.Store(&m)
	r.host.ReviewDirectory()
}

// Forgotten returns the id of the member that has given the proof, to this process or an earlier one, or "". The proof
// holds while the node leads alone. It ends with a recovery, which changes the cluster's id.
func (r *Monitor) Forgotten() string {
	if m := r.forgotten.Load(); r.host.LeadsAloneWithout(*m) {
		return m.NodeID
	}
	return ""
}

func (g *Guard) setForgotten(m ForgottenMember) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Forgotten = m
}
