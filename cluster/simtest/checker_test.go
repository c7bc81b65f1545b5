package simtest

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/simtest/internal/simdisk"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func testDisk(seed uint64) *Disk {
	return simdisk.New("n", "i", 0, 0, rand.New(rand.NewPCG(seed, 0)), newChecker(func(string, ...any) {}))
}

func entryRange(from, to, term uint64) []*raft.Log {
	var out []*raft.Log
	for i := from; i <= to; i++ {
		out = append(out, &raft.Log{Index: i, Term: term})
	}
	return out
}

// storeUnsynced appends entries that a crash may lose until the next synced write.
func storeUnsynced(d *Disk, logs []*raft.Log) error {
	d.SetLazy(true)
	defer d.SetLazy(false)
	return d.Log().StoreLogs(logs)
}

// The checker accepts histories that keep each invariant and flags those that break it.
func TestChecker(t *testing.T) {
	entry := func(index, term uint64, data string) *raft.Log {
		return &raft.Log{Index: index, Term: term, Data: []byte(data)}
	}
	sent := func(term uint64, entries ...*raft.Log) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Term: term, Entries: entries}
	}
	tests := []struct {
		name   string
		broken bool
		do     func(l *checker)
	}{
		{"a leader", false, func(l *checker) { l.recordSent("a", sent(1)); l.recordSent("a", sent(1)); l.recordSent("b", sent(2)) }},
		{"two leaders", true, func(l *checker) { l.recordSent("a", sent(1)); l.recordSent("b", sent(1)) }},
		{"a vote in each term", false, func(l *checker) {
			l.recordVote("a", ballot{"A", 1}, "b")
			l.recordVote("a", ballot{"A", 1}, "b")
			l.recordVote("a", ballot{"A", 2}, "c")
		}},
		{"two votes", true, func(l *checker) { l.recordVote("a", ballot{"A", 1}, "b"); l.recordVote("a", ballot{"A", 1}, "c") }},
		{"sent before it is stored", false, func(l *checker) {
			l.recordSent("a", sent(1, entry(1, 1, "x")))
			l.Stored("b", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x")})
			l.Stored("a", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x")})
		}},
		{"stored before it is sent", false, func(l *checker) {
			l.Stored("a", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x")})
			l.recordSent("a", sent(1, entry(1, 1, "x")))
			l.Stored("b", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x")})
		}},
		{"a follower's own entry", true, func(l *checker) {
			l.recordSent("a", sent(1, entry(1, 1, "x")))
			l.Stored("b", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x"), entry(2, 1, "y")})
		}},
		{"an entry of a term that another leads", true, func(l *checker) {
			l.recordSent("a", sent(1))
			l.Stored("b", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x")})
		}},
		{"a leader of a term that another made entries of", true, func(l *checker) {
			l.Stored("b", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x")})
			l.recordSent("a", sent(1))
		}},
		{"sent after another entry", true, func(l *checker) {
			l.Stored("a", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x"), entry(2, 2, "y")})
			l.recordSent("a", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 1, PrevLogTerm: 2, Entries: []*raft.Log{entry(2, 2, "y")}})
		}},
		{"equal logs", false, func(l *checker) {
			l.Stored("a", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x"), entry(2, 1, "y")})
			l.Stored("b", simdisk.Extent{}, []*raft.Log{entry(2, 1, "y")})
		}},
		{"two entries at one place", true, func(l *checker) {
			l.Stored("a", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x")})
			l.Stored("b", simdisk.Extent{}, []*raft.Log{entry(1, 1, "y")})
		}},
		{"another entry before", true, func(l *checker) {
			l.Stored("a", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x"), entry(2, 2, "y")})
			l.Stored("a", simdisk.Extent{First: 1, Entries: entryRange(1, 1, 2)}, []*raft.Log{entry(2, 2, "y")})
		}},
		{"two authors of a term", true, func(l *checker) {
			l.Stored("a", simdisk.Extent{}, []*raft.Log{entry(1, 1, "x")})
			l.Stored("b", simdisk.Extent{}, []*raft.Log{entry(2, 1, "y")})
		}},
		{"applied alike", false, func(l *checker) { l.recordApplied("a", 1, 1); l.recordApplied("b", 1, 1) }},
		{"applied apart", true, func(l *checker) { l.recordApplied("a", 1, 1); l.recordApplied("b", 1, 2) }},
		{"equal digests", false, func(l *checker) {
			l.recordDigest("a", 1, "x")
			l.recordDigest("b", 1, "x")
			l.recordDigest("b", 2, "y")
		}},
		{"digests apart", true, func(l *checker) { l.recordDigest("a", 1, "x"); l.recordDigest("b", 1, "y") }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			broken := false
			tt.do(newChecker(func(string, ...any) { broken = true }))
			if broken != tt.broken {
				t.Errorf("a violation was noted: %v", broken)
			}
		})
	}
}

// A follower may acknowledge an entry only if it is synced in its log or covered by a snapshot.
func TestAcknowledgedEntriesMustBeSynced(t *testing.T) {
	for name, tt := range map[string]struct {
		store  func(d *Disk) error
		broken bool
	}{
		"synced": {func(d *Disk) error { return d.Log().StoreLogs(entryRange(1, 2, 1)) }, false},
		"synced, truncated": {func(d *Disk) error {
			return errors.Join(d.Log().StoreLogs(entryRange(1, 2, 1)), d.Log().DeleteRange(2, 2))
		}, false},
		"written":      {func(d *Disk) error { return storeUnsynced(d, entryRange(1, 2, 1)) }, true},
		"another term": {func(d *Disk) error { return d.Log().StoreLogs(entryRange(1, 2, 2)) }, true},
		"in a snapshot": {func(d *Disk) error {
			sink, _ := d.Snapshots().Create(1, 2, 1, raft.Configuration{}, 1, nil)
			return sink.Close()
		}, false},
		"behind a snapshot": {func(d *Disk) error {
			sink, _ := d.Snapshots().Create(1, 1, 1, raft.Configuration{}, 1, nil)
			return sink.Close()
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			d, broken := testDisk(1), false
			checkerOf(d).violation = func(string, ...any) { broken = true }
			testenv.Must(t, tt.store(d))
			e := &endpoint{disk: d, checker: checkerOf(d)}
			e.checkResponse(&raft.AppendEntriesRequest{Entries: entryRange(2, 2, 1)}, &raft.AppendEntriesResponse{})
			if broken {
				t.Error("a refusal is no answer for an entry")
			}
			e.checkResponse(&raft.AppendEntriesRequest{PrevLogEntry: 2, PrevLogTerm: 1}, &raft.AppendEntriesResponse{Success: true})
			if broken != tt.broken {
				t.Errorf("a violation was noted: %v", broken)
			}
		})
	}
}

// A long run keeps its first violation, and both its memory and its failure output stay bounded.
func TestTraceIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrace()
		for i := range 3 * eventsMax {
			tr.add("event %d", i)
			time.Sleep(10 * time.Millisecond)
			if i == 2*eventsMax {
				tr.violation("first")
			}
		}
		why := tr.failure()
		if lines := strings.Count(why, "\n"); lines > linesMax+5 || len(tr.events) > eventsMax {
			t.Errorf("%d lines, %d events", lines, len(tr.events))
		}
		if tr.violations[0].text != "VIOLATION first" {
			t.Errorf("the first violation is %q", tr.violations[0].text)
		}
	})
}
