package walker

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Node is a server of a source. One without shards has all slots and no id.
type Node struct {
	ID, Addr string
	Slots    slots.Set

	moving  slots.Set // A node tells only of the moves in which it takes part.
	failed  bool
	follows string // the address of a replica's master, if CLUSTER SLOTS tells it
}

// parseClusterNodes parses the reply of the node at addr to CLUSTER NODES:
//
//	{ id ip:port@bus[,hostname] flags master ping pong epoch link { slot | first-last } { "[" slot move "]" } LF }
func parseClusterNodes(text, addr string, hostnames bool) (nodes []Node, err error) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 8 {
			return nil, fmt.Errorf("%w: CLUSTER NODES: %.100q", respclient.ErrProtocol, line)
		}
		names, flags := strings.Split(f[1], ","), strings.Split(f[2], ",")
		endpoint, _, _ := strings.Cut(names[0], "@")
		if hostnames && len(names) > 1 && names[1] != "" {
			endpoint = names[1] + ":" + endpoint[strings.LastIndexByte(endpoint, ':')+1:]
		}
		n := Node{
			ID: f[0], Addr: dialAddr(endpoint, addr),
			failed: slices.Contains(flags, "fail") || slices.Contains(flags, "noaddr") || slices.Contains(flags, "handshake"),
		}
		owned, moves, _ := strings.Cut(strings.Join(f[8:], " "), "[")
		if n.Slots, err = slots.Parse(owned); err == nil {
			n.moving, err = parseMoves(moves)
		}
		if err != nil {
			return nil, fmt.Errorf("CLUSTER NODES: %w", err)
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// parseMoves returns the slots of words like [6->-id] and [7-<-id].
func parseMoves(text string) (slots.Set, error) {
	var numbers []string
	for move := range strings.FieldsSeq(text) {
		slot, _, _ := strings.Cut(strings.TrimPrefix(move, "["), "-")
		numbers = append(numbers, slot)
	}
	return slots.Parse(strings.Join(numbers, " "))
}

// parseClusterSlots parses the reply of the node at addr to CLUSTER SLOTS. Each row has a first slot, a last slot, a
// master and its replicas.
func parseClusterSlots(v respclient.Value, addr string) (nodes []Node, _ error) {
	for _, row := range v.Elems {
		if len(row.Elems) < 3 {
			return nil, fmt.Errorf("CLUSTER SLOTS: %w", respclient.ErrProtocol)
		}
		owned, err := slots.Parse(row.Elems[0].Text() + "-" + row.Elems[1].Text())
		if err != nil {
			return nil, fmt.Errorf("CLUSTER SLOTS: %w", err)
		}
		master := ""
		for rank, member := range row.Elems[2:] {
			if len(member.Elems) < 2 {
				return nil, fmt.Errorf("CLUSTER SLOTS: %w", respclient.ErrProtocol)
			}
			n := Node{Addr: dialAddr(member.Elems[0].Str+":"+strconv.FormatInt(member.Elems[1].Int, 10), addr)}
			if len(member.Elems) > 2 {
				n.ID = member.Elems[2].Str
			}
			i := slices.IndexFunc(nodes, func(o Node) bool { return o.Addr == n.Addr })
			if i < 0 {
				i, nodes = len(nodes), append(nodes, n)
			}
			if rank == 0 {
				nodes[i].Slots = nodes[i].Slots.Union(owned)
				master = n.Addr
			} else {
				nodes[i].follows = master
			}
		}
	}
	return nodes, nil
}

// dialAddr completes an endpoint that the node at from has named. Redis omits the brackets of IPv6, and an unknown
// host.
func dialAddr(endpoint, from string) string {
	colon := strings.LastIndexByte(endpoint, ':')
	host, _, _ := net.SplitHostPort(from)
	return net.JoinHostPort(cmp.Or(strings.Trim(endpoint[:max(colon, 0)], "[]"), host), endpoint[colon+1:])
}

// view is what one server knows of its source.
type view struct {
	masters, others []Node
	moving          slots.Set
	replicas        map[string][]string // by the address of their master
}

func singleView(addr string) view { return view{masters: []Node{{Addr: addr, Slots: slots.All()}}} }

// clusterView fails unless every slot has a master. It orders the nodes, so that two views can be compared.
func clusterView(nodes []Node, addr string) (v view, _ error) {
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Addr, b.Addr)) })
	rest := slots.All()
	v.replicas = map[string][]string{}
	for _, n := range nodes {
		if n.follows != "" {
			v.replicas[n.follows] = append(v.replicas[n.follows], n.Addr)
		}
		rest, v.moving = rest.Minus(n.Slots), v.moving.Union(n.moving)
		switch {
		case !n.Slots.Empty():
			v.masters = append(v.masters, Node{ID: n.ID, Addr: n.Addr, Slots: n.Slots})
		case !n.failed:
			v.others = append(v.others, Node{ID: n.ID, Addr: n.Addr})
		}
	}
	if !rest.Empty() {
		return view{}, retry.NotYet(fmt.Errorf("the cluster of %s has no master for slots %s", addr, rest))
	}
	return v, nil
}

// viewByNodes shows moves and all replicas, but read-only users are often not allowed it.
func (c *Conn) viewByNodes(hostnames bool) (view, error) {
	v, err := c.Ask("CLUSTER", "NODES")
	if err != nil {
		return view{}, err
	}
	nodes, err := parseClusterNodes(v.Str, c.Addr, hostnames)
	if err != nil {
		return view{}, err
	}
	return clusterView(nodes, c.Addr)
}

// viewBySlots has the addresses that the cluster gives to its clients.
func (c *Conn) viewBySlots() (view, error) {
	v, err := c.Ask("CLUSTER", "SLOTS")
	if errcode.Is(err, errcode.NoPerm) {
		err = fmt.Errorf("%w; every client of a cluster needs it, so give the user +cluster|slots", err)
	}
	if err != nil {
		return view{}, err
	}
	nodes, err := parseClusterSlots(v, c.Addr)
	if err != nil {
		return view{}, err
	}
	return clusterView(nodes, c.Addr)
}
