package membership

import (
	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// forgetRemoved completes removals that a leader change interrupted. A leftover member record would keep the node from
// ever rejoining with new data.
func (m *Manager) forgetRemoved() error {
	for _, rec := range m.cfg.State.Cluster().Members {
		if _, in := m.cfg.Raft.Server(rec.ID); in {
			continue
		}
		if err := m.host.Log(fsm.EntryForget, []byte(rec.ID)); err != nil {
			return err
		}
		m.cfg.Book.Delete(rec.ID)
	}
	return nil
}

// HandleRemoved serves peerrpc.MethodRemoved.
func (m *Manager) HandleRemoved(transport.Identity, []byte) ([]byte, error) {
	servers := m.cfg.Raft.Servers()
	switch _, in := api.FindServer(servers, m.cfg.Self.ID); {
	case len(servers) == 0: // meant for an earlier instance of this node; this one is about to join
	case !in:
		m.becomeRemoved()
	default: // the reconciler verifies it, because a late or forged message must not stop a member
		m.removalHint.Store(true)
	}
	return nil, nil
}

// becomeRemoved has the host shut Raft down. The process stays up to report the removal to clients.
func (m *Manager) becomeRemoved() {
	if m.removed.Swap(true) {
		return
	}
	m.cfg.Logger.Warn("this node was removed from the cluster; empty its data directory before it joins one again")
	m.host.OnRemoved()
}
