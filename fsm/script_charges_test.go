package fsm

import (
	"sort"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// What a script is charged decides whether it is stopped, so two builds that share a log must charge exactly alike.
// The numbers are those of the release with release.LevelCompat, and never change.
func TestScriptChargesOfReleasedLevel(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	const ample = 1 << 16
	released := toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: release.LevelCompat})
	for _, c := range []struct {
		steps, bytes int
		source       string
	}{
		{5671, 8105,
			`local t = {1, 2, a = 3} for i = 1, 20 do t[i], t['k' .. i] = i, {} end ` +
				`for k in pairs(t) do t[k] = nil end`},
		{2766, 10886,
			`local function f(n, ...) if n > 0 then return 1 + f(n - 1, n, ...) end ` +
				`return select('#', ...) end return f(20)`},
		{1511, 5200,
			`local co = coroutine.wrap(function(a) error(coroutine.yield(a .. 1)) end) ` +
				`co('x') return {pcall(co, 'y')}`},
		{3736, 4596,
			`return string.format('%5d %s', '12' + 1, ('ab'):rep(50):gsub('(a)b', '%1c'):upper()), tonumber('007')`},
		{933, 2928,
			`local t = {5, 3, 9, 1} table.sort(t) table.insert(t, 2, 7) return table.concat(t, ',', 1, #{unpack(t)})`},
		{1384, 3467,
			`return cjson.encode(cjson.decode('[{"a": 1, "b": "x/\\n"}, {"a": 2.5e3, "b": [null, true, 10]}]'))`},
		{1265, 3313,
			`return {cmsgpack.unpack(cmsgpack.pack({1, {a = 'b'}})), ` +
				`struct.unpack('>I2', struct.pack('>I2', bit.bor(1, 6)))}`},
		{652, 3092,
			`redis.call('hset', KEYS[1], ARGV[1], 12, 'b', 'c') ` +
				`return {redis.call('hgetall', KEYS[1]), redis.pcall('get', KEYS[1])}`},
		{2178, 42437,
			`redis.call('setrange', KEYS[1], 40000, 'x') return #redis.call('get', KEYS[1]) + #redis.call('time')`},
	} {
		passes := func(steps, bytes int) bool {
			m := newMachine()
			applyNext(t, m, rawEntry(EntryInit, testTime, released))
			script.Limits.Steps, script.Limits.Bytes = int64(steps), int64(bytes)
			return !strings.HasPrefix(call(t, m, "EVAL", c.source, "1", "key", "arg").Str, "ERR")
		}
		steps := sort.Search(ample, func(n int) bool { return passes(n, ample) })
		bytes := sort.Search(ample, func(n int) bool { return passes(ample, n) })
		if steps != c.steps || bytes != c.bytes {
			t.Errorf("%s: needs %d steps and %d bytes, want %d and %d", c.source, steps, bytes, c.steps, c.bytes)
		}
	}
}

// The arguments of a call count against the steps, the allowance for copies and the budget, and the first limit that an
// argument reaches decides the error. The numbers belong to a released level, and never change.
func TestChargesForArgumentsOfReleasedLevel(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	const ample = 1 << 22
	released := toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: release.Level110})
	for _, c := range []struct {
		// These are the least limits with which the script is not stopped. With fewer than stepsToCopyLimit steps, it
		// runs out of those before it exceeds an allowance of three fifths of bytes.
		steps, bytes, budget, stepsToCopyLimit int
		source                                 string
	}{
		{18342, 96013, 322624, 10509, `local s = ('x'):rep(20001) redis.call('exists', s, 7, '', s, s, 1.5, s, s, s)`},
		{15864, 80009, 283334, 7959, `local s = ('x'):rep(20001) redis.pcall('exists', s, s, s, s, s, {}, s) redis.pcall({})`},
		{22518, 96217, 51064, 13798, `local s = ('x'):rep(3003) for i = 1, 20 do redis.call('exists', s, s, i) end`},
	} {
		stop := func(steps, bytes, budget int) string {
			m := newMachine()
			applyNext(t, m, rawEntry(EntryInit, testTime, released))
			if budget > 0 {
				applyNext(t, m, budgetEntry(t, int64(budget)))
			}
			script.Limits.Steps, script.Limits.Bytes = int64(steps), int64(bytes)
			return call(t, m, "EVAL", c.source, "0").Str
		}
		got := c
		got.steps = sort.Search(ample, func(n int) bool { return stop(n, ample, 0) == "" })
		got.bytes = sort.Search(ample, func(n int) bool { return stop(ample, n, 0) == "" })
		got.budget = sort.Search(ample, func(n int) bool { return stop(ample, ample, n+1) == "" })
		got.stepsToCopyLimit = sort.Search(ample, func(n int) bool {
			return strings.Contains(stop(n, got.bytes*3/5, 0), "memory")
		})
		if got != c {
			t.Errorf("got %v, want %v", got, c)
		}
	}
}
