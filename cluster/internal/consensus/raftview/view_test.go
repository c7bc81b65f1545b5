package raftview

import "testing"

type stats struct {
	Raft
	values map[string]string
}

func (s stats) Stats() map[string]string { return s.values }

// After a snapshot was installed, the log may end before it.
func TestLastEntryIncludesTheSnapshot(t *testing.T) {
	for logEnd, want := range map[string][2]uint64{"4": {7, 3}, "7": {7, 2}, "9": {9, 2}} {
		v := View{Raft: stats{values: map[string]string{
			"last_log_index": logEnd, "last_log_term": "2", "last_snapshot_index": "7", "last_snapshot_term": "3",
		}}}
		if index, term := v.LastEntry(); [2]uint64{index, term} != want {
			t.Errorf("the log ends at %s: entry %d of term %d, want %v", logEnd, index, term, want)
		}
	}
}
