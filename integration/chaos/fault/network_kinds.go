package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
)

// networkKinds are the network faults. Except in partition-clients, clients can still connect to every node. That is
// the harder case, because an isolated node keeps receiving requests.
var networkKinds = []*Kind{
	{Name: "partition-leader", needs: needsNetwork, inject: networkFault(isolateLeader)},
	{Name: "partition-majority", needs: needsNetwork, inject: networkFault(halves)},
	{Name: "partition-ring", needs: needsNetwork, inject: networkFault(ring)},
	{Name: "partition-oneway", needs: needsNetwork, inject: networkFault(oneWay)},
	{Name: "partition-clients", needs: needsNetwork, inject: networkFault(isolateClients)},
	{Name: "silent-connection", needs: needsNetwork, inject: silenceConnection},
	{Name: "relay", Alone: true, BeginTimeout: relayBeginTimeout, needs: needsNetwork, inject: forgetAtRelays},
	{Name: "loss", needs: needsNetwork, inject: networkFault(lossy)},
}

// edge is a direction in which packets are lost.
type edge struct {
	at, from *Node
	percent  int
}

const cut = 100 // percent

// cutBetween returns the edges that separate two sets of nodes in both directions.
func cutBetween(as, bs []*Node) []edge {
	var out []edge
	for _, a := range as {
		for _, b := range bs {
			out = append(out, edge{a, b, cut}, edge{b, a, cut})
		}
	}
	return out
}

// shape picks the edges of a network fault and describes them.
type shape func(ctx context.Context, c *Cluster, r *rand.Rand) (string, []edge, error)

func isolateLeader(ctx context.Context, c *Cluster, r *rand.Rand) (string, []edge, error) {
	leader, err := c.leaderOrAny(ctx, r)
	if err != nil {
		return "", nil, err
	}
	return leader.ID + " alone", cutBetween([]*Node{leader}, others(c.Nodes(), leader)), nil
}

func halves(_ context.Context, c *Cluster, r *rand.Rand) (string, []edge, error) {
	nodes := c.shuffled(r)
	half := len(nodes)/2 + 1
	return ids(nodes[:half]) + " from " + ids(nodes[half:]), cutBetween(nodes[:half], nodes[half:]), nil
}

// ring arranges the nodes in a circle where each reaches just enough neighbors for a majority, and no two reach the
// same majority. With three nodes it cuts a single link.
func ring(_ context.Context, c *Cluster, r *rand.Rand) (string, []edge, error) {
	nodes := c.shuffled(r)
	count := len(nodes)
	if count <= 3 {
		return "no link between " + ids(nodes[1:]), cutBetween(nodes[1:2], nodes[2:]), nil
	}
	reach := (count/2 + 1) / 2 // neighbours on each side: with the node itself they make a majority
	var out []edge
	for i, a := range nodes {
		for j, b := range nodes {
			if d := (j - i + count) % count; d > reach && d < count-reach {
				out = append(out, edge{a, b, cut})
			}
		}
	}
	return fmt.Sprintf("each of %s sees %d others", ids(nodes), 2*reach), out, nil
}

// oneWay drops packets in one direction only: to the leader, from the leader, or between followers.
func oneWay(ctx context.Context, c *Cluster, r *rand.Rand) (string, []edge, error) {
	leader, err := c.leaderOrAny(ctx, r)
	if err != nil {
		return "", nil, err
	}
	var out []edge
	rest := others(c.shuffled(r), leader)
	choice := r.IntN(3)
	for i, n := range rest {
		switch {
		case choice == 0:
			out = append(out, edge{leader, n, cut})
		case choice == 1:
			out = append(out, edge{n, leader, cut})
		case i > 0:
			out = append(out, edge{rest[i], rest[i-1], cut})
		}
	}
	return []string{leader.ID + " hears nobody", "nobody hears " + leader.ID, "followers don't hear one another"}[choice], out, nil
}

// takerOfWrites returns the leader. With zones it returns any node, because a proxy may write at a follower.
func (c *Cluster) takerOfWrites(ctx context.Context, r *rand.Rand) (*Node, error) {
	if c.o.ZoneRoundTrip > 0 {
		return c.shuffled(r)[0], nil
	}
	return c.leaderOrAny(ctx, r)
}

// isolateClients drops either a node's replies, so that writes are applied unacknowledged, or the clients' requests.
func isolateClients(ctx context.Context, c *Cluster, r *rand.Rand) (string, []edge, error) {
	n, err := c.takerOfWrites(ctx, r)
	if err != nil {
		return "", nil, err
	}
	if r.IntN(4) == 0 {
		return n.ID + " does not hear clients", []edge{{n, c.net.clients(), cut}}, nil
	}
	return "clients don't hear " + n.ID, []edge{{c.net.clients(), n, cut}}, nil
}

// lossPercentMin and lossPercentMax bound the share of packets that is lost. TCP crawls at the upper end.
const (
	lossPercentMin = 5
	lossPercentMax = 40
)

func lossy(_ context.Context, c *Cluster, r *rand.Rand) (string, []edge, error) {
	percent := lossPercentMin + r.IntN(lossPercentMax-lossPercentMin+1)
	var out []edge
	for _, a := range c.Nodes() {
		for _, b := range others(c.Nodes(), a) {
			out = append(out, edge{a, b, percent})
		}
	}
	return fmt.Sprintf("%d%% everywhere", percent), out, nil
}

func networkFault(s shape) injection {
	return func(ctx context.Context, f *Fault) (string, error) {
		what, edges, err := s(ctx, f.c, f.r)
		if err != nil {
			return "", err
		}
		f.onEnd(func() error { return f.c.net.heal(f.c.shards.nodes()) })
		for _, e := range edges {
			if err := f.c.net.drop(e.at, e.from, e.percent); err != nil {
				return what, err
			}
		}
		return what, nil
	}
}
