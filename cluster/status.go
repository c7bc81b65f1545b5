package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/status/health"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

const (
	// SingleNodeWarning is the warning for a cluster of one node.
	SingleNodeWarning = health.SingleNodeWarning
	// TwoVotersWarning is the warning for a cluster of two voters.
	TwoVotersWarning = health.TwoVotersWarning
)

type (
	// Endpoints has the ports of a node that the log does not record.
	Endpoints = api.Endpoints
	// Setting is a node's value of a setting that acts on the whole cluster while the node leads.
	Setting = api.Setting
	// SettingDifference is such a setting in which the members differ.
	SettingDifference = api.SettingDifference
	// SettingValue is one of its values, with the nodes that have it.
	SettingValue = api.SettingValue
)

// Status returns this node's status.
func (n *Node) Status() NodeStatus {
	now := n.cfg.Clock.Now()
	_, leaderID := n.view.LeaderWithID()
	st := NodeStatus{
		ID: n.cfg.NodeID, RaftAddr: n.Self().RaftAddr, RespAddr: n.Self().RespAddr, TLSPort: n.Self().TLSPort,
		Version: n.cfg.Version, Level: uint32(n.cfg.Level),
		State: n.State(), Term: n.raft.CurrentTerm(), LeaderID: string(leaderID),
		CommitIndex: n.commitIndex(), AppliedIndex: n.machine.Index(), LastIndex: n.raft.LastIndex(),
		UptimeSeconds: int64(now.Sub(n.started) / time.Second), ClusterID: n.cfg.Storage.ClusterID(),
		ClockMillis: now.UnixMilli(), LogTimeAheadMillis: n.LogTimeAhead().Milliseconds(), LastContactMillis: -1,
		StartedMillis: n.started.UnixMilli(), ClockJumped: n.clock.Jumped(),
	}
	st.DiskFreeBytes, st.DiskLow = n.DiskSpace()
	guard := n.rollback.Load().Guard()
	st.OldCopy, st.Awaits, st.Rollback = guard.Behind(), guard.Awaits(), guard.Notice()
	st.Parked, st.Stopping = n.applier.guard.Parked(), n.health.Stopping()
	st.Forked = n.rollback.Load().ForkedMembers()
	st.Conflicts = n.currentConflicts(st.Forked)
	if kept := n.cfg.Directory.Kept; kept != nil {
		st.Kept = kept()
	}
	if misplaced := n.cfg.Directory.Misplaced; misplaced != nil {
		if why := misplaced(); why != nil {
			st.Misplaced = why.Error()
		}
	}
	if loading := n.cfg.Directory.Loading; loading != nil {
		st.Loading = st.State == nodestate.Follower && loading()
	}
	if err := n.Failed(); err != nil {
		st.Failure = err.Error()
	}
	if st.Awaits == "" { // A node that awaits a voter is not stuck, and Awaits names the cause.
		st.Stuck = n.stuck()
	}
	st.TellsStuck = st.Stuck != nil || n.health.Progress.Informed()
	if !st.TellsStuck {
		st.StillMillis = n.health.Progress.StillFor().Milliseconds()
	}
	st.Witness = n.cfg.Witness
	if v := n.checker.Outvoted(); v != nil {
		st.Outvoted = v.Error()
	}
	// No node or tool calls a member healthy that is loading, so a node that is stuck or outvoted says that too.
	st.Loading = st.Loading || st.Stuck != nil || st.Outvoted != "" || n.health.Progress.Receiving()
	if indexing := n.cfg.Directory.Indexing; indexing != nil {
		st.Indexing = indexing()
	}
	st.Damaged, st.DamageFound = n.scrubber.Status()
	st.Archive = n.ArchiveStatus()
	latency := n.slowDisk.Report()
	st.DiskSlow, st.DiskStallMillis = latency.Slow, latency.Longest.Milliseconds()
	st.TakesEntries = !n.disk.Critical()
	st.LogSync = n.cfg.Storage.LogSync()
	if n.cfg.PeerTraffic != nil {
		st.PeerTraffic = n.cfg.PeerTraffic()
	}
	if n.cfg.Certificates != nil {
		st.Certificates = n.cfg.Certificates()
	}
	if n.cfg.IgnoredSettings != nil {
		st.IgnoredSettings = n.cfg.IgnoredSettings()
	}
	st.SnapshotIndex, st.Diverged = n.snapshotIndex(), n.CheckResult().Diverged
	if first, err := n.cfg.Storage.Log().FirstIndex(); err == nil {
		st.FirstIndex = first
	}
	switch last := n.raft.LastContact(); {
	case n.raft.State() == raft.Leader:
		st.LastContactMillis = 0
	case !last.IsZero():
		st.LastContactMillis = time.Since(last).Milliseconds()
	}
	return st
}

// SetStopping publishes in the status how far the node is from stopping. One that is leaving is given no leadership.
func (n *Node) SetStopping(stage StopStage) { n.health.SetStopping(stage) }

// snapshotIndex returns the index of the newest snapshot, or 0.
func (n *Node) snapshotIndex() uint64 { return n.compactor.Index() }

// State returns this node's role in one word. It never blocks, so health checks work while a long command is applied.
func (n *Node) State() string {
	switch explained, _ := n.cfg.Directory.explain(); {
	case n.Removed():
		return nodestate.Removed
	case n.failed.Load() != nil:
		return nodestate.Failed
	case explained != "":
		return explained
	case len(n.view.Servers()) == 0, !n.roster.Admitted() && !n.cfg.Book.WasMember():
		return nodestate.Joining
	}
	switch n.raft.State() {
	case raft.Leader:
		if n.Leading() {
			return nodestate.Leader
		}
		return nodestate.Candidate // elected, but it does not serve before its term's first entry is applied
	case raft.Candidate:
		return nodestate.Candidate
	case raft.Shutdown:
		return nodestate.Shutdown
	}
	return nodestate.Follower
}

// ClusterStatus collects the status of every member. Those that do not respond in time are shown as unreachable, with
// their last known progress.
func (n *Node) ClusterStatus(ctx context.Context) ClusterStatus { return n.health.Collect(ctx, false) }

// ClusterDetail collects the status and the dashboard data of every member.
func (n *Node) ClusterDetail(ctx context.Context) ClusterStatus { return n.health.Collect(ctx, true) }

// Leader returns the leader's ID and client address. They are empty if unknown.
func (n *Node) Leader() (id, respAddr string) {
	_, lid := n.view.LeaderWithID()
	if lid == "" {
		return "", ""
	}
	m, _ := n.machine.Member(string(lid))
	return string(lid), m.RespAddr
}

// ID returns the node's id.
func (n *Node) ID() string { return n.cfg.NodeID }

// NodeIDAt finds the member whose RESP address is given.
func (n *Node) NodeIDAt(respAddr string) (string, bool) {
	for _, m := range n.machine.Cluster().Members {
		if m.RespAddr == respAddr {
			return m.ID, true
		}
	}
	return "", false
}

// LinkUp reports whether a follower has a leader, and the time since their last contact.
func (n *Node) LinkUp() (up bool, ago time.Duration) {
	if n.Leading() {
		return true, 0
	}
	last := n.raft.LastContact()
	if last.IsZero() {
		return false, n.cfg.Clock.Now().Sub(n.started)
	}
	ago = time.Since(last)
	_, id := n.view.LeaderWithID()
	return id != "" && !n.Removed(), ago
}

// Suffrage counts the members that vote and those that do not.
func (n *Node) Suffrage() (voters, nonVoters int) {
	servers := n.view.Servers()
	voters = api.CountVoters(servers)
	return voters, len(servers) - voters
}

// Voters maps each member of the latest configuration to whether it votes.
func (n *Node) Voters() map[string]bool {
	out := make(map[string]bool)
	for _, s := range n.view.Servers() {
		out[string(s.ID)] = s.Suffrage == raft.Voter
	}
	return out
}
