package conncmd

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

type node struct {
	Client
	Backend
	cluster, sharded bool
}

func (n *node) Databases() int                 { return 4 }
func (n *node) Sharded() bool                  { return n.sharded }
func (n *node) ClusterMode() bool              { return n.cluster || n.sharded }
func (n *node) NoteMentioned(*session.Session) {}
func (n *node) Master() bool                   { return true }
func (n *node) Login(_, _, pass []byte) bool   { return string(pass) == "secret" }

func TestSession(t *testing.T) {
	n := &node{}
	e := Env{Session: cmdtest.Session(t, 1), Client: n, Backend: n, Roles: n, Config: config.New()}
	cmdtest.Run(t, Commands, e, `
		PING => +PONG
		AUTH app guess => -WRONGPASS...
		AUTH app secret => +OK
		HELLO 4 => -NOPROTO unsupported protocol version
		SELECT 3 => +OK
		SELECT 4 => -ERR DB index is out of range`)
	n.cluster = true
	cmdtest.Run(t, Commands, e, `SELECT 1 => -ERR SELECT is not allowed in cluster mode`)
	if e.Session.DB != 3 {
		t.Errorf("database %d", e.Session.DB)
	}
	n.sharded = true
	cmdtest.Run(t, Commands, e, `SELECT 1 => +OK`)
}
