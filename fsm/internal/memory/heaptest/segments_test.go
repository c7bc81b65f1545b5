package heaptest

import (
	"io"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These values are almost the longest that are kept in segments. Their dead space is the largest share of their size.
const churnedKeys, churnedBytes = 24_000, 990

// overwrite writes every nth key, in small entries.
func (n *node) overwrite(nth int) {
	value := strings.Repeat("v", churnedBytes)
	var calls [][]string
	for i := 0; i < churnedKeys; i += nth {
		if calls = append(calls, []string{"SET", strconv.Itoa(i), value}); len(calls) == 100 {
			data, _ := n.encode(calls)
			n.apply(data)
			calls = nil
		}
	}
}

func newChurnedNode(t *testing.T) *node {
	n := newNode(t)
	n.put(fsm.EntryBudget, fsm.Budget{Peak: 1 << 30})
	n.overwrite(1)
	n.overwrite(1)
	return n
}

func (n *node) mustHoldAtMost(factor float64, what string) {
	n.t.Helper()
	if heap := settledHeap() - n.empty; float64(heap) > factor*float64(n.counted()) {
		n.t.Errorf("%s: the heap has %s for %s of data", what, mib(heap), mib(n.counted()))
	}
}

func (n *node) run(call ...string) {
	n.t.Helper()
	data, _ := n.encode([][]string{call})
	if failure := n.apply(data); failure != "" {
		n.t.Fatal(failure)
	}
}

// The script leaves one live item in each segment that it fills. It also holds the items that it has read or replaced.
func TestScriptCannotFillTheHeapWithSegments(t *testing.T) {
	n := newChurnedNode(t)
	peak := int64(0)
	defer heaproom.Watch(1<<40, func() int64 { // This is called as the script runs.
		if metric("/memory/classes/heap/objects:bytes") > peak+8<<20 {
			peak = max(peak, settledHeap())
		}
		return n.Memory()
	})()
	n.run("EVAL", `local kept = {}
		for i = 1, 1000 do
			for _ = 1, 64 do redis.call('SET', 'hot', ARGV[1]) end
			redis.call('SET', 'new' .. i, 'v')
			kept[i] = redis.call('GET', 'new' .. i)
			redis.call('SET', i * 24 - 1, 'v')
			if i % 3 == 0 then redis.call('DEL', i * 24 - 2) end
		end`, "0", strings.Repeat("v", churnedBytes))
	// Dead space may equal so little data. The script's segments would add almost three times as much.
	if peak -= n.empty; peak > n.counted()*5/2 {
		t.Errorf("the heap had %s for %s of data", mib(peak), mib(n.counted()))
	}
}

// stalledWriter blocks in its second write, when keys are being written, until resume is closed.
type stalledWriter struct {
	writes          int
	stalled, resume chan struct{}
}

func (w *stalledWriter) Write(b []byte) (int, error) {
	if w.writes++; w.writes == 2 {
		close(w.stalled)
		<-w.resume
	}
	return len(b), nil
}

func TestStalledSnapshotLetsGoOfItsSegments(t *testing.T) {
	testenv.FullOnly(t, "TestSnapshotsAreGivenUpBeforeTheyFillTheHeap")
	n := newChurnedNode(t)
	defer heaproom.Watch(n.empty+n.counted()*3/2, n.Memory)()
	w := &stalledWriter{stalled: make(chan struct{}), resume: make(chan struct{})}
	var writer sync.WaitGroup
	s := n.Snapshot()
	writer.Go(func() { _, _ = s.WriteTo(w) })
	defer writer.Wait()
	defer close(w.resume)
	<-w.stalled
	for _, nth := range []int{2, 3, 5, 2, 3} {
		n.overwrite(nth)
	}
	n.mustHoldAtMost(1.45, "under a snapshot that has been given up")
}

// A snapshot has left a third of the segments dead. A command that fits beside the data must fit beside those too.
func TestLargeCommandReclaimsDeadSpace(t *testing.T) {
	n := newChurnedNode(t)
	data := n.counted()
	s := n.Snapshot()
	n.overwrite(2)
	_, err := s.WriteTo(io.Discard)
	testenv.Must(t, err)
	defer heaproom.Watch(data*2, n.Memory)()
	n.run("SETRANGE", "large", strconv.FormatInt(data*3/4, 10), "x") // It is sparse, and takes no memory yet.
	n.run("DEL", "large")
	n.mustHoldAtMost(1.2, "after a large command")
}

func TestDeadSpaceGoesWithoutWrites(t *testing.T) {
	n := newChurnedNode(t)
	s := n.Snapshot()
	n.overwrite(2)
	runtime.KeepAlive(s)
	testenv.Eventually(t, "the heap shrinks", func() bool {
		for n.Clean() {
		}
		return settledHeap()-n.empty < n.counted()*5/4
	})
}
