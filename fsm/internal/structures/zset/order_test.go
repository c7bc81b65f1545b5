package zset

import (
	"maps"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// TestOrderGrowsAndShrinks takes a big set to three levels and back twice, while its copies change independently.
func TestOrderGrowsAndShrinks(t *testing.T) {
	const members = 6000
	memberOf := func(i int) string { return strings.Repeat(strconv.Itoa(i), min(i, 1+i%10)) } // "" and long ones too
	for _, scores := range []int{1, 50, 1 << 30} {
		rng, m := rand.New(rand.NewPCG(1, 2)), model{}
		var s Set
		s.Grow()
		other, otherModel := s.Copy(), model{}
		put := func(s *Set, m model, member string) {
			m[member] = float64(rng.IntN(scores))
			s.Put(member, m[member])
		}
		for _, remove := range []bool{false, true, false, true} {
			for step, i := range rng.Perm(members) {
				if !remove {
					put(&s, m, memberOf(i))
				} else if s.Delete(memberOf(i)) {
					delete(m, memberOf(i))
				}
				if s.Len() > 0 {
					member := s.At(rng.IntN(s.Len())).Member
					put(&s, m, member)
					put(&other, otherModel, member)
				}
				if remove && s.Len() > 0 && step%4 == 0 { // This empties leaves whose neighbours are full.
					delete(m, s.At(s.Len()/2).Member)
					s.DeleteRange(s.Len()/2, s.Len()/2+1)
				}
				if step%1500 == 1499 {
					check(t, &s, m)
					check(t, &other, otherModel)
					other, otherModel = s.Copy(), maps.Clone(m)
				}
			}
		}
		if root := s.order; root.width()+len(root.short)+len(root.long) > 0 {
			t.Errorf("an empty set still holds %+v", root.node)
		}
	}
}

// idsByTime returns a set like that of a queue's completed jobs.
func idsByTime(n int) *Set {
	s := new(Set)
	s.Grow()
	for i := range n {
		s.Put("job:0000000000"+strconv.Itoa(i), float64(i))
	}
	return s
}

func TestShortMembersAreNoObjects(t *testing.T) {
	const members = 20_000
	objects := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapObjects)
	}
	before := objects()
	s := idsByTime(members)
	if added := objects() - before; added > int64(s.Len()/5) {
		t.Errorf("%d members are %d objects", members, added)
	}
}

func BenchmarkBig(b *testing.B) {
	const members = 500_000
	s := idsByTime(members)
	anyMember := func() string { return "job:0000000000" + strconv.Itoa(rand.IntN(members)) }
	run := func(name string, f func()) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				f()
			}
		})
	}
	run("collect", runtime.GC)
	run("build 1000", func() { idsByTime(1000) })
	run("Put", func() { s.Put(anyMember(), rand.Float64()*members) })
	run("Rank", func() { s.Rank(anyMember()) })
	run("Search", func() {
		least := rand.Float64() * members
		s.SearchForward(0, func(e Entry) bool { return e.Score >= least })
	})
	run("Ascend 100", func() {
		left := 100
		s.Ascend(rand.IntN(members))(func(Entry) bool {
			left--
			return left > 0
		})
	})
	run("rotate", func() {
		first := s.At(0)
		s.DeleteRange(0, 1)
		s.Put(first.Member, first.Score+members)
	})
}

func TestSearchScoreAgreesWithSearchForward(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, scores := range []int{1, 50, 1 << 30} {
		var s Set
		s.Grow()
		for i := range 6000 {
			s.Put(strconv.Itoa(i), float64(rng.IntN(scores)))
			if i%3 == 0 {
				s.Delete(s.At(rng.IntN(s.Len())).Member)
			}
			bound, from := float64(rng.IntN(scores+2)-1), rng.IntN(2)*rng.IntN(s.Len()+1)
			want := s.SearchForward(from, func(e Entry) bool { return e.Score >= bound })
			if got := s.SearchScore(from, func(score float64) bool { return score >= bound }); got != want {
				t.Fatalf("the score %v of %d members, from %d: got %d, want %d", bound, s.Len(), from, got, want)
			}
		}
	}
}
