package resp

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/internal/clients/socket"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
)

// A proxy numbers the commands of its clients: docs/adr/0064-links.md.

// processLink executes REDOUBT LINK. The connection must have no batch.
func (c *conn) processLink(spec *command.Spec, args [][]byte) {
	mark, refusal := c.w.Len(), ""
	if !linkcmd.Unchecked(args) {
		refusal = c.checkCommand(spec, args)
	}
	if refusal != "" {
		c.w.Error(refusal)
	} else {
		handlers[spec](c, c.w, args)
	}
	c.results = c.w.TakeCalls(c.results[:0])
	c.dropMuted(mark)
}

// awaitLink executes REDOUBT LINK behind the batch. If it is OWNING, it executes the command within it.
func (c *conn) awaitLink(r *request) {
	c.flush()
	c.Shared.LastUsed.Store(c.srv.now().UnixNano())
	digest, wrapped := linkcmd.CutOwning(&c.Session, r.args)
	if digest == 0 {
		c.processLink(r.spec, r.args)
		return
	}
	c.Shared.ProxyFor.Owning.Store(digest)
	defer c.Shared.ProxyFor.Owning.Store(0)
	open := c.processCommand(wrapped)
	c.flush()
	c.Quit = c.Quit || !open
}

// tryLink executes REDOUBT LINK, unless it may wait, or a batch has to be answered first.
func (c *conn) tryLink(spec *command.Spec, args [][]byte) bool {
	if !linkcmd.Frequent(args) || !c.batch.Empty() || c.w.Len() >= socket.SendBytesMax {
		return false
	}
	mark := c.w.Len()
	c.processLink(spec, args)
	if c.Quit { // It was malformed. A loop would go on with the commands behind it, so a goroutine repeats it.
		c.Quit = false
		c.w.Truncate(mark)
		return false
	}
	return true
}

// classifyForProxy applies what a proxy has said about a command.
func (c *conn) classifyForProxy(r *request) {
	place := actions[r.act].place
	if c.link.ReadQuorum() != 0 {
		c.link.Cover(r.act == actQueue || r.spec.Name == "multi" || r.act == actRead && !r.spec.RunsScript())
	}
	if !c.link.Active() {
		return
	}
	// Monitors see a script before it is tried as a read. If it then wrote, it would be sent and shown again.
	shownTwice := r.act == actScript && c.link.Broken() && c.srv.events.Monitors.Active()
	if shownTwice || c.link.Skips(r.spec, place, c.Txn.Open) {
		r.act = actSkip
	}
}

// isLoggable reports whether every node can make the reply to a read that is not wide. A SCAN of a proxy's shards has
// other cursors in the log.
func (c *conn) isLoggable(call *command.Call) bool {
	if call.Spec.Name != "scan" {
		return call.Spec.Is(command.ReadOnly) && call.Spec.Module != command.SearchModule
	}
	cursor, err := strconv.ParseUint(string(call.Args[1]), 10, 64)
	plain := err == nil && link.ParseCursor(cursor) == link.Cursor{}
	return plain && !c.srv.backend.Sharded() && !c.srv.router.ProxyRules(&c.Session).Rehearsal
}

// skipCommand answers a numbered command that does not run. If that is the end of a transaction, it discards it.
// The proxy will send the command again, so it counts in no statistics.
func (c *conn) skipCommand() {
	if c.Txn.Open {
		c.endMulti()
		c.publishSession()
	}
	mark := c.w.Len()
	c.writeSkipped(c.link.Take())
	c.holdReply(mark)
}

func (c *conn) writeSkipped(n linkcmd.Number) {
	c.w.Error(c.link.Skip(n) + c.w.Notes().Seal)
	c.results = c.w.TakeCalls(c.results[:0])
}

// skippedByLog reports whether a call has not run because its batch or link had ended. A script may return any code.
func skippedByLog(it *batch.Item, code string) bool {
	return it.Number != 0 && (code == "SKIPPED" || code == "NOLINK") && !it.Spec.RunsScript()
}

// warnProxy must be called when a fault ends a wait and its connection. It reports whether the client is a proxy, which
// it has answered. That carries the wait to another node, and would take a mere close for CLIENT KILL.
func (c *conn) warnProxy() bool {
	if c.outage == nil || c.outage.Seal == "" || c.Shared.Disconnected() {
		return false
	}
	c.w.Raw([]byte("-UNKNOWN this node cannot go on with the wait" + c.outage.Seal + "\r\n"))
	return true
}

func (v connView) SetSeal(seal string) {
	v.w.Notes().Seal = seal
	v.outage.Seal = seal
}

func (v connView) ProbeOften() { sockio.ProbeOften(v.sock.Conn) }

func (v connView) May(name string) bool {
	return v.Rights == nil || v.Rights.CheckIn(v.DB, v.srv.table.Get(name), [][]byte{[]byte(name)}).Reason == 0
}

func (v connView) Refusal(name, arg string) string {
	args := [][]byte{[]byte(name), []byte(arg)}
	defer v.logPendingDenial()
	return v.checkCommand(v.lookupCommand(args), args) // A command that is renamed must not be had in this way.
}

func (v connView) CoverEarlierWrites() string { return linkEnv(v.conn).CoverEarlierWrites() }

func linkEnv(c *conn) linkcmd.Env {
	s := c.srv
	return linkcmd.Env{
		Session: &c.Session, Batch: &c.link, Client: connView{c}, Backend: s.backend, Roles: s.roles, Users: s.users,
		Router: s.router, Config: s.cfg, Events: s.events, Keyspace: &s.events.Keyspace, Serving: s.ctx,
		Others: s.otherMembers(), RunID: s.reporter.RunID,
	}
}
