package workload_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	runFor     = 5 * time.Second
	runForMax  = 8 * runFor
	finalLimit = 30 * time.Second
)

// TestWithoutFaults checks that all workloads make progress and find no violation on a healthy cluster.
func TestWithoutFaults(t *testing.T) {
	testenv.FullOnly(t, "TestShortRun")
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, StandalonePorts: true})
	proxy := c.StartProxy()
	proxies := []func() string{func() string { return proxy.Addr }}
	t.Run("all", func(t *testing.T) {
		for _, name := range workload.Names() {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				// How much gets done in a given time depends on the machine, so a run that has done little is repeated.
				for length := runFor; length <= runForMax; length *= 2 {
					r := drive(t, workload.Options{Nodes: c.Addrs, Proxies: proxies, Clients: 4, Seed: 1, Started: time.Now()}, name, length)
					if len(r.Violations) > 0 || r.Undecided > 0 {
						t.Fatalf("%d histories are undecided, and the violations are %q", r.Undecided, r.Violations)
					}
					if r.Acked >= 20 && (r.Reads >= 20 || name == "impatient") { // That workload reads only at its end.
						return
					}
				}
				t.Error("the workload makes too little progress")
			})
		}
	})
}

func drive(t *testing.T, o workload.Options, name string, runFor time.Duration) workload.Report {
	t.Helper()
	w, err := workload.New(name, o)
	testenv.Must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), runFor)
	defer cancel()
	w.Run(ctx)
	ctx, cancel = context.WithTimeout(t.Context(), finalLimit)
	defer cancel()
	testenv.Must(t, w.Final(ctx))
	start := time.Now()
	r := w.Check()
	t.Logf("%d operations: %d acked, %d refused, %d unknown, %d reads; %d acks kept; judged the rest in %s",
		r.Operations, r.Acked, r.Refused, r.Unknown, r.Reads, len(r.Acks), time.Since(start))
	return r
}

// TestDroppedRecordIsFound is a negative control in which the consumers of a feed miss one record.
func TestDroppedRecordIsFound(t *testing.T) {
	testenv.FullOnly(t, "TestHarnessFindsDroppedRecords in package cluster")
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	r := drive(t, workload.Options{Nodes: c.Addrs, Seed: 1, DropRecord: true}, "feed", 2*runFor)
	if found := strings.Join(r.Violations, "\n"); !strings.Contains(found, "lacks the acknowledged write") {
		t.Errorf("found only %q in %s", found, r.Details)
	}
}

// TestStaleReadsAreFound is a negative control in which clients treat reads from any node as linearizable.
func TestStaleReadsAreFound(t *testing.T) {
	testenv.FullOnly(t, "TestRegister and TestCounter")
	local := []string{"--follower-read-consistency", "local"}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, Flags: local})
	defer makeLag(t.Context(), c.Followers()[0])()
	for _, name := range []string{"register", "counter", "types"} {
		t.Run(name, func(t *testing.T) {
			r := drive(t, workload.Options{Nodes: c.Addrs, Clients: 8, Seed: 1, StaleReads: true}, name, runFor)
			if len(r.Violations) == 0 {
				t.Error("stale reads went unnoticed")
			} else {
				t.Log(r.Violations[0])
			}
		})
	}
}

// makeLag keeps pausing a follower, so that reads reach it before the entries that it has missed. At a low rate they
// would otherwise never be stale.
func makeLag(ctx context.Context, n *testcluster.Node) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() {
		for tick.Sleep(ctx, 20*time.Millisecond) {
			n.Pause()
			tick.Sleep(ctx, 150*time.Millisecond)
			n.Continue()
		}
	})
	return func() {
		cancel()
		done.Wait()
	}
}
