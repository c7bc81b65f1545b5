package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/app/node/peerport"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// newJoiner translates the settings that say which cluster the node belongs to.
func (p *process) newJoiner(checkDir func() error) *join.Joiner {
	cfg, log := p.cfg, p.logs.slog
	settings := lifeSettings(cfg)
	settings.StandsIn = p.program.single != nil
	return join.New(join.Config{
		Settings: settings, Addrs: cfg.JoinAddrs(), Size: clusterSize(cfg),
		Dir: cfg.String("dir"), IgnoredFiles: otherFiles(cfg), FreeBytesMin: freeBytesMin, CheckDir: checkDir,
		Ask: (&memberClient{cfg: cfg, log: log, network: p.sim.Network}).ask, Logger: log,
	})
}

func lifeSettings(cfg *config.Config) life.Settings {
	return life.Settings{
		NodeID: cfg.String("node-id"), Bootstrap: cfg.Bool("bootstrap"), Expect: int(cfg.Int("bootstrap-expect")),
		Force: cfg.Bool("bootstrap-force"), Replica: len(cfg.Words("replicaof")) > 0, OldCopy: cfg.Bool("old-copy"),
		Witness: cfg.Bool("witness"), Rejoin: cfg.Bool("rejoin"),
	}
}

// joinHost is the server as a join.Host.
type joinHost struct{ s *server }

func (h joinHost) Loading() bool     { return h.s.warmUp.loading.Load() }
func (h joinHost) MayBeCalled() bool { return h.s.peerPort.MayBeCalled() }

// Address leaves the machine out if the settings give a peer address, which may be a name that outlasts machines.
func (h joinHost) Address(last life.Address) life.Address {
	cfg := h.s.cfg
	a := life.Address{Peer: h.s.transport.Addr(), Client: h.s.respAddr()}
	host, _, _ := net.SplitHostPort(a.Peer)
	isGiven := cfg.Given("raft-addr") || cfg.Given("raft-advertise")
	switch {
	case h.s.sim.Network != nil: // Simulated machines may share a host, and differ only by their ports.
		a.Machine = a.Peer
	case !isGiven || ownaddr.IsLoopback(host):
		a.Machine = ownaddr.OfMachine(cfg.Words("bind"), last.Machine)
	}
	return a
}

func (h joinHost) Handshake(ctx context.Context, addr string) error {
	return h.s.transport.Handshake(ctx, addr)
}

func (h joinHost) Approach(ctx context.Context, memberAddr string) (peerport.Request, string, error) {
	return h.s.peerPort.Approach(ctx, memberAddr)
}

func (h joinHost) ShardRemoved(ctx context.Context, v shard.Vacancy) bool {
	return h.s.shards.Removed(ctx, v)
}

func (h joinHost) Fail(err error) {
	if !h.s.stopping.Load() { // A node that is told to stop must not start again.
		h.s.fail(err)
	}
}

// explain implements cluster.Directory.Explain.
func (s *server) explain() (state, why string) {
	switch v := s.member.Verdict(); v.Standing {
	case life.Outside:
		return nodestate.Joining, v.Text()
	case life.Out:
		return nodestate.Removed, v.Text()
	case life.Refusing:
		return "", v.Text()
	}
	return "", s.warmUp.currentObstacle()
}

// memberClient reaches the client ports of other nodes with this node's current passwords and certificates.
type memberClient struct {
	cfg     *config.Config
	log     *slog.Logger
	network network.Network
	// shuns, unless it is nil, is join.Member.Shuns.
	shuns func(addr string) bool
	// refusalLogged is when a refusal was last logged, in Unix seconds.
	refusalLogged atomic.Int64
}

const refusalLogPeriod = time.Minute

// ask implements join.Config.Ask. Its callers repeat a failed request calmly, because other nodes may be starting. A
// refused login does not pass by itself, so it is logged here.
func (m *memberClient) ask(ctx context.Context, addr, serverName string, words ...string) (respclient.Value, error) {
	reply, err := m.send(ctx, addr, serverName, words)
	if errors.As(err, new(deniedError)) {
		now, last := time.Now().Unix(), m.refusalLogged.Load()
		if now-last >= int64(refusalLogPeriod.Seconds()) && m.refusalLogged.CompareAndSwap(last, now) {
			m.log.Error("ANOTHER NODE REFUSES THIS NODE'S LOGIN OR COMMAND", "addr", addr, "err", err, "cure", m.cure())
		}
	}
	return reply, clusterclient.Explain(err, clusterclient.Node)
}

// deniedError is a refusal of this node's user or password.
type deniedError struct{ error }

func (e deniedError) Unwrap() error      { return e.error }
func (deniedError) Is(target error) bool { return target == join.ErrDenied }

func isDenial(reply respclient.Value) bool {
	code, _, _ := strings.Cut(reply.Text(), " ")
	return reply.IsError() && (code == "NOAUTH" || code == "NOPERM" || code == "WRONGPASS")
}

func replyError(reply respclient.Value) error {
	if isDenial(reply) {
		return deniedError{clusterclient.ReplyError(reply)}
	}
	return clusterclient.ReplyError(reply)
}

func (m *memberClient) cure() string {
	user := m.cfg.String("masteruser")
	if user == "" {
		return "give this node the cluster's requirepass as its own or as masterauth, or set masteruser to a user that has masterauth as its password " +
			"and the rights +psync +replconf +ping"
	}
	return fmt.Sprintf("on the cluster, run ACL SETUSER %s on >MASTERAUTH +psync +replconf +ping with this node's masterauth", user)
}

func (m *memberClient) send(ctx context.Context, addr, serverName string, words []string) (respclient.Value, error) {
	c, err := m.dial(ctx, addr, serverName)
	if err != nil {
		return respclient.Value{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })() // Shutdown must not wait for the reply.
	reply, err := c.Do(words...)
	if err == nil && isDenial(reply) && m.cfg.String("masteruser") != "" { // The default user may be open, but restricted.
		if err = m.authenticate(c); err == nil {
			reply, err = c.Do(words...)
		}
	}
	if err != nil {
		return respclient.Value{}, fmt.Errorf("ask %s: %w", addr, err)
	}
	return reply, replyError(reply)
}

// talk implements peerport.Config.Talk.
func (m *memberClient) talk(ctx context.Context, addr string, useTLS bool, talk func(*respclient.Conn) error) error {
	if m.shuns != nil && m.shuns(addr) {
		return fmt.Errorf("this node may be a clone, and does not call %s", addr)
	}
	c, err := clusterclient.Dial(ctx, addr, clusterclient.Options{TLS: useTLS, Files: tlsPaths(m.cfg), Network: m.network})
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	return talk(c)
}

// dial connects to a member's client port and authenticates only if asked to. It tries this node's requirepass
// first, which nodes usually share, and then masterauth, as a Redis replica would. That order keeps the peer secret off
// the wire when the two differ.
func (m *memberClient) dial(ctx context.Context, addr, serverName string) (*respclient.Conn, error) {
	// Assume that the other nodes require TLS if this one does.
	secure := m.cfg.NodeTLS() || m.cfg.Int("port") == 0
	options := clusterclient.Options{TLS: secure, ServerName: serverName, Files: tlsPaths(m.cfg), Network: m.network}
	c, err := clusterclient.Dial(ctx, addr, options)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })() // A starting node accepts long before it replies.
	reply, err := c.Do("PING")
	switch {
	case err != nil:
		err = options.DiagnoseNoReply(ctx, addr, err)
	case strings.HasPrefix(reply.Text(), "NOAUTH"):
		if err = m.authenticate(c); errors.As(err, new(deniedError)) && !errors.Is(err, errNoPassword) {
			err = fmt.Errorf("%w To join, %s", err, m.cure())
		}
	case isDenial(reply): // The default user need not have the right to PING.
	default:
		err = clusterclient.ReplyError(reply) // for example protected mode
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("connect to %s: %w", addr, err), c.Close())
	}
	return c, nil
}

var errNoPassword = errors.New("it asks for a password: set requirepass, or masterauth, to its client password")

func (m *memberClient) authenticate(c *respclient.Conn) error {
	user, own := m.cfg.String("masteruser"), m.cfg.String("requirepass")
	var tries [][]string
	if own != "" && user == "" {
		tries = append(tries, []string{"AUTH", own})
	}
	for _, auth := range []string{m.cfg.String("masterauth"), m.cfg.String("masterauth-alternate")} {
		switch {
		case auth != "" && user != "":
			tries = append(tries, []string{"AUTH", user, auth})
		case auth != "" && auth != own:
			tries = append(tries, []string{"AUTH", auth})
		}
	}
	var err error = deniedError{errNoPassword}
	for _, args := range tries {
		var reply respclient.Value
		if reply, err = c.Do(args...); err == nil {
			err = replyError(reply)
		}
		if err == nil {
			return nil
		}
	}
	return err
}
