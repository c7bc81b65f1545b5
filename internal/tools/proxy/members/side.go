package members

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// sideConn is a connection with the proxy's own login. It is opened when it is needed.
type sideConn struct {
	node *Node
	conn *respclient.Conn
	stop func() bool
	// wrongPass is when the login was last refused, or zero. The connection then does without it for a while, because a
	// node answers repeated failures ever more slowly, and would seem to be silent.
	wrongPass time.Time
}

// ask sends a subcommand of REDOUBT LINK, and decodes its JSON.
func (s *sideConn) ask(subcommand string, result any) error {
	if !s.wrongPass.IsZero() && time.Since(s.wrongPass) > loginPause {
		s.wrongPass = time.Time{}
		s.close()
	}
	if s.conn != nil {
		// The connection may have been killed, or have timed out, while the node is well.
		if err := s.call(subcommand, result); s.conn != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(s.node.dir.ctx, callTimeout)
	defer cancel()
	conn, err := s.dial(ctx)
	if err != nil {
		return err
	}
	conn.Timeout = callTimeout
	s.conn = conn
	s.stop = context.AfterFunc(s.node.dir.ctx, func() { _ = conn.Close() })
	err = s.call(subcommand, result)
	if s.conn == nil && s.node.neverHeard() {
		return s.node.dial.DiagnoseNoReply(ctx, s.node.addr, err)
	}
	return err
}

func (s *sideConn) dial(ctx context.Context) (*respclient.Conn, error) {
	options := s.node.dial
	if s.wrongPass.IsZero() {
		conn, err := clusterclient.Dial(ctx, s.node.addr, options)
		refusal, refused := errors.AsType[clusterclient.LoginError](err)
		if !refused || !strings.HasPrefix(refusal.Error(), "WRONGPASS ") {
			return conn, err
		}
		s.node.dir.cfg.Log.Warn("the proxy's own login is refused", "err", err)
		s.wrongPass = time.Now()
	}
	options.Password = ""
	return clusterclient.Dial(ctx, s.node.addr, options)
}

func (n *Node) neverHeard() bool {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	return n.heard.IsZero()
}

func (s *sideConn) call(subcommand string, result any) error {
	reply, err := s.conn.Do("REDOUBT", "LINK", subcommand)
	if err != nil {
		s.close()
		return err
	}
	if reply.IsError() {
		return respclient.ReplyError(reply.Str)
	}
	return json.Unmarshal([]byte(reply.Str), result)
}

func (s *sideConn) close() {
	if s.conn != nil {
		s.stop()
		_ = s.conn.Close()
		s.conn = nil
	}
}
