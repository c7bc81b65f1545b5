package members

import (
	"slices"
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

// introduce sends the proxy's link.About if the node has not got the present one.
func (s *sideConn) introduce() {
	current := s.node.dir.cfg.About
	if current == nil || s.conn == nil {
		return
	}
	if about := *current.Load(); about != s.introduced {
		s.introduced = about
		_, _ = s.do("REDOUBT", "LINK", "ABOUT", about) // It is only for operators, and the next connection tries again.
	}
}
