// Package pace keeps the short run cheap. Its tests share a few cores, so that a client that writes as fast as it can
// while its test waits for an election slows down all other tests and proves nothing more.
package pace

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Scaled returns a count that is n in the full run, and a fifth of n in the short run.
func Scaled(n int) int { return testenv.Size(max(1, n/5), n) }

// StartLoad starts writers. In the short run they slow down while the test is not waiting for their writes.
func StartLoad(c *testcluster.Cluster, o testcluster.LoadOptions) *testcluster.Load {
	o.IdlePause = testenv.Size(50*time.Millisecond, 0)
	return c.StartLoad(o)
}

// StartWorkers runs work on n goroutines. The returned function cancels their context and waits for them. It is also
// called when the test ends.
func StartWorkers(t *testing.T, n int, work func(ctx context.Context, i int)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { work(ctx, i) })
	}
	stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// Next is the loop condition of a worker. It limits the rate in the short run, and reports whether to continue.
func Next(ctx context.Context) bool {
	time.Sleep(testenv.Size(25*time.Millisecond, 0))
	return ctx.Err() == nil
}

// MeasuresTime marks a test that measures latencies. It runs alone in the full run, and in parallel in the short run.
func MeasuresTime(t *testing.T) {
	if testing.Short() {
		t.Parallel()
	}
}

// TooSlow reports whether a duration exceeds a limit. Only the full run enforces such limits, because the short run has
// to pass on machines where any process may stall.
func TooSlow(took, limit time.Duration) bool { return !testing.Short() && took > limit }
