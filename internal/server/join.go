package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/config"
	"github.com/redoubtdb/redoubt/internal/join"
	"github.com/redoubtdb/redoubt/internal/respclient"
)

// newJoiner translates the settings that say which cluster the node belongs to.
func newJoiner(cfg *config.Config, log *slog.Logger) *join.Joiner {
	return join.New(join.Config{
		NodeID: cfg.String("node-id"), Dir: cfg.String("dir"), IgnoredFiles: otherFiles(cfg), FreeBytesMin: freeBytesMin,
		Addrs: cfg.JoinAddrs(), Bootstrap: cfg.Bool("bootstrap"), Expect: int(cfg.Int("bootstrap-expect")),
		Witness: cfg.Bool("witness"), Rejoin: cfg.Bool("rejoin"), Ask: memberClient{cfg}.ask, Logger: log,
	})
}

// memberClient reaches the client ports of other nodes with this node's current passwords and certificates.
type memberClient struct{ cfg *config.Config }

// ask implements join.Config.Ask.
func (m memberClient) ask(ctx context.Context, addr, serverName string, words ...string) (respclient.Value, error) {
	c, err := m.dial(ctx, addr, serverName)
	if err != nil {
		return respclient.Value{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })() // Shutdown must not wait for the reply.
	reply, err := c.Do(words...)
	if err != nil {
		return respclient.Value{}, fmt.Errorf("ask %s: %w", addr, err)
	}
	return reply, client.ReplyError(reply)
}

// dial connects to a member's client port and authenticates only if asked to. It tries this node's requirepass
// first, which nodes usually share, and then masterauth, as a Redis replica would. That order keeps the peer secret off
// the wire when the two differ.
func (m memberClient) dial(ctx context.Context, addr, serverName string) (*respclient.Conn, error) {
	// Assume that the other nodes require TLS if this one does.
	secure := m.cfg.NodeTLS() || m.cfg.Int("port") == 0
	c, err := client.Dial(ctx, addr, client.Options{TLS: secure, ServerName: serverName, Files: tlsPaths(m.cfg)})
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })() // A starting node accepts long before it replies.
	reply, err := c.Do("PING")
	switch {
	case err != nil:
		err = client.Options{TLS: secure}.DiagnoseNoReply(ctx, addr, err)
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			err = fmt.Errorf("%w (join takes the address where a member serves clients, not its raft-addr)", err)
		}
	case strings.HasPrefix(reply.Text(), "NOAUTH"):
		err = m.authenticate(c)
	default:
		err = client.ReplyError(reply) // for example protected mode
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("connect to %s: %w", addr, err), c.Close())
	}
	return c, nil
}

var errNoPassword = errors.New("it asks for a password: set requirepass, or masterauth, to its client password")

func (m memberClient) authenticate(c *respclient.Conn) error {
	user, auth, own := m.cfg.String("masteruser"), m.cfg.String("masterauth"), m.cfg.String("requirepass")
	var tries [][]string
	if own != "" && user == "" {
		tries = append(tries, []string{"AUTH", own})
	}
	switch {
	case auth != "" && user != "":
		tries = append(tries, []string{"AUTH", user, auth})
	case auth != "" && auth != own:
		tries = append(tries, []string{"AUTH", auth})
	}
	err := errNoPassword
	for _, args := range tries {
		var reply respclient.Value
		if reply, err = c.Do(args...); err == nil {
			err = client.ReplyError(reply)
		}
		if err == nil {
			return nil
		}
	}
	return err
}
