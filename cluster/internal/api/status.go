package api

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
)

// StateUnreachable is the State of a member that has not responded.
const StateUnreachable = "unreachable"

// StopStage says how far a node is that was told to stop and first looks after the majority. It is "" otherwise.
type StopStage string

// The stages of a stop.
const (
	StopWaiting StopStage = "waiting" // it keeps running, because the cluster needs it
	StopLeaving StopStage = "leaving" // it may be gone at any moment
)

// NodeStatus is a node's report about itself.
type NodeStatus struct {
	ID            string `json:"id"`
	RaftAddr      string `json:"raft_addr"`
	RespAddr      string `json:"resp_addr"`
	TLSPort       int    `json:"tls_port,omitempty"` // see MemberStatus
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
	// StartedMillis is when the process started, which reveals a restart.
	StartedMillis int64 `json:"started_ms,omitempty"`
	// LogTimeAheadMillis is how far log time is ahead of the clocks; see Node.LogTimeAhead.
	LogTimeAheadMillis int64 `json:"log_time_ahead_ms"`
	// ClockJumped is set on a sole voter whose clock has jumped by more than a day, which log time does not follow.
	ClockJumped bool `json:"clock_jumped,omitempty"`
	// DiskFreeBytes is the free space on the node's disk. DiskLow is set while it refuses writes for lack of space.
	DiskFreeBytes uint64 `json:"disk_free_bytes"`
	DiskLow       bool   `json:"disk_short"`
	// DiskSlow is set while the disk's writes keep taking long. DiskStallMillis is the longest recent one that did, or
	// 0.
	DiskSlow        bool  `json:"disk_slow,omitempty"`
	DiskStallMillis int64 `json:"disk_stall_ms,omitempty"`
	// TakesEntries is set while the node has enough space to accept a leader's entries.
	TakesEntries bool `json:"takes_entries,omitempty"`
	// LogSync is the fsync policy: "always", "everysec", "no", or "memory" if the directory is not on a disk.
	LogSync string `json:"log_sync,omitempty"`
	// Diverged lists the members whose data differed from this node's at the last consistency check.
	Diverged []string `json:"differs,omitempty"`
	// Outvoted, if not empty, says that a majority has other data, so that the node neither serves its own nor leads.
	Outvoted string `json:"outvoted,omitempty"`
	// OldCopy is the evidence that the node runs on an old copy of its data, until it has caught up. Rollback describes
	// a recent start of so many voters from old copies that writes may be lost.
	OldCopy  string `json:"old_copy,omitempty"`
	Rollback string `json:"rollback,omitempty"`
	// Awaits says for which voters the node waits after its start, before it votes.
	Awaits string `json:"awaits,omitempty"`
	// Loading is set while a follower has not caught up since its start, gets a snapshot or is stuck.
	Loading bool `json:"loading,omitempty"`
	// Stuck is nil unless the node is. Without TellsStuck the node cannot judge that.
	Stuck      *Stuck `json:"stuck,omitempty"`
	TellsStuck bool   `json:"tells_stuck,omitempty"`
	Witness    bool   `json:"witness,omitempty"`
	// StillMillis is how long a node that cannot judge whether it is stuck has not advanced.
	StillMillis int64 `json:"still_ms,omitempty"`
	// Misplaced, if not empty, says why a restart would not find the node's data directory as it is. If the State is
	// "failed", the node stays alive with its data in memory.
	Misplaced string `json:"misplaced,omitempty"`
	// Indexing is set while the node builds its search indexes after its start, so that searches wait or are slow.
	Indexing bool `json:"indexing,omitempty"`
	// Forked names the members that have committed other entries than this node. It does not vote for them.
	Forked []string `json:"forked,omitempty"`
	// Conflicts are the current signs that another cluster serves in this one's place.
	Conflicts []string `json:"conflicts,omitempty"`
	// Kept lists the node's former data directories that only an operator may delete.
	Kept []KeptData `json:"kept,omitempty"`
	// Damaged describes the damaged files that the node still depends on. DamageFound counts those that the process has
	// found, repaired or not.
	Damaged     []string `json:"damaged,omitempty"`
	DamageFound uint64   `json:"damage_found,omitempty"`
	// Certificates are the TLS certificates that the node uses, the earliest to expire first.
	Certificates []Certificate `json:"certificates,omitempty"`
	// PeerTraffic is one of the constants Traffic of package nodestate. Release 1.2.0 leaves it empty.
	PeerTraffic string `json:"peer_traffic,omitempty"`
	// IgnoredSettings explains to an operator what the node was started with that is not in effect.
	IgnoredSettings []string `json:"ignored_settings,omitempty"`
	// Parked is the entry that the node does not apply because it has died in it, or nil.
	Parked   *ParkedEntry `json:"parked,omitempty"`
	Stopping StopStage    `json:"stopping,omitempty"`
	// Archive is nil if the node has none.
	Archive *upload.Status `json:"archive,omitempty"`
	// Site is set in the answers that make up a ClusterStatus.
	Site *SiteReport `json:"site,omitempty"`
	// Settings is likewise set only there. It has those that act on the whole cluster while the node leads, by name.
	Settings map[string]Setting `json:"settings,omitempty"`
	// Findings is likewise set only there. It has those that the node can make alone.
	Findings []finding.Finding `json:"findings,omitempty"`
	// Bootstraps is set if the node would begin a cluster on an empty directory, unless it hears of one.
	Bootstraps bool `json:"bootstraps,omitempty"`
	// Failure is the fatal error of a node whose state is "failed".
	Failure string `json:"failure,omitempty"`
	// Failover is INFO's master_failover_state.
	Failover string `json:"failover,omitempty"`
	// Feeds is likewise set only there.
	Feeds []changefeed.Status `json:"feeds,omitempty"`
	// Endpoints is likewise set only there, and not by older releases.
	Endpoints *Endpoints `json:"endpoints,omitempty"`
	// Dashboard is the node's dashboard data, if requested.
	Dashboard json.RawMessage `json:"picture,omitempty"`
}

// Endpoints has the ports of a node that the log does not record. A field is zero if the node has no such port.
type Endpoints struct {
	// HTTP is the URL of the console and the metrics. It is also empty if only the node's own machine can reach them,
	// while its clients come from others.
	HTTP string `json:"http,omitempty"`
	// These ports are at the host of the node's client address.
	StandalonePort    int64 `json:"standalone_port,omitempty"`
	TLSStandalonePort int64 `json:"tls_standalone_port,omitempty"`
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
	Zone     string `json:"zone,omitempty"`
	// TLSPort is the port for TLS clients if the node has one beside that of RespAddr.
	TLSPort int `json:"tls_port,omitempty"`
	// Instance names the member's data directory, as the log of the node that was asked has it.
	Instance string `json:"instance,omitempty"`
	// Log is nil if the node did not respond.
	Log *LogEnd `json:"log,omitempty"`
	// Witness is set if the node votes but serves no clients.
	Witness bool `json:"witness"`
	// DiskLow is set if the node is low on disk space. It then refuses writes and avoids leading.
	DiskLow bool `json:"disk_short"`
	// DiskSlow and DiskStallMillis are those of NodeStatus. A node with a slow disk avoids leading.
	DiskSlow        bool  `json:"disk_slow,omitempty"`
	DiskStallMillis int64 `json:"disk_stall_ms,omitempty"`
	// LogSync is NodeStatus.LogSync.
	LogSync string `json:"log_sync,omitempty"`
	// OldCopy and Awaits are those of NodeStatus.
	OldCopy string `json:"old_copy,omitempty"`
	Awaits  string `json:"awaits,omitempty"`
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
	// Stuck is nil unless the node is. NeedsSnapshot is set while the leader no longer has the entries that it lacks.
	Stuck         *Stuck `json:"stuck,omitempty"`
	NeedsSnapshot bool   `json:"needs_snapshot,omitempty"`
	// Misplaced is that of NodeStatus.
	Misplaced string `json:"misplaced,omitempty"`
	// Problems explains to an operator why the node is unhealthy.
	Problems []string `json:"problems,omitempty"`
	// Bootstraps is that of NodeStatus. It does not count among the Problems.
	Bootstraps bool `json:"bootstraps,omitempty"`
	// Failure is the fatal error of a node whose state is "failed".
	Failure string `json:"failure,omitempty"`
	// Failover is INFO's master_failover_state.
	Failover string `json:"failover,omitempty"`
	// Findings are those of its Problems that do not stop the cluster now, but may once the node leads or restarts.
	Findings []finding.Finding `json:"findings,omitempty"`
	// Refuses is set if the node is unreachable although it runs, because it and the node that was asked do not accept
	// each other's secret or certificate. If there is another cause, such as the lack of TLS, Cure names it and its cure.
	Refuses bool   `json:"refuses,omitempty"`
	Cure    string `json:"cure,omitempty"`
	// Older is set if the node is unreachable although it runs, because its release is before 1.2.0.
	Older bool `json:"older,omitempty"`
	// StaleMillis is the age of an unreachable node's AppliedIndex, or 0 if that index is unknown.
	StaleMillis int64 `json:"stale_ms,omitempty"`
	// Diverged lists the members whose data differed from this one's at the last consistency check.
	Diverged []string `json:"differs,omitempty"`
	// Outvoted is that of NodeStatus.
	Outvoted string `json:"outvoted,omitempty"`
	// Forked is NodeStatus.Forked.
	Forked []string `json:"forked,omitempty"`
	// Loading, Indexing, Conflicts and Kept are those of NodeStatus.
	Indexing  bool       `json:"indexing,omitempty"`
	Loading   bool       `json:"loading,omitempty"`
	Conflicts []string   `json:"conflicts,omitempty"`
	Kept      []KeptData `json:"kept,omitempty"`
	// Damaged is that of NodeStatus. A node that has any might not start again.
	Damaged []string `json:"damaged,omitempty"`
	// PeerTraffic, Certificates and IgnoredSettings are those of NodeStatus.
	PeerTraffic     string        `json:"peer_traffic,omitempty"`
	Certificates    []Certificate `json:"certificates,omitempty"`
	IgnoredSettings []string      `json:"ignored_settings,omitempty"`
	// Parked and Stopping are those of NodeStatus.
	Parked   *ParkedEntry `json:"parked,omitempty"`
	Stopping StopStage    `json:"stopping,omitempty"`
	// Endpoints are those that the node has last told the node that was asked, or nil.
	Endpoints *Endpoints `json:"endpoints,omitempty"`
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
	// CanLose is how many more voters may fail before writes are refused. It counts only those that keep up.
	CanLose int `json:"can_lose"`
	// WriteRefusal, if not empty, says why the leader refuses ordinary writes. It is also the first of the Problems.
	WriteRefusal string `json:"write_refusal,omitempty"`
	// Problems lists those of the cluster as a whole.
	Problems []string `json:"problems,omitempty"`
	// Archive is the status of the archive, or nil if no member has one.
	Archive *upload.Status `json:"archive,omitempty"`
	// Feeds describes the change feeds, as the most advanced member has them.
	Feeds []changefeed.Status `json:"feeds,omitempty"`
	// Differences lists the settings in which the members differ, of those that act on the cluster when their node
	// leads.
	Differences []SettingDifference `json:"setting_differences,omitempty"`
	// Zones says what the loss of each zone would cost. It is empty without zones, or without a leader.
	Zones []ZoneStatus `json:"zones,omitempty"`
	// Sharded is set if this cluster is a shard of a larger one.
	Sharded bool `json:"sharded,omitempty"`
	// Discovered is only set on a node without a cluster; see Node.SetDiscovered.
	Discovered []string `json:"gathered,omitempty"`
	// CalledBy is only set on a node without a cluster. It names a node of a cluster that counts on this one.
	CalledBy string `json:"called_by,omitempty"`
	// JoinFailure is only set on a node without a cluster. It says what keeps the node from joining or forming one.
	JoinFailure string `json:"join_failure,omitempty"`
	// Withheld says why a node that has a cluster serves no data, and what an operator can do. Shunned has the digests of
	// the addresses that a node must not call if it joins this cluster, which consists of clones (docs/adr/0100).
	Withheld string   `json:"withheld,omitempty"`
	Shunned  []uint32 `json:"shunned,omitempty"`
	// Process is a random id of the process that was asked, by which two copies of one data directory differ.
	// SupportedLevel is the highest fsm.Level of its build, and Life is its state in the table of docs/adr/0055.
	Life           string `json:"life,omitempty"`
	Process        string `json:"process,omitempty"`
	SupportedLevel uint32 `json:"supported_level,omitempty"`
	// CommittedAtStart is the last entry that the node's previous process knew to be committed, or 0. A node that has
	// restarted applies nothing until it has a leader.
	CommittedAtStart uint64 `json:"committed_at_start,omitempty"`
}

// KeptData is a former data directory of a node, which may have writes that the cluster lacks.
type KeptData struct {
	Path  string `json:"path"`
	Bytes int64  `json:"bytes"`
	// Why is the reason why the node has not deleted it.
	Why string `json:"why,omitempty"`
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
	return m, ok && m.State == nodestate.Leader
}

// RefusalCure returns the Cure of the members that refuse the node that was asked. It returns "" if there is none, or
// if a secret or certificate is to blame for one of them.
func (st *ClusterStatus) RefusalCure() (cure string) {
	for _, m := range st.Members {
		if m.Refuses {
			if cure = m.Cure; cure == "" {
				return ""
			}
		}
	}
	return cure
}

// Certificate describes a TLS certificate that a node uses.
type Certificate struct {
	// Use is "server", "client", "intermediate" or "ca".
	Use      string    `json:"use"`
	Subject  string    `json:"subject"`
	NotAfter time.Time `json:"not_after"`
	// DaysLeft counts whole days by the node's clock. It is negative from the moment of the expiry.
	DaysLeft int `json:"days_left"`
	// Soon is set if the certificate should be replaced now.
	Soon bool `json:"expires_soon,omitempty"`
	// RenewBy is the time from which Soon is set.
	RenewBy time.Time `json:"renew_by,omitzero"`
	// Obsolete marks an expired CA that has signed none of the node's certificates. It calls for no action.
	Obsolete bool `json:"obsolete,omitempty"`
}

// ParkedEntry describes an entry that a node does not apply, because it has died in it more than once.
type ParkedEntry struct {
	Index uint64    `json:"index"`
	Time  time.Time `json:"time"`
	// What names the entry's commands with their first arguments, or its kind if it has no commands.
	What string `json:"what"`
	// Deaths is how often the node has died while applying it.
	Deaths int `json:"deaths"`
	// Voidable is unset for an entry that the cluster cannot do without, or that carries writes acknowledged elsewhere.
	Voidable bool `json:"voidable"`
}

// String names the entry for an operator.
func (e ParkedEntry) String() string {
	return fmt.Sprintf("entry %d of %s (%s)", e.Index, e.Time.Format(time.RFC3339), e.What)
}

// RunsOlderRelease reports whether the member is seen to run a release with which this build does not work.
func (m MemberStatus) RunsOlderRelease() bool {
	return m.Older || m.State != StateUnreachable && m.Level != 0 && m.Level < release.LevelMin
}
