package lua

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

// stackLibrary has the builtin stack, which prints every slot of the stack, also those that are no longer in use. Its
// builtin iterator returns its argument, or, if plain is set, a twin that stepInArray does not recognize.
func stackLibrary(plain bool) *Library {
	lib := NewLibrary()
	lib.Set("stack", FunctionValue(NewBuiltin("stack", func(c *Call) {
		var slots strings.Builder
		for _, v := range c.t.stack {
			slots.WriteString(c.st.display(v))
		}
		c.Push(String(slots.String()))
	})))
	lib.Set("iterator", FunctionValue(NewBuiltin("iterator", func(c *Call) {
		f := c.Arg(0).Function()
		if plain {
			f = &Function{builtin: f.builtin, id: f.id}
		}
		c.Push(FunctionValue(f))
	})))
	return lib
}

func TestStepInArrayEqualsTheCall(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 4))
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	element := func() string { return pick("1", "'a'", "false", "{}", "2.5", "'b'", "nil") }
	fast, plain := stackLibrary(false), stackLibrary(true)
	for range 3000 {
		// The locals move the loop towards the end of the stack, and the recursion towards the limit of nested calls.
		src := fmt.Sprintf(`local t, out = {%s, %s, %s, %s, x = 1}, {}
			local step = iterator((%s(t)))
			local function loop() %s for %s in step, %s, %s do %s out[#out + 1] = tostring(k) end return stack() end
			local function deep(n) if n == 0 then return loop() end return select(2, pcall(deep, n - 1)) end
			return %s, table.concat(out)`,
			element(), element(), element(), element(), pick("ipairs", "pairs"),
			strings.Repeat("local pad ", rng.IntN(60)), pick("k", "k, v", "k, v, w"), pick("t", "t", "t", "7"),
			pick("nil", "0", "0", "1", "1", "-1", "1.5", "'1'", "4", "9", "0/0"),
			pick("", "t[3] = nil", "out[#out + 1] = stack()", "do break end"),
			pick("loop()", "loop()", "deep(99)", "pcall(pcall, deep, 98)"))
		p, err := Compile(src, "test")
		if err != nil {
			t.Fatal(err)
		}
		if got, want := outcome(fast, p), outcome(plain, p); got != want {
			t.Fatalf("%s\n got %s\nwant %s", src, got, want)
		}
	}
}

// outcome prints the results of a program, and what it was charged.
func outcome(lib *Library, p *Proto) string {
	st := NewState(lib, testLimits, 1)
	defer st.Release()
	rets, err := st.Run(p)
	text := fmt.Sprint(err, st.StepsTaken(), st.BytesUsed())
	for _, v := range rets {
		text += " " + st.display(v)
	}
	return text
}

func TestSetInArrayEqualsSet(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 5))
	odd := []Value{Number(1.5), Number(math.Inf(1)), Bool(true), String("k"), Int(-1)}
	for range 2000 {
		var fast, plain Table
		for n := range 20 {
			k, v := Int(len(plain.arr)+2-rng.IntN(4)), Int(n)
			switch rng.IntN(12) {
			case 0:
				k = odd[rng.IntN(len(odd))]
			case 1:
				v = Nil
			}
			grown := 0
			if !fast.setInArray(k, v) {
				grown = fast.Set(k, v)
			}
			if want := plain.Set(k, v); grown != want || fmt.Sprint(fast) != fmt.Sprint(plain) {
				t.Fatalf("%v has grown by %d, want %v and %d", fast, grown, plain, want)
			}
		}
		fast.readonly = true
		if fast.setInArray(Int(1), Int(1)) {
			t.Fatal("a read-only table has been changed")
		}
	}
}

func TestFieldHintsFindWhatASearchFinds(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 6))
	var hints fieldHints
	tables := []*Table{{}, {}, {}}
	for n := range 50_000 {
		i := rng.IntN(len(tables))
		id := rng.IntN([]int{5, 40, 600}[i])
		name := strings.TrimPrefix(fmt.Sprint("a", id, "z"), "a0z")
		switch rng.IntN(6) {
		case 0:
			tables[i].SetStr(name, Nil)
		case 1:
			tables[i].Set(Int(-id), Int(n))
		case 2:
			tables[i].SetStr(name, Int(n))
		}
		if got, want := hints.get(tables[i], name), tables[i].GetStr(name); !got.Equal(want) {
			t.Fatalf("%q is %v, want %v", name, got, want)
		}
	}
}

func TestComparisonsOfNumbers(t *testing.T) {
	numbers := map[string]float64{"0/0": math.NaN(), "-1/0": math.Inf(-1), "-(1-1)": 0, "0": 0, "1": 1, "1.5": 1.5}
	for textA, a := range numbers {
		for textB, b := range numbers {
			src := "local a, b = " + textA + ", " + textB + " return a == b, a ~= b, a < b, a <= b, a > b, a >= b"
			if got, _, _ := run(t, src, testLimits); got != fmt.Sprint(a == b, a != b, a < b, a <= b, a > b, a >= b) {
				t.Errorf("%s: %s", src, got)
			}
		}
	}
}
