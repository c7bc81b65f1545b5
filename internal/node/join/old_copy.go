package join

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// An old copy waits for all voters of its configuration (docs/adr/0047). If the copy is from a time when the node was
// alone, that is nobody, and only the settings can tell that others have joined since.

// AwaitsOthers implements cluster.Directory.AwaitsOthers.
func (m *Member) AwaitsOthers() bool { return m.awaitsOthers.Load() }

// wantedSize returns the number of nodes that the settings ask for, or 0.
func (f *finder) wantedSize() int { return max(f.cfg.Size(), f.cfg.Expect) }

// hearOthers ends the wait once the other nodes have answered, and none of them knows another voter.
func (m *Member) hearOthers(ctx context.Context) {
	var logged time.Time
	for m.node.Status().OldCopy != "" {
		err := m.checkAlone(ctx)
		if err == nil {
			break
		}
		if voters, _ := m.node.Suffrage(); voters == 1 && time.Since(logged) > discoveryLogPeriod {
			logged = time.Now()
			m.log.Warn("this old copy is the only voter that it knows, but does not lead, because other nodes may have "+
				"joined since; start them, or, if they are lost, start this node without --old-copy", "reason", err)
		}
		if !tick.Sleep(ctx, discoveryInterval) {
			return
		}
	}
	m.awaitsOthers.Store(false)
}

// checkAlone returns nil if all nodes that the settings tell of have answered, and none has a later configuration.
func (m *Member) checkAlone(ctx context.Context) error {
	own, answered := m.dir.Identity(), map[string]bool{m.cfg.NodeID: true}
	for a := range m.queryStatuses(ctx, m.withoutSelf(m.resolve(ctx, m.cfg.Addrs))) {
		if a.err != nil {
			return fmt.Errorf("there is no answer from %s", a.addr)
		}
		otherVoter := slices.ContainsFunc(a.st.Members, func(o cluster.MemberStatus) bool { return o.Voter && o.ID != own.NodeID })
		hasGrown := a.st.ClusterID == own.ClusterID && otherVoter
		wasRecovered := cluster.Supersedes(a.st.ClusterID, own.ClusterID)
		if hasGrown || wasRecovered {
			return fmt.Errorf("node %s knows a later state of this cluster", a.st.NodeID)
		}
		answered[a.st.NodeID] = true
	}
	if len(answered) < m.wantedSize() {
		return fmt.Errorf("the settings ask for %d nodes, and join names %d", m.wantedSize(), len(answered))
	}
	return nil
}
