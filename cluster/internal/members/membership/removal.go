package membership

import (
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

// HandleRemoved serves peerrpc.MethodRemoved. The reconciler verifies the notice, because a late or forged one must not
// stop a member, and neither must one that was meant for this node's former self.
func (m *Manager) HandleRemoved(transport.Identity, []byte) ([]byte, error) {
	if len(m.cfg.Raft.Servers()) > 0 {
		m.removalHint.Store(true)
	}
	return nil, nil
}

// Removal returns a channel that is closed once the node has learned of its removal.
func (m *Manager) Removal() <-chan struct{} { return m.removal }

// becomeRemoved has the host shut Raft down. The process stays up to report the removal to clients.
func (m *Manager) becomeRemoved() {
	if m.removed.Swap(true) {
		return
	}
	m.cfg.Logger.Info("a leader has confirmed that this node is no member") // The node's owner knows what follows.
	close(m.removal)
	m.host.OnRemoved()
}
