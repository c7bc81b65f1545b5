package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
)

// Defaults of Config, and limits that have no setting.
const (
	connsMaxDefault         = 256
	pendingMaxDefault       = 64
	handshakeTimeoutDefault = 5 * time.Second
	frameBytesMaxDefault    = 4 << 20
	frameBytesMaxLimit      = 64 << 20
	callsMaxDefault         = 1024
	handlersMaxDefault      = 4096
	callTimeoutDefault      = 5 * time.Second

	// identityFieldBytesMax bounds each field of an Identity.
	identityFieldBytesMax = 128
)

// Identity is what a node claims about itself in every handshake. Any node with the secret or a certificate can claim
// any identity. Each field holds at most 128
// bytes of UTF-8 without control characters.
//
// Config.Verify should compare it with what the cluster knows:
//   - A different, nonempty ClusterID belongs to another cluster. Refuse it, or the two would mix their logs.
//   - An empty ClusterID belongs to a node that has not joined yet. It may only ask to join.
//   - A known NodeID with a different Instance has another data directory. Nothing that it answers may count for the
//     member, which Target.Instance ensures. But it may be a leader that has joined since, so do not refuse it.
//   - Our own NodeID and Instance mean that we reached ourselves, through a wrong address or a relay.
//
// A connection keeps the identities from its handshake. When the result of Self or Verify changes, for example after a
// node is removed, call Drop to force new handshakes. A node that has joined a cluster redials other shards by itself.
type Identity struct {
	ClusterID string // empty until the node joins a cluster
	NodeID    string
	Instance  string // random id of the data directory
	// Process is a random id of the peer's process. It is empty if the peer's build does not send one.
	Process string
	// DialedAt is the address at which we dialed the peer. It is empty for inbound connections.
	DialedAt string
	// ProvedKey is set if the peer has proved that it can read this node's key file. RequiresKey is set if that peer also
	// refuses all nodes that cannot read its own.
	ProvedKey, RequiresKey bool
}

func (id Identity) check() error {
	for _, f := range []string{id.ClusterID, id.NodeID, id.Instance} {
		if len(f) > identityFieldBytesMax {
			return fmt.Errorf("an identity field has %d bytes, at most %d are allowed", len(f), identityFieldBytesMax)
		}
		if !utf8.ValidString(f) {
			return errors.New("an identity field is not UTF-8")
		}
		if strings.ContainsFunc(f, unicode.IsControl) {
			return errors.New("an identity field has control characters")
		}
	}
	return nil
}

// Config configures a Transport. Only Listen and Self are required. Nodes must agree on Secret and on FrameBytesMax. A
// node that requires TLS cannot talk to one without it.
type Config struct {
	// Listen is host:port; port 0 takes a free one.
	Listen string
	// ListenAtName serves every address of a host name in Listen that the machine has or gets later, instead of one
	// address. It is ignored if the port may only be on a loopback address.
	ListenAtName bool
	// Advertise is the host:port that peers dial, where port 0 stands for the listener's port. It defaults to the
	// listener's address, which must not be a wildcard in that case.
	Advertise string
	// Secret is masterauth. If it is empty, peers need no secret.
	Secret []byte
	// CurrentSecret, if set, returns the secret for each new connection in place of Secret, which must still be the
	// first one. Open connections are not affected by a change. It must be safe for concurrent use.
	CurrentSecret func() []byte
	// AlternateSecret, if set, returns a second secret or nothing. A node that has a secret accepts that one too, and
	// dials with it if a peer refuses the first. It must be safe for concurrent use.
	AlternateSecret func() []byte
	// KeyFiles, if set, lets nodes on one machine prove themselves without a secret. See RequireKey.
	KeyFiles KeyFiles
	// TLS is nil for plain TCP.
	TLS *TLSConfig
	// AllowInsecure permits a non-loopback Listen with neither Secret nor a TLS that is required.
	AllowInsecure bool

	// Self returns this node's identity. It is called concurrently for each handshake, possibly before Listen returns,
	// and for some calls to other shards.
	Self func() Identity
	// Verify, if set, decides whether to accept an authenticated peer. It is called concurrently, on both sides of each
	// handshake, and on the dialer even if the peer has refused it. An error closes the connection, and the peer
	// receives the first 512 bytes of its text in an ErrRefused. It does not see connections between shards.
	Verify func(peer Identity) error
	// OnShardCall, if set, is told of each authenticated node of another shard that connects. It must not block.
	OnShardCall func(peer Identity)

	// ConnsMax bounds the authenticated inbound connections and, separately, the targets of calls. Default 256.
	ConnsMax int
	// PendingMax bounds the inbound connections that are not yet authenticated. At the limit a new one evicts the
	// oldest, so a flood delays legitimate nodes only if it outpaces their handshake. Default 64.
	PendingMax int
	// HandshakeTimeout bounds connecting, TLS and handshake together. Default 5 s.
	HandshakeTimeout time.Duration
	// FrameBytesMax bounds the payload of a request or a response. About twice as much may be queued on one connection.
	// It ranges from 4 KiB to 64 MiB. Default 4 MiB.
	FrameBytesMax int
	// CallsMax bounds the calls in flight on one connection, on the calling and on the answering side. Default 1024.
	CallsMax int
	// HandlersMax bounds the handler goroutines for all members and, separately, for all other shards. Default 4096.
	HandlersMax int
	// CallTimeout applies to calls without a deadline. Default 5 s.
	CallTimeout time.Duration

	// Logger, if set, receives the errors that no caller sees, mainly refused inbound connections.
	Logger *slog.Logger
	// Shuns, if set, reports whether an address must not be dialed now. It must not block.
	Shuns func(addr string) bool
	// Network, if set, replaces TCP. Simulations use it.
	Network network.Network
}

// withDefaults returns a copy with the defaults filled in, or ErrConfig.
func (c Config) withDefaults() (Config, error) {
	if c.Self == nil {
		return c, fmt.Errorf("%w: Self is missing", ErrConfig)
	}
	if c.TLS != nil && c.TLS.Keys == nil {
		return c, fmt.Errorf("%w: TLS without Keys", ErrConfig)
	}
	for _, n := range []struct {
		name  string
		value *int
		def   int
	}{
		{"ConnsMax", &c.ConnsMax, connsMaxDefault},
		{"PendingMax", &c.PendingMax, pendingMaxDefault},
		{"FrameBytesMax", &c.FrameBytesMax, frameBytesMaxDefault},
		{"CallsMax", &c.CallsMax, callsMaxDefault},
		{"HandlersMax", &c.HandlersMax, handlersMaxDefault},
	} {
		if *n.value < 0 {
			return c, fmt.Errorf("%w: %s is negative", ErrConfig, n.name)
		}
		*n.value = cmp.Or(*n.value, n.def)
	}
	if c.FrameBytesMax < errorTextBytesMax || c.FrameBytesMax > frameBytesMaxLimit {
		return c, fmt.Errorf("%w: FrameBytesMax is not within %d and %d", ErrConfig, errorTextBytesMax, frameBytesMaxLimit)
	}
	if c.HandshakeTimeout < 0 || c.CallTimeout < 0 {
		return c, fmt.Errorf("%w: a timeout is negative", ErrConfig)
	}
	c.HandshakeTimeout = cmp.Or(c.HandshakeTimeout, handshakeTimeoutDefault)
	c.CallTimeout = cmp.Or(c.CallTimeout, callTimeoutDefault)
	c.Secret = slices.Clone(c.Secret)
	if secret := c.Secret; c.CurrentSecret == nil {
		c.CurrentSecret = func() []byte { return secret }
	}
	if c.AlternateSecret == nil {
		c.AlternateSecret = func() []byte { return nil }
	}
	if c.Verify == nil {
		c.Verify = func(Identity) error { return nil }
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c, nil
}

// listenAddr resolves Listen once, so that the address checked here is the one that gets bound.
func (c Config) listenAddr() (*net.TCPAddr, error) {
	addr, err := net.ResolveTCPAddr("tcp", c.Listen)
	if err != nil {
		return nil, fmt.Errorf("%w: listen address %q: %w", ErrConfig, c.Listen, err)
	}
	return addr, c.checkProtected(addr)
}

func (c Config) checkProtected(addr *net.TCPAddr) error {
	if c.needsLoopback() && !addr.IP.IsLoopback() {
		return fmt.Errorf("%w on %s: with no secret and no TLS, anyone who can reach this port can rewrite all data; "+
			"set masterauth on every node, or node-tls yes, or listen on a loopback address", ErrInsecure, c.Listen)
	}
	return nil
}

// Check returns the error that Listen would have for the addresses and their protection, but binds nothing. It asks no
// name server, so a name that the hosts file lacks counts as an address that other machines reach.
func (c Config) Check() error {
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return fmt.Errorf("%w: listen address %q: %w", ErrConfig, c.Listen, err)
	}
	offline := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.ErrUnsupported
	}}
	addr := new(net.TCPAddr)
	if host == "" {
		addr.IP = net.IPv4zero
	} else if found, err := offline.LookupIP(context.Background(), "ip", host); err == nil {
		addr.IP = found[0]
	}
	if err := c.checkProtected(addr); err != nil {
		return err
	}
	_, err = c.advertised(addr)
	return err
}

// needsLoopback reports whether other machines must not reach the port, because nothing protects it.
func (c Config) needsLoopback() bool {
	return len(c.Secret) == 0 && !c.TLS.isRequired() && !c.AllowInsecure
}

// advertised returns the address that peers dial.
func (c Config) advertised(bound *net.TCPAddr) (string, error) {
	if c.Advertise == "" {
		if bound.IP.IsUnspecified() {
			return "", fmt.Errorf("%w: listening on every address (%s): set raft-advertise to the one that peers should dial",
				ErrConfig, c.Listen)
		}
		return bound.String(), nil
	}
	host, port, err := net.SplitHostPort(c.Advertise)
	if err != nil {
		return "", fmt.Errorf("%w: advertise address: %w", ErrConfig, err)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return "", fmt.Errorf("%w: peers cannot dial the advertised address %q", ErrConfig, c.Advertise)
	}
	if port == "0" {
		port = fmt.Sprint(bound.Port)
	}
	return net.JoinHostPort(host, port), nil
}
