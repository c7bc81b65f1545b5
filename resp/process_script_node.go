package resp

import (
	"cmp"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// A script within a read may call commands that the node answers, such as INFO: docs/adr/0022-scripts-that-read.md.

// scriptRestartsMax bounds how often one read starts again for such replies.
const scriptRestartsMax = 64

// Lookup implements command.NodeCommands.
func (r *scriptRead) Lookup(args [][]byte) *command.Spec { return r.c.srv.table.Lookup(args) }

// Allows implements command.NodeCommands.
func (r *scriptRead) Allows(spec *command.Spec, args [][]byte) bool {
	return r.c.scriptMayCall(spec, args)
}

// scriptMayCall reports whether this connection's scripts may call one of the node's commands.
func (c *conn) scriptMayCall(spec *command.Spec, args [][]byte) bool {
	if renames := c.srv.renames; renames != nil && renames.Hidden[cmp.Or(spec.Parent, spec).Name] {
		return false
	}
	return c.Rights == nil || c.Rights.Check(spec, args).Reason == acl.Allowed
}

// Call implements command.NodeCommands. The script may hold the state machine's read lock, and a handler that took it
// again would deadlock with a waiting writer. So the read is given up, resolveCall runs the handler, and the script
// finds the reply when it starts again.
func (r *scriptRead) Call(call command.Call, reply command.Reply) {
	if r.asksLeader && !r.Running.Spec.Is(command.ReadOnly) {
		r.Void = command.ScriptNeedsLog
	} else if !asksBackend(call.Spec) {
		wire.Replay(r.c.runForScript(call), reply)
	} else if encoded, ok := r.replies[callKey(call)]; ok {
		wire.Replay(encoded, reply)
	} else if len(r.replies) < scriptRestartsMax {
		r.unresolved, r.Void = call, command.ScriptNeedsNode
	} else {
		reply.Error(fmt.Sprintf("ERR a script may make at most %d different calls that query the node", scriptRestartsMax))
	}
}

// asksBackend is false for the commands whose handlers are known to be safe under the state machine's lock.
func asksBackend(spec *command.Spec) bool {
	switch cmp.Or(spec.Parent, spec).Name {
	case "command", "commandlog", "pubsub", "slowlog":
		return false
	}
	return spec.Name != "cluster|keyslot"
}

func callKey(call command.Call) string { return fmt.Sprintf("%q", call.Args) }

// resolveCall runs the command for which the read was given up.
func (r *scriptRead) resolveCall() {
	if r.replies == nil {
		r.replies = map[string][]byte{}
	}
	r.replies[callKey(r.unresolved)], r.Void = r.c.runForScript(r.unresolved), 0
}

// runForScript returns the reply in RESP3, which keeps all types. As in Redis the script has a client of its own, so
// that READONLY does not change the caller's connection.
func (c *conn) runForScript(call command.Call) []byte {
	own := &conn{srv: c.srv, w: wire.NewWriter()}
	own.Ctx, own.SawLeader = c.Ctx, c.SawLeader
	own.Access, own.Consistency, own.Secure, own.DB = c.Access, c.Consistency, c.Secure, call.DB
	own.copies = c.srv.longReads.NewPass()
	own.w.SetProtocol(wire.RESP3)
	handlers[call.Spec](own, call.Args)
	return own.w.Bytes()
}
