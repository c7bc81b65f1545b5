package replcmd

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
)

// node is a leader with two followers, of which one has the client's writes.
type node struct {
	Backend
	Client
	onWait func()
	link   string
}

func (n *node) Leading() bool       { return true }
func (n *node) NodeInfo() info.Node { return info.Node{} }
func (n *node) Loading() bool       { return false }
func (n *node) Withdrawn() error    { return nil }
func (n *node) Removed() bool       { return false }
func (n *node) BeginBlocked(int64)  {}
func (n *node) EndBlocked()         {}
func (n *node) SendPushes()         { n.onWait() }

func (n *node) CoverEarlierWrites() string { return "" }

func (n *node) WaitReplicas(context.Context, uint64, int) int { return 1 }

func (n *node) BecomeReplica(id string, has int64, legacy bool) {
	n.link = fmt.Sprint(id, " ", has, legacy)
}

func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{onWait: func() {}}
		e := Env{Session: cmdtest.Session(t, 1), Client: n, Backend: n, Config: config.New()}
		cmdtest.Run(t, Commands, e, `
			WAIT 1 0 => :1
			WAIT 2 60000 => :1
			WAIT 2 -1 => -ERR timeout is negative`)
		n.onWait = func() { e.Session.Shared.Unblock.Store(session.UnblockError) }
		cmdtest.Run(t, Commands, e, `WAIT 2 0 => -UNBLOCKED client unblocked via CLIENT UNBLOCK`)
	})
}

func TestExternalReplica(t *testing.T) {
	n := &node{}
	e := Env{Session: cmdtest.Session(t, 1), Client: n, Backend: n, Config: config.New()}
	cmdtest.Run(t, Sync, e, `
		REPLCONF listening-port 7000 capa eof => +OK
		REPLCONF listening-port 70000 => -ERR value is not an integer or out of range
		REPLCONF ACK 5 =>
		PSYNC abc 11 =>`)
	if o := e.Session.AsReplica; o.Port != 7000 || !o.EOF || n.link != "abc 10 false" || !e.Session.Quit {
		t.Errorf("%+v, link %q", o, n.link)
	}
}
