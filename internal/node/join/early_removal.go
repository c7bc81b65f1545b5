package join

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// A node learns of its removal through its Raft configuration, and has none until its first copy is complete. So it has
// to ask whether the cluster that has accepted it still lists it.

const earlyRemovalInterval = 3 * time.Second

var errRemovedEarly = errors.New("the cluster has removed this node during its first copy; " +
	"to add it again, restart it with join")

// watchEarlyRemoval runs until the node has a configuration. It only reports what it finds.
func (m *Member) watchEarlyRemoval(ctx context.Context) {
	reported := false
	for tick.Sleep(ctx, earlyRemovalInterval) && m.memberCount() == 0 {
		acceptedBy := m.acceptedBy.Load()
		if acceptedBy == nil {
			continue
		}
		listed, known := m.askWhetherListed(ctx, append(m.resolve(ctx, m.joinAddrs()), *acceptedBy))
		switch {
		case !known:
		case listed:
			reported = false
			m.noteFailure(nil)
		case !reported:
			reported = true
			m.noteFailure(errRemovedEarly)
			m.log.Warn("this node is not in a cluster", "reason", errRemovedEarly)
		}
	}
}

// askWhetherListed asks the nodes that have a leader whether this node is a member. One that lists it outweighs the
// others, which may lag. known is false if no such node answers.
func (m *Member) askWhetherListed(ctx context.Context, addrs []string) (listed, known bool) {
	for a := range m.queryStatuses(ctx, addrs) {
		if a.err != nil {
			continue
		}
		if _, led := a.st.Leader(); !led {
			continue
		}
		if _, in := a.st.Member(m.cfg.NodeID); in {
			return true, true
		}
		known = true
	}
	return false, known
}
