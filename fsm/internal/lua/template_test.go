package lua

import (
	"fmt"
	"strings"
	"testing"
)

// topLevels return the function to call.
var topLevels = map[string]string{
	"counter":  `local n = 0 return function() n = n + 1 return n end`,
	"one cell": `local n = 0 local function up() n = n + 1 end return function() up() up() return n end`,
	"cycle":    `local a = {} a.a, a[1] = a, {a} return function() a.n = (a.n or 0) + 1 return a[1][1].a.n end`,
	"indexed": `local t = {} for i = 1, 40 do t["k" .. i] = i end t.k3 = nil
		return function() local was = t.new t.new, t.k3, t.k4 = 1, 1, nil return tostring(was) .. next(t, "k2") .. t.new end`,
	"objects as keys": `local t, k = {}, {} for i = 1, 40 do t[{}] = i end t[k] = 7 return function() t[k] = t[k] + 1 return t[k] end`,
	"spare capacity":  `local t = {} for i = 1, 5 do t[i] = i end return function() for i = 1, 4 do t[#t + 1] = i end return #t end`,
	"each kind of write": `local a, b, c, d, e, f, g = {1}, {1}, {1, 2}, {2, 1}, {}, {1}, {}
		return function()
			local was = #a .. b[1] .. #c .. d[1] .. tostring(e.x) .. f[1] .. tostring(getmetatable(g))
			table.insert(a, 2) table.insert(b, 1, 2) table.remove(c) table.sort(d) rawset(e, "x", 1) f[1] = 2 setmetatable(g, e)
			return was
		end`,
	"write through a metatable": `local t = {} return function() local was = t.x setmetatable({}, {__newindex = t}).x = 1 return was end`,
	"write in a coroutine":      `local n = 0 return function() coroutine.wrap(function() n = n + 1 end)() return n end`,
	"addresses in any order": `local a, f = {}, function() end
		return function() return tostring({}) .. tostring(f) .. tostring({}) .. tostring(a) .. tostring({}) end`,
	"write and failure":           `local t = {0} return function() t[1] = t[1] + 1 error("at " .. t[1]) end`,
	"the library stays read-only": `local s = string return function() return (pcall(rawset, s, "x", 1)) end`,
	"deep calls": `local function down(n, t) if n > 0 then down(n - 1, {t}) end end down(300)
		return function() collect() down(310) collect() return 1 end`,
	"leftovers": `local a, b, c, d, e, f, g = 1, 2, 3, 4, 5, 6, 7 local seen = {} local unseen = {seen, ("x"):rep(30000)}
		for word in ("a b"):gmatch("%a") do seen[word] = 1 end
		return function() seen.big = ("y"):rep(999) collect() collect() return seen.a end`,
	"long chain": `local t for i = 1, 3000 do t = {t} end return function() collect() t[1] = nil collect() return #t end`,
}

// budgetedRun gets its steps and memory in portions, as scripts do from their host.
type budgetedRun struct {
	*State
	grants strings.Builder
}

var collecting = func() *Library {
	l := NewLibrary()
	l.Set("collect", FunctionValue(NewBuiltin("collect", func(c *Call) { c.Collect() })))
	return l
}()

func startBudgeted(steps, bytes int64) *budgetedRun {
	r := &budgetedRun{State: NewState(collecting, Limits{Steps: min(steps, 1000), StringBytes: 1 << 20}, 1)}
	r.MoreSteps = func() int64 {
		if r.limits.Steps+r.extra >= steps {
			return 0
		}
		r.grants.WriteString("steps ")
		return 1000
	}
	r.MoreBytes = func(missing int64) int64 {
		fmt.Fprint(&r.grants, missing, " ")
		if bytes -= missing + 4096; bytes < 0 {
			return 0
		}
		return missing + 4096
	}
	return r
}

func (r *budgetedRun) runTop(t *testing.T, src string) (Value, *Error) {
	p, cerr := Compile(src, "test")
	if cerr != nil {
		t.Fatal(cerr)
	}
	rets, err := r.Run(p)
	if err != nil {
		return Nil, err
	}
	return rets[0], nil
}

// finish calls f, and describes all that the host can see of the run.
func (r *budgetedRun) finish(f Value, err *Error) string {
	defer r.Release()
	if err != nil {
		return fmt.Sprint("top level: ", err, r.grants.String())
	}
	rets, err := r.Call(f)
	if err != nil {
		return fmt.Sprint(err, r.grants.String())
	}
	return fmt.Sprintln(r.display(rets[0]), r.StepsTaken(), r.BytesUsed(), r.BytesLeft(), r.grants.String())
}

func record(t *testing.T, src string, bytesMax int) *Template {
	r := startBudgeted(1e8, 1e8)
	var f Value
	template := r.Record(bytesMax, func() map[string]Value {
		var err *Error
		if f, err = r.runTop(t, src); err != nil {
			t.Fatal(err)
		}
		return map[string]Value{"f": f}
	})
	r.finish(f, nil) // The recorded run must leave nothing behind either.
	return template
}

func TestResumedRunEqualsAWholeOne(t *testing.T) {
	for name, src := range topLevels {
		template := record(t, src, 8<<20)
		if template == nil {
			t.Fatalf("%s: no template", name)
		}
		for _, steps := range []int64{1e8, 1e8, 100_000, 10_000, 2000, 300, 1e8} {
			for _, bytes := range []int64{1e8, 100_000, 20_000, 0} {
				whole, resumed := startBudgeted(steps, bytes), startBudgeted(steps, bytes)
				if want, got := whole.finish(whole.runTop(t, src)), resumed.finish(resumed.Resume(template, "f")); got != want {
					t.Errorf("%s with %d steps and %d bytes:\n got %s\nwant %s", name, steps, bytes, got, want)
				}
			}
		}
	}
}

func TestResumedRunDoesNotCopyWhatItOnlyReads(t *testing.T) {
	template := record(t, `local n, t = 0, {} for i = 1, 1000 do t[i] = {i} end return function() n = t[7][1] return n end`, 8<<20)
	if n := testing.AllocsPerRun(50, func() {
		r := startBudgeted(1e8, 1e8)
		r.MoreSteps, r.MoreBytes = func() int64 { return 1e6 }, func(missing int64) int64 { return missing + 4096 }
		r.finish(r.Resume(template, "f"))
	}); n > 1000 { // Copying takes twice as many, and the race detector makes a pool forget a quarter.
		t.Errorf("%v allocations", n)
	}
}

func TestWhatGetsNoTemplate(t *testing.T) {
	for _, src := range []string{
		`local words = ("a b"):gmatch("%a") return function() return words() end`,
		`local s = ("x"):rep(100000) return function() return #s end`,
		`local t = {} for i = 1, 9000 do t[i] = i end return function() return #t end`,
	} {
		if record(t, src, 50_000) != nil {
			t.Errorf("%s has a template", src)
		}
	}
}
