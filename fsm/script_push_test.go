package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// A script's push writes into a buffer that it shares with the original list, with snapshots and with copied keys. The
// model runs the same commands without scripts, and none of those that are rolled back.
func TestScriptPushesChangeNoOtherVersionOfAList(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	script.Limits.Steps = 5000
	first := rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: LevelNewest}))
	elements := func(m *machine, key string) string { return replytest.Render(viewCall(m, "lrange", key, "0", "-1")) }
	for _, push := range []string{
		"lpush k NEW", "rpush k NEW", "lpushx k NEW NEW", "rpushx k NEW NEW", "lpush k NEW; rpush k NEW",
		"linsert k before first NEW", "linsert k after last NEW", "lpush from NEW; lmove from k left left",
		"lpush from NEW; lmove from k left right", "rpoplpush k k", "lmove k k left right",
		"lpop k; lpush k NEW", "rpop k; rpush k NEW", "ltrim k 1 -2; lpush k NEW; rpush k NEW",
		"rpush k NEW; lset k -1 NEWER; rpush k NEW", "lpush k NEW; lpush copied NEWER; rpush copied NEWER; rpush k NEW",
	} {
		m, model := newMachine(), newMachine()
		both := func(line string) { execute(t, m, line); execute(t, model, line) }
		applyNext(t, m, first)
		applyNext(t, model, first)
		both("rpush k first " + strings.Repeat("element ", 600) + "last")
		held, heldElements := m.Snapshot(), elements(m, "k")
		for round := range 40 {
			lines, source := strings.Split(strings.ReplaceAll(push, "NEW", fmt.Sprint("new", round)), ";"), ""
			for _, line := range lines {
				source += "redis.call('" + strings.Join(strings.Fields(line), "', '") + "') "
			}
			if round%5 == 3 {
				if got := call(t, m, "eval", source+"while true do end", "0").Str; !strings.Contains(got, "nothing stays") {
					t.Fatalf("%s: %s", push, got)
				}
			} else {
				call(t, m, "eval", source, "0")
				for _, line := range lines {
					execute(t, model, line)
				}
			}
			if elements(m, "k") != elements(model, "k") || elements(m, "copied") != elements(model, "copied") {
				t.Fatalf("%s: round %d: the lists differ from the model's", push, round)
			}
			if round%7 == 1 {
				both("copy k copied replace")
				if elements(restored(t, snapshotBytes(t, held)), "k") != heldElements {
					t.Fatalf("%s: round %d: a snapshot has seen a later push", push, round)
				}
				held, heldElements = m.Snapshot(), elements(m, "k")
			}
		}
	}
}
