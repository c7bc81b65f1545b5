package script

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A run's memory is limited by the cluster's budget (docs/adr/0041), or by Limits.Bytes if there is none.

// allowance returns the memory of a run without a budget. From LevelGuards on it is a quarter more than its limit,
// which lets a script move the 260,000 delayed jobs of 1 KB that it can move in Redis.
func allowance(tx *engine.Tx, limit int64) int64 {
	if tx.HasLevel(engine.LevelGuards) {
		return limit + limit/4
	}
	return limit
}

// pinBytes is the step in which a run takes memory from the budget.
const pinBytes = 16 << 10

// levelArgTables is the cluster level from which Lua functions have the variable arg.
const levelArgTables = release.Level060

// newState starts a run. Under a budget, the caller must call tx.Unpin when the run has ended.
func newState(tx *engine.Tx, lib *lua.Library, limits lua.Limits, seed uint64) *lua.State {
	if tx.Limited() {
		limits.Bytes = 0
	} else {
		limits.Bytes = allowance(tx, limits.Bytes)
	}
	st := lua.NewState(lib, limits, seed)
	st.PortableMath = tx.HasLevel(engine.LevelDocuments)
	st.ArgTables = tx.HasLevel(levelArgTables)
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

// memoryError returns the error for a run that has exhausted its memory.
func (run *scriptRun) memoryError() string {
	if run.tx.Limited() || run.tx.Refused() {
		return command.ErrOOM
	}
	return fmt.Sprintf("ERR Script stopped: it used more than %d MiB of memory", allowance(run.tx, scriptBytesMax)>>20)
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
	if !run.tx.HasLevel(engine.LevelGuards) {
		st.Charge(bytes)
		return
	}
	*total += int64(bytes)
	if *total > run.copyBytesMax {
		st.Exhaust()
	}
	st.SpendOnCopy(bytes)
}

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
	case spec.Is(command.Write) && len(args) > 1:
		events = len(args[1])
	}
	if events > 0 && !tx.Hold(events) || spec.Is(command.DenyOOM) && engine.StoredBytes(args) > tx.Room() {
		st.Exhaust()
	}
}
