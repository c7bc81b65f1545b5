package rpcfilter

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func appendAfter(prev, term, last, commit uint64) *raft.AppendEntriesRequest {
	req := &raft.AppendEntriesRequest{Term: 9, PrevLogEntry: prev, PrevLogTerm: term, LeaderCommitIndex: commit}
	for index := prev + 1; index <= last; index++ {
		req.Entries = append(req.Entries, &raft.Log{Index: index, Term: term})
	}
	return req
}

// The snapshot ends at entry 50, of term 3.
func TestMessageIsCheckedAgainstTheSnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		req     *raft.AppendEntriesRequest
		passes  bool
		covered int
	}{
		"empty, at its end":          {appendAfter(50, 3, 50, 0), true, 0},
		"from its end":               {appendAfter(50, 3, 52, 0), true, 0},
		"across its end":             {appendAfter(47, 3, 52, 0), true, 3},
		"inside":                     {appendAfter(40, 3, 49, 49), true, 9},
		"inside, and not committed":  {req: appendAfter(40, 3, 49, 48)},
		"inside, of a later term":    {req: appendAfter(40, 4, 49, 49)},
		"from another entry 50":      {req: appendAfter(50, 2, 52, 52)},
		"across another entry 50":    {req: appendAfter(47, 4, 52, 52)},
		"after a gap behind its end": {req: appendAfter(51, 3, 52, 52)},
	} {
		got := trimToSnapshot(c.req, 50, 3)
		if passed := got.PrevLogEntry == 0; passed != c.passes || !slices.Equal(got.Entries, c.req.Entries[c.covered:]) {
			t.Errorf("%s: Raft gets %d entries after %d", name, len(got.Entries), got.PrevLogEntry)
		}
	}
}

func TestSnapshotIsReadWhenRaftIsIdle(t *testing.T) {
	r := &parttest.Raft{Last: 60, Snapshot: 50, SnapshotTerm: 3}
	f := newFilter(r, host{})
	go f.handle(raft.RPC{Command: appendAfter(50, 3, 72, 0)})
	barrier := <-f.Consumer()
	r.Snapshot = 70 // Raft was installing another one.
	barrier.Respond(nil, nil)
	got := (<-f.Consumer()).Command.(*raft.AppendEntriesRequest)
	if got.Entries[0].Index != 71 {
		t.Errorf("Raft gets the entries from %d", got.Entries[0].Index)
	}
}

// A store that is not monotonic keeps the entries from before an installed snapshot. This log has 1 to 14, the snapshot
// ends at 50, and the entries 51 to 60 have followed it. The leader repeats a message whose response was lost.
func TestMessageMayBeginInAGapOfTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		req *raft.AppendEntriesRequest
		// prev is the entry that Raft is to check, or 0 for none. first is the first entry that Raft is to get.
		prev, first uint64
	}{
		"at the snapshot's end": {appendAfter(50, 3, 62, 60), 0, 51},
		"inside the gap":        {appendAfter(47, 3, 62, 60), 0, 51},
		"from another entry 50": {appendAfter(50, 2, 62, 60), 50, 51},
		"behind the gap":        {appendAfter(55, 3, 62, 60), 55, 56},
	} {
		f := newFilter(&parttest.Raft{Last: 60, Snapshot: 50, SnapshotTerm: 3}, host{})
		testenv.Must(t, f.cfg.Log.StoreLogs(appendAfter(0, 3, 14, 0).Entries))
		testenv.Must(t, f.cfg.Log.StoreLogs(appendAfter(50, 3, 60, 0).Entries))
		go f.handle(raft.RPC{Command: c.req})
		got := nextAppend(f)
		if got.PrevLogEntry != c.prev || got.Entries[0].Index != c.first {
			t.Errorf("%s: Raft gets the entries from %d, after %d", name, got.Entries[0].Index, got.PrevLogEntry)
		}
	}
}

// compactedLog still serves entries before its first index, as raft-wal does until their segment file is removed.
type compactedLog struct {
	raft.LogStore
	first uint64
}

func (l compactedLog) FirstIndex() (uint64, error) { return l.first, nil }

// Raft cannot rely on a deleted entry, because the store may stop serving it at any moment.
func TestDeletedEntryCountsAsAbsent(t *testing.T) {
	for first, want := range map[uint64]bool{0: true, 51: true, 50: false} {
		f := newFilter(&parttest.Raft{Last: 60, Snapshot: 50, SnapshotTerm: 3}, host{})
		testenv.Must(t, f.cfg.Log.StoreLogs(appendAfter(0, 3, 60, 0).Entries))
		f.cfg.Log = compactedLog{f.cfg.Log, first}
		if got := f.lacksPreviousEntry(appendAfter(50, 3, 62, 60)); got != want {
			t.Errorf("in a log that begins at %d, entry 50 is absent: %t", first, got)
		}
	}
}

// nextAppend plays Raft: it answers the filter's own empty messages, and returns the first message with entries.
func nextAppend(f *Filter) *raft.AppendEntriesRequest {
	for {
		rpc := <-f.Consumer()
		if req := rpc.Command.(*raft.AppendEntriesRequest); len(req.Entries) > 0 {
			return req
		}
		rpc.Respond(nil, nil)
	}
}
