package script

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A script that has only read so far is logged tentatively if it arrives among writes (ADR 86). It must not hold up all
// nodes, nor fail where a read would succeed. In both cases it is handed back: it stops like a script that lacks an
// answer, and its client's node runs it as a read. With its first write it becomes an ordinary logged script.

func isTentative(tx *engine.Tx) bool {
	return len(tx.Answers) > 0 && tx.HasLevel(release.LevelTentativeScripts) && command.DecodeAnswers(tx.Answers).Tentative
}

// handBack stops a tentative script that has had no effect, and skips the units that its client has sent behind it.
func handBack(tx *engine.Tx, c *command.Call, r command.Reply) {
	tx.Stopped = true
	tx.Skipped = command.DecodeAnswers(tx.Answers).Following
	if asker, ok := r.(command.Asker); ok {
		asker.Unanswered(c, nil, true)
	}
}

// refuseStart answers a script that cannot start.
func refuseStart(tx *engine.Tx, c *command.Call, r command.Reply, errText string) {
	if isTentative(tx) {
		handBack(tx, c, r)
		return
	}
	r.Error(errText)
}

// wasBrief reports whether a run that has ended with err has kept to the limits of a tentative one.
func (run *scriptRun) wasBrief(st *lua.State, err *lua.Error) bool {
	return (err == nil || !err.Fatal) && st.StepsTaken() <= pipelined.TentativeStepsMax &&
		run.resultBytes <= pipelined.TentativeReplyBytesMax
}
