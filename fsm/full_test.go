package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const writingScript = "#!lua\nreturn 1"

// fullMachine returns a machine whose data exceed its budget by excess bytes.
func fullMachine(t *testing.T, level Level, excess int64) *machine {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: level})))
	for _, line := range []string{
		"SETRANGE ballast 8000000 x", "SETRANGE job 500 x", "HSET h f v", "XADD s 1 f v", "XGROUP CREATE s g 0",
	} {
		execute(t, m, line)
	}
	call(t, m, "SCRIPT", "LOAD", writingScript)
	call(t, m, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
	applyNext(t, m, budgetEntry(t, m.Memory()-excess))
	return m
}

// errorWhenFull applies a unit above maxmemory, and returns the first word of its error, or "".
func errorWhenFull(t *testing.T, m *machine, unit []byte) string {
	rec := &replytest.Recorder{}
	testenv.Must(t, m.Apply(m.Index()+1, rawEntry(EntryCallsOOM, testTime, unit), []Target{{Units: 1, Reply: rec}}))
	if got, _ := rec.Take(); got[0].IsError() {
		return strings.Fields(got[0].Str)[0]
	}
	return ""
}

func TestWhatWorksWhenMemoryIsFull(t *testing.T) {
	const belowPeak, abovePeak, farAbovePeak = -1 << 20, 10_000, 1 << 20
	one := func(line string) []byte { return command.AppendCall(nil, 0, splitWords(line)) }
	eval := func(source string) []byte { return command.AppendCall(nil, 0, words("EVAL", source, "0")) }
	beforeDel := func(args ...string) []byte {
		return command.AppendTxn(nil, nil, []command.Call{callOf(args...), callOf("DEL", "job")})
	}
	const del, grow = "redis.call('del', 'job') ", "redis.call('set', 'k', string.rep('x', 5000)) "
	for _, c := range []struct {
		excess       int64
		unit         []byte
		former, want string
	}{
		{belowPeak, one("HEXPIRE h 0 FIELDS 1 f"), "OOM", ""},
		{belowPeak, eval("redis.call('hexpire', 'h', 9, 'fields', 1, 'f')"), "OOM", ""},
		{abovePeak, one("HEXPIRE h 9 FIELDS 1 f"), "OOM", "OOM"},
		{abovePeak, one("XREADGROUP GROUP g c STREAMS s >"), "OOM", ""},
		{abovePeak, one("XAUTOCLAIM s g c 0 0"), "OOM", ""},
		{farAbovePeak, one("XREADGROUP GROUP g c STREAMS s >"), "OOM", "OOM"},
		{farAbovePeak, eval(del + "redis.call('incr', 'removed')"), "OOM", ""},
		{farAbovePeak, eval(del + grow), "OOM", "OOM"},
		{farAbovePeak, eval(del + grow + "error('own')"), "OOM", "OOM"},
		{farAbovePeak, beforeDel("STRLEN", "job"), "", ""},
		{farAbovePeak, beforeDel("EVAL", "return 1", "0"), "", ""},
		{farAbovePeak, beforeDel("EVAL", "#!lua flags=allow-oom\nreturn 1", "0"), "", ""},
		{belowPeak, beforeDel("SET", "k", "v"), "EXECABORT", "EXECABORT"},
		{belowPeak, beforeDel("EVAL", writingScript, "0"), "", "EXECABORT"},
		{belowPeak, beforeDel("EVALSHA", script.SHA(writingScript), "0"), "", "EXECABORT"},
		{belowPeak, beforeDel("FCALL", "f", "0"), "", "EXECABORT"},
	} {
		for level, want := range map[Level]string{release.LevelReserves - 1: c.former, release.LevelReserves: c.want} {
			m := fullMachine(t, level, c.excess)
			before := m.Memory()
			if got := errorWhenFull(t, m, c.unit); got != want || got != "" && m.Memory() != before {
				t.Errorf("level %d: %q got %q and stored %d bytes, want %q", level, c.unit, got, m.Memory()-before, want)
			}
		}
	}
}

func TestScriptWithoutRoomCopiesLittle(t *testing.T) {
	m := withRoom(t, -1, "CMS.INITBYDIM cms 200000 5", "SETRANGE job 500 x")
	const source = "redis.call('del', 'job') for i = 1, ARGV[1] do redis.call('CMS.INCRBY', 'cms', i, 1) end"
	if got := call(t, m, "EVAL", source, "0", "500"); !isOOM(got) {
		t.Errorf("many pages: %s", replytest.Render(got))
	}
	if got := call(t, m, "EVAL", source, "0", "1"); got.IsError() {
		t.Errorf("few pages: %s", got.Str)
	}
}

func TestReserveForStagedWrites(t *testing.T) {
	m := fullMachine(t, release.LevelReserves, 1)
	name := strings.Repeat("n", 600_000) // The reserve is an eighth of 8 MB.
	for _, c := range []struct {
		id, want string
		level    Level
		args     []string
	}{
		{"too early", "OOM", release.LevelReserves - 1, []string{"DEL", name}},
		{"stores", "OOM", release.LevelReserves, []string{"SET", name, "v"}},
		{"frees nothing", "OOM", release.LevelReserves, []string{"PUBLISH", name, "v"}},
		{"too large", "OOM", release.LevelReserves, []string{"DEL", name, name, name}},
		{"first", "", release.LevelReserves, []string{"DEL", name, "job"}},
		{"second", "TRYAGAIN", release.LevelReserves, []string{"DEL", name}},
	} {
		got := ""
		for part := range StageCalls(c.level, c.id, command.AppendCall(nil, 0, words(c.args...)), 400_000) {
			if got = errorWhenFull(t, m, command.AppendCall(nil, 0, part)); got != "" {
				break
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.id, got, c.want)
		}
	}
	m = restored(t, snapshotOf(t, m))
	if got := errorWhenFull(t, m, command.AppendCall(nil, 0, StagedCall("first"))); got != "" || itemOf(m, "job") != nil {
		t.Errorf("the key is not deleted: %s", got)
	}
}
