package heaptest

import (
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// settledSpans returns the bytes of the spans that a collection leaves in use.
func settledSpans() int64 { return settledHeap() + metric("/memory/classes/heap/unused:bytes") }

// thin adds that many bytes of strings of one size, and deletes all but some percent of them.
func (n *node) thin(bytes, size, keptPercent int) (kept int64) {
	rng, value := rand.New(rand.NewPCG(1, uint64(size))), strings.Repeat("v", size)
	var sets, deletes [][]string
	for i := range bytes / (size + 100) {
		key := strconv.Itoa(size) + ":" + strconv.Itoa(i)
		sets = append(sets, []string{"SETEX", key, strconv.Itoa(1 + rng.IntN(1e6)), value})
		if rng.IntN(100) >= keptPercent {
			deletes = append(deletes, []string{"DEL", key})
		}
	}
	for calls := range slices.Chunk(append(sets, deletes...), 50) {
		data, _ := n.encode(calls)
		n.apply(data)
	}
	return int64(len(sets) - len(deletes))
}

// rest stands for some seconds without writes.
func (n *node) rest() {
	defer heaproom.Watch(1<<40, n.Memory)()
	for range 3 {
		for n.Clean() {
		}
		runtime.GC()
	}
}

func TestHeapFollowsTheDataAtRest(t *testing.T) {
	// After a collection amid the deletes, the copies of buckets and deadlines keep old spans alive (docs/adr/0071).
	const indexHolesPerKey = 128
	cases := []struct{ size, keptPercent int }{{1100, 10}, {9400, 50}, {20, 10}, {1100, 2}, {1700, 30}, {3400, 60}, {14000, 10}}
	for _, c := range cases[:testenv.Size(2, len(cases))] {
		empty := settledSpans()
		n := newNode(t)
		keys := n.thin(testenv.Size(32, 128)<<20, c.size, c.keptPercent)
		digest, memory := n.Digest(), n.Memory()
		before := settledSpans() - empty
		n.rest()
		after := settledSpans() - empty
		t.Logf("%+v: %s of data took %s, and take %s", c, mib(memory), mib(before), mib(after))
		if after > memory*4/3+keys*indexHolesPerKey+3<<20 || n.Digest() != digest || n.Memory() != memory {
			t.Errorf("%+v: the heap is too large, or the data have changed", c)
		}
	}
}

func TestHeapFollowsTheDataUnderWrites(t *testing.T) {
	const round = 24 << 20
	empty := settledSpans()
	n := newNode(t)
	defer heaproom.Watch(3*round, n.Memory)()
	for _, size := range []int{1350, 1700, 2200, 3000, 3400, 4500, 6800, 9400} {
		n.thin(round, size, 10)
	}
	if spans := settledSpans() - empty; spans > n.Memory()+round*3/2 {
		t.Errorf("%s of data take %s", mib(n.Memory()), mib(spans))
	}
}

func TestSnapshotIsReadWhileStringsMove(t *testing.T) {
	n := newNode(t)
	n.thin(24<<20, 1100, 30)
	want, moves := n.Digest(), heaproom.Defrag.Moves.Load()
	s, got := n.Snapshot(), make(chan string)
	go func() { got <- s.Digest(func(w io.Writer) io.Writer { return w }) }()
	n.rest()
	n.thin(1<<20, 1100, 50)
	if <-got != want || heaproom.Defrag.Moves.Load() == moves {
		t.Error("the snapshot has changed, or nothing has moved")
	}
}
