package portable

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

func TestLogarithmIsCorrectlyRounded(t *testing.T) {
	for x, want := range map[float64]float64{
		0.5: -math.Ln2, 0.125: -3 * math.Ln2, 0x1p-1074: -1074 * math.Ln2, 1 - 0x1p-53: -0x1p-53,
		0.005: -5.298317366548036, 0.0025: -5.991464547107982, 0.05: -2.995732273553991,
		0.0005: -7.600902459542082, 0.250000001: -1.3862943571198905, 0.7: -0.35667494393873245,
		0.71: -0.342490308946776, 1e-300: -690.7755278982137,
	} {
		if got := Log(x); got != want {
			t.Errorf("Log(%v) = %v, want %v", x, got, want)
		}
	}
}

func TestPowerIsCorrectlyRounded(t *testing.T) {
	check := func(x, y, want float64) {
		t.Helper()
		if got := Pow(x, y); math.Float64bits(got) != math.Float64bits(want) {
			t.Errorf("Pow(%v, %v) = %v, want %v", x, y, got, want)
		}
	}
	for _, c := range [][3]float64{
		{0, 0, 1}, {0, 2.5, 0}, {0, -1, math.Inf(1)}, {5, 0, 1}, {1, 1e308, 1}, {-1, 1e308, 1}, {-2, 3, -8},
		{-8, 0.5, math.NaN()}, {2, 1023, 0x1p1023}, {2, 1024, math.Inf(1)}, {2, -1074, 0x1p-1074}, {2, -1075, 0},
		{1e308, 1e308, math.Inf(1)}, {1e308, -1e308, 0}, {2, 5e-324, 1}, {1 + 0x1p-52, 0x1p52, 2.718281828459045},
		{3, 34, 16677181699666569}, // halfway between two floats
	} {
		check(c[0], c[1], c[2])
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		x, n := 100*random.Float64(), random.IntN(40)
		check(x, 0.5, math.Sqrt(x))
		check(x, -1, 1/x)
		exact := big.NewFloat(1).SetPrec(53 * 40)
		for range n {
			exact.Mul(exact, big.NewFloat(-x))
		}
		want, _ := exact.Float64()
		check(-x, float64(n), want)
	}
}
