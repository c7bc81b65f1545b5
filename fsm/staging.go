package fsm

import (
	"iter"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/staging"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// WriteBytesMax limits the encoded units of a write that is too large for one entry, and is staged in several. It is
// Redis's default client-query-buffer-limit.
const WriteBytesMax = staging.WriteBytesMax

// StageCall returns the call that adds the bytes of body from offset to end to the staged write id.
func StageCall(id string, body []byte, offset, end int) [][]byte {
	total, from := strconv.Itoa(len(body)), strconv.Itoa(offset)
	return [][]byte{[]byte(staging.CallStage), []byte(id), []byte(total), []byte(from), body[offset:end]}
}

// StageCalls returns the calls that stage all of body in a cluster of the given level, with up to partBytes in each.
// If body may free memory, they work while that is full. Each of its units is still checked when it is applied.
func StageCalls(level Level, id string, body []byte, partBytes int) iter.Seq[[][]byte] {
	name := staging.CallStage
	if level >= release.LevelReserves && units.MayFreeMemory(body, lookupLogged) {
		name = staging.CallStageFreeing
	}
	return func(yield func([][]byte) bool) {
		for offset := 0; offset < len(body); offset += partBytes {
			call := StageCall(id, body, offset, min(offset+partBytes, len(body)))
			call[0] = []byte(name)
			if !yield(call) {
				return
			}
		}
	}
}

// StagedCall returns the call that stands for one unit of the staged write id.
func StagedCall(id string) [][]byte { return [][]byte{[]byte(staging.CallStaged), []byte(id)} }

// UnstageCall returns the call that drops the staged write id.
func UnstageCall(id string) [][]byte { return [][]byte{[]byte(staging.CallUnstage), []byte(id)} }

func init() {
	for _, c := range []engine.Command{
		{
			Spec: command.Spec{Name: staging.CallStage, Arity: 5, Flags: command.NoScript | command.DenyOOM},
			Run:  execStage,
		},
		{Spec: command.Spec{Name: staging.CallStageFreeing, Arity: 5, Flags: command.NoScript}, Run: execStage},
		{Spec: command.Spec{Name: staging.CallStaged, Arity: 2, Flags: command.NoScript}, Run: execStagedLost},
		{Spec: command.Spec{Name: staging.CallUnstage, Arity: 2, Flags: command.NoScript}, Run: execUnstage},
	} {
		logTable.Add(engine.Bind(&c))
	}
}

func execStage(tx *engine.Tx, c *command.Call, r command.Reply) {
	m := machineOf(tx)
	reserve := int64(0)
	if c.Spec.Name == staging.CallStageFreeing {
		reserve = staging.Reserve(m.cluster.budget.Data)
	}
	if m.staging.Stage(tx, c, reserve, r) {
		tx.LimitMemory(m.memoryLimit(), nil)
	}
}

// execStagedLost runs only if staging.Units.Resolve has found no complete write.
func execStagedLost(_ *engine.Tx, _ *command.Call, r command.Reply) { r.Error(staging.ErrLost) }

func execUnstage(tx *engine.Tx, c *command.Call, r command.Reply) {
	machineOf(tx).staging.Drop(c.Args[1])
	r.Simple("OK")
}
