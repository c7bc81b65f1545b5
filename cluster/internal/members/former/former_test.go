package former

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/members/rollback"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// logOf builds a log from words such as "2a:www.", which is term 2 of leader a: its start, three writes and a tick. A
// dash is an entry of Raft's own, and a question mark a tick that is cut short.
func logOf(text string) (entries []*raft.Log) {
	kinds := map[rune]fsm.EntryKind{'s': fsm.EntryTermStart, 'w': fsm.EntryCalls, '.': fsm.EntryTick, '?': fsm.EntryTick}
	for word := range strings.FieldsSeq(text) {
		for _, kind := range "s" + word[3:] {
			index := uint64(len(entries) + 1)
			data := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kinds[kind], Seed: uint64(word[1])<<32 | index})
			e := &raft.Log{Index: index, Term: uint64(word[0] - '0'), Type: raft.LogCommand, Data: data}
			switch kind {
			case '-':
				e.Type = raft.LogNoop
			case '?':
				e.Data = data[:len(data)-1]
			}
			entries = append(entries, e)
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

// progressOf returns a Directory.LoadProgress that has the marks.
func progressOf(saved []rollback.Mark) func(v any) error {
	return func(v any) error {
		encoded, _ := json.Marshal(map[string]any{"terms": saved})
		return json.Unmarshal(encoded, v)
	}
}

func committed(index uint64) func(*Directory) { return func(d *Directory) { d.Committed = index } }

// snapshotOf gives a directory a snapshot of a log, and leaves its own entries alone.
func snapshotOf(text string) func(*Directory) {
	return func(d *Directory) {
		entries := logOf(text)
		last := entries[len(entries)-1]
		d.SnapshotIndex = last.Index
		d.SnapshotTerm = last.Term
		d.LoadProgress = progressOf(outline(entries))
	}
}

func both(first, second func(*Directory)) func(*Directory) {
	return func(d *Directory) {
		first(d)
		second(d)
	}
}

func TestCheckHeld(t *testing.T) {
	damage := errors.New("checksum")
	for name, tc := range map[string]struct {
		old, cluster string
		snapshot     bool // the old log is compacted
		damaged      bool
		logged       bool // the cluster still has its log
		forgotten    int  // how many of the cluster's oldest marks are gone
		edit         func(*Directory)
		want         string // a part of the reason to keep it
	}{
		"a prefix":                      {old: "2a:www", cluster: "2a:wwww 3b:w"},
		"a snapshot of a prefix":        {old: "2a:www", cluster: "2a:www 3b:w", snapshot: true},
		"no write at all":               {old: "2x:..", cluster: "2a:w"},
		"only bookkeeping after a fork": {old: "2a:w 3x:.-.", cluster: "2a:w 3b:www"},
		"an overwritten tail":           {old: "2a:www", cluster: "2a:w 3b:w"},
		"damaged within a known term":   {old: "2a:w", cluster: "2a:ww", damaged: true},

		"the same log":                  {old: "2a:ww", cluster: "2a:ww", logged: true},
		"a snapshot of the same log":    {old: "2a:ww", cluster: "2a:ww", snapshot: true, logged: true},
		"the write is in the log":       {old: "2a:ww", cluster: "2a:www", logged: true, forgotten: 2},
		"a later entry in common":       {old: "2a:w 3b:.", cluster: "2a:w 3b:w", forgotten: 2},
		"committed to the term's end":   {old: "2a:www", cluster: "2a:w 3b:w", edit: committed(2)},
		"a committed prefix":            {old: "2a:ww", cluster: "2a:ww 3b:w", edit: func(d *Directory) { d.ClusterID = "old" }},
		"overwritten in the log":        {old: "2a:ww", cluster: "2a:w 3b:w", logged: true},
		"a stale log before a snapshot": {old: "1x:ww", cluster: "2a:www", edit: snapshotOf("2a:ww")},

		"one write beyond the term":         {old: "2a:w", cluster: "2a: 3b:w", edit: committed(2), want: "after entry 1"},
		"another write at the same place":   {old: "2a:w 2x:w", cluster: "2a:w 2b:ww", logged: true, want: "entry 4 differs"},
		"a snapshot of another history":     {old: "2x:ww", cluster: "2a:ww", snapshot: true, want: "term 2"},
		"one write after a snapshot":        {old: "2a:ww", cluster: "2a:w 3b:w", edit: both(snapshotOf("2a:w"), committed(3)), want: "after entry 2"},
		"a snapshot's end and no command":   {old: "2x:w", cluster: "2a:-", snapshot: true, logged: true, want: "term 2"},
		"damaged after a committed tail":    {old: "2a:w", cluster: "2a:w", damaged: true, edit: committed(3), want: "checksum"},
		"an entry that cannot be decoded":   {old: "2a:w 3x:?", cluster: "2a:w 3b:w", want: "term 3"},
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
		d := Directory{ClusterID: "c", Instance: "retired", Term: last.Term, Committed: 1, LoadProgress: progressOf(nil)}
		if tc.snapshot {
			snapshotOf(tc.old)(&d)
			old = nil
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
		entries := logOf(tc.cluster)
		markAt := func(index uint64) rollback.Mark {
			if !tc.logged || index == 0 || index > uint64(len(entries)) {
				return rollback.Mark{}
			}
			return rollback.MarkOf(entries[index-1])
		}
		err := CheckHeld(d, Cluster{
			ID: "c", Marks: outline(entries)[tc.forgotten:], MarkAt: markAt,
			Retired: func(instance string) bool { return instance == "retired" },
		})
		if (err == nil) != (tc.want == "") || !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("%s: the reason to keep the directory is %v, want %q", name, err, tc.want)
		}
	}
}

// Raft joins two histories in one log if both have used a term. Entries in common then say nothing of earlier ones.
func TestJoinedHistories(t *testing.T) {
	theirs := logOf("2a:w 3b:www 4b:ww")
	joined := func(own string) []*raft.Log {
		entries := logOf(own)
		return append(entries, theirs[len(entries):]...)
	}
	withWrite := joined("2a:w 3x:w")
	// This log goes on with the start of the cluster's next term, and has no write after its own.
	joinedLate := func(own string) []*raft.Log { return append(logOf(own), theirs[6]) }
	for name, tc := range map[string]struct {
		log, saved []*raft.Log // If saved is set, a snapshot has all of the log, and the marks of saved are left.
		forgotten  int         // how many of the cluster's oldest marks are gone
		forked     bool
		want       string // a part of the reason to keep it
	}{
		"a write before the joint":     {log: withWrite, want: "entry 3 is of another history"},
		"joined within the last term":  {log: withWrite[:5], want: "entry 3 is of another history"},
		"a snapshot over the joint":    {log: withWrite, saved: withWrite, want: "entry 3 is of another history"},
		"the term has begun too early": {log: joined("2a: 3x:ww"), want: "entry 2 is of another history"},
		"the cluster has forgotten it": {log: withWrite, forgotten: 4, forked: true, want: "stopped at a fork"},
		"the marks are lost":           {log: withWrite, saved: theirs[:2], forked: true, want: "stopped at a fork"},
		"the last write is foreign":    {log: joinedLate("2a:ww 3x:.."), want: "entry 3 is of another history"},
		"joined after the last write":  {log: joinedLate("2a:w 3x:..."), forked: true},
		"a fork after the last write":  {log: logOf("2a:w 3x:.."), forked: true},
		"a fork and no write at all":   {log: logOf("2x:.."), forgotten: 4, forked: true},
	} {
		last := tc.log[len(tc.log)-1]
		d := Directory{ClusterID: "c", Forked: tc.forked, Term: last.Term, Committed: last.Index}
		d.LoadProgress = progressOf(outline(tc.saved))
		if tc.saved != nil {
			d.SnapshotIndex, d.SnapshotTerm = last.Index, last.Term
		}
		d.Entries = func(each func(*raft.Log)) error {
			for _, e := range tc.log {
				each(e)
			}
			return nil
		}
		err := CheckHeld(d, Cluster{
			ID: "c", Marks: outline(theirs)[tc.forgotten:], Retired: func(string) bool { return true },
			MarkAt: func(index uint64) rollback.Mark {
				if index == 0 {
					return rollback.Mark{}
				}
				return rollback.MarkOf(theirs[index-1])
			},
		})
		if (err == nil) != (tc.want == "") || !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("%s: the reason to keep the directory is %v, want %q", name, err, tc.want)
		}
	}
}

// A node notes the leader's marks before it installs a snapshot, so its own last entry may follow later ones.
func TestEndOfTermIsItsHighestMark(t *testing.T) {
	marks := append(outline(logOf("2a:www")), outline(logOf("2a:w"))...)
	if end := endOfTerm(marks, 2); end != 4 {
		t.Errorf("it ends at %d", end)
	}
}

// Nodes log some changes of settings by themselves. No client was told of those, so they are no reason to keep data.
func TestOnlyAClientsChangeOfSettingsIsAWrite(t *testing.T) {
	for _, c := range []struct {
		ops  []keptsettings.Op
		want bool
	}{
		{[]keptsettings.Op{keptsettings.OpReport, keptsettings.OpAgree, keptsettings.OpEdit}, false},
		{[]keptsettings.Op{keptsettings.OpSet}, true},
		{[]keptsettings.Op{keptsettings.OpReport, keptsettings.OpSet}, true},
	} {
		data := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryCalls})
		for _, op := range c.ops {
			data = command.AppendCall(data, 0, keptsettings.Change{Op: op}.Call())
		}
		if got := MayWrite(&raft.Log{Type: raft.LogCommand, Data: data}); got != c.want {
			t.Errorf("an entry with %v counts as a write: %t", c.ops, got)
		}
	}
}
