// Package peerport lets a master and a replica on two machines find each other with Redis's settings alone
// (docs/adr/0082).
//
// Without raft-addr, a node listens for other nodes on its loopback address only. It opens that port at an address of
// bind when a join between two machines needs it, and on no other occasion:
//
//	the joining node   finds that the member is on another machine, opens its port, and asks to join   (Approach)
//	the member         reaches the joining node there with masterauth, and then opens its own port      (Admit)
//
// The address is stored before any other node learns of it, so a restart keeps it. A node that may not open its port
// says which lines of its settings are in the way. One that has lost the address with its data is called at its client
// port (CallMembers, AnswerCall). One whose machine has lost the address takes the one that routes to a member
// (seekMembers).
//
// The package also finds the member that has a client address, since a node may have more than the one it announces.
//
// The server calls Load before it reads raft-addr, and Port.Attach once the node is open. From then on any goroutine
// may use the Port.
package peerport

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/app/node/peerkey"
	"github.com/redoubtdb/redoubt/internal/app/node/peertls"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/transport"
)

// Config configures a Port.
type Config struct {
	Settings *config.Config
	Store    Store
	// Fixed keeps the port where the settings have it, whoever asks.
	Fixed bool
	// Book has the members' addresses, also before the log has been applied.
	Book *cluster.AddressBook
	// Ask is that of join.Config.
	Ask func(ctx context.Context, addr, serverName string, words ...string) (respclient.Value, error)
	// Talk calls talk with a connection to a client port, without a login. It closes that when ctx ends.
	Talk func(ctx context.Context, addr string, useTLS bool, talk func(*respclient.Conn) error) error
	// ClusterID returns that of this node, or "".
	ClusterID func() string
	// OnCall is told of each member that has called at the client port and has proved the secret.
	OnCall func(transport.Identity)
	// Source is ownaddr.Source.
	Source  func(to netip.Addr) (netip.Addr, bool)
	Network network.Network // nil for the machine's
	// IsLocal reports whether an address is this machine's.
	IsLocal func(netip.Addr) bool
	Logger  *slog.Logger
}

// Store is the part of raft.StableStore that keeps the address. A missing key has an empty value.
type Store interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

// hostKey names the IP address at which the port was opened, as text.
var hostKey = []byte("PeerHost")

// Transport is the part of transport.Transport that a Port uses.
type Transport interface {
	Addr() string
	ListenAt(addr string) error
	CheckListening(addr string, timeout time.Duration) error
	Go(to transport.Target, method byte, req []byte, deadline time.Time,
		done func(resp []byte, peer transport.Identity, err error))
	Handle(method byte, h func(peer transport.Identity, req []byte) ([]byte, error))
}

// Node is the part of cluster.Node that a Port uses.
type Node interface {
	Self() fsm.Member
	OtherMembers() []transport.Target
	Replicas() []cluster.Replica
	Leading() bool
	LinkUp() (up bool, ago time.Duration)
	SetRaftAddr(addr string)
	AnnounceTo(raftAddr string)
}

// Port is a node's peer port.
type Port struct {
	// Guard decides whether the port takes plain text. The server sets it as soon as the port listens.
	Guard *peertls.Guard
	// Key decides whether peers must prove the key file. The server sets it before the port listens, unless it has a
	// secret.
	Key *peerkey.Guard

	cfg       Config
	settings  *config.Config
	transport Transport
	node      Node
	onOpen    func() error
	// challengeKey is random, and never leaves the process.
	challengeKey string

	opening sync.Mutex                 // lets one join at a time open the port
	host    atomic.Pointer[netip.Addr] // nil unless the port was opened for a join
	unbound atomic.Bool                // the machine lacked host at the start, and no other address is open yet
}

// Load sets raft-addr to where the node listens at its start. It fails if other members expect the node at an address
// that its settings no longer allow.
func Load(cfg Config) (*Port, error) {
	p := &Port{cfg: cfg, settings: cfg.Settings, challengeKey: rand.Text()}
	if p.isFixed() {
		return p, nil
	}
	stored, err := cfg.Store.Get(hostKey)
	if err != nil {
		return nil, fmt.Errorf("read the address of the peer port: %w", err)
	}
	addr := defaultAddr()
	if len(stored) > 0 {
		if addr, err = p.reopenAt(string(stored)); err != nil {
			return nil, err
		}
	}
	return p, p.settings.Derive("raft-addr", addr)
}

// reopenAt returns the address for a port that an earlier process has opened.
func (p *Port) reopenAt(stored string) (addr string, err error) {
	kept, err := netip.ParseAddr(stored)
	if err != nil {
		return "", fmt.Errorf("read the address of the peer port: %w", err)
	}
	host, changes := p.plan(kept)
	why := fmt.Sprintf("a join has opened this node's peer port at %s, which the settings no longer allow: %s, or set "+
		"raft-addr", addrAt(kept), strings.Join(changes, ", and "))
	switch {
	case len(changes) == 0:
		p.host.Store(&host)
		return addrAt(host), nil
	case p.hasPeers() && p.MayBeCalled() && ownaddr.BindsAll(p.settings.Words("bind")):
		p.cfg.Logger.Warn("this machine no longer has the address of the peer port, which stays closed until a member is "+
			"found; if all have moved, name one in replicaof or join", "was", addrAt(kept))
		p.host.Store(&kept)
		p.unbound.Store(true)
		// The members must not record a loopback address meanwhile.
		return defaultAddr(), p.settings.Derive("raft-advertise", addrAt(kept))
	case p.hasPeers():
		return "", fmt.Errorf("%w: %s", config.ErrConflict, why)
	}
	p.cfg.Logger.Warn("the peer port stays closed to other machines", "reason", why)
	return defaultAddr(), nil
}

func (p *Port) hasPeers() bool {
	others := p.cfg.Book.State().Nodes
	delete(others, p.settings.String("node-id"))
	return len(others) > 0
}

// Attach supplies the open node. onOpen is called whenever a join has opened the port.
func (p *Port) Attach(t Transport, n Node, onOpen func() error) {
	p.transport, p.node, p.onOpen = t, n, onOpen
	t.Handle(methodBinds, p.answerBinds)
	t.Handle(methodCallBack, p.answerCallBack)
	t.Handle(methodIssued, p.answerIssued)
}

// OpenedHost returns the address at which other machines reach this one, or "" unless a join has opened the port.
func (p *Port) OpenedHost() string {
	if host := p.host.Load(); host != nil {
		return host.String()
	}
	return ""
}

func (p *Port) isFixed() bool {
	return p.cfg.Fixed || p.settings.Given("raft-addr") || p.settings.Given("raft-advertise")
}

// plan returns the address at which the port may be opened, or what the operator must change first. wanted is the
// address by which another machine knows this one. If bind lacks it, another address of bind is the best guess.
func (p *Port) plan(wanted netip.Addr) (host netip.Addr, changes []string) {
	for _, name := range []string{"raft-addr", "raft-advertise"} {
		if p.settings.Given(name) {
			changes = append(changes, fmt.Sprintf(`delete the line "%s %s"`, name, p.settings.String(name)))
		}
	}
	if p.settings.String("masterauth") == "" {
		changes = append(changes, `add a line "masterauth", with the same password on both machines`)
	}
	bind := p.settings.Words("bind")
	if ownaddr.Binds(bind, wanted) {
		return wanted, changes
	}
	host, found := ownaddr.FirstRoutable(bind)
	if !found {
		changes = append(changes, `add this machine's address to the line "bind"`)
	}
	return host, changes
}

// open opens the port at host, unless another join has been faster.
func (p *Port) open(host netip.Addr) error {
	p.opening.Lock()
	defer p.opening.Unlock()
	former := p.OpenedHost()
	if former != "" && !p.hasLostAddr() {
		return nil
	}
	addr := addrAt(host)
	if err := p.cfg.Store.Set(hostKey, []byte(host.String())); err != nil {
		return fmt.Errorf("store the address of the peer port: %w", err)
	}
	if err := p.transport.ListenAt(addr); err != nil {
		_ = p.cfg.Store.Set(hostKey, []byte(former)) // If this fails too, the node stops for the failure of its storage.
		return fmt.Errorf("the peer port cannot be opened at %s, so choose another with raft-addr: %w", addr, err)
	}
	p.host.Store(&host)
	p.unbound.Store(false)
	p.node.SetRaftAddr(addr)
	p.cfg.Logger.Info("opened the peer port for other machines; restarts keep it", "raft_addr", addr)
	if err := p.settings.Derive("raft-addr", addr); err != nil {
		return err
	}
	if err := p.settings.Derive("raft-advertise", ""); err != nil {
		return err
	}
	return p.onOpen()
}

func defaultAddr() string {
	setting, _ := config.Lookup("raft-addr")
	return setting.Default
}

// addrAt returns the default peer port at another host.
func addrAt(host netip.Addr) string {
	_, port, _ := net.SplitHostPort(defaultAddr())
	return net.JoinHostPort(host.String(), port)
}
