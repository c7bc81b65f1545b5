package fsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestLagIsNeverNegative(t *testing.T) {
	const progress = `local g = redis.call('XINFO', 'GROUPS', 's')[1] return tostring(g[10]) .. '/' .. tostring(g[12])`
	for _, tc := range []struct{ calls, before, after string }{
		{"XGROUP CREATE s g $ ENTRIESREAD 5", "5/-3", "2/0"},
		{"XGROUP CREATE s g $; XGROUP SETID s g $ ENTRIESREAD 5; XADD s 3 a b", "5/-2", "2/1"},
		{"XSETID s 2 ENTRIESADDED 9; XGROUP CREATE s g $ ENTRIESREAD 9; XSETID s 2 ENTRIESADDED 4", "9/-5", "4/0"},
		{"XGROUP CREATE s g 1 ENTRIESREAD 2; XREADGROUP GROUP g c STREAMS s >", "3/-1", "2/0"},
	} {
		for level, want := range map[Level]string{release.LevelReadCounts - 1: tc.before, release.LevelReadCounts: tc.after} {
			m := foundedAt(t, level)
			for line := range strings.SplitSeq("XADD s 1 a b; XADD s 2 a b; "+tc.calls, "; ") {
				call(t, m, strings.Fields(line)...)
			}
			replyHas(t, call(t, m, "EVAL", progress, "0"), want)
			if level < release.LevelReadCounts { // The count stays, but the lag comes from the group's position.
				applyNext(t, m, levelEntry(release.LevelReadCounts))
				if got := call(t, m, "EVAL", progress, "0"); strings.Contains(got.Str, "/-") {
					t.Errorf("%s: after the upgrade: %s", tc.calls, got.Str)
				}
			}
		}
	}
}

// A large stream is imported by commands, and its groups may have read entries that it no longer has.
func TestImportKeepsReadCounts(t *testing.T) {
	var file bytes.Buffer
	testenv.Must(t, withRoom(t, 0, "XADD s 1 a "+strings.Repeat("x", 200), "XSETID s 9 ENTRIESADDED 9",
		"XGROUP CREATE s g 8 ENTRIESREAD 8").WriteRDB(&file))
	m := withRoom(t, 0)
	testenv.Must(t, importFile(file.Bytes(), redisimport.Options{RestoreBytesMax: 10, Temp: "temp"},
		func(c *redisimport.Call) error {
			call(t, m, rawWords(c.Args)...)
			return nil
		}))
	if read := call(t, m, "XINFO", "GROUPS", "s").Elems[0].Elems[9].Int; read != 8 {
		t.Errorf("the group has read %d entries", read)
	}
}
