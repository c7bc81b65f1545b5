package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// segmentTrial is a segmented keyspace and a map with what it should hold.
type segmentTrial struct {
	*testing.T
	ks    *Keyspace
	gen   uint32
	rng   *rand.Rand
	want  map[string]facts
	moved int64
}

type facts struct {
	value       string
	deadline    int64
	version     uint64
	gen, access uint32
}

const (
	trialKeys       = 12_000
	trialValueBytes = 500
)

var (
	trialKey    = HashKey{1, 2}
	trialPolicy = segment.Policy{Paced: 20, Firm: 1000}
)

func newSegmentTrial(t *testing.T) *segmentTrial {
	if segment.MoveAll {
		t.Skip("needs the usual cleaner")
	}
	x := &segmentTrial{T: t, ks: NewSegmentedKeyspace(&Usage{}), rng: rand.New(rand.NewPCG(1, 2)), want: map[string]facts{}}
	for i := range 2 * trialKeys { // The first keys become records when they are replaced.
		x.set(i % trialKeys)
	}
	return x
}

func factsOf(it *Item) facts {
	return facts{strings.Clone(it.Value().Text()), it.ExpireAt(), it.Version, it.Gen, it.Access.Load()}
}

var filler = strings.Repeat("v", 2*InlineBytesMax)

// set writes values of all lengths, some of them too long to be inline.
func (x *segmentTrial) set(i int) {
	key := fmt.Sprint(i)
	f := facts{filler[:x.rng.IntN(2*trialValueBytes+50)] + key, x.rng.Int64N(3), x.rng.Uint64(), x.gen, x.rng.Uint32()}
	it, _ := x.ks.PutNew(trialKey.Sum([]byte(key)), key, RawValue(f.value), f.deadline, x.gen)
	it.Version = f.version
	it.Access.Store(f.access)
	x.want[key] = f
}

func (x *segmentTrial) remove(i int) {
	key := fmt.Sprint(i)
	x.ks.Remove(trialKey.Sum([]byte(key)), key, x.gen)
	delete(x.want, key)
}

func (x *segmentTrial) clean(p segment.Policy) {
	x.ks.Clean(trialKey, p, func(bytes int64) { x.moved += bytes })
}

func (x *segmentTrial) churn(writes int) {
	for range writes {
		x.set(x.rng.IntN(trialKeys))
		x.clean(trialPolicy)
	}
}

func (x *segmentTrial) copy() (*Keyspace, map[string]facts) {
	x.gen++
	return x.ks.Copy(), maps.Clone(x.want)
}

// check also calls during at each key.
func (x *segmentTrial) check(ks *Keyspace, want map[string]facts, during func()) {
	x.Helper()
	n, last := 0, uint64(0)
	ks.Ascend(0, func(hash uint64, it *Item) bool {
		if hash < last || factsOf(it) != want[it.Key()] || ks.Get(hash, []byte(it.Key())) != it {
			x.Fatalf("key %q is out of order, or is not as it was written", it.Key())
		}
		n++
		last = hash
		during()
		return true
	})
	if n != len(want) {
		x.Fatalf("%d keys, want %d", n, len(want))
	}
}

func (x *segmentTrial) wastePercent() int64 {
	live, dead := itemsOf(x.ks).arena.Size()
	return dead * 100 / live
}

func TestCleaningChangesNothing(t *testing.T) {
	x := newSegmentTrial(t)
	for range testenv.Size(3, 30) {
		held, heldWant := x.copy()
		for range trialKeys {
			if i := x.rng.IntN(trialKeys); x.rng.IntN(5) == 0 {
				x.remove(i)
			} else {
				x.set(i)
			}
			x.clean(segment.Policy{Paced: 10, Firm: 30})
		}
		x.check(x.ks, x.want, func() {})
		x.check(held, heldWant, func() {})
	}
	if x.moved == 0 {
		t.Error("nothing has moved")
	}
}

func TestCollisionWithARecord(t *testing.T) {
	x := newSegmentTrial(t)
	for i := range 100 {
		hash := trialKey.Sum(fmt.Append(nil, i))
		other, _ := x.ks.Put(hash, NewItem(fmt.Sprint("other", i), RawValue("v"), 0, x.gen))
		x.want[other.Key()] = factsOf(other)
	}
	for range 2 * trialKeys {
		x.set(100 + x.rng.IntN(trialKeys-100))
		x.clean(trialPolicy)
	}
	x.check(x.ks, x.want, func() {})
}

func TestDeadSpaceStaysBounded(t *testing.T) {
	x := newSegmentTrial(t)
	for name, write := range map[string]func(step int){
		"uniform": func(int) { x.set(x.rng.IntN(trialKeys)) },
		"a queue": func(step int) { x.set(step % trialKeys) },
		"one survivor in each segment": func(step int) {
			x.set(0)
			if step%100 == 0 {
				x.set(step / 100)
			}
		},
	} {
		x.moved = 0
		const writes = 3 * trialKeys
		for step := range writes {
			write(step)
			x.clean(trialPolicy)
			if x.wastePercent() > trialPolicy.Paced+5 {
				t.Fatalf("%s: %d %% are dead", name, x.wastePercent())
			}
		}
		if each := x.moved / writes; each > 3*trialValueBytes {
			t.Errorf("%s: %d bytes have moved for each write", name, each)
		}
	}
}

func TestCopyPausesTheCleanerUntilItIsCollected(t *testing.T) {
	x := newSegmentTrial(t)
	held, _ := x.copy()
	for i := range trialKeys / 2 {
		x.set(2 * i)
		x.clean(trialPolicy)
	}
	if x.moved > 0 {
		t.Errorf("%d bytes have been moved out of segments that a copy holds", x.moved)
	}
	runtime.KeepAlive(held)
	late, _ := x.copy() // It begins when the cleaner is behind, as one of many overlapping copies would.
	testenv.Eventually(t, "the dead space is reclaimed without writes", func() bool {
		runtime.GC()
		x.clean(segment.Policy{Paced: 20, Firm: 1000, ExtraBytes: 1 << 20})
		return x.wastePercent() <= 25
	})
	runtime.KeepAlive(late)
}

// Within a call, an executor may be walking the keys, and may hold an item that it is going to modify.
func TestCleaningWithinACall(t *testing.T) {
	x := newSegmentTrial(t)
	x.copy()
	for range trialKeys {
		x.set(x.rng.IntN(trialKeys))
	}
	modifiable := func() []*Item {
		return slices.DeleteFunc(slices.Collect(x.ks.Each), func(it *Item) bool { return it.Gen != x.gen })
	}
	before, firm := modifiable(), int64(100)
	x.check(x.ks, x.want, func() {
		firm = max(firm-1, 0)
		x.clean(segment.Policy{Firm: firm, OnlyCopied: true})
	})
	if x.moved == 0 || !slices.Equal(modifiable(), before) {
		t.Errorf("%d bytes have moved, which must be some, and none of the current generation", x.moved)
	}
}

func TestSmallDatabaseKeepsNoSegment(t *testing.T) {
	x := newSegmentTrial(t)
	x.churn(trialKeys)
	var all []weak.Pointer[Item]
	for it := range x.ks.Each {
		if it.Big() == nil {
			all = append(all, weak.Make(it))
		}
	}
	for i := range trialKeys {
		if i%10 != 0 {
			x.remove(i)
		}
		x.clean(trialPolicy)
	}
	runtime.GC()
	if slices.ContainsFunc(all, func(p weak.Pointer[Item]) bool { return p.Value() != nil }) {
		t.Error("a segment is still alive")
	}
	x.check(x.ks, x.want, func() {})
}
