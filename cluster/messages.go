package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/audience"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// Lagging returns why subscribers and caches cannot rely on this node to apply what the cluster commits, or "". It
// never blocks.
func (n *Node) Lagging() string {
	switch progress := n.health.Progress; {
	case n.Failed() != nil:
		return "it has failed"
	case n.Removed():
		return "it was removed from its cluster"
	case n.isOutvoted():
		return "its data differ from those of a majority"
	case progress.Receiving():
		return "it gets a snapshot"
	case n.StuckFor() >= StuckAfter:
		return "it is stuck"
	case progress.CutOffFor() >= StuckAfter:
		return "it reaches neither a leader nor a majority"
	}
	return ""
}

// ApplyMail logs, on the leader, the body of an EntryMail that another shard has sent.
func (n *Node) ApplyMail(body []byte) (command.Outcome, error) {
	if _, err := fsm.EachMail(body, func(_, _ []byte) {}); err != nil { // never log an entry that cannot be applied
		return command.Refused, err
	}
	if err := n.disk.AwaitCredit(len(body)); err != nil {
		return command.Refused, err
	}
	if !n.Leading() {
		return command.Refused, command.ErrNotLeader
	}
	if err := n.applyRaw(fsm.EntryMail, body, n.LogTime()); err != nil {
		return api.OutcomeOf(err)
	}
	return command.Applied, nil
}

// unloggedBytesMax is the most that bypasses the log at once. Larger messages need the memory budget of an entry.
const unloggedBytesMax = 256 << 10

// publishUnlogged completes an entry without the log if it holds only messages for which no other node has a listener
// (docs/adr/0018). It reports whether it did.
func (pr *proposer) publishUnlogged(entry *inflightEntry) bool {
	if !entry.onlyMessages {
		return false
	}
	n, l := pr.n, pr.n.serving.Load()
	if l == nil || entry.fromFollower || n.cfg.HasSubscribers == nil ||
		n.machine.Propagates() || n.machine.Slots() != nil || !pr.audience.Due() || n.mustLogMessages() {
		return false
	}
	visible := n.VisibleIndex()
	var members []transport.Target
	for s := range api.Others(n.view.Servers(), n.cfg.NodeID) {
		if seen, _ := n.probes.Get(string(s.ID)); seen.RoundTrip() >= audience.Patience {
			return false // A far site must not hold up the proposer.
		}
		members = append(members, n.rpc.Target(s))
	}
	// A subscriber must be able to read what the publisher wrote before, perhaps through another node.
	if !pr.audience.Empty(n.cfg.Peers, members, l.term, n.cfg.Clock.Now().Add(peerrpc.Timeout)) ||
		n.raft.CurrentTerm() != l.term || n.applier.index() < visible {
		return false
	}
	var claimed *inflightEntry
	index, ok := n.machine.Publish(func() []*command.Proposal {
		if claimed = pr.claim(entry.serial); claimed == nil { // It has timed out.
			return nil
		}
		return claimed.proposals
	})
	if claimed != nil {
		pr.finish(claimed, command.Applied, index, nil)
	}
	return ok
}

// mustLogMessages reports whether a proxy's subscriber may ask another node for the messages that are published now
// (docs/adr/0097).
func (n *Node) mustLogMessages() bool {
	return n.cfg.HasProxySubscribers != nil && (n.applier.messages.Review(n.view.Servers()) || n.cfg.HasProxySubscribers())
}

// holdMessagesAfterRestart must be called before Raft starts. A new cluster's log has only its first configuration
// then.
func (n *Node) holdMessagesAfterRestart() {
	last, logErr := n.cfg.Storage.Log().LastIndex()
	snapshots, listErr := n.cfg.Storage.Snapshots().List()
	if last > 1 || len(snapshots) > 0 || logErr != nil || listErr != nil {
		n.applier.messages.Begin()
	}
}

// handleAudience runs on the transport's goroutine.
func (n *Node) handleAudience(peer transport.Identity, _, dst []byte) ([]byte, error) {
	term := n.raft.CurrentTerm()
	listens := n.cfg.HasSubscribers == nil || n.cfg.HasSubscribers() || n.machine.Propagates() || n.mustLogMessages()
	// An old copy has forgotten later terms, so it confirms no leader.
	return audience.AppendAnswer(dst, term, listens || !n.rollback.Load().Guard().MayFollow(peer.NodeID, term)), nil
}
