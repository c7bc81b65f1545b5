package simtest

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func testDisk(seed uint64) *Disk {
	return newDisk("n", "i", rand.New(rand.NewPCG(seed, 0)), newChecker(func(string, ...any) {}))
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
	d.lazy = true
	defer func() { d.lazy = false }()
	return d.Log().StoreLogs(logs)
}

func lastOf(t *testing.T, d *Disk) uint64 {
	t.Helper()
	last, err := d.Log().LastIndex()
	testenv.Must(t, err)
	return last
}

// A crash keeps all synced writes and any prefix of the later ones.
func TestCrashKeepsWhatIsSynced(t *testing.T) {
	seen := map[uint64]bool{}
	for seed := range uint64(300) {
		d := testDisk(seed)
		err := errors.Join(d.Log().StoreLogs(entryRange(1, 3, 1)), storeUnsynced(d, entryRange(4, 5, 1)), storeUnsynced(d, entryRange(6, 8, 1)))
		testenv.Must(t, err)
		if last := lastOf(t, d); last != 8 {
			t.Fatalf("the process reads up to %d", last)
		}
		seen[lastOf(t, d.fork())] = true
	}
	for last := uint64(0); last <= 9; last++ {
		if want := last >= 3 && last <= 8; seen[last] != want {
			t.Errorf("a crash leaves the log up to %d: %v", last, seen[last])
		}
	}
}

// A sync covers all earlier writes, including truncations.
func TestSyncKeepsWhatWasWrittenBefore(t *testing.T) {
	for seed := range uint64(100) {
		d := testDisk(seed)
		err := errors.Join(storeUnsynced(d, entryRange(1, 6, 1)), d.Log().DeleteRange(5, 6), d.Log().StoreLogs(entryRange(5, 5, 2)))
		testenv.Must(t, err)
		f := d.fork()
		var l raft.Log
		if err := f.Log().GetLog(5, &l); err != nil || l.Term != 2 || lastOf(t, f) != 5 {
			t.Fatalf("seed %d: the log ends at %d, entry 5 is of term %d, %v", seed, lastOf(t, f), l.Term, err)
		}
	}
}

// A lazy disk can lose entries after StoreLogs has returned.
func TestLazyDisk(t *testing.T) {
	lost := false
	for seed := range uint64(20) {
		d := testDisk(seed)
		d.Lazy()
		testenv.Must(t, d.Log().StoreLogs(entryRange(1, 3, 1)))
		lost = lost || lastOf(t, d.fork()) < 3
	}
	if !lost {
		t.Error("no crash lost anything")
	}
}

// A write in progress may survive a crash fully, partly or not at all.
func TestCrashDuringWrite(t *testing.T) {
	seen := map[uint64]bool{}
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			d := testDisk(seed)
			testenv.Must(t, d.Log().StoreLogs(entryRange(1, 1, 1)))
			d.Hang()
			go func() { _ = d.Log().StoreLogs(entryRange(2, 3, 1)) }()
			synctest.Wait()
			seen[lastOf(t, d.fork())] = true
			synctest.Wait()
		})
	}
	if !seen[1] || !seen[2] || !seen[3] || len(seen) != 3 {
		t.Errorf("the log ended at %v", seen)
	}
}

// After a failure all writes fail, but their data may still appear after a crash.
func TestFailedWrite(t *testing.T) {
	seen := map[uint64]bool{}
	for seed := range uint64(50) {
		d := testDisk(seed)
		calls := 0
		d.onFailure = func(error) { calls++ }
		d.FailNextWrite()
		for range 2 {
			if err := d.Log().StoreLogs(entryRange(1, 1, 1)); !errors.Is(err, ErrDisk) {
				t.Fatal(err)
			}
		}
		if calls != 1 || lastOf(t, d) != 0 {
			t.Fatalf("told %d times; the log ends at %d", calls, lastOf(t, d))
		}
		seen[lastOf(t, d.fork())] = true
	}
	if !seen[0] || !seen[1] {
		t.Errorf("the log ended at %v", seen)
	}
}

// A crash never separates a vote's term from its candidate.
func TestVoteIsAtomic(t *testing.T) {
	d := testDisk(1)
	st := d.Stable()
	term, candidate := []byte(voteTerm), []byte(voteCandidate)
	testenv.Must(t, errors.Join(st.SetUint64(term, 2), st.Set(candidate, []byte("a")), st.SetUint64(term, 3)))
	if got, err := st.GetUint64(term); err != nil || got != 3 {
		t.Errorf("the process reads term %d, %v", got, err)
	}
	if got, err := d.fork().Stable().GetUint64(term); err != nil || got != 2 {
		t.Errorf("after a crash the vote is of term %d, %v", got, err)
	}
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
		{"sent before it is stored", false, func(l *checker) {
			l.recordSent("a", sent(1, entry(1, 1, "x")))
			l.recordStored("b", extent{}, []*raft.Log{entry(1, 1, "x")})
			l.recordStored("a", extent{}, []*raft.Log{entry(1, 1, "x")})
		}},
		{"stored before it is sent", false, func(l *checker) {
			l.recordStored("a", extent{}, []*raft.Log{entry(1, 1, "x")})
			l.recordSent("a", sent(1, entry(1, 1, "x")))
			l.recordStored("b", extent{}, []*raft.Log{entry(1, 1, "x")})
		}},
		{"a follower's own entry", true, func(l *checker) {
			l.recordSent("a", sent(1, entry(1, 1, "x")))
			l.recordStored("b", extent{}, []*raft.Log{entry(1, 1, "x"), entry(2, 1, "y")})
		}},
		{"an entry of a term that another leads", true, func(l *checker) {
			l.recordSent("a", sent(1))
			l.recordStored("b", extent{}, []*raft.Log{entry(1, 1, "x")})
		}},
		{"a leader of a term that another made entries of", true, func(l *checker) {
			l.recordStored("b", extent{}, []*raft.Log{entry(1, 1, "x")})
			l.recordSent("a", sent(1))
		}},
		{"sent after another entry", true, func(l *checker) {
			l.recordStored("a", extent{}, []*raft.Log{entry(1, 1, "x"), entry(2, 2, "y")})
			l.recordSent("a", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 1, PrevLogTerm: 2, Entries: []*raft.Log{entry(2, 2, "y")}})
		}},
		{"equal logs", false, func(l *checker) {
			l.recordStored("a", extent{}, []*raft.Log{entry(1, 1, "x"), entry(2, 1, "y")})
			l.recordStored("b", extent{}, []*raft.Log{entry(2, 1, "y")})
		}},
		{"two entries at one place", true, func(l *checker) {
			l.recordStored("a", extent{}, []*raft.Log{entry(1, 1, "x")})
			l.recordStored("b", extent{}, []*raft.Log{entry(1, 1, "y")})
		}},
		{"another entry before", true, func(l *checker) {
			l.recordStored("a", extent{}, []*raft.Log{entry(1, 1, "x"), entry(2, 2, "y")})
			l.recordStored("a", extent{first: 1, entries: entryRange(1, 1, 2)}, []*raft.Log{entry(2, 2, "y")})
		}},
		{"two authors of a term", true, func(l *checker) {
			l.recordStored("a", extent{}, []*raft.Log{entry(1, 1, "x")})
			l.recordStored("b", extent{}, []*raft.Log{entry(2, 1, "y")})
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
			d.checker.violation = func(string, ...any) { broken = true }
			testenv.Must(t, tt.store(d))
			e := &endpoint{disk: d, checker: d.checker}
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
