package fault

import (
	"math/rand/v2"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// harmfulFlags would evict every key of the workloads if they were ever in effect.
var harmfulFlags = []string{"--maxmemory", "1", "--maxmemory-policy", "noeviction", "--maxmemory-evict-keys", "db0"}

// tunedFlags gives harmful settings to all nodes but the first, whose values the cluster takes. They have them from
// their first start on, which is no edit.
func (n *Node) tunedFlags() []string {
	if !n.c.o.Tuned || n.ID == n.c.founder {
		return nil
	}
	return harmfulFlags
}

// Count returns the number of shards.
func (s *Shards) Count() int { return len(s.clusters) }

// NodesOf returns the intended members of a shard, which is counted from 0.
func (s *Shards) NodesOf(shard int) []*Node { return s.clusters[shard].Nodes() }

// AnyNodeOf picks one of them, which may be down. It returns nil if there is none.
func (s *Shards) AnyNodeOf(shard int, r *rand.Rand) *Node {
	if nodes := s.clusters[shard].shuffled(r); len(nodes) > 0 {
		return nodes[0]
	}
	return nil
}

// Connect returns a connection of a user who may send CONFIG.
func (n *Node) Connect() (*respclient.Conn, error) {
	nc, err := n.connect(pollTimeout)
	if err != nil {
		return nil, err
	}
	conn := respclient.NewConn(nc)
	conn.Timeout = pollTimeout
	return conn, nil
}
