package logtail

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// watched is a follower's log that notes what its node is told, over a store that fails while err is set.
type watched struct {
	*raft.InmemStore
	log  *Log
	err  error
	told []string
}

func newWatched() *watched {
	w := &watched{InmemStore: raft.NewInmemStore()}
	w.log = New(w, Hooks{
		IsLeader: func() bool { return false }, Observer: w,
		OnSynced: func(uint64, time.Duration) { w.note("synced") },
		OnAppend: func() { w.note("append") }, OnError: func() { w.note("error") },
	})
	return w
}

func (w *watched) note(event string)   { w.told = append(w.told, event) }
func (w *watched) Stored(*raft.Log)    { w.note("stored") }
func (w *watched) Read(*raft.Log)      { w.note("read") }
func (w *watched) Deleted(_, _ uint64) { w.note("deleted") }

func (w *watched) StoreLogs(logs []*raft.Log) error {
	return cmp.Or(w.err, w.InmemStore.StoreLogs(logs))
}

func (w *watched) DeleteRange(from, to uint64) error {
	return cmp.Or(w.err, w.InmemStore.DeleteRange(from, to))
}

func TestNodeIsToldOfEachChangeAndFailure(t *testing.T) {
	w, broken := newWatched(), errors.New("input/output error")
	expect := func(what string, got, want error, told ...string) {
		t.Helper()
		if !errors.Is(got, want) || !slices.Equal(w.told, told) {
			t.Errorf("%s returns %v, and the node is told %q; want %v and %q", what, got, w.told, want, told)
		}
		w.told = nil
	}
	for index := range uint64(3) {
		expect("an append", w.log.StoreLogs(entry(index+1, raft.LogCommand)), nil, "synced", "stored", "append")
	}
	expect("a read from memory", w.log.GetLog(1, new(raft.Log)), nil)
	expect("a deletion", w.log.DeleteRange(1, 1), nil, "deleted")
	expect("a read from the store", w.log.GetLog(2, new(raft.Log)), nil, "read")
	expect("a read of a deleted entry", w.log.GetLog(1, new(raft.Log)), raft.ErrLogNotFound)
	w.err = broken
	expect("a failed append", w.log.StoreLogs(entry(4, raft.LogCommand)), broken, "error")
	expect("a failed deletion", w.log.DeleteRange(2, 2), broken, "deleted", "error")
}

// A lease ends by the count of changes.
func TestConfigurationsAreTracked(t *testing.T) {
	w := newWatched()
	for i, kind := range []raft.LogType{raft.LogNoop, raft.LogConfiguration, raft.LogConfiguration, raft.LogCommand} {
		testenv.Must(t, w.log.StoreLogs(entry(uint64(i+1), kind)))
	}
	if index, changes := w.log.ConfigurationIndex(), w.log.ConfigurationChanges(); index != 3 || changes != 2 {
		t.Errorf("%d changes of the voters, the last at entry %d", changes, index)
	}
	restarted := New(w, Hooks{})
	for _, index := range []uint64{4, 3, 2} {
		testenv.Must(t, restarted.GetLog(index, new(raft.Log)))
	}
	if index := restarted.ConfigurationIndex(); index != 3 {
		t.Errorf("after a restart the last change is at entry %d", index)
	}
}

// A deposed leader settles its writes by this term.
func TestLeaderTermIsThatOfTheNodesOwnEntries(t *testing.T) {
	leader := true
	l := newRunning(t, func() bool { return leader })
	testenv.Must(t, l.StoreLog(&raft.Log{Index: 1, Term: 4}))
	leader = false
	testenv.Must(t, l.StoreLog(&raft.Log{Index: 2, Term: 5}))
	if l.LeaderTerm() != 4 {
		t.Errorf("it has led in term 4, not %d", l.LeaderTerm())
	}
}

type monotonicStore struct {
	raft.LogStore
	is bool
}

func (s monotonicStore) IsMonotonic() bool { return s.is }

func TestLogIsMonotonicIfItsStoreIs(t *testing.T) {
	for store, want := range map[raft.LogStore]bool{
		raft.NewInmemStore(): false, monotonicStore{}: false, monotonicStore{is: true}: true,
	} {
		if New(store, Hooks{}).IsMonotonic() != want {
			t.Errorf("%+v: want %t", store, want)
		}
	}
}

func TestMeanEntryBytes(t *testing.T) {
	l := newWatched().log
	empty := l.MeanEntryBytes()
	testenv.Must(t, l.StoreLogs(entry(1, raft.LogCommand)))
	if got := l.MeanEntryBytes(); empty != 0 || got != 1+entryOverhead {
		t.Errorf("%d without entries, and %d with one", empty, got)
	}
}

func TestPendingEntriesAreNeverEvicted(t *testing.T) {
	l := New(raft.NewInmemStore(), Hooks{IsLeader: func() bool { return true }, OnAppend: func() {}})
	large := make([]byte, tailBytesMax+1)
	for index := uint64(1); index <= 2; index++ {
		testenv.Must(t, l.StoreLog(&raft.Log{Index: index, Data: large}))
		if l.cached(1) == nil {
			t.Fatal("an entry is neither in memory nor on disk")
		}
		if last, _ := l.LastIndex(); last != index {
			t.Errorf("the log ends at %d, want %d", last, index)
		}
	}
}

func TestStubOfACompactedEntryIsNotPassedOn(t *testing.T) {
	l := newWatched().log
	if _, err := l.Fill([]*raft.Log{{Index: 1}}, 0); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an entry goes out without its data: %v", err)
	}
	whole := []*raft.Log{{Index: 1, Type: raft.LogNoop}, {Index: 2, Data: []byte("a")}, {Index: 3, Data: []byte("b")}}
	if got, err := l.Fill(whole, 1); err != nil || !slices.Equal(got, whole[:2]) {
		t.Errorf("of entries that are no stubs, %d are passed on: %v", len(got), err)
	}
}

func TestFirstFailureEndsAWaitForRoom(t *testing.T) {
	withLagging(t, func(t *testing.T, p *lagging) {
		for index := uint64(3); index <= pendingEntriesMax; index++ {
			p.add(index)
		}
		waiting := p.begin("one more", func() error { return p.StoreLogs(entry(pendingEntriesMax+1, raft.LogCommand)) })
		p.Fail(io.ErrShortWrite)
		p.Fail(io.EOF)
		if err := <-waiting; err != io.ErrShortWrite || p.Flush() != err {
			t.Errorf("the wait ends with %v, and the log's error is %v", err, p.Flush())
		}
	})
}

func TestEntryBeforeAGapIsNotTakenForAnother(t *testing.T) {
	l := newWatched().log
	testenv.Must(t, errors.Join(l.StoreLogs(entry(1, raft.LogCommand)), l.StoreLogs(entry(5, raft.LogCommand))))
	if err := l.GetLog(2, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("an entry in the gap is read: %v", err)
	}
}

// The leader vouches for the entries that OnDurable names, so they must be on its disk by then.
func TestNodeIsToldOfEntriesOnceTheyAreDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowStore{raft.NewInmemStore(), make(chan error)}
		told := make(chan uint64, 2)
		l := New(store, Hooks{
			IsLeader: func() bool { return true }, OnAppend: func() {}, OnAsyncError: func(error) {},
			OnDurable: func(entries []*raft.Log) {
				for _, e := range entries {
					told <- e.Index
				}
			},
		})
		go l.Run()
		for i, result := range []error{nil, io.ErrShortWrite} { // The failure ends Run.
			testenv.Must(t, l.StoreLogs(entry(uint64(i+1), raft.LogCommand)))
			synctest.Wait()
			if len(told) != i {
				t.Errorf("the node is told of %d entries while entry %d is being written", len(told), i+1)
			}
			store.results <- result
			synctest.Wait()
		}
		if len(told) != 1 || <-told != 1 {
			t.Error("the node must be told of the entry that was written, and not of the one that has failed")
		}
	})
}
