package cluster

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/members/generation"
)

// NextGeneration returns the ID for a cluster that is recovered from one survivor (docs/adr/0023). last is the
// survivor's newest timestamp. The random number keeps simultaneous recoveries from different survivors from sharing an
// ID.
func NextGeneration(clusterID string, now time.Time, last int64, random uint64) string {
	return generation.Next(clusterID, now, last, random)
}

// JudgeSuccessor returns a *SupersededError if a node that has met a later generation of its cluster must not start.
// notSuccessor is that of Config, and hasLeader reports whether the node's own cluster has a leader.
func JudgeSuccessor(successor, notSuccessor string, hasLeader func() bool) error {
	return generation.Judge(successor, notSuccessor, hasLeader)
}

// Supersedes reports whether id is a later generation of the cluster other.
func Supersedes(id, other string) bool { return generation.Supersedes(id, other) }

// RecoveryEntries returns the entries to append to a survivor's log after its cluster has permanently lost its quorum:
// the new cluster ID, and a configuration of the survivor alone. last is the log's last index, and term must be unused.
// All earlier entries commit once the survivor leads, acknowledged or not.
func RecoveryEntries(last, term uint64, stamp int64, clusterID string, survivor raft.Server) ([]*raft.Log, error) {
	return generation.RecoveryEntries(last, term, stamp, clusterID, survivor)
}

// SiteRecoveryEntries is RecoveryEntries for a cluster that keeps its servers (docs/adr/0056). At first only the
// survivor votes. The members named in voters are promoted once they have caught up, and the others become standbys.
func SiteRecoveryEntries(
	last, term uint64, stamp int64, clusterID string, survivor raft.ServerID, servers []raft.Server, voters []string,
) ([]*raft.Log, error) {
	return generation.SiteRecoveryEntries(last, term, stamp, clusterID, survivor, servers, voters)
}
