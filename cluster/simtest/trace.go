package simtest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest/internal/vtime"
)

// trace records the events of a run: faults, process starts and exits, leader changes and violations. The relevant part
// is printed when the run fails. It is safe for concurrent use.
type trace struct {
	prefix string // names the shard, since the Sims of Shards share their events
	*eventLog
}

func newTrace() *trace { return &trace{eventLog: &eventLog{}} }

type eventLog struct {
	mu         sync.Mutex
	events     []event
	violations []event
	// Violations whose text contains one of expected go to tolerated instead.
	expected  []string
	tolerated []event
}

func (t *trace) expect(parts []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expected = parts
}

type event struct {
	at   time.Duration // since the bubble began
	text string
}

func (e event) String() string { return fmt.Sprintf("%10.4f  %s", e.at.Seconds(), e.text) }

// eventsMax bounds the trace. When it is reached, the older half is dropped.
const eventsMax = 20000

// violationsMax bounds the recorded violations. The earliest are kept, as they are the most informative.
const violationsMax = 20

func (t *trace) add(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addLocked(format, args...)
}

func (t *trace) addLocked(format string, args ...any) event {
	if len(t.events) == eventsMax {
		t.events = append(t.events[:0], t.events[eventsMax/2:]...)
	}
	e := event{time.Since(vtime.Start), t.prefix + fmt.Sprintf(format, args...)}
	t.events = append(t.events, e)
	noteEvent(e)
	return e
}

func (t *trace) violation(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	text, list := fmt.Sprintf(format, args...), &t.violations
	if slices.ContainsFunc(t.expected, func(part string) bool { return strings.Contains(text, part) }) {
		list = &t.tolerated
	}
	if len(*list) < violationsMax { // More would push the cause of the first out of the report.
		*list = append(*list, t.addLocked("VIOLATION %s", text))
	}
}

// A window starts windowMargin before the time of interest and has at most linesMax lines.
const (
	windowMargin = 10 * time.Second
	linesMax     = 150
)

// window formats the events around an interval.
func (t *trace) window(from, to time.Duration) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var lines []string
	for _, e := range t.events {
		if e.at >= from-windowMargin && e.at <= to+windowMargin/5 {
			lines = append(lines, e.String())
		}
	}
	if cut := len(lines) - linesMax; cut > 0 {
		lines = append([]string{fmt.Sprintf("... %d earlier events", cut)}, lines[cut:]...)
	}
	return strings.Join(lines, "\n")
}

// failure formats all violations and the events leading to the first. It returns "" if there were none.
func (t *trace) failure() string {
	t.mu.Lock()
	all := append([]event(nil), t.violations...)
	t.mu.Unlock()
	if len(all) == 0 {
		return ""
	}
	var b strings.Builder
	for _, v := range all {
		fmt.Fprintln(&b, v)
	}
	fmt.Fprintf(&b, "what led to the first:\n%s", t.window(all[0].at, all[0].at))
	return b.String()
}

func (t *trace) violationTexts() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := []string{}
	for _, v := range slices.Concat(t.violations, t.tolerated) {
		out = append(out, v.text)
	}
	return out
}

// report fails the test if there were violations, and logs the last events if it has failed for another reason.
func (t *trace) report(test testing.TB) {
	if why := t.failure(); why != "" {
		test.Errorf("invariants were violated:\n%s", why)
	} else if test.Failed() {
		now := time.Since(vtime.Start)
		test.Logf("the last events:\n%s", t.window(now, now))
	}
}
