package fsm

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// randomScript returns a script that depends on random numbers and table order, and that may fail halfway.
func randomScript(rng *rand.Rand) string {
	pieces := []string{
		`redis.call("set", k(), math.random())`,
		`redis.call("rpush", k() .. "l", n(), tostring({}))`,
		`local t = {} for i = 1, 20 do t["f" .. n()] = i end for f, v in pairs(t) do redis.call("hset", k() .. "h", f, v) end`,
		`redis.call("hset", k() .. "h", "json", cjson.encode({a = {n()}, b = redis.call("get", k())}))`,
		`redis.call("zadd", k() .. "z", n() / 3, cmsgpack.pack({n()}))`,
		`redis.call("sadd", k() .. "s", n(), n(), n())`,
		`redis.call("spop", k() .. "s", 2)`,
		`redis.call("set", k(), redis.call("time")[1])`,
		`redis.call("expire", k(), 1 + n())`,
		`redis.call("del", k())`,
		`redis.pcall("incr", k() .. "h")`,
		`redis.call("set", k() .. "big", ("x"):rep(1000 * n()))`,
		`local t = {} for i = 1, 50 do t[i] = n() end table.sort(t, function(a, b) return a % 7 < b % 7 end) redis.call("set", k(), table.concat(t, ","))`,
		`if n() == 3 then error("stopped") end`,
		`if n() == 4 then redis.call("incr", k() .. "h") end`,
		`redis.call("select", n() % 3)`,
	}
	var b strings.Builder
	b.WriteString(`local function n() return math.random(10) end local function k() return "k" .. n() end` + "\n")
	for range 1 + rng.IntN(8) {
		b.WriteString("do " + pieces[rng.IntN(len(pieces))] + " end\n")
	}
	b.WriteString(`return {n(), redis.call("get", k()), redis.call("lrange", k() .. "l", 0, 3)}`)
	return b.String()
}

func TestScriptsAreDeterministic(t *testing.T) {
	for seed := range uint64(testenv.Size(4, 15)) {
		rng := rand.New(rand.NewPCG(seed, 2))
		r := newReplicas(t)
		for range 25 {
			r.run("EVAL", randomScript(rng), "0")
			r.now += rng.Int64N(4000)
		}
		r.agree()
	}
}

// fingerprint fingerprints the state, except what a rollback leaves behind: the cached script and raised counters.
func fingerprint(m *machine) string {
	defer func(gen uint32) { m.core.Gen = gen }(m.core.Gen) // drop the snapshot, so that later writes happen in place
	s := m.Snapshot()
	s.meta.Seq, s.meta.Time, s.created, s.scripts = 0, 0, nil, nil
	s.meta.ScriptTime, s.evictable = 0, nil
	return fmt.Sprint(s.Digest(func(w io.Writer) io.Writer { return w }), *m.core.DBs[0].Total, m.CountDue(store.FieldDeadlineMax, 1e6), m.BlockedCount())
}

// changesOfAllKinds are script fragments that modify the keys of scriptBefore.
var changesOfAllKinds = []string{
	`c("setrange", "blob", 10, "y") c("setbit", "blob", 7, 1) c("append", "blob", "z") c("bitfield", "blob", "set", "u8", 0, 9)`,
	`c("pexpire", "blob", 9000) c("setrange", "blob", 10, "y") c("persist", "blob") c("append", "blob", "z")`,
	`c("rename", "blob", "moved") c("setbit", "moved", 7, 1) c("move", "moved", 1) c("select", 1) c("setrange", "moved", 70000, "y")`,
	`c("copy", "blob", "other") c("setrange", "other", 5, "y") c("del", "blob") c("setrange", "blob", 40000, "y") c("append", "blob", "y")`,
	`c("zadd", "z", 9, 1) c("zadd", "z", 1, "a", 2, "b", 3, "c") c("zremrangebyrank", "z", 0, 9) c("rename", "z", "y") c("zadd", "y", 5, 5)`,
	`c("lpop", "l") c("lmove", "l", "l", "left", "right") c("lmove", "l", "wanted", "left", "right") c("lset", "l", 3, "new")`,
	`c("hdel", "h", 1) c("hpexpire", "h", 100, "fields", 2, 2, 3) c("hpersist", "h", "fields", 1, 4) c("expire", "h", 5) c("hset", "h", 4, 1)`,
	`c("hgetex", "h", "px", 50, "fields", 1, 5) c("hpexpire", "h", 0, "fields", 1, 6) c("rename", "h", "g") c("hdel", "g", 4)`,
	`c("spop", "s") c("smove", "s", "s2", 5) c("sadd", "s2", "text") c("sadd", "ints", 4) c("srem", "ints", 1) c("spop", "ints", 100)`,
	`c("xsetid", "x", "9-9999") c("xadd", "x", "*", "f", "v") c("xdel", "x", "1-3") c("xtrim", "x", "maxlen", 5) c("xadd", "x2", "*", "f", "v")`,
	`c("xreadgroup", "group", "g", "c", "count", 9, "streams", "x", ">") c("xack", "x", "g", "1-1") c("xack", "x", "g", "1-7") c("xgroup", "create", "x", "g2", 0)`,
	`c("xclaim", "x", "g", "d", 0, "1-2") c("xgroup", "setid", "x", "g", "1-2") c("xgroup", "delconsumer", "x", "g", "b") c("xgroup", "destroy", "x", "g")`,
	`c("persist", "ex") c("pexpire", "n", 9000) c("incr", "n") c("pexpire", "n", 0) c("set", "n", "x", "px", 70) c("getex", "ex", "persist")`,
	`c("rename", "t", "u") c("copy", "z", "h", "db", 1) c("copy", "l", "h", "db", 1, "replace") c("publish", "a", "b") c("pfadd", "hll", 1) c("setbit", "n", 1, 1)`,
	`c("rpush", "wanted", 1) c("sort", "ints", "store", "l") c("zunionstore", "z", 1, "z", "weights", 3) c("restore", "r", 0, c("dump", "l")) c("rpush", "r", 1)`,
	`c("incr", "n") c("flushdb") c("set", "n", 1) c("xadd", "x", "1-1", "f", "v") c("select", 1) c("set", "o", 1) c("swapdb", 0, 1) c("rpush", "l", 1)`,
	`c("swapdb", 0, 2) c("del", "n") c("select", 2) c("lpop", "l") c("flushall") c("set", "p", 1) c("flushall") c("swapdb", 0, 1)`,
}

const scriptBefore = `local c = redis.call c("setrange", "blob", 300000, "x") for i = 1, 600 do c("zadd", "z", i, i) c("rpush", "l", i) c("hset", "h", i, i)
	c("sadd", "s", i, "m" .. i) c("xadd", "x", "1-" .. i, "f", i) end c("xgroup", "create", "x", "g", 0) c("xreadgroup", "group", "g", "b", "count", 5, "streams", "x", ">")
	c("hpexpire", "h", 90000, "fields", 2, 4, 5) c("sadd", "ints", 1, 2, 3) c("set", "ex", 1, "px", 50000) c("set", "n", 7) c("set", "t", "text") c("pfadd", "hll", 3)`

// scriptTouches writes to every value, which unshares it from snapshots. Only the undo log then protects it from
// in-place changes.
const scriptTouches = `local c = redis.pcall c("setrange", "blob", 0, "x") c("zadd", "z", 2, 1) c("zadd", "z", 1, 1) c("lset", "l", 0, 1) c("hset", "h", 1, 1)
	c("sadd", "s", "new") c("srem", "s", "new") c("sadd", "ints", 99) c("srem", "ints", 99) c("xgroup", "setid", "x", "g", "1-5") c("set", "n", 7)`

// A script that hits a limit leaves no writes, events or propagated commands on any replica.
//
//test:check
func TestStoppedScriptsRollBack(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	unlimited := lua.Limits{Steps: 100_000_000, Bytes: 64 << 20, StringBytes: 16 << 20}
	script.Limits = unlimited
	r, rng := newReplicas(t), rand.New(rand.NewPCG(1, 5))
	r.run("EVAL", scriptBefore, "0")
	if got := r.applyLines(EntryCalls, "BLPOP wanted 0"); len(got) > 0 {
		t.Fatal(got)
	}
	emitted := 0
	for i := range testenv.Size(len(changesOfAllKinds)+3, 40) {
		changes := []string{randomScript(rng)}
		if i < len(changesOfAllKinds) {
			changes = []string{changesOfAllKinds[i]}
		}
		for range i / len(changesOfAllKinds) * 3 {
			changes = append(changes, changesOfAllKinds[rng.IntN(len(changesOfAllKinds))])
		}
		source := "local function c(...) return redis.pcall(...) end "
		for _, change := range changes {
			source += "pcall(function() " + change + " end) "
		}
		r.run("EVAL", scriptTouches, "0")
		before := fingerprint(r.m[0])
		r.m[0].OnEvents(command.EventMessage|command.EventChange|command.EventFlush|command.EventGeneric,
			func(_ uint64, e []command.Event) { emitted += len(e) })
		r.m[0].OnPropagate(func(_ uint64, _ []byte) { emitted++ })
		script.Limits.Steps = 1_000_000
		v := r.run("EVAL", source+"while true do end", "0")
		script.Limits = unlimited
		if v.Kind != respclient.Error || !strings.Contains(v.Str, errUndone) {
			t.Fatalf("%v: %s", v, source)
		}
		if after := fingerprint(r.m[0]); emitted != 0 || after != before {
			t.Fatalf("%d notifications; the state was %s and is %s after %s", emitted, before, after, source)
		}
		r.m[0].OnEvents(0, nil)
		r.m[0].OnPropagate(nil)
		if i%4 == 3 { // rolled back values must still be writable
			r.run("EVAL", "local c = redis.pcall "+changesOfAllKinds[rng.IntN(len(changesOfAllKinds)-5)], "0")
			r.run("EVAL", scriptBefore[:strings.Index(scriptBefore, "for")]+"c('del', 'wanted')", "0")
		}
		r.agree()
		want := fingerprint(restored(t, snapshotOf(t, r.m[0]))) // loading recomputes sizes and expiry indexes
		for _, m := range r.m {
			if got := fingerprint(m); got != want {
				t.Fatalf("the state is %s, but %s when reloaded, after %s", got, want, source)
			}
		}
	}
}

// Rolling back one script keeps the effects of the other calls in its transaction.
func TestStoppedScriptOfATransaction(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	script.Limits = lua.Limits{Steps: 100_000, Bytes: 64 << 20, StringBytes: 16 << 20}
	r := newReplicas(t)
	r.run("FUNCTION", "LOAD", "#!lua name=f\nredis.register_function('f', function(k) redis.call('append', k[1], 'f') while #k > 1 do end end)")
	var stream []byte
	r.m[0].OnPropagate(func(_ uint64, s []byte) { stream = append(stream, s...) })
	const add, endless = "redis.call('append', KEYS[1], ARGV[1]) ", "redis.call('del', KEYS[1]) while true do end"
	var calls []command.Call
	for _, args := range [][]string{
		{"SET", "k", "a"}, {"EVAL", add, "1", "k", "b"}, {"EVAL", add + endless, "1", "k", "x"}, {"EVAL", add, "1", "k", "c"},
		{"FCALL", "f", "2", "k", "l"}, {"FCALL", "f", "1", "k"}, {"EVAL", endless, "1", "none"}, {"APPEND", "k", "d"},
	} {
		calls = append(calls, callOf(args...))
	}
	r.apply(EntryCalls, command.AppendTxn(nil, nil, calls), 1)
	if v := r.run("GET", "k"); v.Str != "abcfd" {
		t.Errorf("the transaction has left %q", v.Str)
	}
	if n := bytes.Count(stream, []byte("APPEND")) + bytes.Count(stream, []byte("append")); n != 4 || bytes.Contains(stream, []byte("del")) {
		t.Errorf("replicas receive %q", stream)
	}
	r.agree()
}

// All replicas stop a script at the same point.
//
//test:check
func TestScriptsThatReachALimit(t *testing.T) {
	defer func(l lua.Limits) { script.Limits = l }(script.Limits)
	script.Limits = lua.Limits{Steps: 10_000_000, Bytes: 52 << 20, StringBytes: 16 << 20}
	r := newReplicas(t)
	r.run("EVAL", `for i = 0, 999 do redis.call("sadd", "set", i) redis.call("rpush", "list", ("x"):rep(1000)) end`, "0")
	for _, c := range []struct{ src, want string }{
		{`redis.call("set", "a", 1) while true do end`, errScriptSteps},
		{`while true do redis.call("incr", "b") end`, errScriptSteps},
		{`local t = {} while true do t[#t + 1] = redis.call("lrange", "list", 0, -1) end`, errScriptBytes},
		{`local t = {1} for i = 1, 40 do t = {t, t} end return t`, "ERR Script stopped"},
		{`local s = ("x"):rep(1e7) local t = {} for i = 1, 1000 do t[i] = s end return t`, errScriptBytes},
		{`while true do pcall(redis.call, "nosuch") end`, "ERR Script stopped"},
	} {
		if v := r.run("EVAL", c.src, "0"); v.Kind != respclient.Error || !strings.HasPrefix(v.Str, c.want) {
			t.Errorf("%s: %.200v", c.src, v)
		}
	}
	stopInTheMiddle(t, r)
	if v := r.run("EXISTS", "a", "b"); v.Int != 0 {
		t.Errorf("something that was written before the limit stays: %v", v)
	}
	r.agree()
}

// stopInTheMiddle makes a script run out of memory while a command is replying, and checks that the command is rolled
// back.
func stopInTheMiddle(t *testing.T, r *replicas) {
	const fill = `local a, b, c, d = ("x"):rep(15e6), ("x"):rep(15e6), ("x"):rep(15e6), ("x"):rep(15e6) local e = ("x"):rep(tonumber(ARGV[1])) `
	least, most := 1<<20, 16<<20 // binary search for the largest size that fits
	for most-least > 1000 {
		mid := (least + most) / 2
		if v := viewCall(r.m[0], "EVAL_RO", fill, "0", fmt.Sprint(mid)); v.Kind == respclient.Error {
			most = mid
		} else {
			least = mid
		}
	}
	const half = 20_000 // about half the bytes of a reply with 1000 members
	v := r.run("EVAL", fill+`return redis.call("spop", "set", 1000)`, "0", fmt.Sprint(least-half))
	if !strings.HasPrefix(v.Str, errScriptBytes) {
		t.Errorf("%.200v", v)
	}
	if v := r.run("SCARD", "set"); v.Int != 1000 {
		t.Errorf("a command was left in the middle: %v", v)
	}
}

// A table that contains itself is cut off, as in Redis.
func TestRecursiveReplyIsCutOff(t *testing.T) {
	v := newReplicas(t).run("EVAL", `local t = {} t[1] = t return t`, "0")
	depth := 0
	for ; v.Kind == respclient.Array && len(v.Elems) == 1; depth++ {
		v = v.Elems[0]
	}
	if depth != replyDepthMax || v.Str != "ERR reached lua stack limit" {
		t.Errorf("%v at depth %d", v, depth)
	}
}

// With a full script cache SCRIPT LOAD fails but EVAL still runs.
func TestScriptCacheFull(t *testing.T) {
	r := newReplicas(t)
	for _, m := range r.m {
		m.scripts.Bytes = scriptCacheBytesMax
	}
	r.fewSnapshots = true // a restore would recompute the size
	if v := r.run("SCRIPT", "LOAD", "return 1"); v.Str != errScriptCacheIsFull {
		t.Error(v)
	}
	if v := r.run("EVAL", "return 1", "0"); v.Int != 1 {
		t.Error(v)
	}
	if v := r.run("EVALSHA", script.SHA("return 1"), "0"); v.Str != errNoScript {
		t.Error(v)
	}
	r.run("SCRIPT", "FLUSH")
	if r.run("SCRIPT", "LOAD", "return 1").Str != script.SHA("return 1") {
		t.Error("SCRIPT FLUSH makes no room")
	}
}

// In a View, as on a follower, scripts can read but not write, and are not added to the replicated cache.
func TestScriptsInAView(t *testing.T) {
	r := newReplicas(t)
	r.run("SET", "k", "v")
	r.run("SCRIPT", "LOAD", `return redis.call("get", KEYS[1])`)
	r.run("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('w', function() return 1 end)\n"+
		"redis.register_function{function_name='r', callback=function(k) return redis.call('get', k[1]) end, flags={'no-writes'}}")
	m, before := r.m[0], r.m[0].Digest()
	for _, c := range []struct {
		want string
		args []string
	}{
		{"v", []string{"EVAL", `return redis.call("get", "k")`, "0"}},
		{"v", []string{"EVALSHA", script.SHA(`return redis.call("get", KEYS[1])`), "1", "k"}},
		{"v", []string{"FCALL", "r", "1", "k"}},
		{"v", []string{"FCALL_RO", "r", "1", "k"}},
		{errScriptReadOnly, []string{"FCALL", "w", "0"}},
		{command.ErrReadOnly + " script: ", []string{"EVAL", `return redis.call("set", "k", 1)`, "0"}},
		{errCallReadOnly + " script: ", []string{"EVAL_RO", `return redis.call("set", "k", 1)`, "0"}},
		{errScriptReadOnly, []string{"EVAL", "#!lua\nreturn 1", "0"}},
		{"seen", []string{"EVAL_RO", `return "seen"`, "0"}},
		{"seen", []string{"EVALSHA_RO", script.SHA(`return "seen"`), "0"}}, // this node has compiled it
		{command.ErrReadOnly, []string{"SCRIPT", "LOAD", "return 1"}},
		{command.ErrReadOnly, []string{"SCRIPT", "FLUSH"}},
	} {
		if v := viewCall(m, c.args...); !strings.HasPrefix(v.Str, c.want) {
			t.Errorf("%q: %v, want %s", c.args, v, c.want)
		}
	}
	if m.Digest() != before {
		t.Error("a View changed the state")
	}
	if v := r.run("EVALSHA", script.SHA(`return "seen"`), "0"); v.Str != errNoScript {
		t.Errorf("the log finds a script that only this node has seen: %v", v)
	}
}

// This test relies on the race detector.
//
//test:race
func TestViewsRunScriptsBesideEachOther(t *testing.T) {
	r := newReplicas(t)
	r.run("SET", "k", "v")
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			for j := range 50 {
				src := fmt.Sprintf(`local t = {tostring({}), tostring(pairs), %d} return redis.call("get", "k") .. cjson.encode(t):sub(1, 0)`, (i+j)%20)
				if v := viewCall(r.m[0], "EVAL_RO", src, "0"); v.Str != "v" {
					t.Errorf("%v", v)
				}
			}
		})
	}
	wg.Wait()
}

// Scripts and functions survive a snapshot, and malformed records are rejected.
func TestSnapshotsCarryScripts(t *testing.T) {
	r := newReplicas(t)
	r.run("SCRIPT", "LOAD", "return 1")
	r.run("EVAL", "return 2", "0")
	r.run("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function{function_name='f', callback=function() return 3 end, flags={'no-writes'}, description='d'}")
	data := snapshotOf(t, r.m[0])
	m := restored(t, data)
	if m.Digest() != r.m[0].Digest() || !bytes.Equal(snapshotOf(t, m), data) {
		t.Error("the restored machine differs")
	}
	for _, c := range []struct {
		want int64
		args []string
	}{
		{1, []string{"EVALSHA_RO", script.SHA("return 1"), "0"}}, {2, []string{"EVALSHA_RO", script.SHA("return 2"), "0"}},
		{3, []string{"FCALL_RO", "F", "0"}},
	} {
		if v := viewCall(m, c.args...); v.Int != c.want {
			t.Errorf("%q: %v", c.args, v)
		}
	}
	d := loader{}
	for _, bad := range [][]byte{{0}, {5, 'a'}, append(store.AppendString(nil, "a"), store.AppendString(nil, "a")...)} {
		d.s = newState()
		if d.s.functions.Load(bad, d.nextSource) {
			t.Errorf("% x is a record of functions", bad)
		}
		if d.s.scripts.Load(bad) && len(bad) < 3 && bad[0] != 0 {
			t.Errorf("% x is a record of scripts", bad)
		}
	}
}

// FUNCTION RESTORE rejects a payload in which any byte is corrupted.
func TestFunctionRestoreRefuses(t *testing.T) {
	r := newReplicas(t)
	r.run("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
	dump := r.run("FUNCTION", "DUMP").Str
	for i := range dump {
		bad := []byte(dump)
		bad[i] ^= 0x41
		if v := r.run("FUNCTION", "RESTORE", string(bad), "REPLACE"); v.Kind != respclient.Error {
			t.Errorf("byte %d flipped: %v", i, v)
		}
	}
}

// Idle times differ between nodes, so a logged script, which could store them, must not see them.
func TestLoggedScriptsSeeNoLocalState(t *testing.T) {
	r := newReplicas(t)
	r.run("SET", "k", "v")
	r.now += 100_000
	r.run("SET", "other", "v")
	viewCall(r.m[1], "GET", "k")
	const ask = `return redis.call("object", "idletime", "k")`
	if a, b := viewCall(r.m[0], "EVAL_RO", ask, "0"), viewCall(r.m[1], "EVAL_RO", ask, "0"); a.Int == b.Int {
		t.Fatalf("both replicas call the key unused for %v: this test shows nothing", a)
	}
	r.run("EVAL", `redis.call("set", "idle", redis.call("object", "idletime", "k"))`, "0")
	r.agree()
}

// These copy the limits and errors of package script. They affect the result of log entries and must not change
// unnoticed.
const (
	scriptCacheBytesMax  = 64 << 20
	replyDepthMax        = 1000
	errScriptSteps       = "ERR Script stopped: it took more than 30000000 steps (the setting script-max-steps raises this limit)"
	errScriptBytes       = "ERR Script stopped: it used more than 320 MiB of memory"
	errUndone            = ", and nothing stays of what it has written"
	errScriptCacheIsFull = "ERR the script cache is full (10000 scripts or 64 MiB); SCRIPT FLUSH empties it"
	errNoScript          = "NOSCRIPT No matching script. Please use EVAL."
	errScriptReadOnly    = "READONLY Can not run script with write flag on readonly replica"
	errCallReadOnly      = "ERR Write commands are not allowed from read-only scripts."
	errCallNoScript      = "ERR This Redis command is not allowed from script"
	errCallUnknown       = "ERR Unknown Redis command called from script"
)
