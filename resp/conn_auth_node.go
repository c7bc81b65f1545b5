package resp

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// A Redis replica logs in as masteruser and needs +psync, +replconf and +ping. A node logs in the same way, but sends
// other commands, so for its user +psync includes those. Other users with +psync, such as a backup tool's, get nothing.

var psyncCall = [][]byte{[]byte("psync"), []byte("?"), []byte("-1")}

// isNodeCall reports whether a call is one that nodes send to each other, and comes from their user.
func (c *conn) isNodeCall(spec *command.Spec, args [][]byte) bool {
	switch {
	case spec.Name == "redoubt|status" && len(args) == 2:
	case spec.Name == "redoubt|admin" && len(args) == 4 && (string(args[2]) == "join" || string(args[2]) == "remove"):
	default:
		return false
	}
	if c.InProcess {
		return false
	}
	u, secret := c.Account.User.ForNode(c.srv.cfg.String("requirepass")), c.srv.cfg.String("masterauth")
	ofNodes := u.Name == c.srv.cfg.String("masteruser") || secret != "" && slices.Contains(u.Passwords, acl.Hash(secret))
	psync := c.srv.table.Lookup(psyncCall)
	return ofNodes && psync != nil && c.Rights.Check(psync, psyncCall).Reason == acl.Allowed
}

// mayRemove reports whether the user may remove a member. A node removes only its former self, when it rejoins with new
// data, and that no longer answers.
func (c *conn) mayRemove(ctx context.Context, args [][]byte) bool {
	if c.Rights == nil || c.Rights.Check(c.srv.table.Lookup(args), args).Reason == acl.Allowed {
		return true
	}
	type member struct{ ID, State string }
	var st struct{ Members []member }
	text, err := c.srv.backend.ClusterStatus(ctx, false)
	return err == nil && json.Unmarshal(text, &st) == nil && slices.Contains(st.Members, member{string(args[3]), "unreachable"})
}
