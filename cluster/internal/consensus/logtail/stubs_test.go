package logtail

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestStubsAreFilledWithinALimit(t *testing.T) {
	store, large := raft.NewInmemStore(), bytes.Repeat([]byte("x"), stubBytesMin)
	stored := []*raft.Log{
		{Index: 1, Term: 1, Data: []byte("small")},
		{Index: 2, Term: 1, Data: large, Extensions: []byte("sum")},
		{Index: 3, Term: 1, Type: raft.LogConfiguration, Data: large},
		{Index: 4, Term: 1, Data: large},
	}
	if err := store.StoreLogs(stored); err != nil {
		t.Fatal(err)
	}
	l := New(store, Hooks{})
	var read []*raft.Log
	for _, e := range stored {
		read = append(read, new(raft.Log))
		if err := l.Stubs().GetLog(e.Index, read[e.Index-1]); err != nil {
			t.Fatal(err)
		}
	}
	for bytesMax, want := range map[int]int{0: 1, 2 * stubBytesMin: 2, 3 * stubBytesMin: 3, 4 * stubBytesMin: 4} {
		got, err := l.Fill(read, bytesMax)
		if err != nil || len(got) != want {
			t.Fatalf("%d entries within %d bytes, want %d: %v", len(got), bytesMax, want, err)
		}
		for i, e := range got {
			if !bytes.Equal(e.Data, stored[i].Data) || !bytes.Equal(e.Extensions, stored[i].Extensions) {
				t.Errorf("entry %d has %d bytes", e.Index, len(e.Data))
			}
		}
	}
	if len(read[0].Data) == 0 || read[1].Data != nil || len(read[2].Data) == 0 || read[3].Data != nil {
		t.Error("Raft must hold all data but those of large commands")
	}
	// A deposed leader must not send its successor's entry under its own term.
	if err := store.StoreLog(&raft.Log{Index: 4, Term: 2, Data: large}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Fill(read[3:], 0); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a replaced entry: %v", err)
	}
}

// rottingStore cannot read the entry whose index is in unreadable.
type rottingStore struct {
	*raft.InmemStore
	unreadable atomic.Uint64
}

func (s *rottingStore) GetLog(index uint64, out *raft.Log) error {
	if index == s.unreadable.Load() {
		return io.ErrUnexpectedEOF
	}
	return s.InmemStore.GetLog(index, out)
}

// The log knows Raft's functions by their names, so this test runs a real Raft. That is a follower with three entries
// on its disk, which is told that the entries up to some index are committed.
func TestOnlyAnUnreadableEntryThatMustBeAppliedFailsTheNode(t *testing.T) {
	for name, c := range map[string]struct {
		unreadable, committed uint64
		applied               int
		failure               error
	}{
		"all entries can be read":             {0, 3, 3, nil},
		"Raft only compares the entry's term": {2, 2, 0, nil},
		"Raft must apply the entry":           {1, 3, 0, io.ErrUnexpectedEOF},
	} {
		synctest.Test(t, func(t *testing.T) {
			store, machine := &rottingStore{InmemStore: raft.NewInmemStore()}, new(raft.MockFSM)
			for index := range uint64(3) {
				testenv.Must(t, store.StoreLogs(entry(index+1, raft.LogCommand)))
			}
			var failure error
			l := New(store, Hooks{OnAsyncError: func(err error) { failure = err }})
			addr, follower := raft.NewInmemTransport("follower")
			_, leader := raft.NewInmemTransport("leader")
			leader.Connect(addr, follower)
			cfg := raft.DefaultConfig()
			cfg.LocalID, cfg.LogOutput = "follower", io.Discard
			r, err := raft.NewRaft(cfg, machine, l.Stubs(), store, raft.NewInmemSnapshotStore(), follower)
			testenv.Must(t, err)

			store.unreadable.Store(c.unreadable)
			var resp raft.AppendEntriesResponse
			err = leader.AppendEntries(cfg.LocalID, addr, &raft.AppendEntriesRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
				Term:      1, PrevLogEntry: c.committed, PrevLogTerm: 1, LeaderCommitIndex: c.committed,
			}, &resp)
			synctest.Wait()
			testenv.Must(t, r.Shutdown().Error())
			applied := len(machine.Logs())
			if failure != c.failure || applied != c.applied || resp.Success != (applied > 0) {
				t.Errorf("%s: %d entries are applied, the node fails with %v, and the answer is %+v, %v",
					name, applied, failure, resp, err)
			}
		})
	}
}
