package fsm

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/release"
)

// The second call finds the script compiled, which must not keep it at the earlier level.
func TestScriptArgFollowsTheLevel(t *testing.T) {
	const script = `local arg = {"outer"} return (function(...) return arg[1] end)("own")`
	m := atLevel(t, release.Level050)
	if got := call(t, m, "EVAL", script, "0").Str; got != "outer" {
		t.Errorf("at the level of 0.5.0: %q", got)
	}
	applyNext(t, m, levelEntry(release.Level060))
	if got := call(t, m, "EVAL", script, "0").Str; got != "own" {
		t.Errorf("at the next level: %q", got)
	}
}

func TestScriptsMayNotWaitAtTheLevelOf060(t *testing.T) {
	got := call(t, atLevel(t, release.Level060), "EVAL", "return redis.pcall('wait', 0, 0).err", "0").Str
	if got != errCallNoScript {
		t.Errorf("got %q", got)
	}
}
