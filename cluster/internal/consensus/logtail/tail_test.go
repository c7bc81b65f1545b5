package logtail

import (
	"errors"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// newRunning returns a log over an in-memory store, with its writer running.
func newRunning(t *testing.T, isLeader func() bool) *Log {
	l := New(raft.NewInmemStore(), Hooks{IsLeader: isLeader, OnAppend: func() {}})
	var wg sync.WaitGroup
	wg.Go(l.Run)
	t.Cleanup(func() { l.Stop(); wg.Wait() })
	return l
}

// The log must read like a plain store through both kinds of append, gaps, and truncation at either end.
func TestTailIsTransparent(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	leader := false
	plain, cached := raft.NewInmemStore(), newRunning(t, func() bool { return leader })
	var first, last, term uint64 = 1, 0, 1
	do := func(f func(raft.LogStore) error) {
		t.Helper()
		testenv.Must(t, errors.Join(f(plain), f(cached)))
	}
	for range 2000 {
		switch n := rng.Uint64N(20); {
		case n == 0 && last > first: // a conflict
			from := last - rng.Uint64N(min(last-first, 50))
			do(func(s raft.LogStore) error { return s.DeleteRange(from, last) })
			last, term = from-1, term+1
		case n == 1 && last > first: // a snapshot
			to := first + rng.Uint64N(last-first)
			do(func(s raft.LogStore) error { return s.DeleteRange(first, to) })
			first = to + 1
		default:
			leader = n >= 10
			if n == 2 { // a follower has installed a snapshot
				last += 5
			}
			var logs []*raft.Log
			for range 1 + rng.Uint64N(30) {
				last++
				logs = append(logs, &raft.Log{Index: last, Term: term, Data: make([]byte, rng.IntN(100))})
			}
			do(func(s raft.LogStore) error { return s.StoreLogs(logs) })
		}
		for range 10 {
			index := 1 + rng.Uint64N(last+60)
			var a, b raft.Log
			errA, errB := plain.GetLog(index, &a), cached.GetLog(index, &b)
			if (errA == nil) != (errB == nil) || a.Term != b.Term || len(a.Data) != len(b.Data) {
				t.Fatalf("index %d of %d to %d: %v term %d, cached %v term %d", index, first, last, errA, a.Term, errB, b.Term)
			}
		}
		cached.mu.Lock()
		counted, actual := cached.tailBytes, dataBytes(cached.tail)
		cached.mu.Unlock()
		if counted != actual {
			t.Fatalf("counted %d bytes, there are %d", counted, actual)
		}
	}
}

func TestTailIsBounded(t *testing.T) {
	for _, data := range [][]byte{nil, make([]byte, tailBytesMax/4)} {
		for _, leader := range []bool{false, true} {
			l := newRunning(t, func() bool { return leader })
			for i := range uint64(tailEntriesMax + 20) {
				testenv.Must(t, errors.Join(l.StoreLog(&raft.Log{Index: i + 1, Data: data}), l.Flush()))
				if l.tailBytes > tailBytesMax || len(l.tail) > tailEntriesMax || l.cached(i+1) == nil {
					t.Fatalf("%d entries of %d bytes after entry %d", len(l.tail), l.tailBytes, i+1)
				}
			}
		}
	}
}
