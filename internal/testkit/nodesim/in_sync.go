package nodesim

import (
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// watchLink does what an operator does after each start of a machine: it waits until INFO says that the link to the
// master is up. The node must then have applied every write that was acknowledged before that start.
func (w *world) watchLink(m *machine) {
	const period = 250 * time.Millisecond
	var verified *cluster.Node
	for tick.Wait(w.ctx, period) {
		if n := w.nodeOf(m); n != nil && n != verified && !n.Leading() && w.checkLinkClaim(m, n) {
			verified = n
		}
	}
}

// checkLinkClaim reports whether the node says that its link is up, and verifies that.
func (w *world) checkLinkClaim(m *machine, n *cluster.Node) (claimed bool) {
	awaitedVote := awaitsVote(n) // An operator may promote or demote it while it answers.
	fields, err := w.admin(m).Info(w.ctx, m.respAddr(), "replication")
	if err != nil || fields["master_link_status"] != "up" {
		return false
	}
	offset, _ := strconv.ParseUint(fields["slave_repl_offset"], 10, 64)
	clusterID := n.Machine().Cluster().ID
	awaitedVote = awaitedVote && awaitsVote(n)
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.nodeLocked() != n { // Another process may have answered.
		return false
	}
	if awaitedVote {
		w.violatef("false sync: %s says that its link is up, but has yet to get its vote", m)
	}
	owed := w.lastWriteBeforeLocked(m.shard, m.process.started)
	if owed != nil && owed.clusterID == clusterID && offset <= owed.index {
		w.violatef("false sync: %s says that its link is up at entry %d, but a write after entry %d preceded its start",
			m, offset, owed.index)
	}
	return true
}

// lastWriteBeforeLocked returns the last write that a shard's leader acknowledged before a moment. It returns nil if
// there is none, or if its loss would be excused.
func (w *world) lastWriteBeforeLocked(s *shard, moment time.Time) *write {
	for _, wr := range slices.Backward(w.ledger.acked) {
		if s.excuse != nil || wr.at.Before(s.excusedUntil) {
			return nil
		}
		if wr.machine.shard == s && !wr.forwarded && wr.at.Before(moment) {
			return wr
		}
	}
	return nil
}

func awaitsVote(n *cluster.Node) bool {
	votes, member := n.Voters()[n.ID()]
	own, _ := n.Machine().Member(n.ID())
	return member && !votes && !own.Standby
}
