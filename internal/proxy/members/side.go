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

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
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
	// namedIn is the term in which an old node was last asked for its cluster.
	namedIn uint64
	// wrongPass is when the login was last refused, or zero. The connection then does without it for a while, because a
	// node answers repeated failures ever more slowly, and would seem to be silent.
	wrongPass time.Time
	// view is the node's last answer about the shards, and announced the proxy's last word about them.
	view      *link.Table
	announced []string
	// introduced is the last link.About that was sent.
	introduced string
}

var errForeign = errors.New("the node is not known to belong to the proxy's cluster")

// probe asks for the node's view, and keeps the identity up to date.
func (s *sideConn) probe(ctx context.Context) (info link.Info, err error) {
	s.ctx = ctx
	if err := s.ask(&info, "INFO"); err != nil {
		return link.Info{}, err
	}
	s.identity.Led = info.Leader != ""
	s.identity.Upgraded = info.Upgraded
	s.identity.Fenced = info.Fenced
	s.identity.told = time.Now()
	if s.identity.Routes {
		s.updateView(info.Table)
	}
	s.introduce()
	if s.conn == nil { // The connection broke after the answer, and the next one asks for the node's identity again.
		return info, nil
	}
	if id := &s.identity; id.Process == "" && !id.processUntold && !id.old && s.node.hasNamesake(info.ID) {
		return info, s.askProcess(info.ID)
	}
	// The answer changes while a node replays its log.
	if s.identity.old && (s.namedIn != info.Term || (s.identity.Cluster != "" && s.node.isForeign())) {
		return info, s.nameOldNode(info.Term)
	}
	return info, nil
}

// askProcess is for a node up to 1.1.0, which names its process only to a user that may call INFO. For any other user,
// the address that the node announces has to do.
func (s *sideConn) askProcess(id string) error {
	text, err := s.do("INFO", "server")
	process := respclient.ParseInfo(text)["run_id"]
	var members []link.Member
	if s.conn != nil && process == "" {
		err = s.decode(&members, "MEMBERS")
	}
	if s.conn == nil {
		return err
	}
	for _, m := range members {
		if m.ID == id {
			process = cmp.Or(m.Addr, m.TLSAddr)
		}
	}
	s.identity.Process = process
	s.identity.processUntold = process == ""
	return nil
}

func (s *sideConn) nameOldNode(term uint64) error {
	text, err := s.do("INFO", "raft")
	if s.conn == nil {
		return err
	}
	_, text, _ = strings.Cut(text, "raft_cluster_id:")
	s.identity.Cluster, _, _ = strings.Cut(text, "\r")
	if err != nil || s.identity.Cluster != "" {
		s.namedIn = term
	}
	return nil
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

func (n *Node) isForeign() bool {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	return n.foreign
}

func (s *sideConn) call(result any, words ...string) error {
	if !s.loggedIn {
		if err := s.greet(); err != nil {
			return err
		}
	}
	err := s.decode(result, words...)
	// A shard answers only a proxy that routes, and a proxy without a login cannot.
	if s.identity.Routes && !isReplyOf(err, "NOAUTH ") && s.announce() && err != nil {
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
	s.namedIn = 0
	if !s.node.mayLogIn(s.identity) {
		return errForeign
	}
	return s.logIn()
}

// askIdentity needs no login.
func (s *sideConn) askIdentity() (id identity, err error) {
	const unknownCommand = "ERR unknown command"
	err = s.decode(&id.Hello, "HELLO")
	switch {
	case isReplyOf(err, unknownCommand):
		return identity{notRedoubt: true}, nil
	case isReplyOf(err, "ERR syntax", "ERR unknown "):
		return identity{old: true}, nil
	case !isReplyOf(err, "NOAUTH "):
		return id, err
	}
	// An old node asks for a login only if it knows the command. Valkey 9 does so for any word.
	_, err = s.do("REDOUBT-PROXY-PROBE")
	if s.conn == nil {
		return id, err
	}
	old := isReplyOf(err, unknownCommand)
	return identity{old: old, notRedoubt: !old}, nil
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
