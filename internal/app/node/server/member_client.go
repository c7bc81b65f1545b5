package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// memberClient reaches the client ports of other nodes with this node's current passwords and certificates.
type memberClient struct {
	cfg     *config.Config
	log     *slog.Logger
	network network.Network
	// shuns, unless it is nil, is join.Member.Shuns.
	shuns func(addr string) bool
	// tlsPorts are those of the statuses that the members have given.
	tlsPorts clusterclient.TLSPorts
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
			m.log.Error("ANOTHER NODE REFUSES THIS NODE'S LOGIN OR COMMAND", "addr", addr, "err", err)
		}
	}
	if st := new(cluster.ClusterStatus); err == nil && json.Unmarshal([]byte(reply.Text()), st) == nil {
		m.tlsPorts.Learn(st) // The node may go on to ask the leader, at the address in this status.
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

// send runs a subcommand of REDOUBT, which words begin with. It shows credentials only if the member asks for them.
func (m *memberClient) send(ctx context.Context, addr, serverName string, words []string) (respclient.Value, error) {
	c, locked, err := m.dial(ctx, addr, serverName)
	if err != nil {
		return respclient.Value{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })() // Shutdown must not wait for the reply.
	var reply respclient.Value
	if !locked {
		reply, err = c.Do(words...)
	}
	if locked || isDenial(reply) { // The default user may be open, but restricted.
		reply, err = m.sendAsNode(c, locked, words)
	}
	switch {
	case err == nil:
		return reply, replyError(reply)
	case reply.IsError():
		return reply, err
	}
	return reply, fmt.Errorf("ask %s: %w", addr, err)
}

// sendAsNode sends a command with a proof of masterauth, or else after a login.
func (m *memberClient) sendAsNode(c *respclient.Conn, locked bool, words []string) (respclient.Value, error) {
	reply, unproven := nodeproof.Call(c, nodeproof.Secrets(m.cfg), words[1:]...)
	secretDiffers := errors.Is(unproven, nodeproof.ErrRefused)
	if !secretDiffers && !errors.Is(unproven, nodeproof.ErrUnavailable) {
		return reply, unproven
	}
	var err error
	switch {
	case secretDiffers, errors.Is(unproven, nodeproof.ErrNoChallenge):
		// The server could never admit this node, so it gets no password.
	case locked, m.cfg.String("masteruser") != "": // An open default user has nothing to gain from a password.
		err = logIn(c, m.logins())
	}
	if err == nil {
		if reply, err = c.Do(words...); !isDenial(reply) {
			return reply, err
		}
		err = replyError(reply)
	}
	switch {
	case secretDiffers:
		return reply, withCure(unproven, cureSecret)
	case errors.As(err, new(deniedError)):
		return reply, withCure(err, m.cureLogin())
	}
	return reply, err
}

func withCure(refusal error, cure string) error {
	return deniedError{fmt.Errorf("%s. To join, %s", strings.TrimSuffix(refusal.Error(), "."), cure)}
}

const cureSecret = "give this node the masterauth of the members"

// cureLogin is the advice for a node that has had no way to prove masterauth.
func (m *memberClient) cureLogin() string {
	login := "give this node the cluster's password as its requirepass"
	if user := m.cfg.String("masteruser"); user != "" {
		login = fmt.Sprintf("run ACL SETUSER %s on >MASTERAUTH +psync +replconf +ping on the cluster, with this node's masterauth", user)
	}
	if m.cfg.String("masterauth") == "" {
		return cureSecret + ". If they have none, " + login
	}
	return "give the members this node's masterauth, if they have none. If their upgrade from release 1.2.0 is not complete, " + login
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

// dial connects to a member's client port, and reports whether that serves nobody without a login.
func (m *memberClient) dial(ctx context.Context, addr, serverName string) (_ *respclient.Conn, locked bool, _ error) {
	// Assume that the other nodes require TLS if this one does.
	secure := m.cfg.NodeTLS() || m.cfg.Int("port") == 0
	options := clusterclient.Options{TLS: secure, ServerName: serverName, Files: tlsPaths(m.cfg), Network: m.network}
	options.TLSPorts = &m.tlsPorts
	c, err := clusterclient.Dial(ctx, addr, options)
	if err != nil {
		return nil, false, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })() // A starting node accepts long before it replies.
	reply, err := c.Do("PING")
	switch {
	case err != nil:
		err = options.DiagnoseNoReply(ctx, addr, err)
	case isDenial(reply): // The default user may need a password, or lack the right to PING.
	case errcode.OfValue(reply).Is(errcode.Loading): // A cluster that waits for its first restore takes members.
	default:
		err = clusterclient.ReplyError(reply) // for example protected mode
	}
	if err != nil {
		return nil, false, errors.Join(fmt.Errorf("connect to %s: %w", addr, err), c.Close())
	}
	return c, strings.HasPrefix(reply.Text(), "NOAUTH"), nil
}

// logins returns the AUTH commands for a member that has taken no proof. This node's requirepass comes first, and then
// masterauth, as with a Redis replica.
func (m *memberClient) logins() (all [][]string) {
	user, own := m.cfg.String("masteruser"), m.cfg.String("requirepass")
	if own != "" && user == "" {
		all = append(all, []string{"AUTH", own})
	}
	for _, secret := range nodeproof.Secrets(m.cfg) {
		switch {
		case user != "":
			all = append(all, []string{"AUTH", user, secret})
		case secret != own:
			all = append(all, []string{"AUTH", secret})
		}
	}
	return all
}

var errNoPassword = errors.New("it asks for a password")

// logIn sends AUTH commands until one succeeds.
func logIn(c *respclient.Conn, logins [][]string) error {
	var err error = deniedError{errNoPassword}
	for _, auth := range logins {
		var reply respclient.Value
		if reply, err = c.Do(auth...); err == nil {
			err = replyError(reply)
		}
		if err == nil {
			return nil
		}
	}
	return err
}
