package resp

import (
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// execute runs a connection or server command.
func (c *conn) execute(spec *command.Spec, args [][]byte, handle handler, start time.Time) {
	mark := c.w.Len()
	took := c.runHandler(spec, start, func() { handle(c, c.w, args) })
	c.renewReplyDeadline()
	c.recordOne(spec, args, took)
	if !changesSubscriptions(spec) || len(c.results) > 0 && c.results[0].Code != "" {
		c.dropMuted(mark)
	}
	c.publishSession()
}

// answer runs a handler that does not depend on the batch. Its reply and its statistics wait for their turn.
func (c *conn) answer(r *request) {
	mark := c.w.Len()
	if c.Txn.LacksMemory && r.spec.Name == "exec" && c.link.HoldsUpOthers(r.spec) {
		c.execute(r.spec, r.args, handlers[r.spec], c.srv.now())
		c.addStandIn(mark)
		return
	}
	if c.batch.Empty() {
		c.execute(r.spec, r.args, handlers[r.spec], c.srv.now())
		c.link.Pass(r.spec, c.w.ErrorAt(mark) == "")
		return
	}
	handlers[r.spec](c, c.w, r.args)
	c.link.Pass(r.spec, c.w.ErrorAt(mark) == "")
	it := c.holdReply(mark)
	it.Spec, it.Args = r.spec, r.args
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
	case spec.Effect == effect.Wait, spec.Name == "watch", relayed(spec), c.w.Notes().HasLogged():
	default:
		stalled := c.srv.calls.Stalled() - stalledBefore
		c.w.Stopwatch.Charge(max(took-stalled, 0))
	}
	c.w.EndCall()
	return took
}

// recordOne is record for a command that has not been in the batch.
func (c *conn) recordOne(spec *command.Spec, args [][]byte, took time.Duration) {
	c.results = c.w.TakeCalls(c.results[:0])
	it := batch.Item{Call: command.Call{Spec: spec, Args: args, DB: c.DB}}
	c.auditCall(&it, 0, callnotes.Position{})
	c.recordCall(&it, c.resultAt(0), took)
	c.recordScriptCalls(nil)
}

// record enters items that have their replies into the statistics and the audit trail, and feeds monitors. took is how
// long the client has waited for them all.
func (c *conn) record(items []batch.Item, took time.Duration) {
	c.results = c.w.TakeCalls(c.results[:0])
	each := took / time.Duration(max(len(c.results), 1))
	next, units := 0, 0
	for i := range items {
		it := &items[i]
		if it.Logged {
			units++
		}
		switch {
		case it.Spec == nil:
		case it.StandsIn: // The command that it stands for was recorded when it was refused.
			next++
		case it.Kind == batch.Answered:
			c.recordCall(it, resultOf(it.Text), 0)
		case it.Txn != nil:
			c.recordTxn(it, audit.PositionOf(c.prop, units), each)
			next = it.Txn.Results.To + 1
		default:
			c.auditCall(it, next, audit.PositionOf(c.prop, units))
			c.recordCall(it, c.resultAt(next), each)
			next++
		}
	}
	c.recordScriptCalls(items)
}

// resultAt returns the result of a call. One whose client has left may have none.
func (c *conn) resultAt(i int) wire.CallResult {
	if i < len(c.results) {
		return c.results[i]
	}
	return wire.CallResult{}
}

// resultOf describes an encoded reply.
func resultOf(reply string) wire.CallResult {
	result := wire.CallResult{Bytes: len(reply)}
	if text, failed := strings.CutPrefix(reply, "-"); failed {
		result.Code = wire.ErrorCode(text)
	}
	return result
}

// recordRejected leaves out the console, which finds out by being rejected whether it needs a password or READONLY.
func (c *conn) recordRejected(spec *command.Spec, code string) {
	if !c.InProcess {
		c.srv.stats.RecordRejected(spec, code)
	}
}

func (c *conn) recordCall(it *batch.Item, result wire.CallResult, took time.Duration) {
	if result.Code == "UNKNOWN" { // Commands such as MIGRATE make proposals of their own.
		c.batch.NoteDoubt()
	}
	if c.outage.Silenced() {
		return
	}
	// The slot may have left before the call could run.
	if (result.Code == "MOVED" || result.Code == "ELSEWHERE") && c.srv.backend.Sharded() {
		c.recordRejected(it.Spec, result.Code)
		return
	}
	result.Execution += it.Spent
	if it.Spec.AllShards && it.Spec.Is(command.ReadOnly) && c.srv.backend.Sharded() {
		result.Execution = took // The shards have done the work, and they log nothing.
	}
	c.srv.calls.Record(&c.Session, it.Spec, it.Args, took, result)
	if !it.Monitored && !skippedByLog(it, result.Code) {
		c.feedMonitors(it.Spec, it.Args, it.DB)
	}
}

// auditCall passes a call to the audit trail, given the index of its result.
func (c *conn) auditCall(it *batch.Item, result int, at callnotes.Position) {
	if result < len(c.results) && audit.Concerns(it.Spec) {
		c.srv.calls.Audit.Record(&c.Session, audit.Call{
			Spec: it.Spec, Args: it.Args, DB: it.DB, Code: c.results[result].Code, Position: at, Note: c.w.Notes().Of(result),
		})
	}
}

// feedMonitors shows a command of this connection to all monitors.
func (c *conn) feedMonitors(spec *command.Spec, args [][]byte, db int) {
	if m := &c.srv.events.Monitors; m.Active() {
		m.Show(&c.Session, db, spec, args)
	}
}

// monitorEarly shows an item to monitors before it is recorded. A transaction must have had its turn.
func (c *conn) monitorEarly(it *batch.Item) {
	if it.Monitored || it.Spec == nil {
		return
	}
	if t := it.Txn; t != nil && t.Results.To > t.Results.From {
		c.monitorTxn(it)
	}
	it.Monitored = true
	c.feedMonitors(it.Spec, it.Args, it.DB)
}

// monitorUpToScript shows items if the last is a script that is about to run, which must precede its own calls.
func (c *conn) monitorUpToScript(items []batch.Item) {
	if !items[len(items)-1].Spec.Is(command.SkipMonitor) || !c.srv.events.Monitors.Active() {
		return
	}
	for i := range items {
		c.monitorEarly(&items[i])
	}
}

// dropMuted discards the replies from mark on if CLIENT REPLY has turned them off.
func (c *conn) dropMuted(mark int) {
	if c.Muted() {
		c.w.Truncate(mark)
	}
}

// recordScriptCalls records the commands that scripts have called, and the ACL denials of the state machine.
func (c *conn) recordScriptCalls(items []batch.Item) {
	for i, d := range c.w.Denials() {
		inTxn := func(it batch.Item) bool { return it.Txn != nil && it.Txn.Denials.From <= i && i < it.Txn.Denials.To }
		context := "toplevel"
		if !d.Unscripted {
			context = "lua"
		} else if slices.ContainsFunc(items, inTxn) {
			context = "multi"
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
