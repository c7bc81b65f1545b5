package generic

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/store"
)

func TestSortWeight(t *testing.T) {
	for text, want := range map[string]float64{
		"": 0, "0": 0, "-0": 0, "7": 7, "+7": 7, "007": 7, " \t\n\v\f\r7": 7, "1.5": 1.5, ".5": .5, "5.": 5, "1e3": 1000, "1E+3": 1000,
		"-2.5e-1": -.25, "0x10": 16, "0X.8": .5, "0x1p3": 8, "-0x1P-1": -.5, "inf": math.Inf(1), "-INF": math.Inf(-1),
		"+Infinity": math.Inf(1), "1\x00x": 1, "\x00": 0, "0e-9999": 0, "9223372036854775807": 1 << 63, "9223372036854775808": 1 << 63,
		"2.2250738585072014e-308": 0x1p-1022, "5e-324": 0x1p-1074, "1.7976931348623157e308": math.MaxFloat64,
		strings.Repeat("0", 10_000) + "1": 1, "0." + strings.Repeat("3", 10_000): 1.0 / 3,
	} {
		if got, ok := sortWeight(text); !ok || got != want {
			t.Errorf("%.30q: %v %t, want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{
		" ", "x", "1 ", "1x", "1e", "1e+", ".", "-", "+", "--1", "+-1", "- 1", "0x", "0xg", "0x.", "0x1p", "1_000", "0x_1p0", "0b1", "1p3",
		"nan", "-nan", "nan(1)", "infin", "inf ", " \x001", "1e309", "-1e309", "1e-400", "1d",
	} {
		if got, ok := sortWeight(text); ok {
			t.Errorf("%q is taken as %v", text, got)
		}
	}
}

// runSort runs SORT on a set with the given lookup budget.
func runSort(s *store.Set, work int, o sortOptions) (elems []string, errText string) {
	tx := newTx()
	for i := range 5 {
		tx.Set([]byte("w_m"+strconv.Itoa(i)), store.Value{Str: strconv.Itoa(9 - i), Enc: store.EncodingRaw}, 0)
	}
	so := sorter{tx: tx, sortOptions: &o, budget: work}
	if elems, errText = so.elements(s); errText != "" {
		return nil, errText
	}
	rows, errText := so.rows(elems)
	elems = nil
	for _, row := range rows {
		elems = append(elems, row.text)
	}
	return elems, errText
}

// Any LIMIT must return the matching slice of the fully sorted set.
func TestSortsWindowsOfRandomSets(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 9))
	for range 300 {
		s := store.NewSet(0)
		for range rng.IntN(20) {
			s.Add(strconv.Itoa(rng.IntN(100) - 50))
		}
		o := sortOptions{offset: rng.Int64N(24) - 2, count: rng.Int64N(24) - 2, desc: rng.IntN(2) == 0, noSort: rng.IntN(3) == 0}
		want := slices.Collect(s.Elements()) // integers ascend
		if o.desc && !o.noSort {
			slices.Reverse(want)
		}
		want = want[min(max(int(o.offset), 0), len(want)):]
		if o.count >= 0 {
			want = want[:min(int(o.count), len(want))]
		}
		if got, errText := runSort(s, sortWorkMax, o); errText != "" || !slices.Equal(got, want) {
			t.Fatalf("%+v: %q %s, want %q", o, got, errText, want)
		}
	}
}

// Elements of equal weight keep the order of the set, in both directions.
func TestSortOfHashedSetsIsStable(t *testing.T) {
	s := store.NewSetOf(0, []string{"c", "a", "b", "e", "d"})
	p := parseSortPattern([]byte("none_*"))
	for _, o := range []sortOptions{
		{by: &p, alpha: true, count: -1}, {by: &p, alpha: true, desc: true, count: -1}, {noSort: true, count: -1, desc: true},
	} {
		if got, errText := runSort(s, sortWorkMax, o); fmt.Sprint(got) != "[c a b e d]" || errText != "" {
			t.Errorf("%+v: %q %s", o, got, errText)
		}
	}
}

// Patterns, values and elements all count against the lookup budget.
func TestSortWorkIsBounded(t *testing.T) {
	s := store.NewSetOf(0, []string{"m0", "m1", "m2", "m3", "m4"})
	by, long := parseSortPattern([]byte("w_*")), parseSortPattern([]byte(strings.Repeat("x", 1000)+"*"))
	one := sortLookupBytes + by.bytes + len("m0") + len("9")
	for _, c := range []struct {
		what string
		work int
		o    sortOptions
		want string
	}{
		{"no pattern", 0, sortOptions{alpha: true, count: -1}, "[m0 m1 m2 m3 m4]"},
		{"BY", 5 * one, sortOptions{by: &by, count: -1}, "[m4 m3 m2 m1 m0]"},
		{"BY, too much", 5*one - 1, sortOptions{by: &by, count: -1}, "[]" + errSortWork},
		{"GET", 5 * one, sortOptions{noSort: true, count: -1, gets: []sortPattern{by}}, "[9 8 7 6 5]"},
		{"GET, too much", 5*one - 1, sortOptions{noSort: true, count: -1, gets: []sortPattern{by}}, "[]" + errSortWork},
		{"GET of few", 2 * one, sortOptions{noSort: true, count: 2, gets: []sortPattern{by}}, "[9 8]"},
		{"long names", 1000, sortOptions{noSort: true, count: 1, gets: []sortPattern{long}}, "[]" + errSortWork},
		{"many elements", 200, sortOptions{noSort: true, count: -1, gets: []sortPattern{{element: true, bytes: 1}}}, "[]" + errSortWork},
	} {
		if got, errText := runSort(s, c.work, c.o); fmt.Sprint(got)+errText != c.want {
			t.Errorf("%s: %q %s, want %s", c.what, got, errText, c.want)
		}
	}
}
