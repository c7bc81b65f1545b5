package gctuner

import (
	"context"
	"math"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

const mib = 1 << 20

func TestPercentFalls(t *testing.T) {
	for _, tc := range []struct {
		live uint64
		want int
	}{
		{0, 3200}, {1 * mib, 3200}, {8 * mib, 400}, {16 * mib, 200}, {32 * mib, 100}, {64 * mib, 100}, {80 * mib, 100},
		{100 * mib, 80}, {160 * mib, 50}, {200 * mib, 45}, {1 << 30, 45}, {64 << 30, 45},
	} {
		if got := percentFor(tc.live, tc.live); got != tc.want {
			t.Errorf("%d MiB alive: %d %%, want %d", tc.live/mib, got, tc.want)
		}
	}
}

func TestFewPointersNeedLessRoom(t *testing.T) {
	for scanned, want := range map[uint64]int{0: 10, 100 * mib: 30, 200 * mib: 45} {
		if got := percentFor(1000*mib, scanned); got != want {
			t.Errorf("%d MiB with pointers: %d %%, want %d", scanned/mib, got, want)
		}
	}
}

// Most of a leader's garbage has pointers, although its data have none.
func TestGarbageDoesNotRaiseItsOwnAllowance(t *testing.T) {
	defer takeOver(-1)()
	data := make([]byte, 2*largeHeapMin)
	runtime.GC()
	tuner := tuner{collector: newCollector(0)}
	node := func() Node { return Node{} }
	tuner.tune(node)
	first := tuner.marked
	allowance := headroomFor(first.live, first.scanned)
	for made := uint64(0); tuner.marked.cycle == first.cycle; made += mib {
		if made > allowance+mib {
			t.Fatalf("there is no collection after %d MiB of garbage, with an allowance of %d", made/mib, allowance/mib)
		}
		pointerGarbage = new([mib / 8]*byte)
		tuner.tune(node)
	}
	runtime.KeepAlive(data)
}

var pointerGarbage *[mib / 8]*byte

func TestIdleDetector(t *testing.T) {
	var r idleDetector
	now := time.Now()
	if r.shouldRelease(now, 5*mib) || !r.shouldRelease(now, 5*mib+100) {
		t.Error("a rest begins when allocations end, and no sooner")
	}
	r.released = now
	if r.shouldRelease(now.Add(idleAfter), 5*mib+200) || !r.shouldRelease(now.Add(releaseIntervalMin), 5*mib+300) {
		t.Error("memory is given back again after the pause, and no sooner")
	}
}

// A larger heap must never be collected more often per allocated byte.
func TestHeadroomNeverShrinks(t *testing.T) {
	for live := uint64(0); live < 1<<30; live += mib / 2 {
		if headroomFor(live+mib/2, live) < headroomFor(live, live) {
			t.Fatalf("%d bytes alive have room for %d, half a MiB more for %d", live, headroomFor(live, live), headroomFor(live+mib/2, live))
		}
	}
}

// The container's limit applies unless the operator has set one.
func TestLimit(t *testing.T) {
	was := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(was)
	t.Setenv("GOMEMLIMIT", "")
	SetMemoryLimit(2000 * mib)
	SetMemoryLimit(0)
	if got := debug.SetMemoryLimit(-1); got != math.MaxInt64 {
		t.Errorf("no limit: %d, it was %d", got, was)
	}
	SetMemoryLimit(1000 * mib)
	if got := debug.SetMemoryLimit(-1); got != 900*mib {
		t.Errorf("1000 MiB: %d", got)
	}
	t.Setenv("GOMEMLIMIT", "2GiB")
	SetMemoryLimit(500 * mib)
	if got := debug.SetMemoryLimit(-1); got != 900*mib {
		t.Errorf("the operator's setting was replaced by %d", got)
	}
}

// TestRunFollowsHeapSize lets the heap grow and shrink, and waits until GOGC has followed after a collection.
func TestRunFollowsHeapSize(t *testing.T) {
	t.Setenv("GOGC", "")
	was := debug.SetGCPercent(100)
	defer debug.SetGCPercent(was)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { Run(ctx, func() Node { return Node{} }); close(ended) }()

	await(t, "few collections of a small heap", func(percent int) bool { return percent > 100 })
	ballast := make([]byte, 256*mib)
	await(t, "little garbage beside a big heap", func(percent int) bool { return percent <= 45*backstopPercent/100 })
	runtime.KeepAlive(ballast)
	ballast = nil
	await(t, "few collections again", func(percent int) bool { return percent > 100 })

	cancel()
	<-ended
	if got := percentInForce(); got != 100 {
		t.Errorf("GOGC is %d afterwards, want 100", got)
	}
}

func TestTheOperatorsGOGCStands(t *testing.T) {
	t.Setenv("GOGC", "70")
	was := debug.SetGCPercent(70)
	defer debug.SetGCPercent(was)
	Run(t.Context(), nil) // returns at once
	if got := percentInForce(); got != 70 {
		t.Errorf("GOGC is %d, want 70", got)
	}
}

// await forces collections until GOGC satisfies the condition. The tuner reacts asynchronously.
func await(t *testing.T, what string, holds func(percent int) bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !holds(percentInForce()); {
		if time.Now().After(deadline) {
			t.Fatalf("no %s: GOGC is %d with %d bytes alive", what, percentInForce(), liveBytes())
		}
		runtime.GC()
	}
}

func percentInForce() int { return int(sumMetrics("/gc/gogc:percent")) }

func TestMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct {
		env                   string
		heap, container, want int64
	}{
		{"", 450 * mib, 500 * mib, 500 * mib},
		{"", 1<<63 - 1, 0, 0},
		{"off", 1<<63 - 1, 0, 0},
		{"360MiB", 360 * mib, 0, 400 * mib},
		{"360MiB", 360 * mib, 1000 * mib, 400 * mib},
		{"360MiB", 360 * mib, 300 * mib, 300 * mib},
	} {
		t.Setenv("GOMEMLIMIT", c.env)
		debug.SetMemoryLimit(c.heap)
		if got := MemoryLimit(c.container); got != c.want {
			t.Errorf("GOMEMLIMIT=%s in a container of %d: got %d, want %d", c.env, c.container, got, c.want)
		}
	}
}
