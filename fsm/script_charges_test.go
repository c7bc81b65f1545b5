package fsm

import (
	"sort"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/script"
)

// What a script is charged decides whether it is stopped, so two builds that share a log must charge exactly alike.
// The numbers are those of the release with LevelCompat, and never change.
func TestScriptChargesOfReleasedLevel(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	const ample = 1 << 16
	released := toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: LevelCompat})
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
