package script

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
)

// This file supports scripts that run as reads, outside the log (ADR 22).

const (
	// scriptSliceSteps is the number of steps, about 10 ms, between checks of whether a script in a read may continue.
	scriptSliceSteps = 1_000_000
	// firstSliceSteps is short, so that a long script moves to a copy of the state before writes notice it.
	firstSliceSteps = 25_000
)

// pollForInterrupt makes a script in a read report its work, and check periodically with its node whether it may
// continue. slice is the number of steps that it begins with.
func (run *scriptRun) pollForInterrupt(st *lua.State, slice int64) {
	reads := run.tx.Scripts
	if reads == nil || reads.ShouldContinue == nil {
		return
	}
	taken := int64(0)
	st.MoreSteps = func() int64 {
		taken += slice
		slow := taken >= min(scriptSliceSteps, Limits.Steps)
		if !run.tx.Afford(int(slice)) || slow && !reads.ShouldContinue(taken >= run.steps.base) {
			return 0
		}
		slice = min(taken, scriptSliceSteps)
		return slice
	}
}

// needsLog reports whether a call is available only to scripts that run in the log. A node that refuses writes also
// refuses SORT without STORE, as a Redis replica does.
func needsLog(tx *engine.Tx, spec *command.Spec, args [][]byte) bool {
	if tx.Scripts == nil || tx.Scripts.Refusal != "" || tx.Scripts.OOM {
		return spec.Is(command.Write) || spec.MayLog()
	}
	return spec.Writes(args) || spec.MayLog()
}

// rejectWrite returns the error for a script that tries to write during a read. If it returns "", it has abandoned the
// read so that the script is retried through the log.
func rejectWrite(tx *engine.Tx) string {
	switch {
	case tx.Scripts == nil:
		return command.ErrReadOnly
	case tx.Scripts.Refusal == "":
		tx.Scripts.Void = command.ScriptNeedsLog
	}
	return tx.Scripts.Refusal
}

// onlyInspects tells a read the source of its script, and reports whether that is all that it wants.
func onlyInspects(tx *engine.Tx, source string) bool {
	if tx.Scripts == nil {
		return false
	}
	tx.Scripts.Source = source
	return tx.Scripts.Inspect
}

// requestLoad asks the node to add a script to the replicated cache, if it is missing there and would fit.
func requestLoad(tx *engine.Tx, sha, source string) {
	if s := stateOf(tx).Cache; tx.Scripts != nil && s.bySHA[sha] == nil && cacheAdmits(tx, s, len(source)) {
		tx.Scripts.Unloaded = append(tx.Scripts.Unloaded, source)
	}
}
