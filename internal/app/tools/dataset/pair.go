package dataset

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// OpenPair opens the two sides of a comparison. Each is a server's URL or host:port, any file or folder that an import
// takes, a backup, or an archive's URL or folder. An archive may be followed by @TIME or @before:POSITION. Files and
// moments are loaded into memory.
//
// A node stands for its cluster. Two nodes of one cluster stand for themselves, or the same keys would be read twice.
func OpenPair(ctx context.Context, ui *terminal.UI, sources [2]string, o [2]Options) (a, b Dataset, err error) {
	var sides []Dataset
	var servers []*running
	defer func() {
		for i := 0; err != nil && i < len(sides); i++ {
			sides[i].Close()
		}
	}()
	for i, name := range []string{"A", "B"} {
		side, err := open(ctx, ui, sources[i], o[i])
		if err != nil {
			return nil, nil, fmt.Errorf("side %s: %w", name, err)
		}
		sides = append(sides, side)
		if r, isRunning := side.(*running); isRunning {
			servers = append(servers, r)
		}
	}
	if len(servers) == 2 {
		if err := separate(ctx, servers[0], servers[1]); err != nil {
			return nil, nil, err
		}
	}
	for _, r := range servers {
		if err := r.retry(ctx, r.warnOfTouching); err != nil {
			return nil, nil, err
		}
	}
	return sides[0], sides[1], nil
}

// warnOfTouching is called before any value is read.
func (r *running) warnOfTouching() error {
	for _, n := range r.nodes {
		v, err := n.conn.Do("CLIENT", "NO-TOUCH", "ON")
		if err != nil {
			return err
		}
		if v.IsError() {
			r.warn(r.info.Name + " refuses CLIENT NO-TOUCH, which needs Redis 7.2 and the permission, so reading its keys " +
				"resets the idle times by which it may evict them; a replica or a file would spare it that")
		}
	}
	return nil
}

// server is what tells one running server from another.
type server struct {
	*walker.Conn
	endpoints []string // its address, and those that it resolves to
}

// identity is what tells one running source from another.
type identity struct {
	named   server
	masters []server
}

func (r *running) identify(ctx context.Context) (id identity, err error) {
	for _, m := range r.source.Masters {
		if s, err := r.serverAt(ctx, m.Addr); err == nil { // The others tell as much, and reading waits for this one.
			id.masters = append(id.masters, s)
		}
	}
	if id.named, err = r.serverAt(ctx, r.addrs[0]); err != nil {
		return id, fmt.Errorf("%s: %w", r.info.Name, err)
	}
	if id.named.IsSentinel() && len(id.masters) > 0 {
		id.named = id.masters[0]
	}
	return id, nil
}

func (r *running) serverAt(ctx context.Context, addr string) (s server, err error) {
	s.Conn, err = r.source.Conn(ctx, addr)
	s.endpoints = []string{addr}
	if err != nil || r.access.TLS { // With TLS, one port may lead to another server for each name.
		return s, err
	}
	host, port, _ := net.SplitHostPort(addr)
	ips, _ := net.DefaultResolver.LookupHost(ctx, host) // The name has just been dialed.
	for _, ip := range ips {
		s.endpoints = append(s.endpoints, net.JoinHostPort(ip, port))
	}
	return s, nil
}

// runID is "" if the user may not see it, or if a service has none or one of zeros.
func (s server) runID() string { return strings.TrimLeft(s.Info["run_id"], "0") }

func isSameServer(a, b server) bool {
	if a.runID() != "" && b.runID() != "" {
		return a.runID() == b.runID()
	}
	return slices.ContainsFunc(a.endpoints, func(addr string) bool { return slices.Contains(b.endpoints, addr) })
}

func isSameRaftCluster(a, b server) bool {
	return raftCluster(a.Conn) != "" && raftCluster(a.Conn) == raftCluster(b.Conn)
}

// isSameShard takes two nodes of one cluster.
func isSameShard(a, b server) bool {
	if a.IsRedoubt() {
		return isSameRaftCluster(a, b)
	}
	return a.Info["master_replid"] != "" && a.Info["master_replid"] == b.Info["master_replid"]
}

func (id identity) overlaps(o identity) bool {
	others := append(slices.Clone(o.masters), o.named)
	return slices.ContainsFunc(append(slices.Clone(id.masters), id.named), func(a server) bool {
		return slices.ContainsFunc(others, func(b server) bool { return isSameServer(a, b) || isSameRaftCluster(a, b) })
	})
}

// separate makes two sources of one cluster read the named nodes, and fails if that would not compare two copies.
func separate(ctx context.Context, a, b *running) error {
	ofA, errA := a.identify(ctx)
	ofB, errB := b.identify(ctx)
	switch err := errors.Join(errA, errB); {
	case err != nil || !ofA.overlaps(ofB):
		return err
	case isSameServer(ofA.named, ofB.named):
		return errors.New("both sides are the same server")
	case !isSameShard(ofA.named, ofB.named):
		return errors.New("both sides are nodes of the same cluster, but not known to be of one shard; name a leader and " +
			"one of its followers, as a user who may call INFO")
	}
	return errors.Join(a.readOnlyAt(ctx, ofA.named.Addr), b.readOnlyAt(ctx, ofB.named.Addr))
}

// readOnlyAt has the source read one node from here on, whatever its role.
func (r *running) readOnlyAt(ctx context.Context, addr string) error {
	r.Close()
	r.info.OneNode, r.info.OneShard = true, len(r.source.Masters) > 1
	r.addrs, r.access.Options, r.access.AsNamed = []string{addr}, r.source.Access(), true
	if err := r.open(ctx); err != nil {
		return fmt.Errorf("%s: %w", r.info.Name, err)
	}
	return nil
}
