package fault

// This file serves programs that choose victims and times themselves, where a Kind would draw them at random.

// First returns the first shard, which is the whole cluster unless Options.Shards asks for more.
func (s *Shards) First() *Cluster { return s.clusters[0] }

// CutOff drops all packets between the node and the other nodes until Reconnect is called. Clients still reach it.
func (n *Node) CutOff() error {
	for _, e := range cutBetween([]*Node{n}, others(n.c.Nodes(), n)) {
		if err := n.c.net.drop(e.at, e.from, e.percent); err != nil {
			return err
		}
	}
	return nil
}

// Reconnect heals the network of the node's cluster.
func (n *Node) Reconnect() error { return n.c.net.heal(n.c.Nodes()) }

// FillDisk takes all free space of the node's disk until FreeDisk is called.
func (n *Node) FillDisk() error { return n.disk.Fill() }

// FreeDisk undoes FillDisk.
func (n *Node) FreeDisk() error { return n.disk.Free() }
