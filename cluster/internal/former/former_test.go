package former

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/rollback"
	"github.com/redoubtdb/redoubt/fsm"
)

// logOf builds a log from words such as "2a:www.", which is term 2 of leader a: its start, three writes and a tick.
func logOf(text string) (entries []*raft.Log) {
	kinds := map[rune]fsm.EntryKind{'s': fsm.EntryTermStart, 'w': fsm.EntryCalls, '.': fsm.EntryTick}
	for _, word := range strings.Fields(text) {
		for _, kind := range "s" + word[3:] {
			index := uint64(len(entries) + 1)
			data := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kinds[kind], Seed: uint64(word[1])<<32 | index})
			entries = append(entries, &raft.Log{Index: index, Term: uint64(word[0] - '0'), Type: raft.LogCommand, Data: data})
		}
	}
	return entries
}

// outline returns the first and the last entry of each term.
func outline(entries []*raft.Log) (marks []rollback.Mark) {
	for i, e := range entries {
		if i == 0 || entries[i-1].Term != e.Term {
			marks = append(marks, rollback.MarkOf(e))
		} else if i == len(entries)-1 || entries[i+1].Term != e.Term {
			marks = append(marks, rollback.Mark{Position: rollback.MarkOf(e).Position})
		}
	}
	return marks
}

func TestCheckHeld(t *testing.T) {
	damage := errors.New("checksum")
	for name, tc := range map[string]struct {
		old, cluster string
		snapshot     bool // the old log is compacted
		damaged      bool
		edit         func(*Directory)
		want         string // a part of the reason to keep it
	}{
		"a prefix":                      {old: "2a:www", cluster: "2a:wwww 3b:w"},
		"a snapshot of a prefix":        {old: "2a:www", cluster: "2a:www 3b:w", snapshot: true},
		"no write at all":               {old: "2x:..", cluster: "2a:w"},
		"only bookkeeping after a fork": {old: "2a:w 3x:..", cluster: "2a:w 3b:www"},
		"an overwritten tail":           {old: "2a:www", cluster: "2a:w 3b:w"},
		"damaged within a known term":   {old: "2a:w", cluster: "2a:ww", damaged: true},

		"a higher index of another history": {old: "2a:w 3x:w", cluster: "2a:w 3b:wwwww", want: "term 3"},
		"a term that the cluster never had": {old: "2a:w 3x:w", cluster: "2a:w 4b:wwwww", want: "term 3"},
		"a snapshot beyond the term":        {old: "2a:www", cluster: "2a:w 3b:www", snapshot: true, want: "after entry 2"},
		"damaged in an unknown term":        {old: "2a:w", cluster: "2a:ww", damaged: true, edit: func(d *Directory) { d.Term = 3 }, want: "too damaged"},
		"a committed tail":                  {old: "2a:www", cluster: "2a:w 3b:www", edit: func(d *Directory) { d.Committed = 3 }, want: "after entry 2"},
		"a tail without a commit index":     {old: "2a:www", cluster: "2a:w 3b:www", edit: func(d *Directory) { d.Committed = 0 }, want: "after entry 2"},
		"the tail of an earlier generation": {old: "2a:www", cluster: "2a:w 3b:www", edit: func(d *Directory) { d.ClusterID = "old" }, want: "after entry 2"},
		"the tail of an unknown member":     {old: "2a:www", cluster: "2a:w 3b:www", edit: func(d *Directory) { d.Instance = "x" }, want: "after entry 2"},
		"the tail of a known fork":          {old: "2a:www", cluster: "2a:w 3b:www", edit: func(d *Directory) { d.Forked = true }, want: "after entry 2"},
	} {
		old := logOf(tc.old)
		last := old[len(old)-1]
		d := Directory{ClusterID: "c", Instance: "retired", Term: last.Term, Committed: 1}
		var saved []rollback.Mark
		if tc.snapshot {
			d.SnapshotIndex, d.SnapshotTerm, saved, old = last.Index, last.Term, outline(old), nil
		}
		d.LoadProgress = func(v any) error {
			encoded, _ := json.Marshal(map[string]any{"terms": saved})
			return json.Unmarshal(encoded, v)
		}
		d.Entries = func(each func(*raft.Log)) error {
			for _, e := range old {
				each(e)
			}
			if tc.damaged {
				return damage
			}
			return nil
		}
		if tc.edit != nil {
			tc.edit(&d)
		}
		err := CheckHeld(d, Cluster{
			ID: "c", Marks: outline(logOf(tc.cluster)), MarkAt: func(uint64) rollback.Mark { return rollback.Mark{} },
			Retired: func(instance string) bool { return instance == "retired" },
		})
		if (err == nil) != (tc.want == "") || !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
