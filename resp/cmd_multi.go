package resp

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/pause"
)

// A transaction is one unit of one log entry, so it is atomic and every node makes the same WATCH check. A read-only
// transaction is one confirmed read instead.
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

// runsInMulti commands act at once inside MULTI.
var runsInMulti = map[string]bool{"exec": true, "discard": true, "multi": true, "watch": true, "quit": true, "reset": true}

func multi(c *conn, _ [][]byte) {
	if c.inMulti {
		c.w.Error("ERR MULTI calls can not be nested")
		return
	}
	c.inMulti = true
	c.w.Simple("OK")
}

func discard(c *conn, _ [][]byte) {
	if !c.inMulti {
		c.w.Error("ERR DISCARD without MULTI")
		return
	}
	c.endMulti()
	c.w.Simple("OK")
}

// endMulti drops the queue and the watched keys.
func (c *conn) endMulti() {
	c.inMulti, c.dirty, c.queue, c.queueBytes, c.queueEntry = false, false, nil, 0, 0
	c.endWatch()
	c.rd.SetQueued(0)
}

func watch(c *conn, args [][]byte) {
	if c.inMulti {
		c.w.Error("ERR WATCH inside MULTI is not allowed")
		return
	}
	keys, size := c.unwatched(args[1:])
	if c.watchBytes+size > int64(c.srv.entryBytesMax) { // EXEC's entry carries them
		c.w.Error(c.srv.exceedsEntry(int(c.watchBytes + size)))
		return
	}
	if c.watched == nil {
		c.watched = make(map[watchedKey]struct{}, len(keys))
	}
	for _, k := range keys {
		c.watched[watchedKey{c.db, string(k)}] = struct{}{}
	}
	c.watchBytes += size
	// The state watched may be older than what a confirmed read would see: then EXEC fails, which is safe.
	c.watches = append(c.watches, c.srv.backend.Watch(c.db, keys)...)
	c.w.Simple("OK")
}

const watchOverheadBytes = 32 // database, versions and lengths beside a watched key in an entry

// unwatched returns the keys that are not watched yet, and their size in a log entry. A key that is watched twice keeps
// its first version.
func (c *conn) unwatched(keys [][]byte) (fresh [][]byte, size int64) {
	fresh = make([][]byte, 0, len(keys))
	for _, k := range keys {
		if _, ok := c.watched[watchedKey{c.db, string(k)}]; !ok {
			fresh = append(fresh, k)
			size += int64(len(k)) + watchOverheadBytes
		}
	}
	return fresh, size
}

func (c *conn) endWatch() { c.watches, c.watched, c.watchBytes = nil, nil, 0 }

func unwatch(c *conn, _ [][]byte) {
	c.endWatch()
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
	if !c.dirty {
		size := int64(queuedBytes(spec, args))
		if text := c.srv.checkSize(spec, int(unitOverheadBytes+c.watchBytes+c.queueEntry+size)); text != "" {
			c.rejectCommand(spec, text)
			return
		}
		c.queueCall(spec, args, size)
	}
	c.w.Simple("QUEUED")
	c.dropMuted(mark)
	c.publishSession()
}

// queueCall copies a command out of the read buffer into the queue. size is its size in a log entry.
func (c *conn) queueCall(spec *command.Spec, args [][]byte, size int64) {
	copied, text := make([][]byte, len(args)), make([]byte, 0, argBytes(args))
	for i, a := range args {
		from := len(text)
		text = append(text, a...)
		copied[i] = text[from:len(text):len(text)]
	}
	c.queue = append(c.queue, queuedCall{spec: spec, args: copied})
	c.queueEntry += size
	c.queueBytes += int64(cap(text)) + int64(len(args))*int64(unsafe.Sizeof(args[0])) + int64(unsafe.Sizeof(c.queue[0]))
	c.rd.SetQueued(c.queueBytes)
}

func argBytes(args [][]byte) (n int) {
	for _, a := range args {
		n += len(a)
	}
	return n
}

// queuedBytes returns an upper bound of a call's size in its transaction's entry.
func queuedBytes(spec *command.Spec, args [][]byte) int {
	if spec.RunsScript() || spec.Name == "sort" { // These may also carry their user.
		return callBytes(args)
	}
	n := 2 * binary.MaxVarintLen32 // database and argument count
	for _, a := range args {
		n += len(a) + 1 + bits.Len(uint(len(a)))/7
	}
	return n
}

func exec(c *conn, _ [][]byte) {
	if !c.inMulti {
		c.w.Error("ERR EXEC without MULTI")
		return
	}
	queue, watches, dirty := c.queue, c.watches, c.dirty
	c.endMulti()
	if dirty {
		c.w.Error("EXECABORT Transaction discarded because of previous errors.")
		return
	}
	if c.answerSentinel(queue) {
		return
	}
	t := c.plan(queue)
	if t.writes && !c.srv.acceptsWrites() {
		c.w.Error(c.redirectExec(command.ErrReadOnly, queue))
		return
	}
	wait := c.srv.pauses.WaitReads
	if t.writes || slices.ContainsFunc(queue, func(q queuedCall) bool { return pause.HeldAsWrite[q.spec.Name] }) {
		wait = c.srv.pauses.WaitWrites
	}
	c.cachesAll = t.tracks
	defer func() { c.cachesAll = false }()
	switch {
	case !wait(c.ctx):
		c.quit = true // The client was killed while paused.
	case t.writes && c.watchesBroken(watches):
		c.w.NullArray() // The log would decide the same, so a contended key need not pay for a commit.
	case t.writes:
		c.execWrites(t, watches)
	default:
		c.execReads(t, watches)
	}
}

// watchesBroken reports whether a watched key has already changed. Holds alone is not enough, because it also fails
// for a key that had expired at the WATCH by the leader's clock and has not yet in log time.
func (c *conn) watchesBroken(watches []command.Watch) bool {
	b := c.srv.backend
	return len(watches) > 0 && b.Leading() && !b.WatchesHold(watches) && slices.ContainsFunc(watches, func(w command.Watch) bool {
		return b.Watch(w.DB, [][]byte{w.Key})[0].Version != w.Version
	})
}

// txn is the execution plan of a transaction. calls has an empty placeholder for each command in locals, which the
// connection executes itself.
type txn struct {
	calls  []command.Call
	locals []queuedCall
	fsm    []queuedCall
	writes bool
	// scripts is set if any call runs a script.
	scripts bool
	// protocols has the protocol that each of locals switches to, or 0. It is nil if none switches.
	protocols []int
	// queue holds all commands, and dbs the selected database after each.
	queue []queuedCall
	dbs   []int
	// tracks is set if the transaction contains CLIENT TRACKING or CLIENT CACHING.
	tracks bool
}

// plan works out in advance the effects of SELECT and HELLO, because the state machine writes its replies before those
// commands run.
func (c *conn) plan(queue []queuedCall) txn {
	t := txn{calls: make([]command.Call, len(queue)), queue: queue, dbs: make([]int, len(queue))}
	db := c.db
	for i, q := range queue {
		if q.denied = c.checkQueuedACL(&q); q.denied != "" {
			t.locals, t.dbs[i] = append(t.locals, q), db
			continue
		}
		if !q.spec.InFSM() || (relayed(q.spec) || changesScriptCache(q.spec)) && !c.goesToLog(q.spec, q.args) {
			t.locals = append(t.locals, q)
			switch q.spec.Name {
			case "select":
				if n, err := c.parseDB(q.args[1]); err == "" {
					db = n
				}
			case "hello":
				t.switchTo(c.helloProtocol(q.args))
			case "client|caching", "client|tracking":
				t.tracks = true
			}
			t.dbs[i] = db
			continue
		}
		t.calls[i], t.dbs[i] = command.Call{Spec: q.spec, Args: q.args, DB: db}, db
		t.fsm = append(t.fsm, q)
		t.writes = t.writes || c.goesToLog(q.spec, q.args)
		t.scripts = t.scripts || q.spec.RunsScript()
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
	calls, err := c.answerTxn(&t, c.txnForLog(t.calls))
	if err != nil {
		c.w.Error(c.redirectExec(outcomeText(command.Refused, err), t.fsm))
		return
	}
	c.prop.AddTxn(watches, calls)
	c.executing = true
	c.w.SwitchAtMarks(t.protocols)
	if c.awaitWindow() {
		c.srv.propose(c.prop)
	}
	<-c.prop.Done
	c.inflow.End(c.prop.Outcome == command.Applied)
	c.w.SwitchAtMarks(nil)
	c.executing = false
	if c.prop.Outcome == command.Applied {
		c.lastIndex, c.sawLeader = c.prop.Index, c.sawLeader || !c.prop.Forwarded
		c.finishTxn(t, mark, time.Since(start))
	} else {
		c.dropReplies(mark)
		c.w.Error(c.redirectExec(outcomeText(c.prop.Outcome, c.prop.Err), t.fsm))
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
	if err == errScriptWrites {
		c.execWrites(t, watches)
		return
	}
	if err != nil {
		c.w.Error(readErrorText(err))
		return
	}
	c.finishTxn(t, mark, time.Since(start))
	c.loadScripts(load)
}

// finishTxn records statistics and runs the local commands, whose replies fill the placeholders. There are no
// placeholders if WATCH aborted the transaction. mark is the offset of its reply.
func (c *conn) finishTxn(t txn, mark int, took time.Duration) {
	if text := c.w.ErrorAt(mark); c.srv.isRoutingError(text) { // Nothing has run, and the error counts as that of EXEC.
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
			c.recordStats(q.spec, q.args, took/time.Duration(len(t.fsm)), results[i])
		}
	}
	times := make([]time.Duration, len(t.locals))
	c.executing = true
	c.w.FillDeferred(func(i int) {
		q, start := t.locals[i], time.Now()
		c.w.BeginCall()
		if q.denied != "" {
			c.w.Error(q.denied)
		} else if relayed(q.spec) {
			c.publishInExec(q.spec, q.args)
		} else {
			handlers[q.spec](c, q.args)
		}
		c.w.EndCall()
		times[i] = time.Since(start)
	})
	c.executing = false
	for i, result := range c.w.TakeCalls(nil) {
		c.recordStats(t.locals[i].spec, t.locals[i].args, times[i], result)
	}
	if executed {
		c.monitorTxn(&t)
	}
}
