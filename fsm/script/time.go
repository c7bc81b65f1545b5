package script

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// scriptTime implements TIME. As in Redis 7.2, it is frozen while a script runs.
func scriptTime(run *scriptRun, _ [][]byte, r command.Reply) {
	if run.micros == 0 {
		run.micros = nextMicros(run.tx)
	}
	r.Array(2)
	r.BulkString(strconv.FormatInt(run.micros/1e6, 10))
	r.BulkString(strconv.FormatInt(run.micros%1e6, 10))
}

// nextMicros returns log time in microseconds, later than any that a script has seen. Redis runs one script after the
// other, so scripts use the time as a unique name, but here all scripts of an entry have one timestamp.
func nextMicros(tx *engine.Tx) int64 {
	if !tx.HasLevel(release.LevelGuards) {
		return tx.Clock * 1000
	}
	micros := max(tx.Clock*1000+tx.Micros, tx.State.ScriptTime+1)
	switch {
	case tx.Write:
		tx.State.ScriptTime = micros
	case tx.Scripts != nil && tx.Scripts.UniqueTime != nil:
		return tx.Scripts.UniqueTime(micros)
	}
	return micros
}
