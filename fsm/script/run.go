package script

import (
	"bytes"
	"crypto/sha1" // Redis names scripts by it
	"encoding/hex"
	"strconv"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A logged script runs on every node. Its limits are counted rather than timed, and come from the log, so that all
// nodes stop it at the same instruction.
const (
	scriptBytesMax  = 256 << 20
	scriptStringMax = 64 << 20
	// callSteps is the cost of a redis.call, excluding its reply.
	callSteps = 250
	// replyDepthMax is how deep tables may be nested in a reply.
	replyDepthMax = 1000
)

// Limits applies to every run. Only tests may change it.
var Limits = lua.Limits{Steps: scriptlimit.DefaultSteps, Bytes: scriptBytesMax, StringBytes: scriptStringMax}

// These are the errors for a script that exceeds its limits.
var (
	errScriptString = "ERR Script stopped: a string is too long, with more than " + strconv.Itoa(scriptStringMax>>20) + " MiB"
	errUndone       = ", and nothing stays of what it has written"
)

// scriptRun holds the state of one script or function call. Builtins reach it through lua.State.Host.
type scriptRun struct {
	tx         *engine.Tx
	name       string // for error texts: the script's SHA-1, or the function's name
	readOnly   bool
	resp3      bool                // set by redis.setresp(3)
	library    *libraryLoad        // non-nil while a library's top level runs
	countsHits bool                // the client is on this node, so lookups count as hits or misses
	counter    command.CallCounter // receives command statistics; may be nil
	asker      command.Asker       // learns of missing answers; may be nil
	started    *command.Call       // the call that runs the script
	decoded    *command.Answers    // see answers
	micros     int64               // what TIME has returned, or 0
	flags      scriptFlags
	keys       [][]byte // the declared keys
	slot       int      // the slot to which a shard confines the script, if hasSlot is set
	hasSlot    bool
	overdraft  overdraft
	wrote      bool
	tentative  bool // see tentative.go
	askedNode  bool // it has called a command of the node during a read
	rolledBack bool // the writes were rolled back
	// These belong to the redis.call in progress. They are here to save allocations for each.
	current command.Call
	args    [][]byte
	reply   luaReply
	// argBytes and resultBytes are the totals of chargeCopy, each of which may reach copyLimit.
	argBytes, resultBytes, copyBytesMax int64
	steps                               stepAccount
	garbage                             garbage
	shared                              sharing
}

// runs saves each script the allocation of its scriptRun and of the buffers in that.
var runs = sync.Pool{New: func() any { return new(scriptRun) }}

// takeRun returns a run for the call c, which the caller must release.
func takeRun(c *command.Call, name string, flags scriptFlags, keys [][]byte) *scriptRun {
	run := runs.Get().(*scriptRun)
	run.started, run.name, run.flags, run.keys = c, name, flags, keys
	run.readOnly = c.Spec.Is(command.ReadOnly) || flags&flagNoWrites != 0
	return run
}

func (run *scriptRun) release() {
	*run = scriptRun{args: lua.Recycle(run.args), reply: luaReply{open: lua.Recycle(run.reply.open)}}
	runs.Put(run)
}

func runOf(c *lua.Call) *scriptRun { return c.State().Host.(*scriptRun) }

// SHA returns the hexadecimal SHA-1 that identifies a script.
func SHA[S ~string | ~[]byte](s S) string {
	sum := sha1.Sum([]byte(s))
	var text [shaBytes]byte
	hex.Encode(text[:], sum[:])
	return string(text[:])
}

// newRun creates the Lua state for run, with lib as its global environment. The caller must call tx.Unpin when
// the run has ended.
func newRun(tx *engine.Tx, lib *lua.Library, run *scriptRun, r command.Reply) *lua.State {
	limits := Limits
	limits.Steps = min(max(limits.Steps, stateOf(tx).Steps), stepCeiling())
	run.steps = stepAccount{base: limits.Steps, granted: limits.Steps}
	if run.tentative = isTentative(tx); run.tentative {
		limits.Steps = min(limits.Steps, pipelined.TentativeStepsMax)
		run.steps.granted = limits.Steps
	}
	if tx.Scripts != nil && tx.Scripts.ShouldContinue != nil {
		limits.Steps = min(limits.Steps, firstSliceSteps)
	}
	st := newState(tx, lib, limits, tx.Rand())
	st.UnpackPadding = tx.HasLevel(release.LevelCommands)
	st.LongStringsFatal = tx.HasLevel(release.LevelLimitsRollBack)
	run.tx, run.countsHits, run.copyBytesMax = tx, tx.HasClient, copyBytesMax(tx)
	run.counter, _ = r.(command.CallCounter)
	run.asker, _ = r.(command.Asker)
	run.pollForInterrupt(st, limits.Steps)
	st.Host = run
	return st
}

// stringTable makes a Lua table of arguments.
func stringTable(st *lua.State, args [][]byte) lua.Value {
	t := st.NewTable()
	all := store.UnsafeString(bytes.Join(args, nil)) // One allocation serves all of them.
	for i, a := range args {
		st.Put(t, lua.Int(i+1), st.NewString(all[:len(a)]))
		all = all[len(a):]
	}
	return lua.TableValue(t)
}

// execute calls f and replies with its result. It restores the selected database and the execution mode of tx
// afterwards.
func (run *scriptRun) execute(st *lua.State, f lua.Value, args []lua.Value, r command.Reply) {
	tx := run.tx
	if run.tentative && (run.readOnly || !tx.Write) { // In a read it would see what only its node knows.
		handBack(tx, run.started, r)
		return
	}
	db, reads, attempt, deterministic, scripted := tx.DB, tx.CountsHits, tx.Attempt, tx.Deterministic, tx.Scripted
	defer func() {
		run.endUndo(false) // has an effect only if an executor panicked
		tx.SelectDB(db)
		tx.CountsHits, tx.Attempt, tx.Deterministic, tx.Scripted = reads, attempt, deterministic, scripted
	}()
	tx.Attempt, tx.Deterministic, tx.Scripted = engine.AttemptNone, tx.Write || !run.readOnly, true
	run.beginUndo(st)
	run.overdraft.dataBefore = dataBytes(tx)
	run.shared.seqBefore = tx.State.Seq
	rets, err := st.Call(f, args...)
	var v lua.Value
	if len(rets) > 0 {
		v = rets[0]
	}
	if err == nil {
		err = st.Protect(func() {
			run.measure(st, v, 0)
			run.admitSharedResult(st)
		})
	}
	err = run.overdraft.settle(tx, st, err)
	if tx.Scripts != nil {
		tx.Scripts.Brief = !run.readOnly && !run.askedNode && run.wasBrief(st, err)
	}
	if run.tentative && !run.wrote && !tx.Stopped && !run.wasBrief(st, err) {
		handBack(tx, run.started, r)
	}
	run.endUndo(!tx.Stopped && (err == nil || !err.Fatal))
	dropMessagesIfUndone(tx, v, err)
	if tx.Stopped {
		return
	}
	if err != nil {
		run.noteStop(err)
		run.replyError(err.Value.Table(), run.errorText(err), r)
		return
	}
	run.writeResult(v, r)
}

// countedField marks an error table that the statistics already counted for the failing command, as in Redis.
const countedField = "ignore_error_stats_update"

func (run *scriptRun) replyError(t *lua.Table, text string, r command.Reply) {
	if run.counter != nil && t != nil && t.GetStr(countedField).Truth() {
		run.counter.Repeated(text)
		return
	}
	r.Error(text)
}

// errorText formats an error for the client, including the position where it was thrown.
func (run *scriptRun) errorText(err *lua.Error) string {
	text := ""
	switch s, ok := err.Value.ToString(); {
	case err.Fatal && s == lua.ErrSteps:
		text = run.stepLimitError()
	case err.Fatal && s == lua.ErrString:
		text = errScriptString
	case err.Fatal && (s == errUnforeseen || strings.HasPrefix(s, errConfined)):
		text = s
	case err.Fatal && strings.HasPrefix(s, changefeed.CodeFull):
		return s
	case err.Fatal:
		text = run.memoryError()
	case ok:
		text = "ERR " + s
	case err.Value.Table() != nil:
		if text, ok = err.Value.Table().GetStr("err").Str(); !ok {
			text = "ERR unknown error"
		}
	default:
		text = "ERR " + describeThrown(err.Value)
	}
	if run.rolledBack && text != command.ErrOOM { // Clients match that text.
		text += errUndone
	}
	text = cutAtNUL(text)
	if err.Source == "" {
		return text
	}
	return text + " script: " + run.name + ", on @" + err.Source + ":" + strconv.Itoa(err.Line) + "."
}

// describeThrown describes a thrown value that is not a string.
func describeThrown(v lua.Value) string {
	switch {
	case v.IsNil():
		return "nil"
	case v.IsBool():
		return strconv.FormatBool(v.Truth())
	}
	return v.Type()
}

// beginUndo starts the undo log, and lets the step limit grow with what the script does.
func (run *scriptRun) beginUndo(st *lua.State) {
	tx := run.tx
	if !tx.Write || run.readOnly || tx.State.Level < release.LevelScriptRollback {
		return
	}
	tx.State.Undo.Begin(tx)
	st.MoreSteps = run.moreSteps
}

// endUndo closes the undo log. It keeps the writes if the script returned or raised an error itself, and rolls them
// back if it was aborted.
func (run *scriptRun) endUndo(commit bool) {
	u := &run.tx.State.Undo
	if !u.On {
		return
	}
	if !commit {
		run.rolledBack = run.wrote
		u.Rollback(run.tx)
		if keeper, ok := run.counter.(callnotes.Keeper); ok {
			keeper.Notes().RolledBack()
		}
	}
	u.End()
}
