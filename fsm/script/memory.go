package script

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/oom"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A run's memory is limited by the cluster's budget (docs/adr/0041), or by Limits.Bytes if there is none.

// allowance returns the memory of a run without a budget. From LevelGuards on it is a quarter more than its limit,
// which lets a script move the 260,000 delayed jobs of 1 KB that it can move in Redis.
func allowance(tx *engine.Tx, limit int64) int64 {
	if tx.HasLevel(release.LevelGuards) {
		return limit + limit/4
	}
	return limit
}

// pinBytes is the step in which a run takes memory from the budget.
const pinBytes = 16 << 10

// newState starts a run. Under a budget, the caller must call tx.Unpin when the run has ended.
func newState(tx *engine.Tx, lib *lua.Library, limits lua.Limits, seed uint64) *lua.State {
	if tx.Limited() {
		limits.Bytes = 0
	} else {
		limits.Bytes = allowance(tx, limits.Bytes)
	}
	st := lua.NewState(lib, limits, seed)
	st.PortableMath = tx.HasLevel(release.LevelDocuments)
	st.ArgTables = tx.HasLevel(release.LevelArgTables)
	if !tx.Limited() {
		return st
	}
	st.MoreBytes = func(missing int64) int64 {
		if n := missing + pinBytes; tx.Pin(n) {
			return n
		}
		return 0
	}
	return st
}

// errNoRoom begins as Redis's error does, because clients match those words.
const errNoRoom = "OOM command not allowed when a script "

// memoryError returns the error for a run that has exhausted its memory.
func (run *scriptRun) memoryError() string {
	tx := run.tx
	switch bound, isMachine := tx.TightestBound(); {
	case !tx.Limited() && !tx.Refused():
		return fmt.Sprintf("ERR Script stopped: it used more than %d MiB of memory", allowance(tx, scriptBytesMax)>>20)
	case !tx.HasLevel(release.LevelSharedStrings):
		return command.ErrOOM
	case max(run.argBytes, run.resultBytes) > run.copyLimit():
		return fmt.Sprintf(errNoRoom+"passes more than %d MiB to its calls or returns as much", run.copyLimit()>>20)
	case isMachine:
		return fmt.Sprintf(errNoRoom+"needs more than the %d MiB that the smallest machine has free", bound>>20)
	default:
		return fmt.Sprintf(errNoRoom+"and the data need more than the %d MiB that the nodes' memory limit leaves for them", bound>>20)
	}
}

// mayCompile charges for compiling a source. That is done even if this node has the compiled code, since others may
// not.
func mayCompile(tx *engine.Tx, source int, r command.Reply) bool {
	return tx.Borrow(lua.CompileBytes*source, r)
}

// chargeCopy charges for bytes that leave the run as arguments of commands or as its result, and adds them to total.
// The strings were charged for when they were made, so their copies have an allowance of their own. Without one, a
// short loop could pass on the same string without end.
func (run *scriptRun) chargeCopy(st *lua.State, total *int64, bytes int) {
	if !run.tx.HasLevel(release.LevelGuards) {
		st.Charge(bytes)
		return
	}
	*total += int64(bytes)
	if run.argBytes > run.copyLimit() && run.extended() {
		run.argBytes -= run.garbage.argBytes
		run.garbage.argBytes = 0
		run.garbage.dropped = true
	}
	if *total > run.copyLimit() {
		st.Exhaust()
	}
	st.SpendOnCopy(bytes)
}

// chargeArgs charges for the arguments of a call as copies, which must also fit into the budget. Near the limit of
// steps or copies it charges for one at a time, because the first limit that is reached decides the error. Otherwise
// one charge for the sum has the same outcome.
func (run *scriptRun) chargeArgs(st *lua.State, args [][]byte) {
	bytes, steps := 0, 0
	for _, arg := range args {
		bytes += len(arg)
		steps += lua.CopySteps(len(arg))
	}
	withinLimits := int64(steps) <= st.Steps() && run.argBytes+int64(bytes) <= run.copyLimit()
	if withinLimits && len(args) > 0 && run.tx.HasLevel(release.LevelGuards) {
		run.argBytes += int64(bytes)
		st.Spend(steps)
		run.borrow(st, bytes)
		return
	}
	for _, arg := range args {
		run.chargeCopy(st, &run.argBytes, len(arg))
		run.borrow(st, len(arg))
	}
}

func (run *scriptRun) borrow(st *lua.State, bytes int) {
	if !run.tx.Borrow(bytes, command.Discard) {
		st.Exhaust()
	}
}

// copyLimit returns the allowance of chargeCopy. The run may pass on its shared strings once beyond the usual one.
func (run *scriptRun) copyLimit() int64 { return run.copyBytesMax + run.sharedBytes() }

// copyBytesMax returns the allowance of chargeCopy for a run that begins now.
func copyBytesMax(tx *engine.Tx) int64 {
	if !tx.Limited() {
		return allowance(tx, Limits.Bytes)
	}
	return max(Limits.Bytes, tx.Room())
}

// checkBudget aborts the run unless the budget has room for the arguments and the events of a call.
func (run *scriptRun) checkBudget(st *lua.State, spec *command.Spec, args [][]byte) {
	tx, events := run.tx, 0
	switch {
	case !tx.Limited():
		return
	case spec.Is(command.PubSub) && spec.MayLog():
		events = int(engine.StoredBytes(args))
	case spec.Is(command.Write) && len(args) > 1 && !paysAfter(tx, spec):
		events = len(args[1])
	}
	if events > 0 && !tx.Hold(events) || oom.Stores(spec) && !run.overdraft.admits(tx, engine.StoredBytes(args)) {
		st.Exhaust()
	}
}

// paysAfter reports whether a write is charged for its event only if it changes something. Scripts that remove jobs
// delete many keys that do not exist.
func paysAfter(tx *engine.Tx, spec *command.Spec) bool {
	return tx.HasLevel(release.LevelScriptCredit) && spec.Is(command.Write) && !spec.Is(command.DenyOOM)
}

// holdChange reports whether the budget has room for the event and the undo records of a call that has changed data.
func holdChange(tx *engine.Tx, spec *command.Spec, args [][]byte) bool {
	if !tx.Limited() || !paysAfter(tx, spec) || len(args) < 2 {
		return true
	}
	return tx.Hold(len(args[1])) && tx.State.Undo.Fits(tx)
}

// garbage tracks the memory that an extended run need not be charged for.
type garbage struct {
	// checkedAt is the run's memory after the last attempt to collect.
	checkedAt int64
	// argBytes is the part of scriptRun.argBytes that went to commands which store nothing.
	argBytes int64
	// dropped is set once the run has been relieved of any.
	dropped bool
}

// noteArgs follows a call.
func (g *garbage) noteArgs(spec *command.Spec, args [][]byte) {
	if spec.Is(command.DenyOOM | command.PubSub) {
		return
	}
	for _, arg := range args {
		g.argBytes += int64(len(arg))
	}
}

// collectGarbage precedes a call. It collects whenever an extended run has used up half of the memory that it had left.
func (run *scriptRun) collectGarbage(c *lua.Call) {
	st, tx := c.State(), run.tx
	fresh := st.BytesUsed() - run.garbage.checkedAt
	if fresh < max(pinBytes, st.BytesLeft()) || tx.Limited() && fresh < tx.PinRoom() || !c.CanCollect() {
		return
	}
	if run.extended() {
		run.args, run.current, run.reply = nil, command.Call{}, luaReply{}
		run.garbage.dropped = true
		if freed := c.Collect(); tx.Limited() {
			tx.UnpinGarbage(freed)
		}
	}
	run.garbage.checkedAt = st.BytesUsed()
}

// monitored reports whether MONITOR is shown the next call. Calls are queued with their arguments until the entry ends,
// and only the usual limits keep that queue small.
func (run *scriptRun) monitored(st *lua.State) bool {
	return !run.garbage.dropped && st.StepsTaken() <= writerStepFactor*scriptlimit.DefaultSteps
}
