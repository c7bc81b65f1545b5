package watchdog

import (
	"testing"
	"time"
)

type host struct {
	waiting                   time.Duration
	logEnd, raftEnd, snapshot uint64
	failed                    error
}

func (h *host) Stalled() (string, time.Duration, bool) { return "a write", h.waiting, h.waiting > 0 }
func (h *host) LogEnd() (uint64, error)                { return h.logEnd, nil }
func (h *host) RaftEnd() uint64                        { return h.raftEnd }
func (h *host) SnapshotIndex() uint64                  { return h.snapshot }
func (h *host) Fail(err error)                         { h.failed = err }

func TestWhenTheNodeStops(t *testing.T) {
	const never = 100
	for name, c := range map[string]struct {
		host
		checks int
	}{
		"a slow write":                     {host{waiting: time.Second}, never},
		"a stalled write":                  {host{waiting: time.Second + 1}, 1},
		"ends in the snapshot":             {host{logEnd: 3, raftEnd: 7, snapshot: 7}, never},
		"a tail is replaced":               {host{logEnd: 8, raftEnd: 9, snapshot: 7}, never},
		"the whole log is replaced slowly": {host{waiting: time.Second, raftEnd: 9, snapshot: 7}, never},
		"the log ends too soon":            {host{logEnd: 3, raftEnd: 8, snapshot: 7}, logEndTicks},
	} {
		w, checks := New(time.Second, &c.host), 0
		for ; checks < never && c.failed == nil; checks++ {
			w.Check()
		}
		if checks != c.checks {
			t.Errorf("%s: after %d checks: %v", name, checks, c.failed)
		}
	}
}

// The two indexes are not read atomically, so they may differ now and then.
func TestPassingMismatchIsForgotten(t *testing.T) {
	h := &host{}
	w := New(time.Second, h)
	for i := range uint64(4 * logEndTicks) {
		h.raftEnd = i % logEndTicks
		w.Check()
	}
	if h.failed != nil {
		t.Error(h.failed)
	}
}
