package resp

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// proofUser stands for the user in the ACL log, since a proof names none. No user's name can have a space.
const proofUser = "(a node)"

// failProof treats a wrong proof of masterauth like a wrong password.
func (c *conn) failProof() {
	c.logDenial(acl.Denial{Reason: acl.ByPassword, Object: "REDOUBT PEER"}, proofUser, c.ACLContext())
	c.srv.users.DelayFailure(&c.Session)
}

// runForNode runs a command whose sender has proved masterauth. The rights of the connection's user play no part.
func (c *conn) runForNode(w *wire.Writer, args [][]byte) {
	mark := w.Len()
	spec := c.srv.table.Lookup(args)
	if spec == nil || !users.IsSentByNodes(spec, args) {
		w.Error("NOPERM a proof of masterauth allows only the calls that nodes send")
		return
	}
	if len(args) > 2 && command.IsWord(args[2], "join") && c.srv.users.HasOwnPasswordOnly() {
		w.Error(users.ErrNoAuth) // The log could not give the new node the password, so that node must have it.
		return
	}
	adminEnv(c).RunForNode(w, spec, args)
	c.srv.calls.Audit.RecordProven(&c.Session, spec, args, w, mark)
}
