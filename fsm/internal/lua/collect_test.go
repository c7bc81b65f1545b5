package lua

import (
	"runtime"
	"testing"
)

// runCollecting runs a program that may call collect() and probe().
func runCollecting(t *testing.T, src string, probe func()) (result string, used int64) {
	t.Helper()
	lib := NewLibrary()
	lib.Set("collect", FunctionValue(NewBuiltin("collect", func(c *Call) {
		if c.CanCollect() {
			c.Collect()
		}
	})))
	lib.Set("probe", FunctionValue(NewBuiltin("probe", func(*Call) { probe() })))
	p, cerr := Compile(src, "test")
	if cerr != nil {
		t.Fatal(cerr)
	}
	st := NewState(lib, Limits{Steps: 1e8, Bytes: 2 << 20, StringBytes: 1 << 20}, 1)
	defer st.Release()
	rets, err := st.Run(p)
	if err != nil {
		return err.Error(), 0
	}
	return st.display(rets[0]), st.BytesUsed()
}

// The arena grows from run to run, so each repetition has other objects in it.
func TestCollectKeepsWhatIsReachable(t *testing.T) {
	for _, src := range []string{
		`local t = {} for i = 1, 300 do t[i] = {n = {i}} t[i].all = t collect() end return t[300].all[7].n[1]`,
		`local t = {[{7}] = 1} collect() return next(t)[1]`,
		`local t = setmetatable({}, {__index = {x = 7}}) collect() return t.x`,
		`local function f() local t = {7} return function() return t[1] end end local g = f() f() collect() return g()`,
		`local function f(...) local a, b, c = 1, 2, 3 collect() return (...)[1] end return f({7})`,
		`local f = coroutine.wrap(function() local t = {7} coroutine.yield() return t[1] end) f() collect() return f()`,
		`local co = coroutine.create(function() return 7 end) collect() return select(2, coroutine.resume(co))`,
		`local function deep(n) if n == 0 then collect() error({7}) end deep(n - 1) end
		 return select(2, xpcall(function() deep(200) end, function(e) collect() return e[1] end))`,
		`local t = {{9}, {7}, {8}} table.sort(t, function(a, b) t[1], t[2], t[3] = 0, 0, 0 collect() return a[1] < b[1] end) return t[1][1]`,
		`local t t = setmetatable({}, {__newindex = function(_, k, v) collect() rawset(t, k, v) end}) t.x = {7} return t.x[1]`,
		`for k in function() collect() return {7} end do collect() return _G.tonumber(k[1]) end`,
		`pcall(string.gsub, "x", "x", error) for i = 1, 30 do local s = ("x"):rep(1e5) pcall(collect) end return 7`,
	} {
		_, first := runCollecting(t, src, nil)
		for range 10 {
			if got, used := runCollecting(t, src, nil); got != "7" || used != first {
				t.Fatalf("%s\ngot %s with %d bytes, and %d at first", src, got, used, first)
			}
		}
	}
}

func TestCollectChargesForWhatStaysAlive(t *testing.T) {
	liveHeap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for kept, want := range map[string]string{
		`s`: ErrBytes, `{[s] = 1}`: ErrBytes, `function() return s end`: ErrBytes, `s:gmatch("x")`: ErrBytes,
		`coroutine.wrap(function() return s end)`: ErrBytes, `loadstring("return '" .. s:sub(1, 2000) .. "'")`: ErrBytes,
		`s:sub(1, 2)`: "done", `s:match("xx")`: "done", `#{s}`: "done", `(function() return #s end)()`: "done",
	} {
		for range 8 { // This fills the arena.
			runCollecting(t, `for i = 1, 500 do local t = {function() return i end} end return 1`, nil)
		}
		before, grown := liveHeap(), int64(0)
		src := `local t = {} for i = 1, 100 do local s = ("x"):rep(1e5) t[i] = ` + kept + ` collect() end probe() return "done"`
		if got, _ := runCollecting(t, src, func() { grown = liveHeap() - before }); got != want || grown > 2<<20 {
			t.Errorf("%s: %s, and the heap has grown by %d bytes", kept, got, grown)
		}
	}
}
