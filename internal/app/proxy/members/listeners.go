package members

import "time"

// Subscribers and caches stay with their node when the leader changes, because a move empties a cache, and closes a
// subscriber that cannot be resumed. But a node counts and redirects to only its own clients. So the proxy keeps them
// all at one node, their home, and the connections that have to do with them go there too.

// SetListening records whether an attached connection has subscriptions or a cache.
func (n *Node) SetListening(u User, listens bool) {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	if _, attached := n.users[u]; attached && listens {
		n.listeners[u] = struct{}{}
	} else {
		delete(n.listeners, u)
	}
}

// Blame gives up a home that fails commands, so that its listeners start afresh at the leader.
func (n *Node) Blame() {
	n.Shun()
	n.dir.review(func() {
		if leader := n.dir.leader.Load(); leader != nil && leader.info.ID != n.info.ID && len(n.listeners) > 0 {
			n.abandon("leaving a former leader that fails commands")
		}
	})
}

// findHome takes the node with the most listeners, or else the leader. There is no home without a leader.
func (d *Directory) findHome(now time.Time) {
	home := d.leader.Load()
	if home == nil {
		d.home.Store(nil)
		return
	}
	for _, n := range d.nodes {
		if len(n.listeners) > len(home.listeners) && n.answers(now) && n.rank() != rankRefusing {
			home = n
		}
	}
	d.home.Store(home)
	for _, n := range d.nodes {
		if len(n.listeners) > 0 && len(home.listeners) > 0 && n.info.ID != home.info.ID {
			n.dismiss(n.listeners)
		}
	}
}
