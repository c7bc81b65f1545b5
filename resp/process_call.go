package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/audit"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// execute runs a connection or server command.
func (c *conn) execute(spec *command.Spec, args [][]byte, handle handler, start time.Time) {
	mark := c.w.Len()
	took := c.runHandler(spec, start, func() { handle(c, c.w, args) })
	c.renewReplyDeadline()
	c.pending = append(c.pending, pendingCall{spec: spec, args: args})
	c.recordCalls(took)
	c.clearPending()
	if !changesSubscriptions(spec) || len(c.results) > 0 && c.results[0].Code != "" {
		c.dropMuted(mark)
	}
	c.publishSession()
}

// runHandler runs a call that the server answers itself, and returns the time since start. That counts as execution,
// unless the call mostly waits for other nodes. Stalls of the state machine are left out, since many handlers lock it.
func (c *conn) runHandler(spec *command.Spec, start time.Time, handle func()) time.Duration {
	stalledBefore := c.srv.calls.Stalled()
	c.w.Stopwatch.Skip()
	c.w.BeginCall()
	handle()
	took := c.srv.now().Sub(start)
	switch {
	case spec.Effect == effect.Exec: // finishTxn has charged it with its commands.
	case spec.Effect == effect.Wait, spec.Name == "watch", relayed(spec), c.w.Notes().HasLogged():
	default:
		stalled := c.srv.calls.Stalled() - stalledBefore
		c.w.Stopwatch.Charge(max(took-stalled, 0))
	}
	c.w.EndCall()
	return took
}

// recordCalls enters the pending calls into the statistics, and feeds monitors. took is how long the client has waited
// for them all.
func (c *conn) recordCalls(took time.Duration) {
	c.results = c.w.TakeCalls(c.results[:0])
	c.auditPending()
	c.recordScriptCalls("toplevel")
	if len(c.pending) == 0 || c.outage.Silenced() {
		return
	}
	each := took / time.Duration(len(c.pending))
	for i := range c.pending {
		p := &c.pending[i]
		var result wire.CallResult
		if i < len(c.results) {
			result = c.results[i]
		}
		// The slot may have left before the call could run.
		if (result.Code == "MOVED" || result.Code == "ELSEWHERE") && c.srv.backend.Sharded() {
			c.srv.stats.RecordRejected(p.spec, result.Code)
			continue
		}
		result.Execution += p.spent
		if p.spec.AllShards && p.spec.Is(command.ReadOnly) && c.srv.backend.Sharded() {
			result.Execution = each // The shards have done the work, and they log nothing.
		}
		c.srv.calls.Record(&c.Session, p.spec, p.args, each, result)
		if !p.monitored && !p.skippedByLog(result.Code) {
			c.feedMonitors(p.spec, p.args, c.DB)
		}
	}
}

// auditPending passes the pending calls, whose results have been taken, to the audit trail.
func (c *conn) auditPending() {
	unit := 0
	for i := range min(len(c.pending), len(c.results)) {
		p := &c.pending[i]
		unit += p.units
		if audit.Concerns(p.spec) {
			c.srv.calls.Audit.Record(&c.Session, audit.Call{
				Spec: p.spec, Args: p.args, DB: c.DB, Code: c.results[i].Code, Position: audit.PositionOf(c.prop, unit),
				Note: c.w.Notes().Of(i),
			})
		}
	}
}

// feedMonitors shows a command of this connection to all monitors.
func (c *conn) feedMonitors(spec *command.Spec, args [][]byte, db int) {
	if m := &c.srv.events.Monitors; m.Active() {
		m.Show(&c.Session, db, spec, args)
	}
}

// monitorPending shows the last of the calls in pending to monitors before it is executed.
func (c *conn) monitorPending() {
	p := &c.pending[len(c.pending)-1]
	p.monitored = true
	c.feedMonitors(p.spec, p.args, c.DB)
}

// monitorScripts shows a batch that contains scripts before it runs, so that each script precedes the commands it
// calls.
func (c *conn) monitorScripts() {
	isScript := func(p pendingCall) bool { return p.spec.Is(command.SkipMonitor) }
	if !c.srv.events.Monitors.Active() || !slices.ContainsFunc(c.pending, isScript) {
		return
	}
	for i := range c.pending {
		if p := &c.pending[i]; !p.monitored {
			p.monitored = true
			c.feedMonitors(p.spec, p.args, c.DB)
		}
	}
}

// dropMuted discards the replies from mark on if CLIENT REPLY has turned them off.
func (c *conn) dropMuted(mark int) {
	if c.Muted() {
		c.w.Truncate(mark)
	}
}

// recordScriptCalls records the commands that scripts have called, and the ACL denials of the state machine.
// own is the context of the client's own calls in ACL LOG.
func (c *conn) recordScriptCalls(own string) {
	for _, d := range c.w.Denials() {
		context := "lua"
		if d.Unscripted {
			context = own
		}
		c.logDenial(d, c.Account.User.Name, context)
	}
	c.w.TakeScriptCalls(func(call *wire.ScriptCall) {
		if call.Spec != nil {
			call.Spec = c.srv.table.Get(call.Spec.Name) // the state machine has a table of its own
		}
		c.srv.stats.RecordScriptCall(call)
	})
}

func (c *conn) clearPending() {
	clear(c.pending)
	c.pending = c.pending[:0]
}
