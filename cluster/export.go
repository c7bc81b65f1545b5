package cluster

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// ErrNoData means that this node does not have a complete copy of the cluster's data.
var ErrNoData = errors.New("this node does not have the cluster's data yet")

// Export is a copy-on-write view of the data at one log index. It is written in the snapshot format, an RDB file that
// both Redis and Redoubt can load. Values that are overwritten later stay in memory as long as it is referenced.
type Export struct {
	term uint64
	s    *fsm.Snapshot
	n    *Node
}

// Export captures the applied state on any node, pausing writes for microseconds. On the leader it includes every
// acknowledged write. On a follower it may lag; see Export.Index.
func (n *Node) Export() (*Export, error) {
	if l := n.serving.Load(); l != nil {
		_ = n.awaitApplied(l, n.commitIndex()) // after losing leadership, export as a follower
	}
	if err := n.applier.err(); err != nil {
		return nil, fmt.Errorf("%w: %w", command.ErrFailed, err)
	}
	if im := n.machine.Import(); n.machine.Cluster().ID == "" || im != nil && !im.Synced {
		return nil, ErrNoData
	}
	s, err := n.machine.Snapshot().Visible()
	if err != nil {
		return nil, err
	}
	return &Export{term: n.termOf(s.Index()), s: s, n: n}, nil
}

// Index returns the index of the last entry that the data reflect.
func (e *Export) Index() uint64 { return e.s.Index() }

// Term returns the term of the entry at Index, or 0 if a concurrent compaction removed it.
func (e *Export) Term() uint64 { return e.term }

// Keys counts the keys of all databases.
func (e *Export) Keys() int { return e.s.Keys() }

// WriteTo writes the RDB file in pieces of less than 128 KiB, paced like a snapshot (docs/adr/0015). The output is the
// same every time, so writing to io.Discard measures it.
func (e *Export) WriteTo(w io.Writer) (int64, error) {
	size, err := e.s.WriteTo(pacer.NewWriter(w, pacerHost{e.n}))
	if err != nil {
		return size, fmt.Errorf("write the data of index %d: %w", e.Index(), err)
	}
	return size, nil
}

// termOf returns the term of a recently applied entry.
func (n *Node) termOf(index uint64) uint64 {
	var l raft.Log
	if n.logs.GetLog(index, &l) == nil {
		return l.Term
	}
	kept, err := n.cfg.Storage.Snapshots().List() // the state may come from an installed snapshot
	if err != nil {
		return 0
	}
	for _, s := range kept {
		if s.Index == index {
			return s.Term
		}
	}
	return 0
}
