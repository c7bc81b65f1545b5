package topology

import (
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Shard is one Raft cluster and the slots that clients should take to it.
type Shard struct {
	*View
	ID    string
	Slots slots.Set
	// Epoch is Redis's configEpoch.
	Epoch  uint64
	Fenced bool
}

// Serves reports whether the shard can execute commands, as far as this node knows.
func (s *Shard) Serves() bool { return s.HasLeader && !s.Fenced }

// Cluster lists all shards, this node's first.
type Cluster []*Shard

// NewCluster combines the view of this node's shard, which it takes over, with the routing table. Without a routing
// table that shard has all slots.
func NewCluster(id string, own *View, routes *slots.RoutingTable) Cluster {
	c := Cluster{{View: own, ID: id}}
	if routes == nil {
		c[0].Epoch = own.Term
		if own.Master != nil {
			c[0].Slots = slots.All()
		}
		return c
	}
	for i := range own.Nodes {
		own.Nodes[i].ID = slots.NodeID(routes.Cluster, routes.Self, own.Nodes[i].Name)
	}
	for i, routed := range routes.Routes() {
		p, s := routes.Shards[i], c[0]
		if p.Shard != routes.Self {
			s = &Shard{View: viewOf(p), ID: p.Shard}
			c = append(c, s)
		}
		s.Epoch, s.Fenced = p.Epoch, p.Fenced
		if s.Master != nil {
			s.Slots = routed
		}
	}
	return c
}

func viewOf(p *slots.ShardInfo) *View {
	t := &View{Term: p.Term, LeaderTerm: p.Term, Nodes: make([]Node, 0, len(p.Nodes))}
	for _, m := range p.Nodes {
		if m.RespAddr == "" {
			continue // It has not announced its address yet.
		}
		n := Node{ID: m.ID, Name: m.Name, Master: m.Leader, Voter: m.Voter, Witness: m.Witness, Up: m.Online, Offset: m.Offset}
		n.TLSPort = m.TLSPort
		n.SetAddrs(m.RespAddr, m.RaftAddr)
		t.Nodes = append(t.Nodes, n)
		if n.Master {
			t.Master, t.HasLeader = &t.Nodes[len(t.Nodes)-1], !p.Unreachable
			t.Master.Up = t.HasLeader
		}
	}
	return t
}

// UseTLSPorts replaces the port of each node that has a TLS port beside it.
func (c Cluster) UseTLSPorts() {
	for _, s := range c {
		s.View = s.ForClient(true)
	}
}

// Find returns the node with that id and its shard, or nils.
func (c Cluster) Find(id string) (*Shard, *Node) {
	for _, s := range c {
		if n := s.Find(id); n != nil {
			return s, n
		}
	}
	return nil, nil
}

// Owner returns the shard that has all slots of a set, or nil.
func (c Cluster) Owner(set slots.Set) *Shard {
	for _, s := range c {
		if s.Slots.Contains(set) {
			return s
		}
	}
	return nil
}

// MasterID returns the id of a shard's last known leader, or "".
func (c Cluster) MasterID(shard string) string {
	for _, s := range c {
		if s.ID == shard && s.Master != nil {
			return s.Master.ID
		}
	}
	return ""
}
