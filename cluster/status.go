package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/transport"
)

// NodeStatus is a node's report about itself.
type NodeStatus struct {
	ID            string `json:"id"`
	RaftAddr      string `json:"raft_addr"`
	RespAddr      string `json:"resp_addr"`
	Version       string `json:"version"`
	Level         uint32 `json:"level"` // the highest fsm.Level that the build supports
	State         string `json:"state"` // leader, follower, candidate, removed, failed, joining
	Term          uint64 `json:"term"`
	LeaderID      string `json:"leader_id"`
	CommitIndex   uint64 `json:"commit_index"`
	AppliedIndex  uint64 `json:"applied_index"`
	LastIndex     uint64 `json:"last_index"`
	SnapshotIndex uint64 `json:"snapshot_index"`
	FirstIndex    uint64 `json:"first_index"`
	// LastContactMillis is the time since the leader's last message. It is 0 on the leader, and -1 if there has been
	// none.
	LastContactMillis int64  `json:"last_contact_ms"`
	UptimeSeconds     int64  `json:"uptime_s"`
	ClusterID         string `json:"cluster_id"`
	ClockMillis       int64  `json:"clock_ms"`
	// StartedMillis is when the process started, which reveals a restart. Older nodes omit it.
	StartedMillis int64 `json:"started_ms,omitempty"`
	// LogTimeAheadMillis is how far log time is ahead of the clocks; see Node.LogTimeAhead.
	LogTimeAheadMillis int64 `json:"log_time_ahead_ms"`
	// DiskFreeBytes is the free space on the node's disk. DiskLow is set while it refuses writes for lack of space.
	DiskFreeBytes uint64 `json:"disk_free_bytes"`
	DiskLow       bool   `json:"disk_short"`
	// DiskSlow is set while the disk's writes keep taking long. DiskStallMillis is the longest recent one that did, or 0.
	// Older nodes omit both.
	DiskSlow        bool  `json:"disk_slow,omitempty"`
	DiskStallMillis int64 `json:"disk_stall_ms,omitempty"`
	// TakesEntries is set while the node has enough space to accept a leader's entries. Older nodes omit it.
	TakesEntries bool `json:"takes_entries,omitempty"`
	// LogSync is the fsync policy: "always", "everysec", "no", or "memory" if the directory is not on a disk. Older
	// nodes omit it.
	LogSync string `json:"log_sync,omitempty"`
	// Diverged lists the members whose data differed from this node's at the last consistency check.
	Diverged []string `json:"differs,omitempty"`
	// OldCopy is the evidence that the node runs on an old copy of its data, until it has caught up. Rollback describes
	// a recent start of so many voters from old copies that writes may be lost.
	OldCopy  string `json:"old_copy,omitempty"`
	Rollback string `json:"rollback,omitempty"`
	// Certificates are the TLS certificates that the node uses, the earliest to expire first.
	Certificates []Certificate `json:"certificates,omitempty"`
	// IgnoredSettings explains to an operator what the node was started with that is not in effect.
	IgnoredSettings []string `json:"ignored_settings,omitempty"`
	// Parked is the entry that the node does not apply because it has died in it, or nil.
	Parked *ParkedEntry `json:"parked,omitempty"`
	// Dashboard is the node's dashboard data, if requested.
	Dashboard json.RawMessage `json:"picture,omitempty"`
}

// Status returns this node's status.
func (n *Node) Status() NodeStatus {
	now := n.cfg.Clock.Now()
	_, leaderID := n.raft.LeaderWithID()
	st := NodeStatus{
		ID: n.cfg.NodeID, RaftAddr: n.cfg.RaftAddr, RespAddr: n.clientAddr().respAddr,
		Version: n.cfg.Version, Level: uint32(n.cfg.Level),
		State: n.State(), Term: n.raft.CurrentTerm(), LeaderID: string(leaderID),
		CommitIndex: n.commitIndex(), AppliedIndex: n.machine.Index(), LastIndex: n.raft.LastIndex(),
		UptimeSeconds: int64(now.Sub(n.started) / time.Second), ClusterID: n.cfg.Storage.ClusterID(),
		ClockMillis: now.UnixMilli(), LogTimeAheadMillis: n.LogTimeAhead().Milliseconds(), LastContactMillis: -1,
		StartedMillis: n.started.UnixMilli(),
	}
	st.DiskFreeBytes, st.DiskLow = n.DiskSpace()
	guard := n.rollback.Load().guard
	st.OldCopy, st.Rollback = guard.Behind(), guard.Notice()
	st.Parked = n.applier.guard.Parked()
	latency := n.disk.latency.Report()
	st.DiskSlow, st.DiskStallMillis = latency.Slow, latency.Longest.Milliseconds()
	st.TakesEntries = !n.disk.critical.Load()
	if s, ok := n.cfg.Storage.(interface{ LogSync() string }); ok {
		st.LogSync = s.LogSync()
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

// snapshotIndex returns the index of the newest snapshot, or 0.
func (n *Node) snapshotIndex() uint64 { return n.snapshotAt.Load() }

// State returns this node's role in one word. It never blocks, so health checks work while a long command is applied.
func (n *Node) State() string {
	switch {
	case n.removed.Load():
		return "removed"
	case n.failed.Load() != nil:
		return "failed"
	case len(n.configuration().Servers) == 0:
		return "joining"
	}
	switch n.raft.State() {
	case raft.Leader:
		if n.Leading() {
			return "leader"
		}
		return "candidate" // elected, but it does not serve before its term's first entry is applied
	case raft.Candidate:
		return "candidate"
	case raft.Shutdown:
		return "shutdown"
	}
	return "follower"
}

// MemberStatus is one node's row in a ClusterStatus.
type MemberStatus struct {
	ID       string `json:"id"`
	RaftAddr string `json:"raft_addr"`
	RespAddr string `json:"resp_addr"`
	Role     string `json:"role"` // leader or follower
	Voter    bool   `json:"voter"`
	Drained  bool   `json:"drained"`
	Standby  bool   `json:"standby"`
	// Witness is set if the node votes but serves no clients.
	Witness bool `json:"witness"`
	// DiskLow is set if the node is low on disk space. It then refuses writes and avoids leading.
	DiskLow bool `json:"disk_short"`
	// DiskSlow and DiskStallMillis are those of NodeStatus. A node with a slow disk avoids leading.
	DiskSlow        bool  `json:"disk_slow,omitempty"`
	DiskStallMillis int64 `json:"disk_stall_ms,omitempty"`
	// LogSync is NodeStatus.LogSync.
	LogSync string `json:"log_sync,omitempty"`
	// OldCopy is NodeStatus.OldCopy.
	OldCopy string `json:"old_copy,omitempty"`
	// State is NodeStatus.State, or "unreachable".
	State             string `json:"state"`
	LastContactMillis int64  `json:"last_contact_ms"`
	AppliedIndex      uint64 `json:"applied_index"`
	// Lag is how many entries the node is behind the most advanced one.
	Lag     uint64 `json:"lag"`
	Version string `json:"version"`
	// Level is the highest fsm.Level that the node's build supports.
	Level uint32 `json:"level"`
	// UptimeSeconds is 0 if the node did not respond.
	UptimeSeconds int64 `json:"uptime_s"`
	// StartedMillis and DiskFreeBytes are those of NodeStatus.
	StartedMillis int64  `json:"started_ms,omitempty"`
	DiskFreeBytes uint64 `json:"disk_free_bytes,omitempty"`
	// Problems explains to an operator why the node is unhealthy.
	Problems []string `json:"problems,omitempty"`
	// StaleMillis is the age of an unreachable node's AppliedIndex, or 0 if that index is unknown.
	StaleMillis int64 `json:"stale_ms,omitempty"`
	// Diverged lists the members whose data differed from this one's at the last consistency check.
	Diverged []string `json:"differs,omitempty"`
	// Certificates and IgnoredSettings are those of NodeStatus.
	Certificates    []Certificate `json:"certificates,omitempty"`
	IgnoredSettings []string      `json:"ignored_settings,omitempty"`
	// Parked is NodeStatus.Parked.
	Parked *ParkedEntry `json:"parked,omitempty"`
	// Dashboard is the node's dashboard data. Only ClusterDetail sets it.
	Dashboard json.RawMessage `json:"picture,omitempty"`
}

// ClusterStatus is the state of all members, as seen from one of them.
type ClusterStatus struct {
	NodeID    string         `json:"node_id"` // the node that was asked
	ClusterID string         `json:"cluster_id"`
	LeaderID  string         `json:"leader_id"`
	Term      uint64         `json:"term"`
	Quorum    int            `json:"quorum"`
	Members   []MemberStatus `json:"members"`
	// Level is the cluster's current fsm.Level.
	Level uint32 `json:"level"`
	// CanLose is how many more voters may fail before writes are refused.
	CanLose int `json:"can_lose"`
	// Problems lists those of the cluster as a whole.
	Problems []string `json:"problems,omitempty"`
	// Sharded is set if this cluster is a shard of a larger one.
	Sharded bool `json:"sharded,omitempty"`
	// Discovered is only set on a node without a cluster; see Node.SetDiscovered.
	Discovered []string `json:"gathered,omitempty"`
}

// Member finds a member by its id.
func (st *ClusterStatus) Member(id string) (MemberStatus, bool) {
	for _, m := range st.Members {
		if m.ID == id {
			return m, true
		}
	}
	return MemberStatus{}, false
}

// Leader returns the member that the status names as leader, and whether that member itself reports being leader.
func (st *ClusterStatus) Leader() (MemberStatus, bool) {
	m, ok := st.Member(st.LeaderID)
	return m, ok && m.State == "leader"
}

func (n *Node) handleStatus(_ transport.Identity, req []byte) ([]byte, error) {
	return json.Marshal(n.localStatus(string(req) == "true"))
}

// localStatus returns Status, and adds the dashboard data if detail is set.
func (n *Node) localStatus(detail bool) NodeStatus {
	st := n.Status()
	if detail && n.cfg.Dashboard != nil {
		var err error
		if st.Dashboard, err = n.cfg.Dashboard(); err != nil {
			n.log.Warn("failed to collect dashboard data", "err", err)
		}
	}
	return st
}

// statusTimeout is how long a member may take to report its status, unless Profile.Suspicion is longer.
const statusTimeout = 300 * time.Millisecond

// ClusterStatus collects the status of every member. Those that do not respond in time are shown as unreachable, with
// their last known progress.
func (n *Node) ClusterStatus(ctx context.Context) ClusterStatus { return n.collectStatus(ctx, false) }

// ClusterDetail collects the status and the dashboard data of every member.
func (n *Node) ClusterDetail(ctx context.Context) ClusterStatus { return n.collectStatus(ctx, true) }

func (n *Node) collectStatus(ctx context.Context, detail bool) ClusterStatus {
	ctx, cancel := context.WithTimeout(ctx, max(statusTimeout, n.cfg.Profile.Suspicion))
	defer cancel()
	own := n.localStatus(detail)
	var want any
	if detail {
		want = true
	}
	servers := n.configuration().Servers
	answers := make([]*NodeStatus, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		if string(s.ID) == n.cfg.NodeID {
			answers[i] = &own
			continue
		}
		wg.Add(1)
		n.spawn(func() {
			defer wg.Done()
			var st NodeStatus
			if err := n.callJSON(ctx, n.target(s), methodStatus, want, &st); err == nil {
				answers[i] = &st
				n.peers.recordStatus(st, n.cfg.Clock.Now())
			}
		})
	}
	wg.Wait()
	return n.buildClusterStatus(own, servers, answers)
}

func (n *Node) buildClusterStatus(own NodeStatus, servers []raft.Server, answers []*NodeStatus) ClusterStatus {
	out := ClusterStatus{NodeID: own.ID, ClusterID: own.ClusterID, LeaderID: own.LeaderID, Term: own.Term}
	out.Sharded = n.machine.Slots() != nil
	newest := uint64(0)
	for _, a := range answers {
		if a != nil {
			newest = max(newest, a.AppliedIndex)
		}
	}
	for i, s := range servers {
		m := n.memberStatus(s, answers[i])
		m.Lag = max(newest, m.AppliedIndex) - m.AppliedIndex
		if m.State == stateUnreachable && m.StaleMillis == 0 {
			m.Lag = 0
		}
		if m.ID == out.LeaderID {
			m.Role = "leader"
		}
		out.Members = append(out.Members, m)
	}
	out.Quorum = countVoters(servers)/2 + 1
	slices.SortFunc(out.Members, func(a, b MemberStatus) int { return cmp.Compare(a.ID, b.ID) })
	n.evaluateHealth(&out, answers)
	if g := n.discovered.Load(); g != nil && len(servers) == 0 {
		out.Discovered = *g
	}
	return out
}

const stateUnreachable = "unreachable"

// memberStatus builds a member's row from its response or, if a is nil, from the log and earlier responses.
func (n *Node) memberStatus(s raft.Server, a *NodeStatus) MemberStatus {
	id := string(s.ID)
	m := MemberStatus{
		ID: id, RaftAddr: n.book.Resolve(s), Role: "follower", Voter: s.Suffrage == raft.Voter, State: stateUnreachable,
		LastContactMillis: -1,
	}
	if mem, ok := n.machine.Member(id); ok {
		m.RespAddr, m.Drained, m.Standby, m.Version = mem.RespAddr, mem.Drained, mem.Standby, mem.Version
		m.Witness, m.Level = mem.Witness, uint32(mem.Level)
	}
	if a != nil {
		m.State, m.LastContactMillis, m.AppliedIndex, m.Version = a.State, a.LastContactMillis, a.AppliedIndex, a.Version
		m.RespAddr, m.RaftAddr, m.DiskLow, m.UptimeSeconds = a.RespAddr, a.RaftAddr, a.DiskLow, a.UptimeSeconds
		m.Parked = a.Parked
		m.Level = a.Level // an older leader may have left it out of the log
		m.Certificates, m.IgnoredSettings = a.Certificates, a.IgnoredSettings
		m.Diverged, m.Dashboard, m.LogSync = a.Diverged, a.Dashboard, a.LogSync
		m.DiskSlow, m.DiskStallMillis = a.DiskSlow, a.DiskStallMillis
		m.StartedMillis, m.DiskFreeBytes, m.OldCopy = a.StartedMillis, a.DiskFreeBytes, a.OldCopy
	} else if applied, at, ok := n.peers.lastKnown(id); ok {
		m.AppliedIndex = applied
		m.StaleMillis = max(1, n.cfg.Clock.Now().Sub(at).Milliseconds())
	}
	return m
}

// Leader returns the leader's ID and client address. They are empty if unknown.
func (n *Node) Leader() (id, respAddr string) {
	_, lid := n.raft.LeaderWithID()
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
	_, id := n.raft.LeaderWithID()
	return id != "" && !n.removed.Load(), ago
}

// Suffrage counts the members that vote and those that do not.
func (n *Node) Suffrage() (voters, nonVoters int) {
	servers := n.configuration().Servers
	voters = countVoters(servers)
	return voters, len(servers) - voters
}

// TransferInProgress reports whether this node is transferring leadership.
func (n *Node) TransferInProgress() bool { return n.transferring.Load() }

// LastSnapshot is when the newest snapshot of this process was finished, or zero.
func (n *Node) LastSnapshot() time.Time {
	if p := n.lastSnapshot.Load(); p != nil {
		return *p
	}
	return time.Time{}
}

// Voters maps each member of the latest configuration to whether it votes.
func (n *Node) Voters() map[string]bool {
	out := make(map[string]bool)
	for _, s := range n.configuration().Servers {
		out[string(s.ID)] = s.Suffrage == raft.Voter
	}
	return out
}
