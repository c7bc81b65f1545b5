package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/simload"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/testkit/feedcheck"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
)

// startFeed completes the options, and runs a feed of all keys with its consumers.
func startFeed(w *workload, o feedcheck.Options) (_ *feedcheck.Feed, finish func()) {
	o.Prefix, o.Databases, o.Pause, o.Rand, o.Violation = "fed:", []int{0}, 300*time.Millisecond, w.s.Rand, w.s.Violation
	o.Connect = func() feedcheck.Conn {
		return simload.FeedConn{Writes: w.runScript, Shards: func() map[string]*simtest.Sim {
			return map[string]*simtest.Sim{changefeed.StreamName(feedcheck.Name, ""): w.s}
		}}
	}
	f, stop, finish := simload.StartFeed(o)
	w.s.OnClose(stop)
	return f, finish
}

// runScript counts OOM as a refusal. A script gets that at its first write while the disks are nearly full.
func (w *workload) runScript(words ...string) command.Outcome {
	got := w.member().Write(words...)
	if got.Outcome == command.Applied && (strings.HasPrefix(got.Replies[0], "-OOM ") || typedConn{w}.failed(words, got.Replies)) {
		return command.Refused
	}
	return got.Outcome
}

// One record is hidden from both consumers, as if the feed had dropped it, or from one.
//
//test:harness
func TestHarnessFindsDroppedRecords(t *testing.T) {
	ofKey := func(key string) func(feedmirror.Record) bool {
		return func(r feedmirror.Record) bool { return r.Key == key }
	}
	for _, control := range []struct {
		name    string
		matches func(feedmirror.Record) bool
		from    []int
		finding string
	}{
		{"last change", ofKey("once"), []int{0, 1}, "keys differ in the end"},
		{"one consumer", ofKey("twice"), []int{1}, "but for another consumer"},
		{"journal", ofKey("fed:journal"), []int{0, 1}, "lacks the acknowledged write"},
		{"half a transfer", func(r feedmirror.Record) bool { return r.Left == 2 }, []int{0, 1}, "do not balance"},
	} {
		t.Run(control.name, func(t *testing.T) {
			runCluster(t, 1, simtest.Options{Expected: []string{"the feed's consumer"}}, func(t testing.TB, s *simtest.Sim) {
				var pending [2]bool
				for _, consumer := range control.from {
					pending[consumer] = true
				}
				from := fmt.Sprint(time.Now().Add(3*time.Second).UnixMilli(), "-0")
				_, finish := startFeed(newWorkload(s), feedcheck.Options{Hides: func(consumer int, r feedmirror.Record) bool {
					hides := pending[consumer] && control.matches(r) && feedmirror.CompareIDs(r.ID, from) > 0
					pending[consumer] = pending[consumer] && !hides
					return hides
				}})
				time.Sleep(4 * time.Second)
				s.MustWrite("MSET", "twice", "1", "once", "1")
				s.MustWrite("SET", "twice", "2")
				time.Sleep(3 * time.Second)
				finish()
				if found := fmt.Sprint(s.Violations()); !strings.Contains(found, control.finding) {
					t.Errorf("found only %s", found)
				}
			})
		})
	}
}
