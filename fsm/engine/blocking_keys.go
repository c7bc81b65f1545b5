package engine

import "slices"

// BlockingKeys counts the keys that blocked calls wait for: those of the whole cluster that consume, and this node's
// reads. onDelete counts the keys among them whose deletion ends a wait. The state must not change meanwhile.
func (m *State) BlockingKeys() (keys, onDelete int) {
	keys = len(m.Blocked.byKey)
	for _, calls := range m.Blocked.byKey { // A count does not depend on the order.
		if slices.ContainsFunc(calls, func(c *BlockedCall) bool { return c.wakeOnDelete }) {
			onDelete++
		}
	}
	m.BlockedReads.mu.Lock()
	defer m.BlockedReads.mu.Unlock()
	for at := range m.BlockedReads.byKey {
		if m.Blocked.byKey[at] == nil {
			keys++
		}
	}
	return keys, onDelete
}
