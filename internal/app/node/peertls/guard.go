// Package peertls decides when a node that takes both TLS and plain text at its peer port refuses plain text
// (docs/adr/0095).
//
// Such a node asks the other members once a second whether they need plain text. If all say no, it refuses plain text,
// and stores that. If one says yes, or it needs plain text itself, it takes plain text again. Silence changes nothing,
// and a member that is refused cannot answer. So a member that is down neither begins the refusal nor ends it. The same
// holds for a member that may still be rolled back to a release without TLS.
package peertls

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	// method asks a member whether it needs plain text: nothing -> one byte, 1 if it does, 0 if it does not, and 2
	// if it may be rolled back. Release 1.2.0 lacks it.
	method = 47

	askInterval = time.Second
	askTimeout  = 2 * time.Second
)

// storeKey has the value "yes" while the node refuses plain text.
var storeKey = []byte("RefusesPlain")

// Mode is what a node speaks at its peer port.
type Mode int

// The modes.
const (
	PlainOnly Mode = iota
	Both
	TLSOnly
)

// Store is the part of raft.StableStore that keeps the refusal. A missing key has an empty value.
type Store interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

// Transport is the part of transport.Transport that a Guard uses.
type Transport interface {
	Go(to transport.Target, method byte, req []byte, deadline time.Time,
		done func(resp []byte, peer transport.Identity, err error))
	Handle(method byte, h func(peer transport.Identity, req []byte) ([]byte, error))
	RefusePlain(refuse bool)
	PlainPeers() (own, otherShards []transport.Identity)
}

// Config configures a Guard. All fields are required.
type Config struct {
	Mode      Mode
	Store     Store
	Transport Transport
	// Final reports whether the operator has given up the rollback to a release that speaks only plain text.
	Final func() bool
	// AllowsPlain reports whether the operator has asked that plain text is taken.
	AllowsPlain func() bool
	Logger      *slog.Logger
}

// Guard keeps the refusal of one node. It is safe for concurrent use, but only one goroutine may call Run.
type Guard struct {
	cfg     Config
	refuses atomic.Bool
}

// WasRefusing reports whether the node has refused plain text when it last ran.
func WasRefusing(store Store) (bool, error) {
	value, err := store.Get(storeKey)
	if err != nil {
		return false, fmt.Errorf("read whether plain text is refused: %w", err)
	}
	return string(value) == "yes", nil
}

// Start restores the refusal, and answers the other members. It must be called before the transport admits a peer.
func Start(cfg Config) (*Guard, error) {
	g := &Guard{cfg: cfg}
	was, err := WasRefusing(cfg.Store)
	if err != nil {
		return nil, err
	}
	g.refuses.Store(was)
	cfg.Transport.RefusePlain(was)
	cfg.Transport.Handle(method, func(transport.Identity, []byte) ([]byte, error) {
		switch {
		case g.needsPlain():
			return []byte{1}, nil
		case !cfg.Final():
			return []byte{2}, nil
		}
		return []byte{0}, nil
	})
	return g, g.set(was && !g.needsPlain())
}

// Refuses reports whether the node refuses plain text because all members have used TLS.
func (g *Guard) Refuses() bool { return g.refuses.Load() }

// Traffic says whether the node's connections with other nodes are encrypted, as one of the constants of package
// nodestate.
func (g *Guard) Traffic() string {
	if g.cfg.Mode == PlainOnly {
		return nodestate.TrafficPlain
	}
	switch own, otherShards := g.cfg.Transport.PlainPeers(); {
	case len(own)+len(otherShards) > 0:
		return nodestate.TrafficMixed
	case g.cfg.Mode == TLSOnly || g.Refuses():
		return nodestate.TrafficTLSOnly
	}
	return nodestate.TrafficTLS
}

// needsPlain counts the connection of a node that is still joining too.
func (g *Guard) needsPlain() bool {
	if g.cfg.Mode != Both {
		return g.cfg.Mode == PlainOnly
	}
	peers, _ := g.cfg.Transport.PlainPeers()
	return len(peers) > 0 || g.cfg.AllowsPlain()
}

// Run follows the answers of the other members until ctx ends.
func (g *Guard) Run(ctx context.Context, others func() []transport.Target) {
	for g.cfg.Mode == Both && tick.Wait(ctx, askInterval) {
		if err := g.decide(ctx, others()); err != nil {
			g.cfg.Logger.Warn(err.Error())
		}
	}
}

// decide asks the members once. A node that is alone begins no refusal, since nothing is known of the nodes to come.
func (g *Guard) decide(ctx context.Context, others []transport.Target) error {
	type answer struct{ yes, no bool }
	answers := make(chan answer, len(others))
	for _, to := range others {
		g.cfg.Transport.Go(to, method, nil, time.Now().Add(askTimeout), func(resp []byte, _ transport.Identity, err error) {
			answers <- answer{err == nil && string(resp) == "\x01", err == nil && string(resp) == "\x00"}
		})
	}
	anyNeeds, allAgree := false, len(others) > 0 && g.cfg.Final()
	for range others {
		select {
		case a := <-answers:
			anyNeeds, allAgree = anyNeeds || a.yes, allAgree && a.no
		case <-ctx.Done():
			return nil
		}
	}
	return g.set(!anyNeeds && !g.needsPlain() && (allAgree || g.Refuses()))
}

func (g *Guard) set(refuse bool) error {
	if refuse == g.Refuses() {
		return nil
	}
	value, text := "no", "the peer port takes plain text again, because a node needs it or has node-allow-plain-text"
	if refuse {
		value, text = "yes", "all members use TLS, so the peer port refuses plain text from now on"
	}
	if err := g.cfg.Store.Set(storeKey, []byte(value)); err != nil {
		return fmt.Errorf("store whether plain text is refused: %w", err)
	}
	g.cfg.Transport.RefusePlain(refuse)
	g.refuses.Store(refuse)
	g.cfg.Logger.Info(text)
	return nil
}

// Finding names the nodes with which this one talks in plain text although it has a certificate, or returns "".
func (g *Guard) Finding() string {
	if g.cfg.Mode != Both {
		return ""
	}
	own, otherShards := g.cfg.Transport.PlainPeers()
	var names []string
	for _, peer := range own {
		names = append(names, peer.NodeID)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(otherShards) > 0 {
		names = append(names, "nodes of other shards")
	}
	if len(names) == 0 {
		return ""
	}
	return "it talks to " + strings.Join(names, ", ") + " in plain text: upgrade every node, give it tls-cert-file and " +
		"tls-key-file, and leave out node-tls; or set node-tls no on all nodes"
}
