package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/reads"
	"github.com/redoubtdb/redoubt/resp/internal/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/transaction"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/pause"
)

var transactionCommands = []entry{
	newEntry("transactions", "multi", 1, sessionFlags, "1.2.0", multi, "Starts a transaction."),
	newEntry("transactions", "exec", 1, unscripted|command.SkipSlowlog, "1.2.0", exec,
		"Executes all commands of a transaction.").withComplexity("Depends on commands in the transaction"),
	newEntry("transactions", "discard", 1, sessionFlags, "2.0.0", discard, "Discards a transaction.").
		withComplexity("O(N), when N is the number of queued commands"),
	{Spec: command.Spec{
		Syntax: "watch key...", Arity: -2, Flags: sessionFlags,
		Group: "transactions", Since: "2.2.0", Summary: "Watches keys, so that EXEC fails if one of them changes.", Complexity: "O(1) for every key.",
		Keys: []command.KeySpec{{Flags: command.RO, Index: 1, Last: -1, Step: 1}},
	}, run: watch},
	newEntry("transactions", "unwatch", 1, sessionFlags, "2.2.0", unwatch, "Stops watching all keys."),
}

func multi(c *conn, _ [][]byte) {
	if c.Txn.Open {
		c.w.Error("ERR MULTI calls can not be nested")
		return
	}
	c.Txn.Open = true
	c.w.Simple("OK")
}

func discard(c *conn, _ [][]byte) {
	if !c.Txn.Open {
		c.w.Error("ERR DISCARD without MULTI")
		return
	}
	c.endMulti()
	c.w.Simple("OK")
}

// endMulti drops the queue and the watched keys.
func (c *conn) endMulti() {
	c.Txn = transaction.Queue{}
	c.rd.SetQueued(0)
}

func watch(c *conn, args [][]byte) {
	if c.Txn.Open {
		c.w.Error("ERR WATCH inside MULTI is not allowed")
		return
	}
	c.replyOK(c.Txn.Watch(c.srv.backend, c.srv.limits, c.DB, args[1:]))
}

func unwatch(c *conn, _ [][]byte) {
	c.Txn.Unwatch()
	c.w.Simple("OK")
}

// enqueue queues a command for EXEC. If the transaction has already failed, it only replies.
func (c *conn) enqueue(spec *command.Spec, args [][]byte) {
	if spec.Name == "migrate" {
		c.rejectCommand(spec, errMigrateInMulti)
		return
	}
	c.flush()
	mark := c.w.Len()
	if !c.Txn.Dirty {
		if text := c.srv.checkSize(spec, c.Txn.BytesWith(spec, args)); text != "" {
			c.rejectCommand(spec, text)
			return
		}
		c.Txn.Add(spec, args)
		c.rd.SetQueued(c.Txn.Memory)
	}
	c.w.Simple("QUEUED")
	c.dropMuted(mark)
	c.publishSession()
}

func exec(c *conn, _ [][]byte) {
	if !c.Txn.Open {
		c.w.Error("ERR EXEC without MULTI")
		return
	}
	queue, watches, dirty := c.Txn.Calls, c.Txn.Watches, c.Txn.Dirty
	c.endMulti()
	if dirty {
		c.w.Error("EXECABORT Transaction discarded because of previous errors.")
		return
	}
	if c.answerSentinel(queue) {
		return
	}
	t := c.plan(queue)
	if t.writes && !c.srv.roles.AcceptsWrites() {
		c.w.Error(c.srv.router.RedirectExec(&c.Session, command.ErrReadOnly, queue))
		return
	}
	wait := c.srv.pauses.WaitReads
	if t.writes || slices.ContainsFunc(queue, func(q transaction.Call) bool { return pause.HeldAsWrite[q.Spec.Name] }) {
		wait = c.srv.pauses.WaitWrites
	}
	c.CachesAll = t.tracks
	defer func() { c.CachesAll = false }()
	switch {
	case !wait(c.Ctx):
		c.Quit = true // The client was killed while paused.
	case t.writes && len(watches) > 0 && c.srv.backend.Leading() && transaction.Broken(c.srv.backend, watches):
		c.w.NullArray() // The log would decide the same, so a contended key need not pay for a commit.
	case t.writes:
		c.execWrites(t, watches)
	default:
		c.execReads(t, watches)
	}
}

// txn is the execution plan of a transaction. calls has an empty placeholder for each command in locals, which the
// connection executes itself.
type txn struct {
	calls  []command.Call
	locals []transaction.Call
	fsm    []transaction.Call
	writes bool
	// scripts is set if any call runs a script.
	scripts bool
	// protocols has the protocol that each of locals switches to, or 0. It is nil if none switches.
	protocols []int
	// queue holds all commands, and dbs the selected database after each.
	queue []transaction.Call
	dbs   []int
	// tracks is set if the transaction contains CLIENT TRACKING or CLIENT CACHING.
	tracks bool
}

// plan works out in advance the effects of SELECT and HELLO, because the state machine writes its replies before those
// commands run.
func (c *conn) plan(queue []transaction.Call) txn {
	t := txn{calls: make([]command.Call, len(queue)), queue: queue, dbs: make([]int, len(queue))}
	db := c.DB
	for i, q := range queue {
		if q.Denied = c.checkQueuedACL(&q); q.Denied != "" {
			t.locals, t.dbs[i] = append(t.locals, q), db
			continue
		}
		if !q.Spec.InFSM() || (relayed(q.Spec) || changesScriptCache(q.Spec)) && !c.goesToLog(q.Spec, q.Args) {
			t.locals = append(t.locals, q)
			switch q.Spec.Name {
			case "select":
				if n, err := c.parseDB(q.Args[1]); err == "" {
					db = n
				}
			case "hello":
				t.switchTo(c.helloProtocol(q.Args))
			case "client|caching", "client|tracking":
				t.tracks = true
			}
			t.dbs[i] = db
			continue
		}
		t.calls[i], t.dbs[i] = command.Call{Spec: q.Spec, Args: q.Args, DB: db}, db
		t.fsm = append(t.fsm, q)
		t.writes = t.writes || c.goesToLog(q.Spec, q.Args)
		t.scripts = t.scripts || q.Spec.RunsScript()
	}
	return t
}

// switchTo records that the last local command switches to proto, unless that is 0.
func (t *txn) switchTo(proto int) {
	if proto != 0 {
		t.protocols = append(t.protocols, make([]int, len(t.locals)-len(t.protocols))...)
		t.protocols[len(t.locals)-1] = proto
	}
}

func (c *conn) execWrites(t txn, watches []command.Watch) {
	start, mark := time.Now(), c.w.Len()
	calls, err := c.txnForLog(&t)
	if err != nil {
		c.w.Error(c.srv.router.RedirectExec(&c.Session, writes.OutcomeText(command.Refused, err), t.fsm))
		return
	}
	c.prop.AddTxn(watches, calls)
	c.Executing = true
	c.w.SwitchAtMarks(t.protocols)
	if c.awaitWindow() {
		c.srv.propose(c.prop)
	}
	<-c.prop.Done
	c.inflow.End(c.prop.Outcome == command.Applied)
	c.w.SwitchAtMarks(nil)
	c.Executing = false
	if c.prop.Outcome == command.Applied {
		c.LastIndex, c.SawLeader = c.prop.Index, c.SawLeader || !c.prop.Forwarded
		c.finishTxn(t, mark, time.Since(start))
	} else {
		c.dropReplies(mark)
		c.w.Error(c.srv.router.RedirectExec(&c.Session, writes.OutcomeText(c.prop.Outcome, c.prop.Err), t.fsm))
	}
	c.prop.Reset()
}

func (c *conn) execReads(t txn, watches []command.Watch) {
	start, mark := time.Now(), c.w.Len()
	view := func(o command.ReadOptions) bool { return c.srv.backend.ViewTxn(watches, t.calls, o, c.w) }
	c.w.SwitchAtMarks(t.protocols)
	load, err := c.viewScripts(t.scripts, func() error {
		if len(t.fsm) == 0 && len(watches) == 0 {
			return c.viewWithRetry(false, view) // No data are read, so no confirmation is needed.
		}
		return c.confirmAndView(view)
	})
	c.w.SwitchAtMarks(nil)
	if err == scripts.ErrWrites {
		c.execWrites(t, watches)
		return
	}
	if err != nil {
		c.w.Error(reads.ErrorText(err))
		return
	}
	c.finishTxn(t, mark, time.Since(start))
	c.loadScripts(load)
}

// finishTxn records statistics and runs the local commands, whose replies fill the placeholders. There are no
// placeholders if WATCH aborted the transaction. mark is the offset of its reply.
func (c *conn) finishTxn(t txn, mark int, took time.Duration) {
	if text := c.w.ErrorAt(mark); c.srv.router.IsRoutingError(text) { // Nothing has run, and the error counts as that of EXEC.
		c.dropReplies(mark)
		c.w.Error(text)
		return
	}
	executed := len(c.w.Marks()) == len(t.locals)
	results := c.w.TakeCalls(nil)
	c.recordScriptCalls()
	executed = executed && len(results) == len(t.fsm)
	if executed {
		for i, q := range t.fsm {
			c.srv.calls.Record(&c.Session, q.Spec, q.Args, took/time.Duration(len(t.fsm)), results[i])
		}
	}
	times := make([]time.Duration, len(t.locals))
	c.Executing = true
	c.w.FillDeferred(func(i int) {
		q, start := t.locals[i], time.Now()
		c.w.BeginCall()
		if q.Denied != "" {
			c.w.Error(q.Denied)
		} else if relayed(q.Spec) {
			c.publishInExec(q.Spec, q.Args)
		} else {
			handlers[q.Spec](c, q.Args)
		}
		c.w.EndCall()
		times[i] = time.Since(start)
	})
	c.Executing = false
	for i, result := range c.w.TakeCalls(nil) {
		c.srv.calls.Record(&c.Session, t.locals[i].Spec, t.locals[i].Args, times[i], result)
	}
	if executed {
		c.monitorTxn(&t)
	}
}

// monitorTxn shows the commands of an executed transaction. EXEC itself is shown after them.
func (c *conn) monitorTxn(t *txn) {
	if !c.srv.events.Monitors.Active() {
		return
	}
	for i, q := range t.queue {
		c.feedMonitors(q.Spec, q.Args, t.dbs[i])
	}
}
