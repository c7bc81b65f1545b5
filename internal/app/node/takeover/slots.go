package takeover

import (
	"cmp"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

// SlotsAtLogEnd returns the slot state that this node would begin a recovered cluster with. A node that has restarted
// without a leader has applied nothing of its log, so the state machine cannot tell. The result is nil if the node has
// a leader and is not fenced, or if its log cannot be read.
func (a *Agent) SlotsAtLogEnd(n Node, m *fsm.Machine) *slots.LogEnd {
	applied := m.Index()
	s := cmp.Or(m.Slots(), m.FormerSlots())
	if up, ago := n.LinkUp(); up && ago < clusterclient.LeaderSilenceMin {
		if s == nil || !s.Fenced {
			return nil
		}
		return &slots.LogEnd{State: s}
	}
	last, err := a.dir.Log().LastIndex()
	if err != nil {
		return nil
	}
	if known := a.replayed.Load(); known != nil && known.applied == applied && known.last == last {
		return known.end
	}
	shard := slots.ShardID(a.dir.Identity().ClusterID)
	for index := applied + 1; index <= last; index++ {
		var e raft.Log
		if a.dir.Log().GetLog(index, &e) != nil {
			return nil
		}
		if e.Type == raft.LogCommand {
			s = clusterclient.ReplaySlots(s, shard, e.Data)
		}
	}
	end := &slots.LogEnd{State: s}
	a.replayed.Store(&replayed{applied, last, end})
	return end
}

// replayed keeps a tool that polls the status from having a long log read again and again.
type replayed struct {
	applied, last uint64
	end           *slots.LogEnd
}
