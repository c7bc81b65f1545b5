package gctuner

import (
	"context"
	"runtime"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var garbage []byte

// runTuner runs the tuner until the test ends, and returns once it has set GOGC.
func runTuner(t *testing.T) {
	t.Setenv("GOGC", "")
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { Run(ctx, func() Node { return Node{Leading: true} }); close(ended) }()
	t.Cleanup(func() { cancel(); <-ended })
	await(t, "few collections of a small heap", func(percent int) bool { return percent > 100 })
}

// awaitOwnCollection makes garbage until the tuner has collected it. It does so slowly, because the runtime's backstop
// collects first if the allowance is used up between two looks of the tuner.
func awaitOwnCollection(t *testing.T) {
	t.Helper()
	const cycles = "/gc/cycles/forced:gc-cycles"
	before := sumMetrics(cycles)
	testenv.Eventually(t, "a collection", func() bool {
		garbage = make([]byte, mib/8)
		return sumMetrics(cycles) > before
	})
}

func TestBurstMovesTheGoalAndStillCollects(t *testing.T) {
	runTuner(t)
	ballast := make([]byte, 64*mib)
	await(t, "the usual percentage", func(percent int) bool { return percent <= 100 })
	Burst(true)
	if percentInForce() != burstPercent {
		t.Errorf("GOGC is %d during a burst", percentInForce())
	}
	awaitOwnCollection(t)
	if percentInForce() != burstPercent {
		t.Errorf("GOGC is %d after a collection in a burst", percentInForce())
	}
	Burst(false)
	testenv.Eventually(t, "the tuner's percentage", func() bool { return percentInForce() <= 100 })
	runtime.KeepAlive(ballast)
}

func TestTheTunerCollectsALargeHeapItself(t *testing.T) {
	runTuner(t)
	ballast := make([]byte, largeHeapMin)
	await(t, "the backstop", func(percent int) bool { return percent < 100 })
	awaitOwnCollection(t)
	runtime.KeepAlive(ballast)
}

func TestCollectionsStartAtRandomWithinTheAllowance(t *testing.T) {
	starts := map[float64]bool{}
	for range 200 {
		c, start := newCollector(0), 0.0
		for !c.due(start, 100) {
			start++
		}
		starts[start] = true
		if start < 80 || start > 100 {
			t.Fatalf("a collection starts at %v %% of the allowance", start)
		}
	}
	if len(starts) < 10 {
		t.Errorf("collections start only at %v", starts)
	}
	if c := (collector{endShare: 1, lead: 20}); c.due(79, 100) || !c.due(80, 100) {
		t.Error("a collection leaves room for what is allocated while it runs")
	}
	if c := newCollector(1000); c.due(69, 100) || !c.due(70, 100) {
		t.Error("fast allocation makes collections only a little more frequent")
	}
}
