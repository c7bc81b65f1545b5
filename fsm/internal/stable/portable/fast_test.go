package portable

import (
	"math"
	"math/big"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"testing"
)

// functions lists the fast functions. The digests are replicated behaviour: other bits need a new level.
var functions = []struct {
	name   string
	f, std func(x, y float64) float64
	digest uint64
}{
	{"Exp", unary(Exp), unary(math.Exp), 0x6c300549186ad5ca},
	{"FastLog", unary(FastLog), unary(math.Log), 0x7059df1fff780fe0},
	{"Log10", unary(Log10), unary(math.Log10), 0x7a5f196894817361},
	{"Sinh", unary(Sinh), unary(math.Sinh), 0x30a530921b3eee43},
	{"Cosh", unary(Cosh), unary(math.Cosh), 0x18c2d5189054bb0a},
	{"Tanh", unary(Tanh), unary(math.Tanh), 0xe62c507003a52312},
	{"Sin", unary(Sin), unary(math.Sin), 0x508cd2547388ec3e},
	{"Cos", unary(Cos), unary(math.Cos), 0xc6c2df15f2da2871},
	{"Tan", unary(Tan), unary(math.Tan), 0xb930b48ea69a8179},
	{"Asin", unary(Asin), unary(math.Asin), 0x95ea4c190a64471d},
	{"Acos", unary(Acos), unary(math.Acos), 0x085272774029a873},
	{"Atan", unary(Atan), unary(math.Atan), 0x3aaa41f311baa54b},
	{"Atan2", Atan2, math.Atan2, 0x4e9af574606bba20},
	{"FastPow", FastPow, math.Pow, 0x5a448c7edf550e41},
}

func unary(f func(float64) float64) func(x, y float64) float64 {
	return func(x, _ float64) float64 { return f(x) }
}

// draw returns a number of either sign between 2^-span and 2^span.
func draw(random *rand.Rand, span int) float64 {
	return math.Float64frombits(random.Uint64()&^(0x7ff<<52) | uint64(1023-span+random.IntN(2*span))<<52)
}

// bitsOf returns the bits of x, and the same for every NaN.
func bitsOf(x float64) uint64 {
	if math.IsNaN(x) {
		x = math.NaN()
	}
	return math.Float64bits(x)
}

func TestGoldenBits(t *testing.T) {
	for _, c := range functions {
		random, digest := rand.New(rand.NewPCG(1, 2)), uint64(0)
		for i := range 30_000 {
			span := []int{2, 10, 1023}[i%3]
			x, y := draw(random, span), draw(random, span)
			if i%5 == 0 {
				y = math.Trunc(y)
			}
			digest = (digest ^ digest>>32 ^ bitsOf(c.f(x, y))) * 0x9e3779b97f4a7c15
		}
		if digest != c.digest {
			t.Errorf("%s has the digest %#016x", c.name, digest)
		}
	}
}

func TestGoldenBitsWithoutFMA(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("only amd64 can turn the instruction off")
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestGoldenBits$")
	cmd.Env = append(os.Environ(), "GODEBUG=cpu.fma=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// The tolerance is for package math, which loses bits near the zeros of some functions.
func TestFunctionsAgreeWithPackageMath(t *testing.T) {
	special := []float64{0, math.Copysign(0, -1), 1, -1, 0.5, -0.5, 2, 3, -3, math.Inf(1), math.Inf(-1), math.NaN()}
	for _, c := range functions {
		check := func(x, y float64) {
			got, want := c.f(x, y), c.std(x, y)
			if bitsOf(got) != bitsOf(want) && !(math.Abs(got/want-1) < 1e-11) {
				t.Fatalf("%s(%v, %v) = %v, want %v", c.name, x, y, got, want)
			}
		}
		for _, x := range special {
			for _, y := range special {
				check(x, y)
			}
		}
		random := rand.New(rand.NewPCG(3, 4))
		for range 2000 {
			check(draw(random, 6), draw(random, 6))
			check(draw(random, 500), draw(random, 500))
		}
	}
}

func TestFastFunctionsAreWithinAnUlp(t *testing.T) {
	random, misrounded := rand.New(rand.NewPCG(5, 6)), 0
	check := func(name string, x, y, got, want float64) {
		if got != want {
			misrounded++
		}
		if math.Nextafter(want, got) != got {
			t.Errorf("%s(%v, %v) = %v, want %v", name, x, y, got, want)
		}
	}
	for range 1000 {
		x, y := math.Abs(draw(random, 6)), draw(random, 7)
		check("FastLog", x, 0, FastLog(x), Log(x))
		check("Exp", y, 0, Exp(y), exp(big.NewFloat(y)))
		check("FastPow", x, y, FastPow(x, y), Pow(x, y))
		check("FastPow", -x, math.Ceil(y), FastPow(-x, math.Ceil(y)), Pow(-x, math.Ceil(y)))
	}
	if misrounded > 4 {
		t.Errorf("%d results are not correctly rounded", misrounded)
	}
}

func TestExactResults(t *testing.T) {
	for n := -1075; n <= 1024; n++ {
		if got := FastPow(2, float64(n)); got != math.Ldexp(1, n) {
			t.Errorf("2^%d = %v", n, got)
		}
	}
	for n := -22; n <= 23; n++ {
		if got, back := FastPow(10, float64(n)), Log10(math.Pow10(n)); got != math.Pow10(n) || back != float64(n) {
			t.Errorf("10^%d = %v, with the logarithm %v", n, got, back)
		}
	}
	for i, c := range [][2]float64{
		{FastPow(9, 0.5), 3}, {FastPow(16, 0.25), 2}, {FastPow(4, -1.5), 0.125}, {FastPow(1e5, 3), 1e15},
		{FastPow(-1, 1e308), 1}, {FastPow(3, 34), 16677181699666569}, {Exp(0), 1}, {Exp(1), math.E},
		{FastLog(1), 0}, {FastLog(math.E), 1}, {FastLog(0x1p-1074), -1074 * math.Ln2}, {Acos(-1), math.Pi},
		{Asin(1), math.Pi / 2}, {Atan(1), math.Pi / 4}, {Sin(math.Pi), 1.2246467991473532e-16}, {Cos(math.Pi), -1},
		{Sin(1e22), -0.8522008497671888}, {Cosh(710), 1.1169973830808555e308},
		{Cos(6381956970095103 * 0x1p797), -4.687165924254628e-19}, // the float nearest to a multiple of π/2
	} {
		if bitsOf(c[0]) != bitsOf(c[1]) {
			t.Errorf("case %d: %v, want %v", i, c[0], c[1])
		}
	}
}

func BenchmarkFunctions(b *testing.B) {
	for _, c := range functions {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				c.f(0.9, 1.7)
			}
		})
	}
}
