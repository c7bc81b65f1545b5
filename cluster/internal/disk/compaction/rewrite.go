package compaction

import (
	"errors"

	"github.com/hashicorp/raft"
)

var errNothingApplied = errors.New("the node has applied nothing since its start")

// Rewrite writes a snapshot even if nothing is new, to replace a damaged one. store is the one that was given to Track,
// and capture is the Snapshot method of Raft's state machine.
//
// Raft takes no snapshot until it has applied an entry, which a restarted node of an idle cluster may never do. The
// state is then still that of the snapshot that was loaded at the start, and is written under the same description.
func (c *Compactor) Rewrite(store raft.SnapshotStore, capture func() (raft.FSMSnapshot, error)) error {
	before := c.Stats().Count
	if err := c.Snapshot(); err != nil || c.Stats().Count != before {
		return err
	}
	m := c.loaded.Load()
	if m == nil {
		return errNothingApplied
	}
	state, err := capture()
	if err != nil {
		return err
	}
	defer state.Release()
	if c.cfg.Raft.DispatchedIndex() != m.Index || c.cfg.Machine.Index() > m.Index {
		return c.Snapshot() // Entries have come meanwhile.
	}
	sink, err := store.Create(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	if err := state.Persist(sink); err != nil {
		return err
	}
	c.seen.Add(1)
	return nil
}
