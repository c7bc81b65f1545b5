// Package autopilot keeps a cluster available while a supervisor that knows nothing of quorums, such as Kubernetes,
// stops its nodes. A node that is told to stop waits until the others have a majority without it, and the leader
// removes the members that a smaller cluster-size no longer needs (ADR 54).
//
// It decides from the cluster's status alone and acts through the operations that operators have, so all their checks
// apply. It starts no goroutine.
package autopilot

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Node is the local Raft node. Its methods may be called from any goroutine.
type Node interface {
	Leading() bool
	Suffrage() (voters, nonVoters int)
	ClusterStatus(ctx context.Context) cluster.ClusterStatus
	Admin(ctx context.Context, req cluster.AdminRequest) error
	// SetStopping publishes a stage of the node's stop in its status.
	SetStopping(stage cluster.StopStage)
}

// Pilot acts for one node. Its methods may run at the same time.
type Pilot struct {
	Node Node
	// Size returns cluster-size, or 0 if it is not set.
	Size   func() int
	Logger *slog.Logger
}

const (
	resizePeriod = time.Second
	// goneAfter is how long a surplus member must be silent. A single missed status is no reason to copy all data.
	goneAfter = 5 * time.Second
)

// Resize removes surplus members that are stopping or gone, whenever this node leads, until ctx ends. Those that keep
// running stay, because a cluster may be scaled up before its leader has read the new size.
func (p *Pilot) Resize(ctx context.Context) {
	var silent map[string]time.Time
	for tick.Wait(ctx, resizePeriod) {
		voters, nonVoters := p.Node.Suffrage()
		if size := p.Size(); size > 0 && voters+nonVoters > size && p.Node.Leading() {
			silent = p.removeSurplus(ctx, size, silent)
		} else {
			silent = nil
		}
	}
}

// removeSurplus takes and returns the times since which surplus members have been silent.
func (p *Pilot) removeSurplus(ctx context.Context, size int, before map[string]time.Time) map[string]time.Time {
	st, silent := p.Node.ClusterStatus(ctx), make(map[string]time.Time)
	for _, m := range slices.Backward(surplus(&st, size)) {
		gone := false
		if m.State == cluster.StateUnreachable {
			silent[m.ID] = cmp.Or(before[m.ID], time.Now())
			gone = time.Since(silent[m.ID]) >= goneAfter
		}
		if m.ID == st.NodeID || !gone && m.Stopping == "" {
			continue
		}
		// The removal is refused while the other voters need this one for a majority.
		if err := p.Node.Admin(ctx, cluster.AdminRequest{Op: cluster.OpRemove, Node: m.ID}); err != nil {
			p.Logger.Debug("a surplus member cannot be removed yet", "member", m.ID, "err", err)
		} else {
			p.Logger.Info("removed a member that cluster-size does not need", "member", m.ID, "size", size)
		}
	}
	return silent
}

// regular returns the members that count toward the size, ordered as a StatefulSet orders its pods. Those that an
// operator has made non-voters do not count.
func regular(st *cluster.ClusterStatus) []cluster.MemberStatus {
	members := slices.DeleteFunc(slices.Clone(st.Members), func(m cluster.MemberStatus) bool { return m.Standby })
	slices.SortFunc(members, func(a, b cluster.MemberStatus) int { return compareIDs(a.ID, b.ID) })
	return members
}

func surplus(st *cluster.ClusterStatus, size int) []cluster.MemberStatus {
	members := regular(st)
	return members[min(size, len(members)):]
}

// compareIDs compares a number at the end by its value, so that node-9 comes before node-10.
func compareIDs(a, b string) int {
	const digits = "0123456789"
	stems := strings.Compare(strings.TrimRight(a, digits), strings.TrimRight(b, digits))
	return cmp.Or(stems, len(a)-len(b), strings.Compare(a, b))
}
