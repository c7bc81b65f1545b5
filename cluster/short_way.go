package cluster

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/vouch"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// On the short way, a proxy uses the voter in its own zone, which needs one round trip to the leader (docs/adr/0102).

func (n *Node) voucher() *vouch.Voucher { return &n.proposer.inbox.voucher }

// vouchHost adapts a Node to vouch.Host.
type vouchHost struct{ dataHost }

func (h vouchHost) Quorum(term api.Term) ([]raft.Server, int, error) { return h.readIndex.Quorum(term) }
func (h vouchHost) Upgraded() bool                                   { return h.machine.Level() >= release.LevelShortWay }

func (h vouchHost) SenderOf(e *raft.Log) string {
	header, _, err := fsm.DecodeEntry(e.Data)
	if err != nil || header.Origin == h.origin {
		return ""
	}
	return h.NodeOf(header.Origin)
}

func (h vouchHost) SendVouch(follower string, term, index uint64) {
	h.replication.Vouch(follower, term, index)
}

// VisibleIndex returns the highest index that any node can have shown to a client. It is ahead of the commit index
// while a vouched entry awaits its acknowledgement.
func (n *Node) VisibleIndex() uint64 {
	index := n.commitIndex()
	if l := n.serving.Load(); l != nil {
		index = max(index, n.voucher().Index(l.term))
	}
	return index
}

func (m quorumMember) AwaitVouched() {
	if l := m.n.serving.Load(); l != nil {
		_ = m.n.awaitApplied(l, m.n.voucher().Index(l.term)) // After an error the present state must do.
	}
}

// slowSyncMargin is how much more than twice the time of the fastest follower another may take to sync an entry,
// before its clients are better off at the leader.
const slowSyncMargin = 20 * time.Millisecond

func (m quorumMember) ShortWay() *link.ShortWay {
	n, term := m.n, m.n.serving.Load().id()
	peers, _, err := n.readIndex.Quorum(term)
	// The leader chooses what to evict by the reads that it has served itself.
	if err != nil || n.evictor.GoesByUse() {
		return nil
	}
	way := &link.ShortWay{Followers: make(map[string]time.Duration)}
	fastest, latencies := time.Duration(0), make(map[string]time.Duration)
	for _, peer := range peers {
		id := string(peer.ID)
		seen, _ := n.probes.Get(id)
		latency, replicates := n.replication.Latency(id)
		if !n.probes.Alive(id) || !replicates {
			continue
		}
		way.Commit, fastest = leastKnown(way.Commit, seen.RoundTrip()), leastKnown(fastest, latency)
		if seen.Applied+fitLagEntriesMax >= seen.CommitAtSend && n.voucher().Pairs(term, id) {
			way.Followers[id], latencies[id] = seen.RoundTrip(), latency
		}
	}
	for id, latency := range latencies {
		if latency > 2*fastest+way.Followers[id]+slowSyncMargin {
			delete(way.Followers, id)
		}
	}
	if len(way.Followers) == 0 || way.Commit < link.ShortWayGainMin/2 {
		return nil
	}
	return way
}

// leastKnown returns the shorter of two times, where 0 stands for an unknown one.
func leastKnown(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
