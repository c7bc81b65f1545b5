package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func lowerScriptLimits(t *testing.T, steps, bytes int64) {
	was := script.Limits
	t.Cleanup(func() { script.Limits = was })
	script.Limits.Steps, script.Limits.Bytes = steps, bytes
}

const fillBacklog = `for i = 1, ARGV[1] do
	redis.call('hset', 'queue:mail:' .. i, 'data', ('x'):rep(60), 'opts', ('x'):rep(60), 'result', ('x'):rep(60))
	redis.call('zadd', 'done', i, i) redis.call('rpush', 'wait', i) end`

const removeJob = `local function remove(id) local key = 'queue:mail:' .. id redis.call('hmget', key, 'parent', 'unique')
	redis.call('del', key, key .. ':logs', key .. ':dependencies', key .. ':processed', key .. ':failed') end `

// Each of these needs several times the steps and the memory that a script has without credit.
func TestScriptWorksOffBacklog(t *testing.T) {
	const trim = `for _, id in ipairs(redis.call('zrange', 'done', 0, -1)) do remove(id) end
		redis.call('zremrangebyrank', 'done', 0, -1) redis.call('xadd', 'events', '*', 'event', 'trimmed') `
	for name, body := range map[string]string{
		"trim":      trim,
		"protected": "assert(pcall(function() " + trim + " end))",
		"pop":       `for id in function() return redis.call('lpop', 'wait') or nil end do remove(id) end`,
	} {
		for _, full := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " full=", full), func(t *testing.T) {
				r := newReplicas(t)
				r.run("EVAL", fillBacklog, "0", "4000")
				r.m[2] = restored(t, snapshotOf(t, r.m[0]))
				if full {
					r.apply(EntryBudget, toJSON(t, Budget{Data: r.m[0].Memory(), Peak: r.m[0].Memory() + 600<<10}))
				}
				lowerScriptLimits(t, 300_000, 256<<10)
				if v := r.run("EVAL", removeJob+body+" return redis.call('dbsize')", "0"); v.IsError() || v.Int > 2 {
					t.Errorf("%d keys are left: %s", v.Int, v.Str)
				}
				r.agree()
			})
		}
	}
}

func TestScriptCreditIsForWhatExisted(t *testing.T) {
	r := newReplicas(t)
	r.run("EVAL", fillBacklog, "0", "400")
	r.run("EVAL", `for i = 1, 2 do redis.call('xadd', 's', i, 'f', 'v') end redis.call('set', 'k', 'v')`, "0")
	before := dataOf(t, r.m[0])
	lowerScriptLimits(t, 20_000, 64<<20)
	// The numbers are thousands of steps, rounded up, since counting costs a few.
	for loop, want := range map[string]int{
		`redis.call('incr', 'n')`:                               60,
		`redis.call('set', 'new', 1) redis.call('del', 'new')`:  60,
		`redis.call('rpoplpush', 'wait', 'wait')`:               60,
		`redis.call('set', 'k', '')`:                            60,
		`redis.call('flushall')`:                                60,
		`redis.call('del', 'k')`:                                64,
		`redis.call('xtrim', 's', 'maxlen', 0)`:                 68,
		`redis.call('del', 'queue:mail:1')`:                     76,
		`redis.call('ltrim', 'wait', 0, 389) while true do end`: 100,
		`redis.call('rpoplpush', 'wait', 'other')`:              1200,
		`redis.call('del', 'wait', 'done')`:                     1200,
	} {
		text := r.run("EVAL", "while true do "+loop+" end", "0").Str
		limit := 0
		_, _ = fmt.Sscanf(text, "ERR Script stopped: it took more than %d steps", &limit)
		atCeiling := strings.Contains(text, "cannot raise")
		if (limit+999)/1000 != want || !strings.Contains(text, scriptlimit.Setting) || atCeiling != (want == 1200) {
			t.Errorf("%s: %s", loop, text)
		}
		if dataOf(t, r.m[0]) != before {
			t.Fatalf("%s was not rolled back", loop)
		}
	}
	r.agree()
}

func TestScriptCreditBuysNoMemory(t *testing.T) {
	m := machineOfLevel(t, LevelNewest)
	call(t, m, "EVAL", fillBacklog, "0", "100")
	lowerScriptLimits(t, 1_000_000, 256<<10)
	for _, loop := range []string{"t[i] = s .. i redis.call('ping')", "redis.call('set', i, s)"} {
		source := "redis.call('del', 'wait') local t, s = {}, ('x'):rep(1000) for i = 1, 400 do " + loop + " end"
		if text := call(t, m, "EVAL", source, "0").Str; !strings.Contains(text, "MiB of memory") {
			t.Errorf("%s: %q", loop, text)
		}
	}
}

func TestUndoRecordsKeepToTheBudget(t *testing.T) {
	m := withRoom(t, 100<<10, "MSET"+numbered(20_000, "# v"))
	text := call(t, m, "EVAL", "for i = 1, 20000 do redis.call('del', i) end", "0").Str
	if !strings.HasPrefix(text, "OOM") || viewCall(m, "DBSIZE").Int != 20_000 {
		t.Errorf("%q", text)
	}
}

// The ids fit neither into the room that the data leave nor into the reserve, but into both together.
func TestScriptAddsItsReserveToTheRoom(t *testing.T) {
	const fill = `for i = 1, 20000 do redis.call('rpush', 'wait', ('x'):rep(10)) end redis.call('setrange', 'other', 4e6, 'x')`
	const drain = `local ids = redis.call('lrange', 'wait', 0, -1) return redis.call('del', 'wait')`
	for level, fits := range map[Level]bool{release.Level060: false, release.Level070: true} {
		m := machineOfLevel(t, level)
		call(t, m, "EVAL", fill, "0")
		applyNext(t, m, budgetEntry(t, m.Memory()+600<<10))
		if v := viewCall(m, "EVAL_RO", "return #redis.call('lrange', 'wait', 0, -1)", "0"); v.IsError() == fits {
			t.Errorf("level %d, as a read: %v", level, v)
		}
		if v := call(t, m, "EVAL", drain, "0"); v.IsError() == fits {
			t.Errorf("level %d: %v", level, v)
		}
	}
}

func TestScriptStepsComeFromTheLog(t *testing.T) {
	lowerScriptLimits(t, 10_000, 64<<20)
	for _, c := range []struct{ logged, reader, writer int64 }{
		{0, 10_000, 30_000}, {50_000, 50_000, 150_000}, {300_000, 300_000, 600_000}, {1 << 62, 600_000, 600_000},
	} {
		m := machineOfLevel(t, LevelNewest)
		applyNext(t, m, rawEntry(EntryBudget, testTime, toJSON(t, Budget{ScriptSteps: c.logged})))
		m = restored(t, snapshotOf(t, m))
		for first, limit := range map[string]int64{"": c.reader, "redis.call('incr', 'n') ": c.writer} {
			source := first + "for i = 1, ARGV[1] do end"
			within, beyond := call(t, m, "EVAL", source, "0", fmt.Sprint(limit-2000)), call(t, m, "EVAL", source, "0", fmt.Sprint(limit))
			if within.IsError() || !strings.Contains(beyond.Str, fmt.Sprintf(" %d steps", limit)) {
				t.Errorf("%+v: %q and %q", c, within.Str, beyond.Str)
			}
		}
	}
}

func TestNoScriptCreditBelowItsLevel(t *testing.T) {
	m := machineOfLevel(t, release.Level060)
	call(t, m, "EVAL", fillBacklog, "0", "100")
	applyNext(t, m, rawEntry(EntryBudget, testTime, toJSON(t, Budget{ScriptSteps: 100_000})))
	lowerScriptLimits(t, 10_000, 64<<20)
	text := call(t, m, "EVAL", "redis.call('del', 'wait') for i = 1, 30000 do end", "0").Str
	if !strings.HasPrefix(text, "ERR Script stopped: it took more than 100000000 steps"+errUndone) {
		t.Errorf("%q", text)
	}
}

func TestRepeatedStopsAreReported(t *testing.T) {
	lowerScriptLimits(t, 10_000, 64<<20)
	m := machineOfLevel(t, LevelNewest)
	const endless = "while true do end"
	for range 3 {
		if got := m.StoppedScripts(testTime); len(got) > 0 {
			t.Errorf("too early: %+v", got)
		}
		call(t, m, "EVAL", endless, "0")
		call(t, m, "EVAL", "error('its own')", "0")
	}
	got := m.StoppedScripts(testTime)
	if len(got) != 1 || got[0].Name != script.SHA(endless) || got[0].Times != 3 || got[0].Limit != scriptlimit.Steps {
		t.Errorf("%+v", got)
	}
	if got := m.StoppedScripts(testTime + 6*60_000); len(got) > 0 {
		t.Errorf("six minutes later: %+v", got)
	}
}
