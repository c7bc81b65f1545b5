package info

import (
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Role is a node's role in Redis's terms, for ROLE and INFO. The leader is a master. Every other node is a replica,
// whose link is down while it knows no leader or has not caught up.
type Role struct {
	Node   Node
	Master bool
	// Writable is set if a follower forwards writes.
	Witness, Writable bool
	// NonVoter is set on a member that cannot be elected.
	NonVoter bool
	// Replicas are the reachable followers, on the leader.
	Replicas []Replica

	// On a replica, Host and Port are the master's address, or zero if it is unknown.
	Host   string
	Port   int
	LinkUp bool
	// LastContact is the time since the last contact with the leader, or the uptime if there was none.
	LastContact time.Duration
	// Syncing is set while the node catches up with its master after a start or a snapshot. The link is down meanwhile.
	Syncing bool
	// Sync has the details of a link that is down.
	Sync loading.Sync
	// Imports is set on a leader whose master is an external Redis.
	Imports *Import
	// Standalone is set at the standalone port, where a master shows nothing of the other nodes.
	Standalone bool
}

// Replica is a follower as the leader's INFO and ROLE show it.
type Replica struct {
	Host   string
	Port   int
	Online bool // false if it is so far behind that it needs a snapshot
	Offset uint64
	Lag    time.Duration
	Voter  bool
}

// WriteReply writes the reply of ROLE.
func (v *Role) WriteReply(w *wire.Writer) {
	if !v.Master {
		w.Array(5)
		w.BulkString("slave")
		w.BulkString(v.Host)
		w.Int(int64(v.Port))
		w.BulkString(v.linkState())
		w.Int(v.offset())
		return
	}
	online := slices.DeleteFunc(v.Replicas, func(r Replica) bool { return !r.Online })
	w.Array(3)
	w.BulkString("master")
	w.Int(v.offset())
	w.Array(len(online))
	for _, r := range online {
		w.BulkStrings([]string{r.Host, strconv.Itoa(r.Port), strconv.FormatUint(r.Offset, 10)})
	}
}

// linkState is the fourth word of a replica's ROLE.
func (v *Role) linkState() string {
	switch {
	case v.Syncing:
		return "sync"
	case v.LinkUp:
		return "connected"
	}
	return "connect"
}

// offset returns the applied index, the source's offset during an import, or -1 on a replica whose link is down.
func (v *Role) offset() int64 {
	switch {
	case !v.Master && !v.LinkUp:
		return -1
	case v.Imports != nil:
		return v.Imports.Applied
	}
	return int64(v.Node.AppliedIndex)
}
