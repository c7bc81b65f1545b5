package fsm

import (
	"math"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/portable"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func TestScriptMathFollowsTheLevel(t *testing.T) {
	type function = func(float64) float64
	cases := map[string][2]function{ // below release.LevelDocuments, and from it on
		"math.exp(x)": {math.Exp, portable.Exp}, "math.log(x)": {math.Log, portable.FastLog},
		"math.log10(x)": {math.Log10, portable.Log10}, "math.sin(x)": {math.Sin, portable.Sin},
		"math.cos(x)": {math.Cos, portable.Cos}, "math.tan(x)": {math.Tan, portable.Tan},
		"math.asin(x)": {math.Asin, portable.Asin}, "math.acos(x)": {math.Acos, portable.Acos},
		"math.atan(x)": {math.Atan, portable.Atan}, "math.atan2(x, 1)": {math.Atan, portable.Atan},
		"math.sinh(x)": {math.Sinh, portable.Sinh}, "math.cosh(x)": {math.Cosh, portable.Cosh},
		"math.tanh(x)":               {math.Tanh, portable.Tanh},
		"bit.tobit(math.fmod(x, 0))": {func(float64) float64 { return 1 }, func(float64) float64 { return 0 }},
	}
	for _, power := range []string{"x ^ 7.3", "x ^ '7.3'", "math.pow(x, 7.3)"} {
		cases[power] = [2]function{
			func(x float64) float64 { return math.Pow(x, 7.3) },
			func(x float64) float64 { return portable.FastPow(x, 7.3) },
		}
	}
	for i, level := range []Level{release.LevelDocuments - 1, release.LevelDocuments} {
		m := newMachine()
		applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "c", Databases: 1, Level: level})))
		for expression, functions := range cases {
			source := "local x = ARGV[1] / 41 redis.call('set', 'k', string.format('%.17g', " + expression + "))"
			for n := 1; n < 41; n++ {
				call := command.AppendCall(nil, 0, words("EVAL", source, "0", strconv.Itoa(n)))
				applyNext(t, m, rawEntry(EntryCalls, testTime, call))
				got, err := strconv.ParseFloat(viewCall(m, "GET", "k").Str, 64)
				if want := functions[i](float64(n) / 41); err != nil || got != want {
					t.Fatalf("level %d: %s of %d/41 is %v (%v), want %v", level, expression, n, got, err, want)
				}
			}
		}
	}
}
