package topology

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Node is a member of the cluster.
type Node struct {
	ID      string // 40 hex digits
	Name    string // the setting node-id
	Host    string
	Port    int
	TLSPort int // 0 unless the node has a TLS port beside Port
	BusPort int // the peer port

	Myself, Master, Voter bool
	Witness               bool // it votes and serves no clients
	Up                    bool // it has answered lately
	OutOfSync             bool // it is known not to have caught up with the leader
	Offset                uint64
	Lag                   time.Duration // since its last answer
}

// Addr returns host:port as Redis prints it, without brackets.
func (n *Node) Addr() string { return n.Host + ":" + strconv.Itoa(n.Port) }

// View is a shard as this node sees it.
type View struct {
	Nodes []Node // this one first, if it is a member
	// Master points into Nodes at the leader or, while there is none, at the last known one. It may be nil.
	Master    *Node
	HasLeader bool
	// LeaderTerm is Master's term and Term the current one. LastContact is the time since this node heard from a
	// leader.
	LeaderTerm, Term uint64
	LastContact      time.Duration
	// Removed is set if this node has left the cluster, and so will never hear of another Master.
	Removed bool
}

// ForClient returns the view with the ports that a client can use. One that has asked over TLS will connect with TLS,
// so it gets a copy in which a node that has both kinds of port shows the one for TLS. A nil view stays nil.
func (t *View) ForClient(usesTLS bool) *View {
	if !usesTLS || t == nil {
		return t
	}
	shown := *t
	shown.Nodes = slices.Clone(t.Nodes)
	for i := range shown.Nodes {
		n := &shown.Nodes[i]
		n.Port = cmp.Or(n.TLSPort, n.Port)
		if t.Master == &t.Nodes[i] {
			shown.Master = n
		}
	}
	return &shown
}

// Replicas are the members that serve clients and do not lead.
func (t *View) Replicas() []*Node {
	return slices.DeleteFunc(t.Serving(), func(n *Node) bool { return n.Master })
}

// Find returns the member with that id of 40 digits, nil if there is none.
func (t *View) Find(id string) *Node {
	for i := range t.Nodes {
		if t.Nodes[i].ID == id {
			return &t.Nodes[i]
		}
	}
	return nil
}

// NodeID returns the id of 40 hex digits that a node has as a Sentinel, and in a cluster without other shards.
func NodeID(name string) string { return slots.NodeID("", "", name) }

// Serving are the nodes that serve clients, this one first.
func (t *View) Serving() []*Node {
	out := make([]*Node, 0, len(t.Nodes))
	for i := range t.Nodes {
		if !t.Nodes[i].Witness {
			out = append(out, &t.Nodes[i])
		}
	}
	return out
}

// DownAfter distinguishes a silent leader from a leadership transfer in progress.
const DownAfter = 100 * time.Millisecond

// SubjectivelyDown is Sentinel's s_down: the master has been silent for longer than a leadership transfer takes.
func (t *View) SubjectivelyDown() bool { return !t.HasLeader && t.LastContact >= DownAfter }

// ObjectivelyDown is Sentinel's o_down: a majority has also agreed to an election, which raises the term.
func (t *View) ObjectivelyDown() bool { return t.SubjectivelyDown() && t.Term > t.LeaderTerm }

// Voters counts all voters and the reachable ones.
func (t *View) Voters() (all, up int) {
	for i := range t.Nodes {
		if !t.Nodes[i].Voter {
			continue
		}
		all++
		if t.Nodes[i].Up {
			up++
		}
	}
	return all, up
}

// Quorum is the size of a majority of the voters.
func (t *View) Quorum() int {
	all, _ := t.Voters()
	return all/2 + 1
}

// DownFor returns how long a follower has been unreachable, or 0 if it is up.
func (n *Node) DownFor() time.Duration {
	if n.Up {
		return 0
	}
	return max(n.Lag, time.Millisecond)
}

// SetAddrs sets the node's host and ports.
func (n *Node) SetAddrs(respAddr, raftAddr string) {
	n.Host, n.Port = SplitAddr(respAddr)
	_, n.BusPort = SplitAddr(raftAddr)
}

// SplitAddr returns the parts of host:port, or zero values if it is malformed.
func SplitAddr(addr string) (host string, port int) {
	host, p, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0
	}
	port, _ = strconv.Atoi(p)
	return host, port
}
