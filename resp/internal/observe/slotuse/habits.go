package slotuse

import (
	"maps"
	"net"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// A habit is something that an application does, and that its proxy refuses with shards, such as "MONITOR". The rules
// are those of internal/app/proxy/route/rules.go, as far as a node can see them. A habit is worded for the operator.

// habits has the hosts of the proxies behind which each habit was seen. The table of commands limits its keys.
type habits map[string]hosts

func (h habits) add(habit string, proxy net.Addr) {
	seen := h[habit]
	seen.add(proxy)
	h[habit] = seen
}

// clone never returns nil.
func (h habits) clone() habits {
	copied := habits{}
	for habit, seen := range h {
		copied[habit] = maps.Clone(seen)
	}
	return copied
}

func (h habits) sorted() map[string][]string {
	lists := map[string][]string{}
	for habit, seen := range h {
		lists[habit] = seen.sorted()
	}
	return lists
}

// Unshardable notes a command of a proxy's client, if the command would be refused with shards.
func (r *Recorder) Unshardable(s *session.Session, spec *command.Spec) {
	habit := habitOf(s, spec)
	if habit == "" || !s.Proxied() || isTool(s) {
		return
	}
	if spec.Effect == effect.OwnProtocol {
		s.Shared.ProxyFor.OwnProtocol.Store(spec)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unshardable == nil {
		r.unshardable = habits{}
	}
	r.unshardable.add(habit, s.Addr)
}

func habitOf(s *session.Session, spec *command.Spec) string {
	switch {
	case spec.Name == "redoubt|link": // The proxy sends that for itself.
	case spec.Effect == effect.OwnProtocol, spec.Name == "client|unblock", spec.Name == "swapdb", spec.Name == "redoubt|digest":
		return nameOf(spec)
	case s.Txn.Open && (spec.AllShards || link.CoversAllShards(spec.Name) || spec.Effect == effect.Subscription):
		return nameOf(spec) + " in a transaction"
	}
	return ""
}

func nameOf(spec *command.Spec) string {
	return strings.ToUpper(strings.ReplaceAll(spec.Name, "|", " "))
}

// Client is a connected client.
type Client struct {
	*session.Session
	// Tracks is set while CLIENT TRACKING is on, and Redirects if the invalidations go to another connection.
	Tracks, Redirects bool
}

// lastingHabit returns the habit that shows in the state of a client's connection, or "".
func (c Client) lastingHabit() string {
	if spec := c.Shared.ProxyFor.OwnProtocol.Load(); spec != nil {
		return nameOf(spec)
	}
	routing := c.Shared.ProxyFor.Routing.Load()
	switch {
	case !c.Tracks, routing == nil: // A proxy that cannot route fails all its clients, and is reported for that.
		return ""
	case c.Redirects:
		return "CLIENT TRACKING with REDIRECT"
	case c.Shared.Proto.Load() != wire.RESP3:
		return "CLIENT TRACKING in RESP2"
	case !routing.Tracks:
		return "CLIENT TRACKING through a proxy that needs an upgrade"
	}
	return ""
}
