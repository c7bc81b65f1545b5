package clientcmd

import (
	"testing"

	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

type conn struct {
	Conn
	closed, woken bool
}

func (c *conn) CloseAfterReply() { c.closed = true }
func (c *conn) WakeBlocked()     { c.woken = true }

// clients have the ids 1, 2 and so on.
type clients []Client

func (c clients) All() []Client { return c }

func (c clients) Find(id int64) (Client, bool) {
	if id > int64(len(c)) {
		return Client{}, false
	}
	return c[id-1], true
}

func twoClients(t *testing.T) (e Env, other Client) {
	all := clients{{Session: cmdtest.Session(t, 1), Conn: &conn{}}, {Session: cmdtest.Session(t, 2), Conn: &conn{}}}
	return Env{Client: all[0], Clients: all, Now: cmdtest.Now}, all[1]
}

// A client that kills itself still gets its reply.
func TestKill(t *testing.T) {
	e, other := twoClients(t)
	cmdtest.Run(t, Commands, e, `
		CLIENT SETNAME me => +OK
		CLIENT KILL NAME me => :0
		CLIENT KILL 127.0.0.1:9 => -ERR No such client
		CLIENT KILL NAME me SKIPME no => :1`)
	if !e.Session.Quit || e.Conn.(*conn).closed || other.Conn.(*conn).closed {
		t.Error("only the caller must close, after its reply")
	}
	cmdtest.Run(t, Commands, e, `CLIENT KILL NOT-NAME me => :1`)
	if !other.Conn.(*conn).closed {
		t.Error("the other client stays")
	}
}

func TestUnblock(t *testing.T) {
	e, other := twoClients(t)
	cmdtest.Run(t, Commands, e, `
		CLIENT UNBLOCK 2 => :0
		CLIENT UNBLOCK 3 => :0`)
	other.Session.Shared.Blocked.Store(true)
	cmdtest.Run(t, Commands, e, `CLIENT UNBLOCK 2 ERROR => :1`)
	if !other.Conn.(*conn).woken || other.Session.Shared.Unblock.Load() != session.UnblockError {
		t.Error("the other client keeps waiting")
	}
}
