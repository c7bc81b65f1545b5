package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// indexTrial changes a keyspace at random, and compares everything that uses the slot index with a walk over all keys.
type indexTrial struct {
	*testing.T
	ks   *Keyspace
	rng  *rand.Rand
	gen  uint32
	mask uint64 // clears bits of the hashes, so that prefixes or whole hashes collide
}

func TestSlotIndexMatchesTheKeys(t *testing.T) {
	for seed := range uint64(testenv.Size(4, 60)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			masks := []uint64{1<<64 - 1, 0xfff << 52, 0xfff<<52 | 3, 1<<59 - 1}
			x := &indexTrial{T: t, ks: NewKeyspace(&Usage{}), rng: rand.New(rand.NewPCG(seed, 0)), mask: masks[seed%4]}
			x.run()
		})
	}
}

func (x *indexTrial) run() {
	x.change(1500, 0)
	x.ks.SetOwned(new(slots.All()))
	for next, done, steps := uint64(0), false, x.rng.IntN(20); !done && steps > 0; steps-- {
		next, _, done = x.ks.IndexSlots(next, 100)
		x.change(50, 5)
	}
	for round := range 30 {
		if round%4 == 0 {
			x.ks.SetOwned(x.someSlots())
		}
		set := x.someSlots()
		want := x.walk(set)
		held, count := x.ks.SnapshotSlots(*set)
		x.gen++
		x.change(400, round%11)
		if got := slices.Collect(held); count != len(want) || !slices.Equal(got, want) {
			x.Fatalf("the snapshot counts %d items and yields %d, want %d in order", count, len(got), len(want))
		}
		x.checkCounts()
		x.checkDue(x.rng.Int64N(50))
		x.checkSampler(round%2 == 0)
	}
	for _, it := range slices.Collect(x.ks.Each) {
		x.ks.Remove(x.hash(it.Key()), it.Key(), x.gen)
	}
	if hot := x.ks.bySlot.writable(slotOf("hot")); !hot.prefixes.Empty() || *x.ks.Total != (Usage{}) {
		x.Fatalf("an empty keyspace retains %+v and %+v", hot, *x.ks.Total)
	}
}

func (x *indexTrial) hash(key string) uint64 { return HashKey{}.Sum([]byte(key)) & x.mask }

func (x *indexTrial) someSlots() *slots.Set {
	set := slots.Range(0, x.rng.IntN(slots.Count-1)>>x.rng.IntN(8))
	if x.rng.IntN(2) == 0 {
		set.Add(slotOf("hot"))
	}
	return &set
}

// change makes n changes, of which removals in ten remove a key. Most keys share a hash tag.
func (x *indexTrial) change(n, removals int) {
	for range n {
		key := fmt.Sprint("{hot}", x.rng.IntN(1500))
		if x.rng.IntN(4) == 0 {
			key = fmt.Sprint(x.rng.IntN(300))
		}
		hash, at, v := x.hash(key), max(0, x.rng.Int64N(100)-50), RawValue(strings.Repeat("v", x.rng.IntN(2*InlineBytesMax)))
		switch it, op := x.ks.Get(hash, []byte(key)), x.rng.IntN(3); {
		case x.rng.IntN(10) < removals:
			x.ks.Remove(hash, key, x.gen)
		case it != nil && op == 0:
			x.ks.SetDeadline(hash, it, at, x.gen)
		case it != nil && op == 1 && it.Gen == x.gen && x.ks.SetValue(hash, it, v):
		default:
			x.ks.Put(hash, NewItem(key, v, at, x.gen))
		}
	}
}

func (x *indexTrial) walk(set *slots.Set) []*Item {
	items := slices.DeleteFunc(slices.Collect(x.ks.Each), func(it *Item) bool { return !set.Has(slotOf(it.Key())) })
	slices.SortStableFunc(items, func(a, b *Item) int { return slotOf(a.Key()) - slotOf(b.Key()) })
	return items
}

func (x *indexTrial) checkCounts() {
	want, hidden := map[int]Counts{}, Counts{}
	for it := range x.ks.Each {
		slot, c := slotOf(it.Key()), Counts{it.Size(), 1, min(it.ExpireAt(), 1)}
		if !x.ks.owned.Has(slot) {
			hidden.add(c)
		}
		c.add(want[slot])
		want[slot] = c
	}
	if got := maps.Collect(x.ks.SlotCounts(new(slots.All()))); !maps.Equal(got, want) {
		x.Fatalf("the slots count %v, want %v", got, want)
	}
	if x.ks.Hidden != hidden || x.ks.Total.Hidden != hidden {
		x.Fatalf("hidden are %+v, in total %+v, want %+v", x.ks.Hidden, x.ks.Total.Hidden, hidden)
	}
}

// checkDue also expires what is due, which leaves only hidden keys before until.
func (x *indexTrial) checkDue(until int64) {
	index := x.ks.Deadlines
	want := slices.DeleteFunc(deadlinesOf(index), func(d Deadline) bool { return d.At > until || !x.ks.owned.Has(slotOf(d.Key)) })
	if got := slices.Collect(index.Due(until)); !slices.Equal(got, want) {
		x.Fatalf("%d keys are due, want %d", len(got), len(want))
	}
	for _, d := range want {
		x.ks.Remove(d.Hash, d.Key, x.gen)
	}
	if d, ok := index.FirstDue(until); ok {
		x.Fatalf("%+v is still due", d)
	}
	for _, d := range deadlinesOf(index) {
		if from := index.visibleFrom.Load(); d.At <= until && (from == nil || from.At < d.At) {
			x.Fatalf("the next search would pass over %+v again", d)
		}
	}
}

// checkSampler checks that a sampler offers exactly the visible candidates before it gives up.
func (x *indexTrial) checkSampler(volatile bool) {
	want, got := map[*Item]bool{}, map[*Item]bool{}
	for _, it := range x.walk(x.ks.owned) {
		if !volatile || it.ExpireAt() != 0 {
			want[it] = true
		}
	}
	for _, even := range []bool{false, true} {
		clear(got)
		s := Sampler{Keyspace: x.ks, Volatile: volatile, Even: even}
		if s.Pick(x.rng.Uint64, func(it *Item) bool { got[it] = true; return false }) != nil || !maps.Equal(got, want) {
			x.Fatalf("the sampler offers %d items, want %d (even: %t)", len(got), len(want), even)
		}
	}
}
