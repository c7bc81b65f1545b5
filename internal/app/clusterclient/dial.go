package clusterclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Options are how the tools (and a joining node) connect to a node's RESP port.
type Options struct {
	User, Password string
	OtherPassword  string // tried if Password is refused, as while the nodes change theirs
	TLS            bool
	ServerName     string           // TLS server name; defaults to the host of the address
	Files          certreload.Paths // optional client certificate and CAs; defaults to the system's CAs
	Name           string           // the connection's name, if it needs one
	Network        network.Network  // replaces TCP in simulations
	// Given has the addresses that the user gave. A server that they announce may have a certificate for their names.
	Given []string
	// SpareTLS, unless it is nil, has the files with which a client without TLS reaches the members that take only TLS.
	SpareTLS *certreload.Paths
	// TLSPorts is set by ChooseAddr, and shared by copies.
	TLSPorts *TLSPorts
}

const dialTimeout = 5 * time.Second

var errRedis = errors.New(`this is a Redis server, not Redoubt; "redoubt import redis://HOST:PORT" copies its data`)

// Dial connects to a RESP port, and logs in if there is a password.
func Dial(ctx context.Context, addr string, o Options) (*respclient.Conn, error) {
	o = o.withTLSIfNeeded(ctx, addr)
	nc, err := network.Dial(ctx, o.Network, &net.Dialer{Timeout: dialTimeout}, o.Route(addr))
	if err != nil {
		return nil, err
	}
	if o.TLS {
		conf, err := o.TLSConfig(addr)
		if err != nil {
			return nil, errors.Join(err, nc.Close())
		}
		tc := tls.Client(nc, conf)
		// A plaintext server may wait forever for the end of a line.
		handshakeCtx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		if err := tc.HandshakeContext(handshakeCtx); err != nil {
			_ = nc.Close() // A cancelled handshake has closed it already.
			return nil, o.diagnoseHandshake(ctx, o.Route(addr), err)
		}
		nc = tc
	}
	c := respclient.NewConn(nc)
	defer closeOnCancel(ctx, c)()
	for _, password := range slices.Compact([]string{o.Password, o.OtherPassword}) {
		if password == "" {
			continue
		}
		if err = o.logIn(ctx, c, addr, password); !as[LoginError](err) {
			break
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("authenticate at %s: %w", addr, err), c.Close())
	}
	if o.Name != "" {
		if _, err := respclient.Check(c.Do("CLIENT", "SETNAME", o.Name)); err != nil {
			return nil, errors.Join(fmt.Errorf("name the connection to %s: %w", addr, err), c.Close())
		}
	}
	return c, nil
}

// DialForKeys is Dial followed by Introduce.
func DialForKeys(ctx context.Context, addr string, o Options) (*respclient.Conn, error) {
	c, err := Dial(ctx, addr, o)
	if err != nil {
		return nil, err
	}
	defer closeOnCancel(ctx, c)()
	if err := Introduce(c); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Introduce tells a node that a tool uses the connection, so that add-shard does not report it as an application that
// will break. It is no error if the user lacks the permission, or the server the command.
func Introduce(c *respclient.Conn) error {
	reply, err := c.Do("CLIENT", "SETINFO", "LIB-NAME", clientuse.ToolLibrary)
	if errcode.OfValue(reply).Is(errcode.MaxClients) {
		return ReplyError(reply)
	}
	return err
}

func (o Options) logIn(ctx context.Context, c *respclient.Conn, addr, password string) error {
	reply, err := c.Do(o.AuthCommand(password)...)
	if err != nil {
		return o.DiagnoseNoReply(ctx, addr, err)
	}
	if err := NodeError(reply); isLoading(err) { // The node has not looked at the password.
		return err
	}
	return authError(ReplyError(reply), password)
}

// closeOnCancel ends the wait for a reply when ctx is canceled, as by Ctrl-C. A deadline lets the reply arrive.
func closeOnCancel(ctx context.Context, c *respclient.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			_ = c.Close()
		}
	})
}

// ping checks that a server replies to PING. An error reply counts as a reply.
func ping(ctx context.Context, addr string, o Options, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c, err := Dial(ctx, addr, o)
	if err != nil {
		return err
	}
	defer c.Close()
	c.Timeout = timeout
	if _, err = c.Do("PING"); err != nil {
		return o.DiagnoseNoReply(ctx, addr, err)
	}
	return nil
}

// ReplyError turns an error reply into an error.
func ReplyError(v respclient.Value) error {
	switch {
	case !v.IsError():
		return nil
	case errcode.OfValue(v).Is(errcode.NotRedoubt):
		return errRedis
	}
	return respclient.ReplyError(v.Str)
}

// LoginError is a server's refusal of a user and password.
type LoginError struct{ error }

func (e LoginError) Unwrap() error { return e.error }

// RefusesLogin reports whether a server has refused the given password, or has asked for one.
func RefusesLogin(err error) bool { return errors.Is(err, ErrPassword) || as[LoginError](err) }

// authError ignores the error of a server that has no password, so that a script can pass one to every node.
func authError(err error, password string) error {
	if err == nil || errcode.Is(err, errcode.NoPasswordSet) {
		return nil
	}
	return LoginError{ExplainPassword(err, password)}
}

// TLSConfig returns the configuration for a connection to addr.
func (o Options) TLSConfig(addr string) (*tls.Config, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	keys, err := o.Files.Load()
	if err != nil {
		return nil, err
	}
	conf := &tls.Config{ServerName: cmp.Or(o.ServerName, host), MinVersion: tls.VersionTLS12, RootCAs: keys.CAs}
	if keys.Client != nil {
		conf.Certificates = []tls.Certificate{*keys.Client}
	}
	if names := o.namesOfAnnounced(addr, host); len(names) > 1 {
		conf.InsecureSkipVerify = true // Package tls checks for one name only, so the next line takes its place.
		conf.VerifyConnection = func(state tls.ConnectionState) error { return verifyAnyName(state, keys.CAs, names) }
	}
	return conf, nil
}
