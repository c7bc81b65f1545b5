package nodesim

import "time"

// silenceConnection drops the packets of the proxy's shared connection to a node, in one direction or both, as a
// firewall does that has forgotten it. New connections work. Dedicated ones are left to chaos, because only a kernel
// notices their silence.
func (w *world) silenceConnection(m *machine) {
	a := w.proxied
	if a == nil || a.history() == "" {
		return
	}
	w.provokeProxied()
	directions := 1 + w.random.IntN(3)
	w.board.mu.Lock()
	for c := range w.board.conns {
		if c.host == a.host && c.shared && c.peer.host.machine == m {
			c.silenced = directions&1 != 0
			c.peer.silenced = directions&2 != 0
		}
	}
	w.board.mu.Unlock()
	time.Sleep(8 * clerkPeriod) // The node gives the connection up too.
}
