package resp

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/audit"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/commands/migratecmd"
	"github.com/redoubtdb/redoubt/resp/internal/reads"
	"github.com/redoubtdb/redoubt/resp/internal/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/transaction"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/pause"
	"github.com/redoubtdb/redoubt/resp/wire"
)

var transactionCommands = []commands.Entry[*conn]{
	commands.New("transactions", "multi", 1, commands.SessionFlags, "1.2.0", multi, "Starts a transaction.").
		As(effect.Multi),
	commands.New("transactions", "exec", 1, commands.Unscripted|command.SkipSlowlog, "1.2.0", exec,
		"Executes all commands of a transaction.").WithComplexity("Depends on commands in the transaction").
		As(effect.Exec),
	commands.New("transactions", "discard", 1, commands.SessionFlags, "2.0.0", discard, "Discards a transaction.").
		WithComplexity("O(N), when N is the number of queued commands").As(effect.Control),
	commands.New("transactions", "watch key...", -2, commands.SessionFlags, "2.2.0", watch,
		"Watches keys, so that EXEC fails if one of them changes.").WithComplexity("O(1) for every key.").
		WithKeys(command.KeySpec{Flags: command.RO, Index: 1, Last: -1, Step: 1}).As(effect.Control),
	commands.New("transactions", "unwatch", 1, commands.SessionFlags, "2.2.0", unwatch, "Stops watching all keys.").
		As(effect.Setting),
}

func multi(c *conn, w *wire.Writer, _ [][]byte) {
	if c.Txn.Open {
		w.Error("ERR MULTI calls can not be nested")
		return
	}
	c.Txn.Open = true
	w.Simple("OK")
}

func discard(c *conn, w *wire.Writer, _ [][]byte) {
	if !c.Txn.Open {
		w.Error("ERR DISCARD without MULTI")
		return
	}
	c.endMulti()
	w.Simple("OK")
}

// endMulti drops the queue and the watched keys.
func (c *conn) endMulti() {
	c.Txn = transaction.Queue{}
	c.rd.SetQueued(0)
}

func watch(c *conn, w *wire.Writer, args [][]byte) {
	if c.Txn.Open {
		w.Error("ERR WATCH inside MULTI is not allowed")
		return
	}
	if c.Standalone() && !c.srv.backend.Leading() {
		// A follower catches up first, or a write that was acknowledged before WATCH would abort the transaction. If it
		// cannot, it watches older versions, which is safe. An error is not: EXEC may be on its way already.
		if _, err := c.confirm(); err != nil {
			c.outage.Word(reads.ErrorText(err)) // What follows must not wait as long again.
		}
	}
	commands.ReplyOK(w, c.Txn.Watch(c.srv.backend, c.srv.limits, c.DB, args[1:]))
}

func unwatch(c *conn, w *wire.Writer, _ [][]byte) {
	c.Txn.Unwatch()
	w.Simple("OK")
}

// enqueue queues a command for EXEC. If the transaction has already failed, it only replies.
func (c *conn) enqueue(spec *command.Spec, args [][]byte) {
	if spec.Name == "migrate" {
		c.rejectCommand(spec, args, migratecmd.ErrInMulti)
		return
	}
	c.flush()
	mark := c.w.Len()
	if !c.Txn.Dirty {
		if text := c.srv.checkSize(spec, c.Txn.BytesWith(spec, args)); text != "" {
			c.rejectCommand(spec, args, text)
			return
		}
		c.Txn.Add(spec, args)
		c.rd.SetQueued(c.Txn.Memory)
	} else {
		c.srv.calls.Audit.Reject(&c.Session, spec, args, errExecRefused)
	}
	c.w.Simple("QUEUED")
	c.dropMuted(mark)
	c.publishSession()
}

func exec(c *conn, w *wire.Writer, _ [][]byte) {
	if !c.Txn.Open {
		w.Error("ERR EXEC without MULTI")
		return
	}
	queue, watches, dirty := c.Txn.Calls, c.Txn.Watches, c.Txn.Dirty
	c.endMulti()
	audited := c.srv.calls.Audit.BeginTxn(&c.Session, queue)
	defer audited.End(w, w.Len())
	if dirty {
		w.Error("EXECABORT Transaction discarded because of previous errors.")
		return
	}
	if sentinelEnv(c).AnswerReconfig(w, queue) {
		return
	}
	t := c.plan(queue)
	t.audited = audited
	if t.writes && !c.roles().AcceptsWrites() {
		w.Error(c.srv.router.RedirectExec(&c.Session, command.ErrReadOnly, queue))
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
	case t.writes && c.watchIsBroken(watches):
		w.NullArray() // The log would decide the same, so a contended key need not pay for a commit.
	case t.writes:
		c.execWrites(t, watches)
	default:
		c.execReads(t, watches)
	}
}

// watchIsBroken reports whether this node already knows that a transaction must fail. A follower's state is a past one
// of the leader's, and a key that has changed never gets its version back.
func (c *conn) watchIsBroken(watches []command.Watch) bool {
	return len(watches) > 0 && (c.srv.backend.Leading() || c.Standalone()) && transaction.Broken(c.srv.backend, watches)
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
	// relayed is set once the messages among locals have gone to the leader with those of the scripts.
	relayed bool
	// protocols has the protocol that each of locals switches to, or 0. It is nil if none switches.
	protocols []int
	// queue holds all commands, and dbs the selected database after each.
	queue []transaction.Call
	dbs   []int
	// tracks is set if the transaction contains CLIENT TRACKING or CLIENT CACHING.
	tracks  bool
	audited *audit.Txn
}

// plan works out in advance the effects of SELECT and HELLO, because the state machine writes its replies before those
// commands run.
func (c *conn) plan(queue []transaction.Call) txn {
	t := txn{calls: make([]command.Call, len(queue)), queue: queue, dbs: make([]int, len(queue))}
	db := c.DB
	for i := range queue {
		queue[i].DB = db
		q := queue[i]
		if q.Denied = c.checkQueuedACL(db, &q); q.Denied != "" {
			t.locals, t.dbs[i] = append(t.locals, q), db
			continue
		}
		if !q.Spec.InFSM() || (relayed(q.Spec) || changesScriptCache(q.Spec)) && !c.goesToLog(q.Spec, q.Args) {
			t.locals = append(t.locals, q)
			switch q.Spec.Name {
			case "select":
				if n, err := connEnv(c).ParseDB(q.Args[1]); err == "" {
					db = n
				}
			case "hello":
				t.switchTo(connEnv(c).HelloProtocol(q.Args))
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
		c.failExec(t, writes.OutcomeText(command.Refused, err))
		return
	}
	c.link.Stamp(c.prop, c.link.Take(), c.srv.router.ProxyRules(&c.Session))
	c.prop.AddTxn(watches, calls)
	c.Executing = true
	c.w.SwitchAtMarks(t.protocols)
	if c.awaitWindow() {
		c.propose(c.prop)
	}
	<-c.prop.Done
	c.proposalOver()
	c.w.SwitchAtMarks(nil)
	c.Executing = false
	if c.prop.Outcome == command.Applied {
		c.LastIndex, c.SawLeader = c.prop.Index, c.SawLeader || !c.prop.Forwarded
		c.finishTxn(t, mark, time.Since(start))
	} else {
		c.dropReplies(mark)
		c.failExec(t, writes.OutcomeText(c.prop.Outcome, c.prop.Err))
	}
	c.prop.Reset()
}

// failExec answers a transaction whose proposal has failed.
func (c *conn) failExec(t txn, text string) {
	c.w.Error(c.outage.Word(c.srv.router.RedirectExec(&c.Session, text, t.fsm)))
}

func (c *conn) execReads(t txn, watches []command.Watch) {
	start, mark := time.Now(), c.w.Len()
	view := func(o command.ReadOptions) bool { return c.srv.backend.ViewTxn(watches, t.calls, o, c.w) }
	c.w.SwitchAtMarks(t.protocols)
	load, messages, err := c.viewScripts(t.scripts, func() error {
		if len(t.fsm) == 0 && len(watches) == 0 {
			return c.viewWithRetry(false, view) // No data are read, so no confirmation is needed.
		}
		return c.confirmAndView(view)
	})
	c.w.SwitchAtMarks(nil)
	if err == nil {
		if err = c.relayTxnMessages(&t, messages); err != nil {
			c.dropReplies(mark)
		}
	}
	if err == scripts.ErrWrites {
		c.execWrites(t, watches)
		return
	}
	if err != nil {
		c.w.Error(c.outage.Word(reads.ErrorText(err)))
		return
	}
	c.finishTxn(t, mark, time.Since(start))
	c.loadScripts(load)
}

// finishTxn records statistics and runs the local commands, whose replies fill the placeholders. There are no
// placeholders if WATCH aborted the transaction. mark is the offset of its reply.
func (c *conn) finishTxn(t txn, mark int, took time.Duration) {
	// Nothing has run, and the error counts as that of EXEC.
	if text := c.w.ErrorAt(mark); c.srv.router.IsRoutingError(text) {
		c.dropReplies(mark)
		c.w.Error(text)
		return
	}
	executed := len(c.w.Marks()) == len(t.locals)
	results := c.w.TakeCalls(nil)
	executed = executed && len(results) == len(t.fsm)
	var execution time.Duration
	if executed {
		t.audited.Ran(t.fsm, results, c.w, audit.PositionOf(c.prop, 1))
		for i, q := range t.fsm {
			c.srv.calls.Record(&c.Session, q.Spec, q.Args, took/time.Duration(len(t.fsm)), results[i])
			execution += results[i].Execution
		}
	}
	c.recordScriptCalls("multi")
	times := make([]time.Duration, len(t.locals))
	c.Executing = true
	c.w.FillDeferred(func(i int) {
		times[i] = c.runHandler(t.locals[i].Spec, c.srv.now(), func() { c.runLocal(&t, t.locals[i]) })
	})
	c.Executing = false
	results = c.w.TakeCalls(nil)
	t.audited.Ran(t.locals[:len(results)], results, c.w, callnotes.Position{})
	for i, result := range results {
		c.srv.calls.Record(&c.Session, t.locals[i].Spec, t.locals[i].Args, times[i], result)
		execution += result.Execution
	}
	c.w.Stopwatch.Charge(execution)
	if executed {
		c.monitorTxn(&t)
	}
}

// runLocal answers a command of a transaction that the state machine has left to the connection.
func (c *conn) runLocal(t *txn, q transaction.Call) {
	switch {
	case q.Denied != "":
		c.w.Error(q.Denied)
	case relayed(q.Spec) && t.relayed:
		c.replyRelayed(q.Spec, q.Args)
	case relayed(q.Spec):
		c.publishInExec(q.Spec, q.Args)
	default:
		handlers[q.Spec](c, c.w, q.Args)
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
