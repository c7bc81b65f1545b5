package zset

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestBigOfAgreesWithAppend(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{1, builtWidth, builtWidth + 1, 500, builtWidth*builtWidth + 1, 4000} {
		m := model{}
		var appended Set
		appended.Grow()
		var entries []Entry
		for i := range n {
			e := Entry{strings.Repeat(strconv.Itoa(i)+".", min(i, 1+i%10)), float64(rng.IntN(n))}
			m[e.Member] = e.Score
			entries = append(entries, e)
		}
		slices.SortFunc(entries, Compare)
		for _, e := range entries {
			appended.Append(e)
		}
		s, ok := BigOf(entries)
		if !ok || s.Bytes() != appended.Bytes() {
			t.Fatalf("%d members: ok is %t, and they take %d bytes, want %d", n, ok, s.Bytes(), appended.Bytes())
		}
		check(t, &s, m)
		copied, before := s.Copy(), maps.Clone(m)
		for _, i := range rng.Perm(n) {
			s.Delete(entries[i].Member)
			delete(m, entries[i].Member)
			member := strconv.Itoa(rng.IntN(n))
			m[member] = float64(rng.IntN(n))
			s.Put(member, m[member])
		}
		check(t, &s, m)
		check(t, &copied, before)
	}
}

func TestBigOfRefusesDisorderAndDuplicates(t *testing.T) {
	for _, entries := range [][]Entry{nil, {{"b", 1}, {"a", 1}}, {{"a", 1}, {"a", 2}}} {
		if _, ok := BigOf(entries); ok {
			t.Errorf("accepted %v", entries)
		}
	}
}
