package simdisk

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type nobody struct{}

func (nobody) BeforeWrite()                       {}
func (nobody) Stored(string, Extent, []*raft.Log) {}
func (nobody) Synced(string, []*raft.Log)         {}
func (nobody) VotersAt(*raft.Log) []string        { return nil }

func testDisk(seed uint64) *Disk { return newDisk("n", "i", rand.New(rand.NewPCG(seed, 0)), nobody{}) }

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

// A crash keeps all synced writes and any prefix of the later ones.
func TestCrashKeepsWhatIsSynced(t *testing.T) {
	seen := map[uint64]bool{}
	for seed := range uint64(300) {
		d := testDisk(seed)
		err := errors.Join(d.Log().StoreLogs(entryRange(1, 3, 1)), storeUnsynced(d, entryRange(4, 5, 1)),
			storeUnsynced(d, entryRange(6, 8, 1)))
		testenv.Must(t, err)
		if last := lastOf(t, d); last != 8 {
			t.Fatalf("the process reads up to %d", last)
		}
		seen[lastOf(t, d.Fork())] = true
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
		err := errors.Join(storeUnsynced(d, entryRange(1, 6, 1)), d.Log().DeleteRange(5, 6),
			d.Log().StoreLogs(entryRange(5, 5, 2)))
		testenv.Must(t, err)
		f := d.Fork()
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
		lost = lost || lastOf(t, d.Fork()) < 3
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
			seen[lastOf(t, d.Fork())] = true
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
		seen[lastOf(t, d.Fork())] = true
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
	if got, err := d.Fork().Stable().GetUint64(term); err != nil || got != 2 {
		t.Errorf("after a crash the vote is of term %d, %v", got, err)
	}
}

func lastOf(t *testing.T, d *Disk) uint64 {
	t.Helper()
	last, err := d.Log().LastIndex()
	testenv.Must(t, err)
	return last
}
