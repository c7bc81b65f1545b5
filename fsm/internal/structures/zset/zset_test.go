package zset

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
)

// model is the reference implementation.
type model map[string]float64

func (m model) entries() []Entry {
	var out []Entry
	for member, score := range m {
		out = append(out, Entry{member, score})
	}
	slices.SortFunc(out, Compare)
	return out
}

// check compares every accessor of s with the model.
func check(t *testing.T, s *Set, m model) {
	t.Helper()
	want := m.entries()
	if got := slices.Collect(s.Ascend(0)); !slices.Equal(got, want) || s.Len() != len(want) {
		t.Fatalf("in order: %v, want %v", got, want)
	}
	back := slices.Collect(s.Descend(s.Len() - 1))
	slices.Reverse(back)
	if !slices.Equal(back, want) {
		t.Fatalf("backwards: %v, want %v", back, want)
	}
	for i, e := range want {
		rank, ok := s.Rank(e.Member)
		if score, exists := s.Score(e.Member); !ok || !exists || rank != i || score != e.Score || s.At(i) != e {
			t.Fatalf("%v has rank %d and score %g, want %d; at %d stands %v", e, rank, score, i, i, s.At(i))
		}
	}
	if len(want) > 0 && !slices.Equal(slices.Collect(s.Ascend(len(want)/2)), want[len(want)/2:]) {
		t.Fatal("from the middle on")
	}
	scanned := model{}
	s.ScanPage(scanpage.Long(0, math.MaxInt32), func(member string, score float64) { scanned[member] = score })
	if !maps.Equal(scanned, m) {
		t.Fatalf("scanned: %v", scanned)
	}
}

// TestAgainstModel applies random operations, and checks that modifying a copy leaves the original intact.
func TestAgainstModel(t *testing.T) {
	for _, grow := range []bool{false, true} {
		rng := rand.New(rand.NewPCG(3, 4))
		var s Set
		if grow {
			s.Grow()
		}
		m := model{}
		for step := range 4000 {
			member, score := fmt.Sprint(rng.IntN(200)), float64(rng.IntN(10))
			switch rng.IntN(10) {
			case 0, 1, 2, 3:
				s.Put(member, score)
				m[member] = score
			case 4, 5:
				_, exists := m[member]
				if s.Delete(member) != exists {
					t.Fatalf("Delete(%s): want %v", member, exists)
				}
				delete(m, member)
			case 6:
				from := rng.IntN(s.Len() + 1)
				to := from + rng.IntN(min(4, s.Len()-from+1))
				if rng.IntN(50) == 0 {
					from, to = s.Len()/8, s.Len()-2*(s.Len()/8)
				}
				for _, e := range m.entries()[from:to] {
					delete(m, e.Member)
				}
				s.DeleteRange(from, to)
			case 7:
				least := func(e Entry) bool { return e.Score >= score }
				want := slices.IndexFunc(m.entries(), least)
				if want < 0 {
					want = s.Len()
				}
				if got := s.SearchForward(0, least); got != want {
					t.Fatalf("Until %g: %d, want %d", score, got, want)
				}
				if got := s.SearchBackward(s.Len(), func(e Entry) bool { return e.Score < score }); got != want {
					t.Fatalf("Since %g: %d, want %d", score, got, want)
				}
			case 8:
				if _, exists := m[member]; exists {
					continue
				}
				last := Entry{member, 10 + float64(step)}
				if !s.Append(last) || s.Append(last) || s.Append(Entry{member, 1e9}) || s.Append(Entry{"new", -1}) {
					t.Fatal("Append takes what does not belong there, or does not take what does")
				}
				m[member] = last.Score
			}
			if step%100 == 0 {
				held, heldModel := s, maps.Clone(m)
				s = s.Copy()
				for range 20 {
					s.Put(fmt.Sprint(rng.IntN(200)), float64(step))
				}
				s.DeleteRange(0, s.Len()/2)
				check(t, &held, heldModel)
				m = model{}
				for e := range s.Ascend(0) {
					m[e.Member] = e.Score
				}
			}
			if step%20 == 0 {
				check(t, &s, m)
			}
		}
	}
}

// TestGrow checks that Grow keeps the entries and does not affect an earlier copy.
func TestGrow(t *testing.T) {
	var s Set
	m := model{}
	for i := range 1000 {
		s.Put(fmt.Sprint(i), float64(i%7))
		m[fmt.Sprint(i)] = float64(i % 7)
		if i == 100 {
			held := s
			s = s.Copy()
			s.Grow()
			s.Grow()
			if held.Big() || !s.Big() || held.Len() != 101 {
				t.Error("a copy grew with the other")
			}
		}
	}
	check(t, &s, m)
}

// TestZeros checks that a small set drops the sign of -0, as in Redis, while a big one keeps it and sorts it as 0.
func TestZeros(t *testing.T) {
	negative := math.Copysign(0, -1)
	var s Set
	s.Put("a", negative)
	s.Append(Entry{"b", negative})
	for _, member := range []string{"a", "b"} {
		if score, _ := s.Score(member); math.Signbit(score) {
			t.Errorf("%s has -0 in a small set", member)
		}
	}
	s.Grow()
	s.Put("c", 0)
	s.Put("bb", negative)
	if score, _ := s.Score("bb"); !math.Signbit(score) {
		t.Error("a big set has forgotten a sign")
	}
	check(t, &s, model{"a": 0, "b": 0, "bb": 0, "c": 0})
	s.Put("bb", 1)
	s.Delete("a")
	check(t, &s, model{"b": 0, "bb": 1, "c": 0})
}

// TestSmallSetSearchIsLinear checks that a small set is searched linearly, so the predicate need not be monotonic.
func TestSmallSetSearchIsLinear(t *testing.T) {
	var s Set
	for i, member := range []string{"d", "a", "c", "b"} {
		s.Put(member, float64(i))
	}
	if got := s.SearchForward(1, func(e Entry) bool { return e.Member >= "b" }); got != 2 {
		t.Errorf("Until: %d", got)
	}
	if got := s.SearchBackward(3, func(e Entry) bool { return e.Member <= "b" }); got != 2 {
		t.Errorf("Since: %d", got)
	}
}
