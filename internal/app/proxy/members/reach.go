package members

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Reach says where the seeds lead now. Only the proxy can tell, because names and routes differ between machines.
func (d *Directory) Reach() link.Reach {
	d.mu.Lock()
	defer d.mu.Unlock()
	reach := link.Reach{Cluster: d.cluster.id}
	for _, s := range d.sources {
		if s.member != "" {
			continue
		}
		reach.Unsure = reach.Unsure || !s.tried || s.lookUpFails
		reach.Silent = reach.Silent || len(s.nodes) == 0
		for _, n := range s.nodes {
			n.addTo(&reach)
		}
	}
	slices.Sort(reach.Named)
	reach.Named = slices.Compact(reach.Named)
	return reach
}

func (n *Node) addTo(reach *link.Reach) {
	switch {
	case n.probed == 0, n.isSibling() && n.identity.current(time.Now()):
		reach.Unsure = true
	case !n.up, n.foreign:
		reach.Silent = true
	case n.info.ID == "":
		reach.Unsure = true
	default:
		reach.Named = append(reach.Named, n.info.ID)
		reach.Unsure = reach.Unsure || n.isIndirect()
	}
}

// isIndirect reports whether the member that answers here announces another address. This one may be a load balancer.
func (n *Node) isIndirect() bool {
	return slices.ContainsFunc(n.dir.sources, func(s *source) bool {
		return s.member == n.info.ID && !slices.ContainsFunc(s.nodes, func(own *Node) bool { return own.addr == n.addr })
	})
}

// introduce sends the proxy's idle clients and its link.About, if the node has not got the present ones. A node takes a
// proxy that has sent only the second for an older one.
func (s *sideConn) introduce() {
	s.tell("IDLE", s.node.dir.cfg.Idle, &s.idle)
	s.tell("ABOUT", s.node.dir.cfg.About, &s.introduced)
}

func (s *sideConn) tell(word string, current *atomic.Pointer[string], told *string) {
	if current == nil || s.conn == nil {
		return
	}
	if text := *current.Load(); text != *told {
		*told = text
		_, _ = s.do("REDOUBT", "LINK", word, text) // It is only for operators, and the next connection tries again.
	}
}
