package join

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
)

// LeaveUnused is an operator's command to give up this node's own cluster, so that the node can then join the one of
// the member at addr. If it returns nil, the node stops, and starts again.
//
// The checks here only spare a node a restart that would be in vain. They prove nothing, since a client may write just
// after them. The proof is made by Joiner.Conclude, which reads the directory once it is closed and no write can be
// acknowledged any more. If it finds a write, the node starts again on its data.
func (m *Member) LeaveUnused(ctx context.Context, addr string) error {
	switch s := &m.cfg.Settings; {
	case s.StandsIn || s.OldCopy || s.Expect > 0 || m.formerPath() != "":
		return errors.New("it has bootstrap-expect, old-copy or former data, or stands in for Redis")
	case !m.looksUnused():
		return errors.New("its cluster has had a write, a snapshot or a second member")
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	st, err := m.askStatus(ctx, addr)
	if err != nil {
		return err
	}
	if _, led := st.Leader(); !led || st.Process == m.process {
		return fmt.Errorf("no other cluster with a leader answers at %s", addr)
	}
	m.log.Warn("an operator has told this node to leave its unused cluster", "for", addr)
	m.host.Fail(ErrLeavesUnused)
	return nil
}

// looksUnused is isUnused for the open directory. What cannot be read counts as used.
func (m *Member) looksUnused() bool {
	snapshots, snapshotsErr := m.dir.Snapshots().List()
	last, logErr := m.dir.Log().LastIndex()
	if snapshotsErr != nil || logErr != nil || len(snapshots) > 0 {
		return false
	}
	for index := uint64(1); index <= last; index++ {
		var entry raft.Log
		if m.dir.Log().GetLog(index, &entry) != nil || !isBookkeeping(&storage.LogEntry{Log: entry}) {
			return false
		}
	}
	return last > 0
}
