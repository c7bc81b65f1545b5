package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// tryAsRead runs a call as a read of the leader.
func tryAsRead(m *machine, s *command.ScriptReads, args ...string) (text string, ok bool) {
	rec := &replytest.Recorder{}
	ok = m.View([]command.Call{callOf(args...)}, command.ReadOptions{Clock: testTime, Scripts: s}, rec)
	vs, _ := rec.Take()
	return replytest.Render(vs[0]), ok
}

// A script that tries to write abandons the read, even under pcall, and leaves the state and counters unchanged.
func TestWritingScriptAbandonsRead(t *testing.T) {
	r := newReplicas(t)
	r.run("SET", "k", "v")
	m := r.m[0]
	digest, counted := m.Digest(), m.Counters()
	for _, source := range []string{
		`redis.call("get", "k") redis.call("set", "k", 1)`,
		`redis.call("get", "k") pcall(redis.call, "publish", "k", 1) return 1`,
		`redis.call("get", "none") while true do pcall(redis.pcall, "del", "k") end`,
	} {
		s := &command.ScriptReads{}
		if _, ok := tryAsRead(m, s, "EVAL", source, "0"); ok || s.Void != command.ScriptNeedsLog {
			t.Errorf("%s: %v, %d", source, ok, s.Void)
		}
	}
	if m.Digest() != digest || m.Counters() != counted {
		t.Errorf("something was left behind: %+v", m.Counters())
	}
	s := &command.ScriptReads{Refusal: "NOREPLICAS no"}
	if got, ok := tryAsRead(m, s, "EVAL", `return redis.pcall("set", "k", 1)`, "0"); !ok || got != "(error) NOREPLICAS no" {
		t.Errorf("refused: %s %v", got, ok)
	}
	if got, ok := tryAsRead(m, s, "EVAL", `return redis.call("get", "k")`, "0"); !ok || got != `"v"` || len(s.Unloaded) != 2 {
		t.Errorf("%s %v, %q to load", got, ok, s.Unloaded)
	}
}

// The node decides how long a script runs in a read, and learns when it has used the step budget of a logged script.
func TestReadScriptPollsNode(t *testing.T) {
	r := newReplicas(t)
	asked := 0
	s := &command.ScriptReads{ShouldContinue: func(spent bool) bool { asked++; return !spent }}
	got, ok := tryAsRead(r.m[0], s, "EVAL_RO", `while true do end`, "0")
	if want := int(script.Limits.Steps / 1_000_000); !ok || !strings.Contains(got, "more than") || asked < want-1 || asked > want+1 {
		t.Errorf("%s %v after %d questions, want %d", got, ok, asked, want)
	}
	s.Killed, s.ShouldContinue = true, func(bool) bool { return false }
	if got, _ := tryAsRead(r.m[0], s, "EVAL_RO", `while true do end`, "0"); !strings.Contains(got, "Script killed by user") {
		t.Error(got)
	}
}

func TestReload(t *testing.T) {
	r := newReplicas(t)
	r.run("SET", "k", "v", "EX", "100")
	r.run("XADD", "s", "1-1", "f", "v")
	r.run("ZADD", "z", "1", "a")
	testenv.Must(t, r.m[0].Reload())
}
