package resp

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// A node that is elected but does not serve yet makes writes wait, even if it has not applied its own address.
func TestElectedNodeIsNotReadOnly(t *testing.T) {
	f := fakeFollower()
	f.node.State, f.node.LeaderID = "candidate", f.node.ID
	c := &conn{srv: newRoleServer(t, f).Server}
	args := [][]byte{[]byte("SET"), []byte("k"), []byte("v")}
	if text := c.srv.router.RedirectRefused(&c.Session, command.ErrReadOnly, c.srv.table.Lookup(args), args); text != role.ErrNoLeader {
		t.Error(text)
	}
}
