package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/socket"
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

// processOwning is processCommand for the command within REDOUBT LINK OWNING. The connection must have no batch.
func (c *conn) processOwning(digest uint64, args [][]byte) bool {
	c.Shared.ProxyFor.Owning.Store(digest)
	defer c.Shared.ProxyFor.Owning.Store(0)
	open := c.processCommand(args)
	c.flush()
	return open && !c.Quit
}

// tryLink executes REDOUBT LINK on an event loop, unless it may wait, or a batch has to be answered first.
func (c *conn) tryLink(spec *command.Spec, args [][]byte) bool {
	if !linkcmd.Frequent(args) || len(c.reads)+len(c.pending) > 0 || c.w.Len() >= socket.SendBytesMax {
		return false
	}
	mark := c.w.Len()
	c.processLink(spec, args)
	if c.Quit { // It was malformed. A loop would go on with the commands behind it, so a goroutine repeats it.
		c.Quit = false
		c.w.Truncate(mark)
		return false
	}
	c.ev.mark = c.w.Len() // If a later write fails, this reply must stay.
	return true
}

// places says where each action executes its command.
var places = [...]linkcmd.Place{
	actQueue: linkcmd.InQueue, actWrite: linkcmd.InLog, actBlockWrite: linkcmd.InLog, actRead: linkcmd.OnState,
	actRelay: linkcmd.OnNode, actBlockRead: linkcmd.OnNode, actAllShards: linkcmd.OnNode, actLocal: linkcmd.OnNode,
}

// classify decides what becomes of a command. processCommand and processCommandInLoop both act on its answer.
func (c *conn) classify(spec *command.Spec, args [][]byte) action {
	act := c.classifyUnnumbered(spec, args)
	c.link.Cover(spec, places[act])
	if !c.link.Active() {
		return act
	}
	// Monitors see a script before it is tried as a read. If it then wrote, it would be sent and shown again.
	if act == actRead && spec.RunsScript() && c.link.Broken() && c.srv.events.Monitors.Active() {
		return actSkip
	}
	switch c.link.Judge(spec, places[act], c.Txn.Open) {
	case linkcmd.Log:
		return actWrite
	case linkcmd.Skip:
		return actSkip
	}
	return act
}

// addUnit adds a call to the proposal, with the step that its number stands for.
func (c *conn) addUnit(number linkcmd.Number, args [][]byte) {
	c.link.Stamp(c.prop, number, c.srv.router.ProxyRules(&c.Session))
	c.prop.AddCall(c.DB, args)
}

// skipCommand answers a numbered command that does not run. If that is the end of a transaction, it discards it.
// The proxy will send the command again, so it counts in no statistics.
func (c *conn) skipCommand() {
	c.flush()
	if c.Txn.Open {
		c.endMulti()
		c.publishSession()
	}
	c.w.Error(c.link.Refusal() + c.w.Notes().Seal)
	c.results = c.w.TakeCalls(c.results[:0])
}

// skippedByLog reports whether a call has not run because its batch or link had ended. A script may return any code.
func (p *pendingCall) skippedByLog(code string) bool {
	return p.number != 0 && (code == "SKIPPED" || code == "NOLINK") && !p.spec.RunsScript()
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

func (v connView) CoverEarlierWrites() string { return linkEnv(v.conn).CoverEarlierWrites() }

func linkEnv(c *conn) linkcmd.Env {
	s := c.srv
	return linkcmd.Env{
		Session: &c.Session, Batch: &c.link, Client: connView{c}, Backend: s.backend, Roles: s.roles, Users: s.users,
		Router: s.router, Config: s.cfg, Events: s.events, Keyspace: &s.events.Keyspace, Serving: s.ctx,
	}
}
