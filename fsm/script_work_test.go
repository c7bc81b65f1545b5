package fsm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Realistic heavy scripts stay within the limits.
func TestRealisticScriptsFitLimits(t *testing.T) {
	r := newReplicas(t)
	run := testenv.Size(func(args ...string) respclient.Value { return call(t, r.m[0], args...) }, r.run)
	for name, src := range map[string]string{
		"loop":        `local n = 0 for i = 1, 5000000 do n = n + i % 7 end return n`,
		"calls":       `for i = 1, 100000 do redis.call("incr", "n") end return 1`,
		"hash":        `for i = 1, 50000 do redis.call("hset", "h", "f" .. i, i) end return #redis.call("hgetall", "h")`,
		"json":        `local t = {} for i = 1, 50000 do t[i] = {id = i, name = "name of " .. i} end return #cjson.decode(cjson.encode(t))`,
		"message":     `local t = {} for i = 1, 50000 do t[i] = {id = i, name = "name of " .. i} end return #cmsgpack.unpack(cmsgpack.pack(t))`,
		"text":        `local t = {} for i = 1, 200000 do t[#t + 1] = "line " .. i end return #table.concat(t, "\n")`,
		"sort":        `local t = {} for i = 1, 100000 do t[i] = i * 7919 % 100003 end table.sort(t) return t[1]`,
		"split":       `local n = 0 for w in (("some words "):rep(100000)):gmatch("%a+") do n = n + 1 end return n`,
		"dictionary":  `local t = {} for i = 1, 200000 do t["k" .. i] = i end return t.k7`,
		"small scans": `for i = 1, 5000 do redis.call("hscan", "h", 0) redis.call("lrange", "l", 0, 9) end return 1`,
	} {
		if v := run("EVAL", src, "0"); v.Kind == respclient.Error {
			t.Errorf("%s: %s", name, v.Str)
		}
	}
}

// Commands that do much work for a short reply are charged for it, so a loop over them reaches the step limit.
func TestScriptsOfHeavyCommands(t *testing.T) {
	was := script.Limits
	defer func() { script.Limits = was }()
	if testing.Short() {
		script.Limits.Steps /= 25
	}
	m := machineAt(t, LevelNewest)
	const n = 20_000
	for from := 0; from < n; from += 1000 {
		ints, scored := []string{"SADD", "s"}, []string{"ZADD", "z"}
		for i := from; i < from+1000; i++ {
			ints, scored = append(ints, fmt.Sprint("m", i)), append(scored, fmt.Sprint(i), fmt.Sprint("m", i))
		}
		call(t, m, ints...)
		call(t, m, scored...)
		call(t, m, append([]string{"RPUSH", "l"}, ints[2:]...)...)
	}
	call(t, m, "SET", "bits", strings.Repeat("\x55", 16<<20))
	call(t, m, "SET", "a", strings.Repeat("ab", 4000))
	call(t, m, "GEOADD", "g", "1", "1", "x")
	call(t, m, "PFADD", "p", "x")
	for _, call := range []string{
		`"sintercard", 2, "s", "z"`, `"sdiff", "s", "s"`, `"sunionstore", "t", "s"`, `"zintercard", 2, "z", "s"`, `"zdiff", 2, "z", "z"`,
		`"sort", "l", "alpha", "limit", 0, 1`, `"lpos", "l", "none"`, `"lrem", "l", 0, "none"`, `"bitcount", "bits"`, `"bitpos", "bits", 0, 1000`,
		`"lcs", "a", "a", "len"`, `"sscan", "s", 0, "count", 1000000, "match", "none"`, `"zrangestore", "t", "z", 0, -1`,
		`"srandmember", "s", -16777216`, `"pfcount", "p", "p"`, `"geosearch", "z", "fromlonlat", 1, 1, "byradius", 1, "m"`,
	} {
		start := time.Now()
		v := viewCall(m, "EVAL", `while true do redis.pcall(`+call+`) end`, "0")
		if v.Kind != respclient.Error || !strings.Contains(v.Str, "Script stopped") {
			t.Errorf("%s: %.200v", call, v.Str)
		}
		t.Logf("%s: %s", call, time.Since(start).Round(time.Millisecond))
	}
}
