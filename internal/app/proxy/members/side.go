package members

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// sideConn is a connection with the proxy's own login. It is opened when it is needed.
type sideConn struct {
	node *Node
	conn *respclient.Conn
	// ctx interrupts the calls, and closes the connection then.
	ctx context.Context
	// identity is that of the node at the other end. loggedIn is set once that has answered what needs a login.
	identity identity
	loggedIn bool
	// wrongPass is when the login was last refused, or zero. The connection then does without it for a while, because a
	// node answers repeated failures ever more slowly, and would seem to be silent.
	wrongPass time.Time
	// view is the node's last answer about the shards, and announced the proxy's last word about them.
	view      *link.Table
	announced []string
	// introduced and idle are the last link.About and the last list of loginuse.Idle that were sent.
	introduced, idle string
}

var errForeign = errors.New("the node is not known to belong to the proxy's cluster")

// probe asks for the node's view, and keeps the identity up to date.
func (s *sideConn) probe(ctx context.Context) (info link.Info, err error) {
	s.ctx = ctx
	if err := s.ask(&info, "INFO"); err != nil {
		return link.Info{}, err
	}
	s.identity.Led = info.Leader != ""
	s.identity.Fenced = info.Fenced
	s.identity.told = time.Now()
	s.updateView(info.Table)
	s.introduce()
	return info, nil
}

// ask sends a subcommand of REDOUBT LINK, and decodes its JSON.
func (s *sideConn) ask(result any, words ...string) error {
	if s.conn != nil {
		// The connection may have been killed, or have timed out, while the node is well.
		if err := s.call(result, words...); s.conn != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	anonymous := s.node.dial
	anonymous.Password = ""
	conn, err := clusterclient.Dial(ctx, s.node.addr, anonymous)
	if err != nil {
		return err
	}
	conn.Timeout = callTimeout
	s.conn = conn
	err = s.call(result, words...)
	if s.conn == nil && s.node.neverHeard() {
		return anonymous.DiagnoseNoReply(ctx, s.node.addr, err)
	}
	return err
}

func (n *Node) neverHeard() bool {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	return n.heard.IsZero()
}

func (s *sideConn) call(result any, words ...string) error {
	if !s.loggedIn {
		if err := s.greet(); err != nil {
			return err
		}
	}
	err := s.decode(result, words...)
	// A shard answers only a proxy that routes, and a proxy without a login cannot.
	if !isReplyOf(err, "NOAUTH ") && s.announce() && err != nil {
		err = s.decode(result, words...)
	}
	if s.conn == nil {
		return cmp.Or(err, net.ErrClosed)
	}
	s.loggedIn = err == nil
	return err
}

// greet finds out whose node it is, and logs in unless it is a stranger.
func (s *sideConn) greet() error {
	id, err := s.askIdentity()
	if err != nil {
		return err
	}
	s.identity = id
	s.identity.told = time.Now()
	if !s.node.mayLogIn(s.identity) {
		return errForeign
	}
	return s.logIn()
}

// askIdentity needs no login.
func (s *sideConn) askIdentity() (identity, error) {
	var hello link.Hello
	switch err := s.decode(&hello, "HELLO"); {
	case isReplyOf(err, "ERR syntax", "ERR unknown ", "NOAUTH "):
		return identity{unfit: unfitOther}, nil
	case err != nil:
		return identity{}, err
	}
	return identityOf(hello), nil
}

func (s *sideConn) logIn() error {
	o := s.node.dial
	if o.Password == "" || time.Since(s.wrongPass) < loginPause {
		return nil
	}
	_, err := s.do(o.AuthCommand(o.Password)...)
	if s.conn == nil {
		return err
	}
	if !isReplyOf(err, "WRONGPASS ") {
		return nil // The next command shows whether a login is needed.
	}
	s.node.dir.cfg.Log.Warn("the proxy's own login is refused", "addr", s.node.addr, "err", clusterclient.ExplainPassword(err, o.Password))
	s.wrongPass = time.Now()
	return nil
}

func (s *sideConn) decode(result any, words ...string) error {
	text, err := s.do(append([]string{"REDOUBT", "LINK"}, words...)...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), result)
}

func (s *sideConn) do(args ...string) (string, error) {
	conn := s.conn
	if conn == nil {
		return "", net.ErrClosed
	}
	stop := context.AfterFunc(s.ctx, func() { _ = conn.Close() })
	reply, err := conn.Do(args...)
	if !stop() || err != nil {
		s.close()
		return "", cmp.Or(err, net.ErrClosed)
	}
	if reply.IsError() {
		return "", respclient.ReplyError(reply.Str)
	}
	return reply.Str, nil
}

// isReplyOf reports whether err is a node's reply that begins with one of the prefixes.
func isReplyOf(err error, prefixes ...string) bool {
	reply, ok := errors.AsType[respclient.ReplyError](err)
	return ok && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(string(reply), prefix) })
}

func (s *sideConn) close() {
	if s.conn != nil {
		_ = s.conn.Close()
		*s = sideConn{node: s.node, ctx: s.ctx, wrongPass: s.wrongPass}
	}
}
