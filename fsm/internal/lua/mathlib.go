package lua

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/portable"
)

func (l *Library) openMath() {
	t := Funcs("math", map[string]func(c *Call){
		"max": mathMax, "min": mathMin, "modf": mathModf, "frexp": mathFrexp, "random": mathRandom,
		"randomseed": func(c *Call) { c.st.random = seed48(uint32(int32(c.Int(0)))) },
		"ldexp":      func(c *Call) { c.Push(Number(math.Ldexp(c.Number(0), c.Int(1)))) },
		"atan2":      mathAtan2,
		"fmod":       mathFmod, "mod": mathFmod,
		"pow": func(c *Call) { c.Push(Number(c.st.power(c.Number(0), c.Number(1)))) },
	})
	for _, f := range []struct {
		name string
		// portable replaces plain under State.PortableMath. It is nil if plain is the same on every processor.
		plain, portable func(float64) float64
	}{
		{"abs", math.Abs, nil}, {"acos", math.Acos, portable.Acos}, {"asin", math.Asin, portable.Asin},
		{"atan", math.Atan, portable.Atan}, {"ceil", math.Ceil, nil}, {"cos", math.Cos, portable.Cos},
		{"cosh", math.Cosh, portable.Cosh}, {"exp", math.Exp, portable.Exp}, {"floor", math.Floor, nil},
		{"log", math.Log, portable.FastLog}, {"log10", math.Log10, portable.Log10}, {"sin", math.Sin, portable.Sin},
		{"sinh", math.Sinh, portable.Sinh}, {"sqrt", math.Sqrt, nil}, {"tan", math.Tan, portable.Tan},
		{"tanh", math.Tanh, portable.Tanh},
		{"deg", func(x float64) float64 { return x / (math.Pi / 180) }, nil},
		{"rad", func(x float64) float64 { return x * (math.Pi / 180) }, nil},
	} {
		t.SetStr(f.name, FunctionValue(NewBuiltin("math."+f.name, func(c *Call) {
			g := f.plain
			if f.portable != nil && c.st.PortableMath {
				c.st.Spend(mathSteps)
				g = f.portable
			}
			c.Push(Number(g(c.Number(0))))
		})))
	}
	t.SetStr("pi", Number(math.Pi))
	t.SetStr("huge", Number(math.Inf(1)))
	l.Set("math", TableValue(t))
}

func mathAtan2(c *Call) {
	atan2 := math.Atan2
	if c.st.PortableMath {
		c.st.Spend(mathSteps)
		atan2 = portable.Atan2
	}
	c.Push(Number(atan2(c.Number(0), c.Number(1))))
}

func mathFmod(c *Call) { c.Push(Number(math.Mod(c.Number(0), c.Number(1)))) }

func mathMax(c *Call) {
	n := c.Number(0)
	for i := 1; i < c.NArgs(); i++ {
		if m := c.Number(i); m > n {
			n = m
		}
	}
	c.Push(Number(n))
}

func mathMin(c *Call) {
	n := c.Number(0)
	for i := 1; i < c.NArgs(); i++ {
		if m := c.Number(i); m < n {
			n = m
		}
	}
	c.Push(Number(n))
}

func mathModf(c *Call) {
	n := c.Number(0)
	if math.IsInf(n, 0) {
		c.Push(Number(n), Number(math.Copysign(0, n)))
		return
	}
	whole := math.Trunc(n)
	c.Push(Number(whole), Number(n-whole))
}

func mathFrexp(c *Call) {
	f, e := math.Frexp(c.Number(0))
	c.Push(Number(f), Int(e))
}

// The generator is POSIX lrand48, as in Redis, so a script that sets a seed gets the same numbers on both.
const (
	randomFactor = 0x5DEECE66D
	randomAdd    = 0xB
	randomMask   = 1<<48 - 1
	randomMax    = 1<<31 - 1
)

func seed48(n uint32) uint64 { return uint64(n)<<16 | 0x330E }

func (st *State) rand() float64 {
	st.random = (st.random*randomFactor + randomAdd) & randomMask
	return float64((st.random>>17)%randomMax) / randomMax
}

func mathRandom(c *Call) {
	r := c.st.rand()
	switch c.NArgs() {
	case 0:
		c.Push(Number(r))
	case 1:
		n := float64(c.Int(0))
		if n < 1 {
			c.ArgError(0, "interval is empty")
		}
		c.Push(Number(math.Floor(r*n) + 1))
	case 2:
		lo, hi := float64(c.Int(0)), float64(c.Int(1))
		if lo > hi {
			c.ArgError(1, "interval is empty")
		}
		c.Push(Number(math.Floor(float64(r*(hi-lo+1))) + lo))
	default:
		c.Errorf("wrong number of arguments")
	}
}
