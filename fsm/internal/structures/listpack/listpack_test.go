package listpack

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type pair struct{ name, value string }

// TestAgainstSlice applies the same random operations to a List and a slice. Returned strings must never change.
func TestAgainstSlice(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	text := func() string { return strings.Repeat(string(rune('a'+rng.IntN(26))), rng.IntN(3)*rng.IntN(100)) }
	var l List[string]
	var want []pair
	type view struct{ got, copy string }
	var views []view
	for step := range testenv.Size(5000, 20_000) {
		name, value := fmt.Sprint(step, text()), text()
		at := rng.IntN(len(want) + 1)
		switch op := rng.IntN(8); {
		case op < 2 && len(want) < 200:
			l.Append(name, value)
			want = append(want, pair{name, value})
		case op < 4 && len(want) < 200:
			l.Insert(at, name, value)
			want = slices.Insert(want, at, pair{name, value})
		case op == 4 && at < len(want):
			e, rank := l.Find(want[at].name)
			if rank != at || e.Value != want[at].value {
				t.Fatalf("Find: %d %q, want %d %q", rank, e.Value, at, want[at].value)
			}
			l.Set(e, value)
			want[at].value = value
		case op == 5:
			to := min(len(want), at+rng.IntN(4))
			l.Delete(at, to)
			want = slices.Delete(want, at, to)
		case op == 6 && at < len(want):
			e, _ := l.Find(want[at].name)
			to := rng.IntN(len(want) + 1)
			l.Move(e, to, value)
			moved := pair{want[at].name, value}
			if to > at {
				to--
			}
			want = slices.Insert(slices.Delete(want, at, at+1), to, moved)
		case op == 7:
			kept := l
			l = l.Copy()
			kept.Append("of the other", "")
		}
		if l.Len() != len(want) {
			t.Fatalf("%d entries, want %d", l.Len(), len(want))
		}
		if _, rank := l.Find("nobody"); rank != -1 {
			t.Fatal("found")
		}
		i := 0
		for e := range l.All() {
			if e.Name != want[i].name || e.Value != want[i].value {
				t.Fatalf("entry %d: %q %q, want %q", i, e.Name, e.Value, want[i])
			}
			i++
		}
		if at < len(want) {
			e := l.At(at)
			views = append(views, view{e.Name, strings.Clone(e.Name)}, view{e.Value, strings.Clone(e.Value)})
			for e := range l.From(at) {
				if e.Name != want[at].name {
					t.Fatalf("From(%d): %q", at, e.Name)
				}
				break
			}
			back := slices.Clone(want[:at+1])
			for e := range l.Backward(at) {
				last := len(back) - 1
				if e.Name != back[last].name {
					t.Fatalf("Back(%d): %q, want %q", at, e.Name, back[last].name)
				}
				back = back[:last]
			}
			if len(back) > 0 {
				t.Fatalf("Back(%d) leaves %d out", at, len(back))
			}
		}
	}
	for _, v := range views {
		if v.got != v.copy {
			t.Fatalf("%q has become %q", v.copy, v.got)
		}
	}
}

func TestValues(t *testing.T) {
	var floats List[float64]
	var ints List[int64]
	var none List[struct{}]
	for i := range 300 {
		name := fmt.Sprint(i)
		floats.Append(name, -float64(i)/3)
		ints.Append(name, int64(-i)<<40)
		none.Append(name, struct{}{})
	}
	for i := range 300 {
		name := fmt.Sprint(i)
		f, _ := floats.Find(name)
		n, _ := ints.Find(name)
		if f.Value != -float64(i)/3 || n.Value != int64(-i)<<40 || none.At(i).Name != name {
			t.Errorf("%d: %v %v %v", i, f, n, none.At(i))
		}
	}
	if want := countBytes + 10*2 + 90*3 + 200*4; none.Bytes() != want {
		t.Errorf("%d bytes, want %d", none.Bytes(), want)
	}
}

func TestReadsDoNotAllocate(t *testing.T) {
	var l List[string]
	for i := range 100 {
		l.Append(fmt.Sprint(i), "value")
	}
	if n := testing.AllocsPerRun(100, func() { l.Find("99"); l.At(50) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestEditThatEmptiesTheList(t *testing.T) {
	for appended := range 3 {
		var got, want List[string]
		got.Append("old", "value")
		got.BeginEdit()
		got.Delete(0, 1)
		for i := range appended {
			got.Append(fmt.Sprint(i), "new")
			want.Append(fmt.Sprint(i), "new")
		}
		got.EndEdit()
		if !slices.Equal(got.Buffer(), want.Buffer()) {
			t.Errorf("got %q, want %q", got.Buffer(), want.Buffer())
		}
	}
}
