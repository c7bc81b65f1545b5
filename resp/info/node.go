package info

import (
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

// Node is the status of a node, for INFO, ROLE and HELLO.
type Node struct {
	ID, ClusterID string
	Version       string
	// State is leader, follower, candidate, joining, removed or failed.
	State                                               string
	Term                                                uint64
	LeaderID                                            string
	CommitIndex, AppliedIndex, LastIndex, SnapshotIndex uint64
	Voters, NonVoters                                   int
	ReplID, ReplID2                                     string
	ReplOffset2                                         int64
	FirstIndex                                          uint64
	RaftAddr, RespAddr                                  string
	LogStore                                            string
	// LogSync is when a write is on this node's disk: always (before its reply), everysec, no, or memory.
	LogSync         string
	ClockSkewMillis int64
	// DiskSlow is set while the disk's writes keep taking long. DiskStallMillis is the longest recent one that did.
	DiskSlow        bool
	DiskStallMillis int64
	// DiskLow is set while the node refuses writes for lack of disk space.
	DiskFreeBytes uint64
	DiskLow       bool
	// LogTimeAheadMillis is how far log time is ahead of a majority's clocks. It is negative if log time is behind.
	LogTimeMillis, LogTimeAheadMillis int64
	// SnapshotBytes and LogBytes are the sizes of the snapshots and of the log on disk.
	SnapshotBytes, LogBytes int64
	// TLSPort is 0 unless the node has a TLS port beside that of RespAddr.
	TLSPort int
	// PeerTraffic is one of the constants Traffic of package nodestate.
	PeerTraffic string
	// Certificates are for INFO tls, the earliest to expire first.
	Certificates []Certificate
	// Archive is nil if the node has none.
	Archive *Archive
	// The rest is for INFO raft. Diverged lists the nodes that diverged in the consistency check at ComparedIndex.
	QueuedWrites, EntriesInFlight int
	Leaderships, ReadRounds       uint64
	ComparedIndex                 uint64
	Diverged                      []string
	Snapshots                     uint64        // written by this process
	LastSnapshot                  time.Duration // duration of the newest one
}

// These are the values of Node.State that need special handling.
const (
	StateJoining = nodestate.Joining
	StateRemoved = nodestate.Removed
	StateFailed  = nodestate.Failed
)

// Raft writes INFO raft, the state that has no equivalent in Redis.
func (t *Text) Raft(n Node, leaderAddr string) {
	t.Field("raft_node_id", n.ID)
	t.Field("raft_cluster_id", n.ClusterID)
	t.Field("raft_state", n.State)
	t.Field("raft_term", n.Term)
	t.Field("raft_leader_id", n.LeaderID)
	t.Field("raft_leader_addr", leaderAddr)
	t.Field("raft_commit_index", n.CommitIndex)
	t.Field("raft_applied_index", n.AppliedIndex)
	t.Field("raft_last_index", n.LastIndex)
	t.Field("raft_first_index", n.FirstIndex)
	t.Field("raft_snapshot_index", n.SnapshotIndex)
	t.Field("raft_voters", n.Voters)
	t.Field("raft_nonvoters", n.NonVoters)
	t.Field("raft_addr", n.RaftAddr)
	t.Field("raft_peer_traffic", n.PeerTraffic)
	t.Field("raft_log_store", n.LogStore)
	t.Field("raft_clock_skew_ms", n.ClockSkewMillis)
	t.Field("raft_log_time_ms", n.LogTimeMillis)
	t.Field("raft_log_time_ahead_ms", n.LogTimeAheadMillis)
	t.Field("raft_disk_free_bytes", n.DiskFreeBytes)
	t.flag("raft_disk_short", n.DiskLow)
	t.flag("raft_disk_slow", n.DiskSlow)
	t.Field("raft_disk_stall_ms", n.DiskStallMillis)
	t.Field("raft_queued_writes", n.QueuedWrites)
	t.Field("raft_entries_in_flight", n.EntriesInFlight)
	t.Field("raft_leaderships", n.Leaderships)
	t.Field("raft_read_rounds", n.ReadRounds)
	t.Field("raft_last_snapshot_ms", n.LastSnapshot.Milliseconds())
	t.Field("raft_compared_index", n.ComparedIndex)
	t.Field("raft_differs_from", strings.Join(n.Diverged, ","))
}

// SyncsEveryWrite reports whether a write is on the node's disk before it is applied. An empty LogSync means always.
func (n Node) SyncsEveryWrite() bool { return n.LogSync == "always" || n.LogSync == "" }
