// Package targets lists the HTTP ports of the members of all shards, for the HTTP discovery of Prometheus.
//
// A member that is down must stay in the list, or Prometheus would not report it. But the log does not have the HTTP
// ports, and such a member cannot tell its own. So the list has the port that the member has last told. If it has told
// none since this node started, and all others have one port number, the list has that number at the member's host.
//
// A Lister is safe for concurrent use, and starts no goroutine.
package targets

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Lister makes the list.
type Lister struct {
	// Removed reports whether the node, or its shard, has left the cluster.
	Removed func() bool
	// Confirm fails unless the node has applied all that its leader has committed.
	Confirm func(context.Context) error
	// Shards returns the members of all shards. A cluster without other shards counts as one.
	Shards func(context.Context) []shard.Members

	mu sync.Mutex
	// told has the endpoints of the members in the last list, for the time when their shard does not answer.
	told map[member]*cluster.Endpoints
}

type member struct{ shard, id, respAddr string }

// List returns one group for each member that has an HTTP port.
//
// Prometheus keeps the last list of a source that fails. That suits a node without a leader, whose members may be out
// of date, so it fails. A removed node instead returns an empty list, which takes back what it has listed before.
func (l *Lister) List(ctx context.Context) ([]link.TargetGroup, error) {
	groups := []link.TargetGroup{}
	if l.Removed() {
		return groups, nil
	}
	if err := l.Confirm(ctx); err != nil {
		return nil, fmt.Errorf("no leader has confirmed that this node knows the present members: %w", err)
	}
	members, told := l.remember(l.Shards(ctx))
	port := commonPort(told)
	taken := map[string]bool{"": true}
	for _, e := range told {
		taken[httpAddr(e)] = true
	}
	for _, m := range members {
		addr := httpAddr(told[m])
		if host, _, err := net.SplitHostPort(m.respAddr); told[m] == nil && port != "" && err == nil {
			if guess := net.JoinHostPort(host, port); !taken[guess] { // Members on one host differ in their ports.
				addr, taken[guess] = guess, true
			}
		}
		if addr != "" {
			labels := map[string]string{"__meta_redoubt_node": m.id, "__meta_redoubt_shard": fmt.Sprintf("%.8s", m.shard)}
			groups = append(groups, link.TargetGroup{Targets: []string{addr}, Labels: labels})
		}
	}
	return groups, nil
}

// remember returns all members, and the endpoints of those that have told theirs, now or earlier.
func (l *Lister) remember(shards []shard.Members) (members []member, told map[member]*cluster.Endpoints) {
	l.mu.Lock()
	defer l.mu.Unlock()
	told = make(map[member]*cluster.Endpoints)
	for _, s := range shards {
		for _, m := range s.Status.Members {
			key := member{s.Shard, m.ID, m.RespAddr}
			members = append(members, key)
			if m.Endpoints != nil {
				told[key] = m.Endpoints
			} else if earlier := l.told[key]; earlier != nil {
				told[key] = earlier
			}
		}
	}
	l.told = told
	return members, told
}

// httpAddr returns the HTTP port as host:port, or "". e may be nil.
func httpAddr(e *cluster.Endpoints) string {
	if e == nil {
		return ""
	}
	u, err := url.Parse(e.HTTP)
	if err != nil {
		return ""
	}
	return u.Host
}

// commonPort returns the number that all known HTTP ports have, or "".
func commonPort(told map[member]*cluster.Endpoints) string {
	var ports []string
	for _, e := range told {
		if _, port, err := net.SplitHostPort(httpAddr(e)); err == nil {
			ports = append(ports, port)
		}
	}
	if ports = slices.Compact(ports); len(ports) != 1 {
		return ""
	}
	return ports[0]
}
