package archiver

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
)

// fullLog has every entry, as the log of a deposed leader does until Raft removes it.
type fullLog struct{ Host }

func (fullLog) AppliedEntry(index uint64) (*raft.Log, error) { return &raft.Log{Index: index}, nil }

func TestEntriesBelowASnapshotAreReadOnlyIfCommitted(t *testing.T) {
	const snapshot = 10
	for name, c := range map[string]struct {
		installed, gaps bool
		first           uint64
	}{
		"the node's own snapshot":        {first: 1},
		"the same, in a log with gaps":   {gaps: true, first: snapshot},
		"a leader's snapshot":            {installed: true, first: snapshot + 1},
		"a leader's, in a log with gaps": {installed: true, gaps: true, first: snapshot + 1},
	} {
		a := &Archiver{cfg: Config{Host: fullLog{}, LogHasGaps: c.gaps}}
		a.Restored(snapshot, c.installed)
		for index := uint64(1); index <= snapshot+1; index++ {
			if _, err := (source{a}).Entry(index); errors.Is(err, upload.ErrCompacted) != (index < c.first) {
				t.Errorf("%s: entry %d: %v", name, index, err)
			}
		}
	}
}
