package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/limits/pause"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
)

// A transaction is one item of the batch, and takes the way of a single write or read.

// planTxn prepares the open transaction for EXEC. It leaves the connection as it is.
func (c *conn) planTxn() *batch.Txn {
	queue := c.Txn.Calls
	t := &batch.Txn{Watches: c.Txn.Watches}
	t.Plan = transaction.Plan{Queue: queue, FSM: queue, Calls: make([]command.Call, len(queue)), LastDB: c.DB}
	for i := range queue {
		q := &queue[i]
		q.DB = t.LastDB
		if d := c.queuedDenial(q); d.Reason != acl.Allowed {
			q.Denied = users.RevokedText(d)
		}
		leftToLeader := (relayed(q.Spec) || changesScriptCache(q.Spec)) && !c.goesToLog(q.Spec, q.Args)
		if q.Denied != "" || !q.Spec.InFSM() || leftToLeader {
			c.planLocal(&t.Plan, i)
			continue
		}
		t.Calls[i] = command.Call{Spec: q.Spec, Args: q.Args, DB: q.DB}
		if len(t.Locals) > 0 {
			t.FSM = append(t.FSM, *q)
		}
		t.Writes = t.Writes || c.goesToLog(q.Spec, q.Args)
		t.Scripts = t.Scripts || q.Spec.RunsScript()
	}
	return t
}

// planLocal leaves a command of the queue to the connection.
func (c *conn) planLocal(p *transaction.Plan, i int) {
	q := p.Queue[i]
	if len(p.Locals) == 0 { // FSM has been the whole queue.
		p.FSM = slices.Clip(p.Queue[:i])
	}
	p.Locals = append(p.Locals, q)
	if q.Denied != "" {
		return
	}
	switch q.Spec.Name {
	case "select":
		if db, errText := connEnv(c).ParseDB(q.Args[1]); errText == "" {
			p.LastDB = db
		}
	case "hello":
		p.SwitchTo(connEnv(c).HelloProtocol(q.Args))
	case "client|caching", "client|tracking":
		p.Tracks = true
	}
}

// takeTxn moves the open transaction to the item of its EXEC.
func (c *conn) takeTxn(it *batch.Item, t *batch.Txn) {
	it.Txn = t
	it.Asks = t.Writes && t.Scripts
	t.Audited = c.srv.calls.Audit.BeginTxn(&c.Session, t.Queue)
	c.endMulti()
	c.publishSession()
}

// addLoneTxn makes a transaction the only item of the batch, unless it can be answered without running.
func (c *conn) addLoneTxn(r *request) {
	if c.srv.pauses.Active() {
		c.flushBeforeBlocking()
	}
	kind, t := batch.Read, r.txn
	if t.Writes {
		kind = batch.Write
	}
	c.addRequest(kind, r)
	for i := range t.Locals {
		if q := &t.Locals[i]; q.Denied != "" {
			c.logDenial(c.queuedDenial(q), c.Account.User.Name, "multi")
		}
	}
	start, mark := time.Now(), c.w.Len()
	switch {
	case sentinelEnv(c).AnswerReconfig(c.w, t.Queue):
	case t.Writes && !c.roles().AcceptsWrites():
		c.w.Error(c.srv.router.RedirectExec(&c.Session, command.ErrReadOnly, t.Queue))
	case !c.awaitTxnUnpause(t):
		c.Quit = true
	case t.Writes && c.watchIsBroken(t.Watches):
		c.w.NullArray() // The log would decide the same, so a contended key need not pay for a commit.
	default:
		return
	}
	c.w.EndCall()
	c.complete(c.batch.Items(), start, mark)
}

// awaitTxnUnpause returns false if the client is killed while a pause applies to its transaction.
func (c *conn) awaitTxnUnpause(t *batch.Txn) bool {
	if t.Writes || slices.ContainsFunc(t.Queue, func(q transaction.Call) bool { return pause.HeldAsWrite[q.Spec.Name] }) {
		return c.srv.pauses.WaitWrites(c.Ctx)
	}
	return c.srv.pauses.WaitReads(c.Ctx)
}

// watchIsBroken reports whether this node already knows that a transaction must fail. A follower's state is a past one
// of the leader's, and a key that has changed never gets its version back.
func (c *conn) watchIsBroken(watches []command.Watch) bool {
	return len(watches) > 0 && (c.srv.backend.Leading() || c.Standalone()) && transaction.Broken(c.srv.backend, watches)
}

// beginTxnReply and endTxnReply enclose the state machine's reply to a transaction.
func (c *conn) beginTxnReply(t *batch.Txn) {
	t.Results.From = c.w.EndedCalls()
	t.Denials.From = len(c.w.Denials())
	c.w.SwitchAtMarks(t.Protocols)
}

// endTxnReply ends the call of EXEC itself, which gets the error of a transaction that has not run.
func (c *conn) endTxnReply(t *batch.Txn) {
	c.w.SwitchAtMarks(nil)
	t.Results.To = c.w.EndedCalls()
	t.Denials.To = len(c.w.Denials())
	c.w.EndCall()
}

// recordTxn is record for a transaction. If that has run, it first runs its local commands. each is the client's wait
// for one call.
func (c *conn) recordTxn(it *batch.Item, at callnotes.Position, each time.Duration) {
	t := it.Txn
	results, own := c.results[t.Results.From:t.Results.To], c.resultAt(t.Results.To)
	took := each * time.Duration(len(results)+1)
	if ran := len(results) == len(t.FSM) && len(c.w.Marks()) == len(t.Locals); !ran {
		t.Audited.Failed(own.Code)
		c.recordCall(it, own, took)
		return
	}
	t.Audited.Ran(t.FSM, results, c.w, t.Results.From, at)
	for i, q := range t.FSM {
		c.srv.calls.Record(&c.Session, q.Spec, q.Args, each, results[i])
		own.Execution += results[i].Execution
	}
	if len(t.Locals) > 0 {
		c.recordScriptCalls([]batch.Item{*it}) // The local commands make notes of their own.
		local := c.runLocals(t)
		own.Execution += local
		took += local
		it.DB = c.DB
	}
	c.monitorTxn(it)
	c.recordCall(it, own, took)
}

// runLocals runs the commands whose replies fill the placeholders of a transaction, and returns their execution time.
func (c *conn) runLocals(t *batch.Txn) (execution time.Duration) {
	times := make([]time.Duration, len(t.Locals))
	c.Executing = true
	c.w.FillDeferred(func(i int) {
		times[i] = c.runHandler(t.Locals[i].Spec, c.srv.now(), func() { c.runLocal(t, t.Locals[i]) })
	})
	c.Executing = false
	results := c.w.TakeCalls(nil)
	t.Audited.Ran(t.Locals[:len(results)], results, c.w, 0, callnotes.Position{})
	for i, result := range results {
		c.srv.calls.Record(&c.Session, t.Locals[i].Spec, t.Locals[i].Args, times[i], result)
		execution += result.Execution
	}
	c.proof = reads.Proof{}
	c.renewReplyDeadline()
	c.publishSession()
	return execution
}

// runLocal answers a command of a transaction that the state machine has left to the connection.
func (c *conn) runLocal(t *batch.Txn, q transaction.Call) {
	switch {
	case q.Denied != "":
		c.w.Error(q.Denied)
	case relayed(q.Spec) && t.Relayed:
		c.replyRelayed(q.Spec, q.Args)
	case relayed(q.Spec):
		c.publishInExec(q.Spec, q.Args)
	default:
		handlers[q.Spec](c, c.w, q.Args)
	}
}

// monitorTxn shows the commands of a transaction. EXEC itself is shown after them.
func (c *conn) monitorTxn(it *batch.Item) {
	if it.Monitored || !c.srv.events.Monitors.Active() {
		return
	}
	for i, q := range it.Txn.Queue {
		c.feedMonitors(q.Spec, q.Args, it.Txn.DBAfter(i))
	}
}
