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
	latency := n.slowDisk.Report()
	st.DiskSlow, st.DiskStallMillis = latency.Slow, latency.Longest.Milliseconds()
	st.TakesEntries = !n.disk.Critical()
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
func (n *Node) snapshotIndex() uint64 { return n.compactor.Index() }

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
				n.probes.RecordApplied(st.ID, st.AppliedIndex)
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
	} else if applied, at, ok := n.probes.LastKnown(id); ok {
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

// Voters maps each member of the latest configuration to whether it votes.
func (n *Node) Voters() map[string]bool {
	out := make(map[string]bool)
	for _, s := range n.configuration().Servers {
		out[string(s.ID)] = s.Suffrage == raft.Voter
	}
	return out
}
