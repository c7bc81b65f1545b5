package role

import (
	"cmp"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// ErrNoLeader means that the command was not applied. Cluster clients retry it automatically.
const ErrNoLeader = "CLUSTERDOWN the cluster has no leader at the moment; nothing was done"

// ErrLoading refuses a command on a node that does not have the data yet.
const ErrLoading = "LOADING Redis is loading the dataset in memory"

// ErrMasterDown refuses a read at a follower that does not follow a leader.
const ErrMasterDown = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."

const errRemoved = "CLUSTERDOWN this node was removed from its cluster"

// IsLoading reports whether a refusal is ErrLoading, with or without a cause.
func IsLoading(text string) bool { return strings.HasPrefix(text, ErrLoading) }

// ClusterMode reports whether the node speaks the Redis Cluster protocol. A shard always does, except at the
// standalone port.
func (v *View) ClusterMode() bool { return !v.standalone && (v.Cluster || v.backend.Sharded()) }

// ServesClusterClients reports whether the node answers CLUSTER. A cluster that has had other shards goes on doing so,
// because its applications have cluster clients.
func (v *View) ServesClusterClients() bool {
	if v.ClusterMode() {
		return true
	}
	if v.standalone {
		return false
	}
	former := v.backend.FormerSlots()
	return former != nil && len(former.Peers) > 0
}

// OwnedSlots returns the slots that this node's shard serves.
func (v *View) OwnedSlots() slots.Set {
	if st := v.backend.Slots(); st != nil {
		return st.Owned
	}
	return slots.All()
}

// SlotsUnknown reports that this node of a shard has not caught up since its start. Its slot state is then that of an
// old snapshot, which may still have all slots.
func (v *View) SlotsUnknown() bool {
	return v.backend.Sharded() && v.backend.Loading() && !v.backend.Importing()
}

const followerWrites = "follower-writes"

// RedirectsWrites reports whether a follower answers every client's writes with a redirection.
func (v *View) RedirectsWrites() bool { return v.cfg.String(followerWrites) == "redirect" }

// AcceptsWrites reports whether this node can execute or forward writes. It forwards them for a while after a
// leadership transfer, so that none fails while clients learn of the new leader.
func (v *View) AcceptsWrites() bool {
	return v.backend.Leading() || v.Forwards() || !v.ClusterMode() && v.backend.RecentlyTransferred()
}

// AppearsAsLeader reports whether a client that connects now may take this node for the leader: it is, just was, or is
// about to be.
func (v *View) AppearsAsLeader() bool {
	return v.backend.Leading() || v.backend.RecentlyTransferred() && v.justDemoted() || v.elected()
}

// elected reports that this node is about to lead.
func (v *View) elected() bool {
	addr := v.backend.LeaderAddr()
	return addr != "" && addr == v.OwnAddr() && !v.backend.Leading()
}

// Forwards reports whether this node forwards writes while it is a follower.
func (v *View) Forwards() bool {
	return v.standalone || v.cfg.String(followerWrites) == "forward" && !v.ClusterMode()
}

// CheckWrite returns the reason why this node cannot propose a write now, or "".
func (v *View) CheckWrite() string {
	switch b := v.backend; {
	case b.Importing():
		return command.ErrReadOnly
	case !v.AcceptsWrites() && v.elected():
		return ErrNoLeader // This is transient, so the server waits and asks again.
	case !v.AcceptsWrites():
		return v.WithCause(command.ErrReadOnly)
	}
	if v.standalone && !v.backend.Leading() { // It could not reply before it has caught up.
		return v.CheckLoading()
	}
	if !v.backend.Leading() {
		return v.checkWithdrawn() // The leader counts the replicas when it gets the forwarded write.
	}
	if v.backend.Loading() { // A restore is replacing the data, and the write could only time out behind it.
		return ErrLoading
	}
	if v.LacksReplicas() {
		return string(command.ErrNoReplicas)
	}
	return ""
}

// LacksReplicas reports whether min-replicas-to-write forbids writes. Only the leader can tell.
func (v *View) LacksReplicas() bool {
	want := v.minReplicas.Int()
	return want > 0 && v.goodReplicas() < want
}

func (v *View) goodReplicas() int64 {
	good, lagMax := int64(0), time.Duration(v.minReplicasLag.Int())*time.Second
	for _, r := range v.Replicas() {
		if r.Online && r.Lag.Truncate(time.Second) <= lagMax { // Redis compares whole seconds too.
			good++
		}
	}
	return good
}

// CheckStale implements replica-serve-stale-data for local reads. A linearizable read passes, because it first waits
// for a leader. A node that is still loading refuses reads regardless.
func (v *View) CheckStale() string {
	if text := v.checkWithdrawn(); text != "" {
		return text
	}
	if !v.cfg.LocalFollowerReads() || v.serveStale.Bool() || v.standalone || v.backend.Leading() {
		return v.CheckLoading()
	}
	heard, _ := v.backend.LinkUp()
	sync := v.backend.SyncState()
	fellBehind := sync.Behind && !v.backend.Loading() // It gets a snapshot, and still has its older data.
	if !heard || sync.Halted || fellBehind {
		return v.WithCause(ErrMasterDown)
	}
	return v.CheckLoading()
}

// CheckLoading returns the reason why this node has no data to serve, or "".
func (v *View) CheckLoading() string {
	switch b := v.backend; {
	case b.Removed():
		return errRemoved
	case b.Loading() && b.NodeInfo().State == info.StateRemoved: // It was removed before its start.
		return errRemoved
	case b.Loading() && b.Withdrawn() == nil:
		return v.WithCause(v.UnlessJoining(ErrLoading))
	}
	return v.checkWithdrawn()
}

func (v *View) checkWithdrawn() string {
	if why := v.backend.Withdrawn(); why != nil {
		return "CLUSTERDOWN " + why.Error()
	}
	return ""
}

// UnlessJoining returns text, except on a node without a cluster, where it keeps the code and gives that as the reason.
func (v *View) UnlessJoining(text string) string {
	if v.backend.NodeInfo().State != info.StateJoining {
		return text
	}
	return wire.ErrorCode(text) + " this node is not in a cluster yet: " + cmp.Or(v.backend.JoinFailure(), "its log says why")
}

const (
	// LeaderWaitTimeout is how long a command waits for an election before it fails. Without the wait, clients would
	// use up their retries before the election ends.
	LeaderWaitTimeout = time.Second
	// LeaderRetry is how often it looks for a leader meanwhile.
	LeaderRetry = 5 * time.Millisecond
)
