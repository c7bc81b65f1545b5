// Package slotuse records what the clients of a cluster without other shards do that shards would break. The plan of
// the first add-shard shows it, because that step cannot be undone. It also records whom shards have shut out.
package slotuse

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// hostsMax limits each set of hosts. Further ones are not recorded.
const hostsMax = 4096

// Recorder is safe for concurrent use. The zero value is ready.
type Recorder struct {
	mu        sync.Mutex
	crossSlot map[string]int64
	// Clients go by their host, since a cluster client asks for the slots on only one of its connections.
	asking hosts
	using  [session.HTTPPort + 1]hosts // by the kind of port
	// unshardable has the hosts of proxies, by what their applications have done; see Unshardable.
	unshardable habits
	// refused is the last client that was refused for the shards, at refusedAt.
	refused   net.Addr
	refusedAt time.Time
}

type hosts map[string]bool

func (h *hosts) add(client net.Addr) {
	if *h == nil {
		*h = hosts{}
	}
	if len(*h) < hostsMax {
		(*h)[hostOf(client)] = true
	}
}

func (h *hosts) sorted() []string { return slices.Sorted(maps.Keys(*h)) }

func hostOf(client net.Addr) string {
	if a, ok := client.(*net.TCPAddr); ok {
		return a.IP.String()
	}
	return "a Unix socket"
}

func isTool(s *session.Session) bool {
	s.Shared.Mu.Lock()
	defer s.Shared.Mu.Unlock()
	return s.Shared.LibName == clientuse.ToolLibrary
}

// CrossSlot counts a call of a command whose keys are in several slots, unless its proxy would split it.
func (r *Recorder) CrossSlot(s *session.Session, name string) {
	if isTool(s) {
		return
	}
	if routing := s.Shared.ProxyFor.Routing.Load(); routing != nil && routing.Splits && !s.Txn.Open {
		switch name {
		case "mget", "mset", "del", "unlink", "exists", "touch":
			return
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.crossSlot == nil {
		r.crossSlot = map[string]int64{}
	}
	r.crossSlot[name]++
}

// Uses notes the host of a client if the command shows it to be an application, and then sets its UsedKeys.
func (r *Recorder) Uses(s *session.Session, spec *command.Spec, args [][]byte) {
	if clientuse.IsCheck(args) || !needsOneShard(s, spec) {
		return
	}
	s.UsedKeys = true
	if s.Proxied() || isTool(s) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.using[s.Port].add(s.Addr)
}

// needsOneShard reports whether a command of an application would fail with shards, unless its client follows slots.
func needsOneShard(s *session.Session, spec *command.Spec) bool {
	return spec.HasKeys() || spec.Name == "exec" || s.Standalone() && (spec.InFSM() || spec.Is(command.PubSub))
}

// AsksForSlots notes the host of a cluster client.
func (r *Recorder) AsksForSlots(s *session.Session) {
	if isTool(s) { // It would vouch for the applications on its host.
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asking.add(s.Addr)
}

// Refuses notes a client of a standalone or HTTP port that a shard cannot serve.
func (r *Recorder) Refuses(client net.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refused, r.refusedAt = client, time.Now()
}

// Report is the reply to REDOUBT SHARDS CLIENTS.
type Report struct {
	slots.ClientUse
	clientuse.Ports
}

// Report returns what was recorded, together with the connected clients, which Uses notes only once.
func (r *Recorder) Report(connected []Client) (report Report) {
	r.mu.Lock()
	report.CrossSlot = maps.Clone(r.crossSlot)
	report.Asking = r.asking.sorted()
	if time.Since(r.refusedAt) < clientuse.RefusalSpan {
		report.Refused = []string{hostOf(r.refused)}
	}
	using := r.using
	for port := range using {
		using[port] = maps.Clone(using[port])
	}
	unshardable := r.unshardable.clone()
	r.mu.Unlock()

	for _, c := range connected {
		s := c.Session
		if habit := c.lastingHabit(); habit != "" {
			unshardable.add(habit, s.Addr)
		}
		if s.Proxied() || isTool(s) {
			continue
		}
		if last := s.Shared.LastCmd.Load(); last != nil && (s.Standalone() || needsOneShard(s, last)) {
			using[s.Port].add(s.Addr)
		}
	}
	report.Using = using[session.DataPort].sorted()
	report.Standalone = using[session.StandalonePort].sorted()
	report.HTTP = using[session.HTTPPort].sorted()
	report.Proxies = proxiesAmong(connected)
	report.Unshardable = unshardable.sorted()
	return report
}

func proxiesAmong(connected []Client) (all []clientuse.Proxy) {
	seen := map[string]bool{}
	for _, c := range connected {
		s := c.Session
		// A proxy takes back its ROUTES before it passes a connection on unseen, so only its other connections tell.
		if !s.Proxied() || s.Shared.ProxyFor.OwnProtocol.Load() != nil {
			continue
		}
		p := clientuse.Proxy{Host: hostOf(s.Addr), TLS: s.Secure, About: s.Shared.ProxyFor.About.Load()}
		if routing := s.Shared.ProxyFor.Routing.Load(); routing != nil {
			p.Routes, p.Seeds, p.SlowPipelines = true, routing.Seeds, routing.SlowPipelines
		}
		if key := fmt.Sprint(p); !seen[key] {
			seen[key] = true
			all = append(all, p)
		}
	}
	return all
}

// Reset forgets the commands and the hosts that used keys. Clients rarely ask for the slots again, so those stay.
func (r *Recorder) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.crossSlot = nil
	r.unshardable = nil
	r.refusedAt = time.Time{}
	clear(r.using[:])
}
