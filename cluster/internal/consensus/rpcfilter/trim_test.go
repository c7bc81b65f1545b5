package rpcfilter

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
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
