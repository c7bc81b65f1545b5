package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// sourceError is a failure at the source that may pass, as during a failover.
type sourceError struct{ error }

func (e sourceError) Unwrap() error { return e.error }

// sourceNode is a node of a Redis Cluster. A single Redis is a master of all slots.
type sourceNode struct {
	id, addr         string
	slots            slots.Set
	failed, migrates bool
}

// parseClusterNodes parses the reply of the node at addr to CLUSTER NODES:
//
//	{ id ip:port@bus[,hostname] flags master ping pong epoch link { slot | first-last | [migration] }* LF }*
func parseClusterNodes(text, addr string, hostnames bool) (nodes []sourceNode, err error) {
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
		ranges, _, migrates := strings.Cut(strings.Join(f[8:], " "), "[")
		n := sourceNode{
			id: f[0], addr: dialAddr(endpoint, addr), migrates: migrates,
			failed: slices.Contains(flags, "fail") || slices.Contains(flags, "noaddr") || slices.Contains(flags, "handshake"),
		}
		if n.slots, err = slots.Parse(ranges); err != nil {
			return nil, fmt.Errorf("CLUSTER NODES: %w", err)
		}
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b sourceNode) int { return cmp.Compare(a.id, b.id) })
	return nodes, nil
}

// dialAddr completes an endpoint that the node at from has named. Redis omits the brackets of IPv6, and an unknown
// host.
func dialAddr(endpoint, from string) string {
	colon := strings.LastIndexByte(endpoint, ':')
	host, _, _ := net.SplitHostPort(from)
	return net.JoinHostPort(cmp.Or(endpoint[:max(colon, 0)], host), endpoint[colon+1:])
}

// sourceMasters tracks the servers that hold the source's keys, and keeps a connection to each. It belongs to one
// goroutine.
type sourceMasters struct {
	*liveSource
	cluster bool
	// masters own the slots, and others are the remaining nodes of a cluster that are up.
	masters, others []sourceNode
	conns           map[string]*sourceConn
}

// openMasters finds the masters of a cluster. For a single Redis it takes the given address, even that of a replica.
func (s *liveSource) openMasters(ctx context.Context) (*sourceMasters, error) {
	m := &sourceMasters{liveSource: s, conns: map[string]*sourceConn{}, masters: []sourceNode{{addr: s.addr(), slots: slots.All()}}}
	c, err := m.conn(ctx, s.addr())
	if err == nil && c.isCluster() {
		m.cluster = true
		err = m.discover(ctx)
	}
	if err != nil {
		m.disconnect()
		return nil, err
	}
	return m, nil
}

// conn returns the connection to a server. After a failure the caller must disconnect.
func (m *sourceMasters) conn(ctx context.Context, addr string) (*sourceConn, error) {
	if m.conns[addr] == nil {
		c, err := m.dial(ctx, addr)
		if err != nil {
			return nil, sourceError{err}
		}
		c.Timeout, m.conns[addr] = clusterclient.ReplyTimeout, c
	}
	return m.conns[addr], nil
}

// fresh is like conn, but with current INFO.
func (m *sourceMasters) fresh(ctx context.Context, addr string) (*sourceConn, error) {
	if c := m.conns[addr]; c != nil {
		if err := c.refreshInfo(); err != nil {
			return nil, sourceError{err}
		}
	}
	return m.conn(ctx, addr)
}

func (m *sourceMasters) disconnect() {
	for _, c := range m.conns {
		_ = c.Close()
	}
	clear(m.conns)
}

// discover updates the list of masters.
func (m *sourceMasters) discover(ctx context.Context) (err error) {
	if !m.cluster {
		return m.discoverSingle(ctx)
	}
	var nodes []sourceNode
	for _, known := range slices.Concat(m.masters, m.others) {
		if nodes, err = m.nodesAt(ctx, known.addr); err == nil {
			m.masters = slices.DeleteFunc(slices.Clone(nodes), func(n sourceNode) bool { return n.slots.Empty() })
			m.others = slices.DeleteFunc(nodes, func(n sourceNode) bool { return n.failed || !n.slots.Empty() })
			return nil
		}
		m.disconnect()
	}
	return sourceError{err}
}

func (m *sourceMasters) discoverSingle(ctx context.Context) error {
	if c, err := m.fresh(ctx, m.masters[0].addr); err == nil && c.info["role"] == "master" {
		return nil
	}
	m.disconnect()
	c, err := m.master(ctx)
	if err != nil {
		return sourceError{err}
	}
	m.masters[0].addr = c.addr
	return c.Close()
}

// nodesAt returns one node's view of the cluster, in which every slot has a master.
func (m *sourceMasters) nodesAt(ctx context.Context, addr string) ([]sourceNode, error) {
	c, err := m.conn(ctx, addr)
	if err != nil {
		return nil, err
	}
	v, err := c.ask("CLUSTER", "NODES")
	if err != nil {
		return nil, err
	}
	nodes, err := parseClusterNodes(v.Str, addr, m.opts.TLS) // Certificates usually have host names.
	rest := slots.All()
	for i := range nodes {
		rest = rest.Minus(nodes[i].slots)
	}
	if err == nil && !rest.Empty() {
		err = fmt.Errorf("the Redis Cluster of %s has no master for slots %s", addr, rest)
	}
	return nodes, err
}

// checkSettled fails unless the masters agree on their slots and migrate none. Only then is every key of
// the source on one of them.
func (m *sourceMasters) checkSettled(ctx context.Context) error {
	if !m.cluster {
		return nil
	}
	for _, master := range m.masters {
		nodes, err := m.nodesAt(ctx, master.addr)
		if err != nil {
			return sourceError{err}
		}
		nodes = slices.DeleteFunc(nodes, func(n sourceNode) bool { return n.slots.Empty() })
		if !slices.EqualFunc(nodes, m.masters, func(n, o sourceNode) bool { return n.id == o.id && n.slots == o.slots && !n.migrates }) {
			return sourceError{fmt.Errorf("the source is resharding or failing over, according to %s", master.addr)}
		}
	}
	return nil
}

// owner returns the address of the master of a key.
func (m *sourceMasters) owner(key string) string {
	slot := slots.Of([]byte(key))
	for i := range m.masters {
		if m.masters[i].slots.Has(slot) {
			return m.masters[i].addr
		}
	}
	return m.addr()
}

var errLibraryConflict = errors.New("the masters have different versions of a function library")

// libraries returns the source code of the function libraries of all masters, by name.
func (m *sourceMasters) libraries(ctx context.Context) (map[string]string, error) {
	all := map[string]string{}
	for _, master := range m.masters {
		c, err := m.conn(ctx, master.addr)
		if err != nil {
			return nil, err
		}
		v, err := c.ask("FUNCTION", "LIST", "WITHCODE")
		if err != nil {
			return nil, sourceError{err}
		}
		for _, lib := range v.Elems {
			fields := lib.Fields()
			name, code := fields["library_name"], fields["library_code"]
			if other, seen := all[name]; seen && other != code {
				return nil, sourceError{fmt.Errorf("%w, %.100q", errLibraryConflict, name)}
			}
			all[name] = code
		}
	}
	return all, nil
}
