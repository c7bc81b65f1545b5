package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// Replica is what the leader knows of a follower.
type Replica struct {
	ID, RespAddr, RaftAddr string
	Voter, Witness         bool
	Online                 bool
	Applied                uint64
	// Lag is how long ago the follower answered last.
	Lag time.Duration
	// TLSPort is that of fsm.Member.
	TLSPort int
}

// ProbeReplicas probes the other members in the background, so that Replicas is current on a follower.
func (n *Node) ProbeReplicas() { n.refreshProbes(n.configuration().Servers) }

// Replicas lists every member but this node. Offsets and lags are known on the leader, and elsewhere after
// ProbeReplicas.
func (n *Node) Replicas() []Replica {
	now := n.cfg.Clock.Now()
	var out []Replica
	for s := range n.others(n.configuration().Servers) {
		id := string(s.ID)
		r := Replica{ID: id, Voter: s.Suffrage == raft.Voter, Online: n.alive(id)}
		if m, ok := n.machine.Member(id); ok {
			r.RespAddr, r.RaftAddr, r.Witness, r.TLSPort = m.RespAddr, m.RaftAddr, m.Witness, m.TLSPort
		}
		if seen, ok := n.peers.get(id); ok {
			r.Applied, r.Lag = seen.applied, now.Sub(seen.at)
		}
		out = append(out, r)
	}
	return out
}

// CountReplicas returns how many followers certainly have the entry at index, which this node must have applied.
func (n *Node) CountReplicas(index uint64) int {
	// The entry is committed, so a quorum that includes this node has it.
	voters := countVoters(n.configuration().Servers)
	if n.logs.ConfigurationIndex() > n.raft.CommitIndex() {
		voters-- // a node that is being added may not have counted when the entry was committed
	}
	sure, count := voters/2, 0
	for _, r := range n.Replicas() {
		if r.Applied >= index {
			count++
		}
	}
	return max(sure, count)
}

// WaitReplicas waits until want followers have the entry at index, or until ctx ends, and returns how many have it. For
// index 0 it counts the followers that respond.
func (n *Node) WaitReplicas(ctx context.Context, index uint64, want int) int {
	if index == 0 {
		return n.waitReachable(ctx, want)
	}
	period := max(n.cfg.Profile.Commit, time.Millisecond)
	for {
		got := n.CountReplicas(index)
		if got >= want {
			return got
		}
		now, last := n.cfg.Clock.Now().UnixNano(), n.lastWaitProbe.Load()
		if now-last > int64(period/2) && n.lastWaitProbe.CompareAndSwap(last, now) { // waiters share one probe
			n.probePeers(n.configuration().Servers)
		}
		if !n.sleep(ctx, period) {
			return n.CountReplicas(index)
		}
	}
}

// waitReachable waits until want followers respond, or until ctx ends. Witnesses do not count as Redis replicas.
func (n *Node) waitReachable(ctx context.Context, want int) int {
	for last := 0; ; {
		began, got := n.cfg.Clock.Now(), 0
		n.probeAllWithin(ctx, statusTimeout)
		for _, r := range n.Replicas() {
			if seen, ok := n.peers.get(r.ID); ok && !r.Witness && !seen.at.Before(began) {
				got++
			}
		}
		if ctx.Err() != nil {
			return max(last, got) // the last round may have been cut short
		}
		if last = got; got >= want || !n.sleep(ctx, cronPeriod) {
			return got
		}
	}
}
