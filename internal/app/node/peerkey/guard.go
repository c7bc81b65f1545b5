// Package peerkey closes the peer port of a cluster that needs a login and has no masterauth (docs/adr/0096). Each node
// keeps a random key in its data directory, and its peers prove that they can read it.
//
// A node requires that proof once its clients need a login, and every other node is known to give the proof and can no
// longer be rolled back to a release that lacks it. It learns the latter by asking them once a second, or from a member
// that requires the proof already. It stores the decision, and never takes it back.
package peerkey

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	// method asks a node of any shard whether its upgrade is final: nothing -> one byte, 1 if it is. Release 1.2.0
	// lacks it.
	method = 127

	askInterval = time.Second
	askTimeout  = 2 * time.Second
)

// storeKey has the value "yes" once the node requires the proof.
var storeKey = []byte("RequiresKey")

// Store is the part of raft.StableStore that keeps the decision. A missing key has an empty value.
type Store interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

// Transport is the part of transport.Transport that a Guard uses.
type Transport interface {
	Go(to transport.Target, method byte, req []byte, deadline time.Time,
		done func(resp []byte, peer transport.Identity, err error))
	Handle(method byte, h func(peer transport.Identity, req []byte) ([]byte, error))
	RequireKey()
}

// Node is what a Guard knows of its node. Any goroutine may call it.
type Node interface {
	// NeedsLogin reports whether some process of this machine might be kept from the data at the client ports.
	NeedsLogin() bool
	// Final reports whether the log's level rules out every release that has no key file.
	Final() bool
	// Others returns the other nodes of all shards. complete is false while those of some shard are unknown.
	Others() (others []transport.Target, complete bool)
}

// Config configures a Guard. All fields are required.
type Config struct {
	// File is FileName in the data directory.
	File  dirfd.Path
	Store Store
	Node  Node
	// AdmitsAll is node-allow-insecure. Such a node gives the proof, but asks for none.
	AdmitsAll bool
	Logger    *slog.Logger
}

// Guard implements transport.KeyFiles. It is safe for concurrent use, but only one goroutine may call Run. A nil Guard
// is that of a node which has a secret, and on which Note, Run, Finding and Close may be called.
type Guard struct {
	*files
	cfg      Config
	requires atomic.Bool
	stored   bool                   // belongs to Run
	keyless  atomic.Pointer[string] // names the nodes that have answered without a proof
}

var _ transport.KeyFiles = (*Guard)(nil)

// Open writes the key file, and restores the decision.
func Open(cfg Config) (*Guard, error) {
	value, err := cfg.Store.Get(storeKey)
	if err != nil {
		return nil, fmt.Errorf("read whether the peer port needs a proof: %w", err)
	}
	g := &Guard{files: newFiles(), cfg: cfg, stored: string(value) == "yes"}
	g.requires.Store(g.stored)
	if err := g.renew(cfg.File); err != nil { // A node must start on a full disk too.
		cfg.Logger.Warn("the key of the peer port was not written, so other nodes cannot prove themselves until a restart", "err", err)
	}
	return g, nil
}

// Close must follow that of the transport.
func (g *Guard) Close() error {
	if g == nil || g.file == nil {
		return nil
	}
	return g.file.Close()
}

// Due implements transport.KeyFiles. A node that is alone has nobody to ask, and so is never open for a moment.
func (g *Guard) Due() bool {
	if !g.requires.Load() && g.wanted() {
		if others, complete := g.cfg.Node.Others(); complete && len(others) == 0 {
			g.requires.Store(true)
		}
	}
	return g.requires.Load() && !g.cfg.AdmitsAll
}

func (g *Guard) wanted() bool {
	return !g.cfg.AdmitsAll && g.cfg.Node.NeedsLogin() && g.cfg.Node.Final()
}

// Note takes the decision over from a peer of this node's cluster. So a node that joins is closed before it has data.
func (g *Guard) Note(peer transport.Identity) {
	if g != nil && peer.RequiresKey {
		g.requires.Store(true)
	}
}

// Run answers the other nodes, and asks them until this node requires the proof or ctx ends.
func (g *Guard) Run(ctx context.Context, t Transport) {
	if g == nil {
		return
	}
	t.Handle(method, func(transport.Identity, []byte) ([]byte, error) {
		if g.cfg.Node.Final() {
			return []byte{1}, nil
		}
		return []byte{0}, nil
	})
	for !g.stored && !g.cfg.AdmitsAll && tick.Wait(ctx, askInterval) {
		if err := g.decide(ctx, t); err != nil {
			g.cfg.Logger.Warn(err.Error())
		}
	}
}

func (g *Guard) decide(ctx context.Context, t Transport) error {
	if !g.Due() && !(g.wanted() && g.allCanProve(ctx, t)) {
		return nil
	}
	g.requires.Store(true)
	t.RequireKey()
	if err := g.cfg.Store.Set(storeKey, []byte("yes")); err != nil {
		return fmt.Errorf("store that the peer port needs a proof: %w", err)
	}
	g.stored = true
	g.cfg.Logger.Info("the peer port admits only nodes that can read the data directory, because there is no masterauth")
	return nil
}

// allCanProve asks the other nodes once.
func (g *Guard) allCanProve(ctx context.Context, t Transport) bool {
	type answer struct {
		to            transport.Target
		final, proved bool
	}
	others, all := g.cfg.Node.Others()
	answers := make(chan answer, len(others))
	for _, to := range others {
		t.Go(to, method, nil, time.Now().Add(askTimeout), func(resp []byte, peer transport.Identity, err error) {
			answers <- answer{to, err == nil && string(resp) == "\x01", peer.ProvedKey}
		})
	}
	var keyless []string
	for range others {
		select {
		case a := <-answers:
			all = all && a.final && a.proved
			if a.final && !a.proved {
				keyless = append(keyless, a.to.String())
			}
		case <-ctx.Done():
			return false
		}
	}
	slices.Sort(keyless)
	g.keyless.Store(new(strings.Join(keyless, ", ")))
	return all
}

// Finding says why the peer port stays open after an upgrade, or returns "".
func (g *Guard) Finding() string {
	if g == nil || g.requires.Load() || !g.wanted() {
		return ""
	}
	names := g.keyless.Load()
	if names == nil || *names == "" {
		return ""
	}
	return "every process of its machine can read and change the data at its peer port, because it shares neither " +
		"masterauth nor access to the data directories with " + *names + ": stop all nodes, and start them with one masterauth"
}
