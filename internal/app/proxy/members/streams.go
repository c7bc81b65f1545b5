package members

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
)

// Shares reports whether a new connection for a route should be a stream of a shared one. An address that no member
// announces may be a load balancer, where only a dedicated connection can reach another node than the last time.
func (n *Node) Shares(r relay.Route) bool {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	wantsAnother := r.Failures > leaderFailuresMax || r.Turn > 0
	return n.offersStreams() && (n.member != "" || !wantsAnother)
}

func (n *Node) offersStreams() bool { return n.identity.Streams >= mux.Version && !n.foreign }

// Runs reports whether the node has just answered a probe. A connection that is silent meanwhile has been lost.
func (n *Node) Runs() bool {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	return n.up && time.Since(n.heard) < mux.PingPeriod
}

// Sharing returns the nodes that offer streams, and for each whether it serves at the moment.
func (d *Directory) Sharing() map[*Node]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	nodes := make(map[*Node]bool)
	for _, n := range d.nodes {
		if n.offersStreams() {
			nodes[n] = n.answers(time.Now()) && n.rank() != rankRefusing
		}
	}
	return nodes
}
