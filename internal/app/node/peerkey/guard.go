// Package peerkey closes the peer port of a cluster that needs a login and has no masterauth (docs/adr/0096). Each node
// keeps a random key in its data directory, and its peers prove that they can read it.
//
// A node requires that proof once its clients need a login, and every other node is known to give the proof and can no
// longer be rolled back to a release that lacks it. It learns the latter by asking them, or from a member that requires
// the proof already. It stores the decision, and never takes it back.
package peerkey

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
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
	stored   bool // belongs to Run
	peers    *peerBook
	// settled is set while this node and each other node can prove their keys to each other.
	settled atomic.Bool
	awaited atomic.Pointer[string] // names the nodes that did not answer when they were last asked
}

var _ transport.KeyFiles = (*Guard)(nil)

// Open writes the key file, and restores the decision.
func Open(cfg Config) (*Guard, error) {
	value, err := cfg.Store.Get(storeKey)
	if err != nil {
		return nil, fmt.Errorf("read whether the peer port needs a proof: %w", err)
	}
	peers, err := openPeerBook(cfg.Store)
	if err != nil {
		return nil, err
	}
	g := &Guard{files: newFiles(), cfg: cfg, stored: string(value) == "yes", peers: peers}
	g.requires.Store(g.stored)
	if err := g.renew(cfg.File, peers.get().Own); err != nil { // A node must start on a full disk too.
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

// Read implements transport.KeyFiles. A key that the peer has handed over comes first, because in a container the
// peer's path may lead to this node's own file.
func (g *Guard) Read(path string, peer transport.Identity) []byte {
	if key := g.peers.get().Handed[nameOf(peer)]; key != nil {
		return key
	}
	return g.read(path, peer.Process)
}

// Due implements transport.KeyFiles. The other nodes are asked before there is a password, so the first handshake after
// it already needs the proof.
func (g *Guard) Due() bool {
	if !g.requires.Load() && g.wanted() {
		if others, complete := g.cfg.Node.Others(); complete && len(g.peers.get().unready(others)) == 0 {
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
	t.Handle(method, g.answer)
	for !g.stored && tick.Wait(ctx, askInterval) {
		if err := g.decide(ctx, t); err != nil {
			g.cfg.Logger.Warn(err.Error())
		}
	}
}

func (g *Guard) decide(ctx context.Context, t Transport) error {
	if !g.Due() && g.cfg.Node.Final() {
		if err := g.askOthers(ctx, t); err != nil {
			return err
		}
	}
	if !g.Due() {
		return nil
	}
	t.RequireKey()
	if err := g.cfg.Store.Set(storeKey, []byte("yes")); err != nil {
		return fmt.Errorf("store that the peer port needs a proof: %w", err)
	}
	g.stored = true
	g.cfg.Logger.Info("the peer port admits only nodes that have its key, because there is no masterauth")
	return nil
}

// Finding says why the peer port is still open, or returns "".
func (g *Guard) Finding() string {
	if g == nil || g.requires.Load() || !g.wanted() {
		return ""
	}
	names := g.awaited.Load()
	if names == nil || *names == "" {
		return ""
	}
	return "every process of its machine can read and change the data at its peer port, because it has no masterauth and " +
		"has never exchanged keys with " + *names + ": start or remove that node, or give all nodes one masterauth"
}
