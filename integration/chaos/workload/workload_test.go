package workload_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fakeFor is how long a workload runs on a fake server, at fakeRate operations a second.
const (
	fakeFor  = time.Second
	fakeRate = 3000
)

func onFake(t *testing.T, name string, f fault, o workload.Options) workload.Report {
	t.Helper()
	o.Nodes, o.Seed, o.Rate = startFake(t, f).nodes, 1, fakeRate
	return drive(t, o, name, fakeFor)
}

const foundWithin = 5 // runs

// TestFaultsAreFound runs workloads against a server with one defect, and expects a specific violation.
func TestFaultsAreFound(t *testing.T) {
	testenv.FullOnly(t, "the tests of package check")
	for _, tc := range []struct {
		name, workload, want string
		fault                fault
		options              workload.Options
	}{
		{"lost writes", "register", "not linearizable", fault{lose: 30}, workload.Options{}},
		{"stale reads", "register", "not linearizable", fault{stale: 30}, workload.Options{}},
		{"refused and applied", "register", "not linearizable", fault{dirty: 30}, workload.Options{}},
		{"EXEC without its WATCH", "register", "not linearizable", fault{unwatched: true}, workload.Options{}},
		{"lost increments", "counter", "LOST", fault{lose: 30}, workload.Options{}},
		{"increments done twice", "counter", "COUNTED TWICE", fault{twice: 30}, workload.Options{}},
		{"stale counter", "counter", "went back", fault{stale: 30}, workload.Options{}},
		{"clients that repeat", "counter", "COUNTED TWICE", fault{drop: 50}, workload.Options{RetryUnknown: true}},
		{"lost appends", "append", "not linearizable", fault{lose: 30}, workload.Options{}},
		{"appends done twice", "append", "not linearizable", fault{twice: 30}, workload.Options{}},
		{"aborted reads", "append", "not linearizable", fault{dirty: 30}, workload.Options{}},
		{"stale appends", "append", "not linearizable", fault{stale: 15}, workload.Options{}},
		{"torn transactions", "append", "not linearizable", fault{torn: 30}, workload.Options{}},
		{"appends without their WATCH", "append", "not linearizable", fault{unwatched: true}, workload.Options{}},
		{"clients that repeat appends", "append", "not linearizable", fault{drop: 50}, workload.Options{RetryUnknown: true}},
		{"torn transfers", "bank", "the total is", fault{torn: 30}, workload.Options{}},
		{"lost transfers", "bank", "in the end", fault{lose: 50}, workload.Options{}},
		{"keys that come back", "expiry", "has come back", fault{immortal: 50}, workload.Options{}},
		{"keys back though clocks jump", "expiry", "has come back", fault{immortal: 50}, workload.Options{ClockJumps: true}},
		{"keys that go early", "expiry", "before its deadline", fault{early: 50}, workload.Options{}},
		{"lost keys", "expiry", "LOST", fault{lose: 50}, workload.Options{ClockJumps: true}},
		{"reads that go back", "monotonic", "went back", fault{stale: 100}, workload.Options{}},
		{"half a transaction", "monotonic", "half a transaction", fault{torn: 200}, workload.Options{}},
		{"a lock without NX", "lock", "two holders", fault{nx: 200}, workload.Options{}},
		{"a lock that goes early", "lock", "two holders", fault{early: 200}, workload.Options{}},
		{"lost fencing tokens", "lock", "lock", fault{lose: 200}, workload.Options{ClockJumps: true}},
		{"a contended lock without NX", "contention", "not linearizable", fault{nx: 30}, workload.Options{}},
		{"lost claims and pushes", "contention", "not linearizable", fault{lose: 30}, workload.Options{}},
		{"stale reads of locks and queues", "contention", "not linearizable", fault{stale: 15}, workload.Options{}},
		{"lost jobs", "queue", "LOST", fault{lose: 30}, workload.Options{}},
		{"jobs done twice", "queue", "GIVEN TWICE", fault{twice: 30}, workload.Options{}},
		{"refused jobs that are done", "queue", "refused", fault{dirty: 30}, workload.Options{}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			for try := 1; ; try++ { // Faults are random, and a slow machine runs few operations.
				r := onFake(t, tc.workload, tc.fault, tc.options)
				all := strings.Join(r.Violations, "\n")
				if strings.Contains(all, tc.want) {
					return
				}
				if try == foundWithin {
					t.Fatalf("no %q in %d operations; what was found: %.2000s", tc.want, r.Operations, all)
				}
			}
		})
	}
}

// TestLostRepliesAreNotViolations checks that lost replies alone cause no violation.
func TestLostRepliesAreNotViolations(t *testing.T) {
	testenv.FullOnly(t, "the tests of package check")
	for _, name := range workload.Names() {
		if slices.Contains([]string{"types", "publish", "feed", workload.WriteBehind, "shared"}, name) || workload.TestsProxy(name) {
			continue // The fake server lacks their commands. The simulations lose the replies of the same clients.
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := onFake(t, name, fault{drop: 20}, workload.Options{})
			for _, v := range r.Violations {
				t.Error(v)
			}
			if r.Unknown == 0 || r.Undecided > 0 || r.Workload != name {
				t.Errorf("%+v", r)
			}
			if !slices.IsSortedFunc(r.Acks, time.Time.Compare) || len(r.Acks) == 0 || len(r.Acks) > r.Acked {
				t.Errorf("%d acks kept of %d", len(r.Acks), r.Acked)
			}
		})
	}
}

func TestNewRefuses(t *testing.T) {
	nodes := func() []string { return nil }
	for name, o := range map[string]workload.Options{
		"nobody": {Nodes: nodes}, "bank": {}, "lock": {Nodes: nodes, Clients: -1}, "expiry": {Nodes: nodes, Rate: -1},
	} {
		if _, err := workload.New(name, o); err == nil {
			t.Errorf("%s %+v was taken", name, o)
		}
	}
}

// TestWithoutNodes checks that a run that never finds a leader returns without any operations.
func TestWithoutNodes(t *testing.T) {
	for _, name := range workload.Names() {
		w, err := workload.New(name, workload.Options{Nodes: func() []string { return nil }})
		testenv.Must(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		w.Run(ctx)
		if r := w.Check(); r.Operations != 0 || len(r.Violations) != 0 {
			t.Errorf("%s: %+v", name, r)
		}
	}
}
