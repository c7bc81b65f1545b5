package autopilot

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// stopRetry is the least pause between two attempts to stop. As much again is added at random, so that nodes which
	// try at the same moment do not keep each other waiting.
	stopRetry = 300 * time.Millisecond
	// futileAfter is how long waiting must look futile before a node stops. An election or a busy host looks the same.
	futileAfter = 10 * time.Second
	// sizeDelayMax is how long a new cluster-size may take to reach the leader. A kubelet refreshes files each minute.
	sizeDelayMax = 2 * time.Minute

	// A follower helps to commit if it is no further behind than this, and has heard from the leader this recently.
	lagEntriesMax = 4096
	silenceMax    = 3 * time.Second
)

// AwaitStop returns once this node can stop without taking the majority away, once waiting cannot help, or when ctx
// ends. The node serves meanwhile, but gives up leadership.
//
// Several nodes may call it at once. Each publishes that it is leaving before it looks at the others, and takes that
// back if it has to wait. So of two nodes that both go, at least one has reckoned without the other.
func (p *Pilot) AwaitStop(ctx context.Context) {
	defer p.Node.SetStopping(cluster.StopLeaving)
	var logged string
	for useful := time.Now(); ; {
		p.Node.SetStopping(cluster.StopLeaving)
		st := p.Node.ClusterStatus(ctx)
		h := holdFor(&st, p.Size())
		switch {
		case h.why == "":
			return
		case h.limit == 0:
			useful = time.Now()
		case time.Since(useful) >= h.limit:
			p.Logger.Warn("stopping without a majority of other nodes", "reason", h.why)
			return
		}
		p.Node.SetStopping(cluster.StopWaiting)
		if h.why != logged {
			logged = h.why
			p.Logger.Warn("this node does not stop yet: the cluster needs it for a majority", "reason", h.why)
		}
		p.handOver(ctx, &st)
		if !tick.Sleep(ctx, stopRetry+rand.N(stopRetry)) {
			p.Logger.Warn("shutdown-quorum-timeout is over: stopping nonetheless", "reason", h.why)
			return
		}
	}
}

// hold is the reason why a node does not stop, or "". A limit means that waiting is unlikely to help.
type hold struct {
	why   string
	limit time.Duration
}

// holdFor judges the stop of the node whose status st is.
func holdFor(st *cluster.ClusterStatus, size int) hold {
	self, _ := st.Member(st.NodeID)
	if !self.Voter || self.State == nodestate.Removed || st.Quorum == 1 {
		return hold{}
	}
	var up, remaining, staying int // all that are up; the others that are not leaving; those that were not told to stop
	var missing []string
	members := regular(st)
	for _, m := range members {
		if isUp(m) {
			up++
		}
		switch {
		case m.ID == self.ID:
		case !isUp(m) || m.Stopping == cluster.StopLeaving:
			missing = append(missing, m.ID)
		case m.Stopping == "":
			remaining, staying = remaining+1, staying+1
		default:
			remaining++
		}
	}
	switch {
	case remaining >= st.Quorum:
		return hold{}
	case up < st.Quorum:
		return hold{"there is no majority even with this node", futileAfter}
	case staying == 0:
		return hold{"all nodes are stopping", futileAfter}
	case len(missing) > 0:
		return hold{why: "not available: " + strings.Join(missing, ", ")}
	case len(members) < size:
		return hold{why: fmt.Sprintf("the cluster has %d of its %d members", len(members), size)}
	case size > 0 && members[len(members)-1].ID == self.ID:
		// If the cluster is being scaled down to one, that node would be left without a majority for good.
		return hold{"two voters need each other, and this one may be about to be removed", sizeDelayMax}
	}
	return hold{"two voters need each other", futileAfter}
}

// isUp reports whether a member helps to commit writes.
func isUp(m cluster.MemberStatus) bool {
	follows := m.State == nodestate.Follower && m.LastContactMillis >= 0 && m.LastContactMillis <= silenceMax.Milliseconds()
	return m.Voter && (m.State == nodestate.Leader || follows) && m.Lag <= lagEntriesMax &&
		m.OldCopy == "" && m.Parked == nil && !m.DiskLow && m.Stuck == nil && !m.NeedsSnapshot
}

// handOver gives leadership to a node that stays. A pod that is being deleted no longer learns of a new cluster-size.
func (p *Pilot) handOver(ctx context.Context, st *cluster.ClusterStatus) {
	i := slices.IndexFunc(st.Members, func(m cluster.MemberStatus) bool {
		return isUp(m) && m.Stopping == "" && !m.Witness && !m.Drained
	})
	if i < 0 || !p.Node.Leading() {
		return
	}
	if err := p.Node.Admin(ctx, cluster.AdminRequest{Op: cluster.OpTransfer, Node: st.Members[i].ID}); err != nil {
		p.Logger.Debug("leadership transfer failed", "err", err)
	}
}
