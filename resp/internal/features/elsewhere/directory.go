// Package elsewhere knows how many subscribers the other members have, so that PUBLISH at the standalone port can count
// them without asking anybody (ADR 98).
//
// Each node tells the others in the background whenever the number of subscribers of a name changes. An update leads
// from one version of the sender's counts to the next. A member that does not have the first of the two versions says
// so, and then gets all counts. For example:
//
//	a client of n1 subscribes to "news"     n1 sends 7 → 8: news has 1     n2 takes it, but n3 is down
//	a second passes                         n1 sends 8 → 8: nothing        n2 takes it, and n3, which is back, refuses
//	                                        n1 sends n3 0 → 8: all counts
//
// A node sends such an empty update every second while it has subscribers, and nothing while it has none. A member
// forgets the counts of a node that has fallen silent. A member of 1.2.0 neither sends nor takes updates.
//
// Any goroutine may use a Directory, also under the state machine's lock, except where noted.
package elsewhere

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

const (
	// refreshPeriod is how often a node that has subscribers confirms its counts.
	refreshPeriod = time.Second
	// silenceMax is how long counts are believed without a confirmation.
	silenceMax = 2500 * time.Millisecond
)

// Backend is the Raft node. resp.Backend describes the methods.
type Backend interface {
	members.Backend
	Leading() bool
	Leadership() (self, leader string, term uint64)
	Replicas() []role.Replica
}

// Directory has the counts of the other members, and tells them those of this node.
type Directory struct {
	backend Backend
	hub     *pubsub.Hub
	outbox  outbox

	mu    sync.RWMutex
	nodes map[string]*node // by id
}

// node is what another member has said.
type node struct {
	pubsub.Tally
	version uint64
	heard   time.Time
}

// New returns a Directory for the subscribers in hub. It sends nothing before Run.
func New(b Backend, hub *pubsub.Hub) *Directory {
	return &Directory{backend: b, hub: hub, nodes: map[string]*node{}, outbox: outbox{wake: make(chan struct{}, 1)}}
}

// update is the argument of members.SubscriberCounts, in JSON.
type update struct {
	From string `json:"from"`
	// Base is the version that the receiver must have. If it is 0, the receiver drops what it has.
	Base    uint64  `json:"base"`
	Version uint64  `json:"version"`
	Counts  []count `json:"counts,omitempty"`
}

type count struct {
	Kind        pubsub.Kind `json:"k"`
	Name        []byte      `json:"name"`
	Subscribers int         `json:"n"`
}

// Answer answers members.SubscriberCounts.
func (d *Directory) Answer(q members.Question) ([]members.Row, error) {
	var u update
	unknownKind := func(c count) bool { return c.Kind >= pubsub.Kinds }
	if len(q.Args) != 1 || json.Unmarshal(q.Args[0], &u) != nil || slices.ContainsFunc(u.Counts, unknownKind) {
		return nil, members.ErrMalformed
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if u.Base == 0 {
		d.nodes[u.From] = &node{}
	}
	n := d.nodes[u.From]
	if n == nil || n.version != u.Base {
		return nil, nil
	}
	for _, c := range u.Counts {
		n.Set(c.Kind, string(c.Name), c.Subscribers)
	}
	n.version, n.heard = u.Version, time.Now()
	return []members.Row{{Count: 1}}, nil
}

// Prune forgets the members that have fallen silent. A leader also forgets those that are not online. So it does not
// count the subscribers of a failed leader beside the same ones that have come to it. Prune may wait for the state
// machine's lock.
func (d *Directory) Prune() {
	var offline []string
	if d.backend.Leading() {
		for _, r := range d.backend.Replicas() {
			if !r.Online {
				offline = append(offline, r.ID)
			}
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.nodes, func(id string, n *node) bool {
		return time.Since(n.heard) > silenceMax || slices.Contains(offline, id)
	})
}

// Receivers returns how many clients of the other members get a message. k is Channel or ShardChannel.
func (d *Directory) Receivers(k pubsub.Kind, channel string) int {
	return view{d: d}.sum(func(n *node) int {
		if k == pubsub.ShardChannel {
			return n.Subscribers(k, channel)
		}
		return n.Subscribers(k, channel) + n.Matching(channel)
	})
}

// Followers returns the counts of the other members that do not lead.
func (d *Directory) Followers() pubsub.Counter {
	_, leader, _ := d.backend.Leadership()
	return view{d: d, without: leader}
}

// view is a pubsub.Counter that leaves one member out.
type view struct {
	d       *Directory
	without string
}

func (v view) sum(f func(*node) int) (total int) {
	v.d.mu.RLock()
	defer v.d.mu.RUnlock()
	for id, n := range v.d.nodes {
		if id != v.without {
			total += f(n)
		}
	}
	return total
}

// Subscribers implements pubsub.Counter.
func (v view) Subscribers(k pubsub.Kind, name string) int {
	return v.sum(func(n *node) int { return n.Subscribers(k, name) })
}

// Matching implements pubsub.Counter.
func (v view) Matching(channel string) int {
	return v.sum(func(n *node) int { return n.Matching(channel) })
}

// Census implements pubsub.Counter. It calls f with a name once for each member that has subscribers of that name.
func (v view) Census(namesMax int, f func(k pubsub.Kind, name string, subscribers int)) bool {
	if v.sum((*node).Len) > namesMax {
		return false
	}
	v.sum(func(n *node) int { n.Each(f); return 0 })
	return true
}
