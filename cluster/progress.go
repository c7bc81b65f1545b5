package cluster

import (
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/transport"
)

// StuckAfter is how long a member may stay behind another one without advancing before the status calls it stuck.
const StuckAfter = api.StuckAfter

// Stuck describes such a member.
type Stuck = api.Stuck

// StuckFor returns how long this node has lacked an entry that another member has applied, without advancing. It is 0
// for a node that is up to date, applies entries however slowly, or gets a snapshot. The time counts from at most a
// second after the entry went missing, and shows a second later. It never blocks.
func (n *Node) StuckFor() time.Duration { return n.health.Progress.Stall().For }

// StuckAlone returns why clients are better off at another member, or nil. That is so if this node is stuck, and one
// that serves clients answers and is further. The furthest of those never gets a reason, so a fault that all share
// leaves at least one node for a load balancer. It never blocks.
func (n *Node) StuckAlone() *Stuck {
	if !n.health.Progress.Stall().OthersServe {
		return nil
	}
	return n.stuck()
}

// Parked reports whether the node sets committed entries aside; see ParkedEntry. It never blocks.
func (n *Node) Parked() bool { return n.applier.guard.Parked() != nil }

// SnapshotTransfer describes the last snapshot that a leader has sent to this node. It never blocks.
func (n *Node) SnapshotTransfer() loading.Transfer {
	t := n.health.Progress.Transfer()
	if _, leader := n.view.LeaderWithID(); string(leader) != n.cfg.NodeID {
		t.Sender = n.cfg.Book.State().Nodes[string(leader)].Resp // The entry with the address may not be applied yet.
	}
	return t
}

// stuck returns nil unless the node is stuck.
func (n *Node) stuck() *Stuck {
	stall := n.health.Progress.Stall()
	if stall.For < StuckAfter {
		return nil
	}
	return &Stuck{Millis: stall.For.Milliseconds(), Cause: stall.Cause}
}

// stoppedApplying reports that a follower cannot tell its clients what becomes of their writes. It never blocks.
func (n *Node) stoppedApplying() bool { return n.disk.Critical() || n.stuck() != nil }

// For package progress.

func (h raftHost) ReplacingData() bool { return h.machine.Loading() }

// arrivalCounter is a transport on which a request arrives bit by bit. A simulated one delivers it whole.
type arrivalCounter interface{ ArrivingBytes() int64 }

var _ arrivalCounter = (*transport.RaftTransport)(nil)

func (h raftHost) ArrivingBytes() int64 {
	if t, ok := h.cfg.Transport.(arrivalCounter); ok {
		return t.ArrivingBytes()
	}
	return 0
}

func (h raftHost) Obstacle() string {
	op, waiting, writing := h.cfg.Storage.Stalled()
	switch {
	case h.applier.guard.Parked() != nil:
		return api.CauseParked
	case h.applier.applying.Load():
		return fmt.Sprintf("it does not finish applying what follows entry %d", h.applier.index())
	case writing && waiting > time.Second:
		return "its disk has not finished " + op
	case h.disk.Critical():
		return api.CauseDiskFull
	}
	return ""
}
