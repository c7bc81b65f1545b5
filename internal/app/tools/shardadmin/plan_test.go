package shardadmin

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// eachLayout calls check with layouts of 2 to 9 shards, some of which own nothing. The seeds are fixed.
func eachLayout(t *testing.T, check func(t *testing.T, r *rand.Rand, l layout)) {
	for seed := range testenv.Size(20, 200) {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		l := make(layout, 2+r.IntN(8))
		owners, lengthMax := 1+r.IntN(len(l)), 64<<r.IntN(9)
		for first := 0; first < slots.Count; {
			last, i := min(first+r.IntN(lengthMax), slots.Count-1), r.IntN(owners)
			l[i], first = l[i].Union(slots.Range(first, last)), last+1
		}
		t.Run(strconv.Itoa(seed), func(t *testing.T) { check(t, r, l) })
	}
}

// randomUsage is dense or sparse, and may have a few huge slots.
func randomUsage(r *rand.Rand) (u *usage, largest int64) {
	u = new(usage)
	for range 1 << r.IntN(17) {
		u[r.IntN(slots.Count)].Bytes += 1 + r.Int64N(1000)
	}
	for range r.IntN(3) {
		u[r.IntN(slots.Count)].Bytes += r.Int64N(1 << r.IntN(27))
	}
	for _, s := range u {
		largest = max(largest, s.Bytes)
	}
	return u, largest
}

// movesTo checks that next gives each slot one owner and that the plan's moves lead there.
func movesTo(t *testing.T, l, next layout) (moves []Move, moved slots.Set) {
	t.Helper()
	v := &survey{Status: &slots.Status{Shards: make([]slots.ShardStatus, len(l))}, layout: l}
	for i := range l {
		v.Shards[i].Shard = strconv.Itoa(i)
	}
	moves = v.moves(next)
	for _, m := range moves {
		if !l[v.index(m.Source)].Contains(m.Slots) || moved.Overlaps(m.Slots) {
			t.Fatalf("impossible or repeated move %+v", m)
		}
		l, moved = l.assign(m.Slots, v.index(m.Target)), moved.Union(m.Slots)
	}
	if !slices.Equal(l, next) {
		t.Fatalf("the moves lead to %v instead of %v", l, next)
	}
	return moves, moved
}

func (l layout) ranges() (n int) {
	for _, set := range l {
		for range set.Ranges() {
			n++
		}
	}
	return n
}

func TestEvenSlots(t *testing.T) {
	if got := fmt.Sprint(layout{slots.All(), {}, {}}.evenSlots()); got != "[0-5461 5462-10922 10923-16383]" {
		t.Error(got)
	}
	eachLayout(t, func(t *testing.T, _ *rand.Rand, l layout) {
		next := l.evenSlots()
		moves, moved := movesTo(t, l, next)
		if c := next.counts(); slices.Max(c)-slices.Min(c) > 1 {
			t.Errorf("uneven: %v", c)
		}
		mustLeave, mustArrive := 0, 0
		for _, c := range l.counts() {
			mustLeave += max(0, c-(slots.Count+len(l)-1)/len(l))
			mustArrive += max(0, slots.Count/len(l)-c)
		}
		if fewest := max(mustLeave, mustArrive); moved.Len() != fewest {
			t.Errorf("%d slots move, but %d would do", moved.Len(), fewest)
		}
		if len(moves) >= len(l) || next.ranges() > l.ranges()+len(moves) {
			t.Errorf("%d moves turn %d ranges into %d", len(moves), l.ranges(), next.ranges())
		}
		if !slices.Equal(next.evenSlots(), next) {
			t.Error("a second run moves slots")
		}
	})
}

func TestWithout(t *testing.T) {
	eachLayout(t, func(t *testing.T, r *rand.Rand, l layout) {
		leaving := r.IntN(len(l))
		next := l.without(leaving)
		if _, moved := movesTo(t, l, next); moved != l[leaving] {
			t.Errorf("slots %s move instead of %s", moved, l[leaving])
		}
		fewest := slices.Min(slices.Delete(next.counts(), leaving, leaving+1))
		for i := range l {
			if next[i].Len() > max(l[i].Len(), fewest+1) {
				t.Errorf("shard %d gains although others have fewer: %v", i, next.counts())
			}
		}
	})
}

func TestEvenMemory(t *testing.T) {
	eachLayout(t, func(t *testing.T, r *rand.Rand, l layout) {
		u, largest := randomUsage(r)
		fullest := func(l layout) (most int64) {
			for _, set := range l {
				_, bytes := u.sum(set)
				most = max(most, bytes)
			}
			return most
		}
		next := l.evenMemory(u)
		movesTo(t, l, next)
		_, total := u.sum(slots.All())
		if limit := min(fullest(l), total/int64(len(l))*(100+memoryTolerancePercent)/100+largest+1); fullest(next) > limit {
			t.Errorf("a shard has %d bytes, more than %d", fullest(next), limit)
		}
		if !slices.Equal(next.evenMemory(u), next) {
			t.Error("a second run moves slots")
		}
	})
}

func TestHugeSlotStays(t *testing.T) {
	u := new(usage)
	for slot := range u {
		u[slot].Bytes = 1000
	}
	u[9000].Bytes = 1 << 30
	if next := (layout{slots.All(), {}, {}}).evenMemory(u); next[0].String() != "9000" || next.ranges() > 4 {
		t.Error(next)
	}
}

func TestSplit(t *testing.T) {
	eachLayout(t, func(t *testing.T, r *rand.Rand, l layout) {
		const bytesMax = 100_000
		u, _ := randomUsage(r)
		var seen slots.Set
		previous := int64(bytesMax + 1)
		for _, part := range u.split(l[0], bytesMax) {
			_, bytes := u.sum(part)
			single := slices.ContainsFunc(slices.Collect(part.Slots()), func(slot int) bool { return u[slot].Bytes == bytes })
			if seen.Overlaps(part) || bytes > bytesMax && !single || previous+bytes <= bytesMax {
				t.Errorf("part %s has %d bytes after one of %d", part, bytes, previous)
			}
			seen, previous = seen.Union(part), bytes
		}
		if seen != l[0] {
			t.Errorf("the parts have slots %s instead of %s", seen, l[0])
		}
	})
}
