package roster

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

var former, present = strings.Repeat("a", 32), strings.Repeat("b", 32)

// node is the new n1, with a log that it is given entry by entry.
type node struct {
	*Roster
	raft    parttest.Raft
	applied uint64
}

func newNode(id raft.ServerID) *node {
	n := new(node)
	n.Roster = New(Config{ID: id, Instance: present, Raft: n.raft.View(), Applied: func() uint64 { return n.applied }})
	n.SetJoining(true)
	n.Start()
	return n
}

func (n *node) configure(ids ...string) { n.raft.Servers = parttest.Voters(ids...) }

func (n *node) record(index uint64, instance string) {
	body, _ := json.Marshal(fsm.Member{ID: "n1", Instance: instance})
	kind := fsm.EntryMember
	if instance == "" {
		kind, body = fsm.EntryForget, []byte("n1")
	}
	n.Stored(&raft.Log{Index: index, Data: append(fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kind}), body...)})
}

func (n *node) want(t *testing.T, when, instance string, admitted bool) {
	t.Helper()
	if got := n.Instance("n1"); got != instance || n.Admitted() != admitted {
		t.Errorf("%s: instance %q, admitted %t", when, got, n.Admitted())
	}
}

func TestPlainIDBelongsToTheNewestRecord(t *testing.T) {
	n := newNode("n1")
	n.configure("n1")
	n.want(t, "before any record", "", false)
	n.record(5, former)
	n.want(t, "in the time of its former self", former, false)
	n.configure("n2")
	n.record(91, "")
	n.configure("n2", "n1")
	n.want(t, "added", "", false)
	n.record(93, present)
	n.want(t, "recorded", present, true)
	n.applied = 50
	n.Deleted(91, 93)
	n.want(t, "after a leader has cut the log", former, false)
	n.Deleted(1, 50)
	n.want(t, "after a compaction", former, false)
	n.Restored(200, []fsm.Member{{ID: "n1", Instance: present}})
	n.want(t, "after a snapshot", present, true)
	n.configure("n2")
	n.want(t, "while its removal may be undone", "", true)
	if instance, member := n.Lookup("n1"); member || instance != present {
		t.Errorf("after its removal: instance %q, member %t", instance, member)
	}
}

func TestIDWithAnInstanceIsNoOtherServer(t *testing.T) {
	own := serverid.New("n1", present)
	n := newNode(own)
	n.configure(string(serverid.New("n1", former)))
	n.want(t, "in the time of its former self", former, false)
	if _, member := n.Lookup(own); member {
		t.Error("it passes for its former self")
	}
	n.configure("n1")
	n.record(9, present)
	n.want(t, "added under its name alone", present, false)
	n.configure(string(own))
	n.want(t, "added", present, true)
	n.configure("n2")
	n.want(t, "while its removal may be undone", "", true)
}

func TestConfiguredID(t *testing.T) {
	own, formerSelf := string(serverid.New("n1", present)), string(serverid.New("n1", former))
	plainRecord := fsm.Member{ID: "n1", Instance: present}
	record := fsm.Member{ID: "n1", Instance: present, ServerID: own}
	for name, c := range map[string]struct {
		configured string
		applied    fsm.Member
		want       string
	}{
		"added by its id":                        {own, record, own},
		"added by its name":                      {"n1", plainRecord, "n1"},
		"added by its id, but runs by its name":  {own, plainRecord, own},
		"its record is not applied":              {own, fsm.Member{}, ""},
		"the record is its former self's":        {"n1", fsm.Member{ID: "n1", Instance: former}, ""},
		"a snapshot's record comes first":        {"n2", record, ""},
		"a snapshot's plain record comes first":  {"n2", plainRecord, ""},
		"its record is plain, the server is not": {formerSelf, plainRecord, ""},
		"the server is its former self":          {formerSelf, record, ""},
		"the server is its former self, by name": {"n1", record, ""},
	} {
		n := newNode(raft.ServerID(own))
		n.configure(c.configured)
		if got := n.ConfiguredID(c.applied); string(got) != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func memberEntry(index uint64, kind fsm.EntryKind, instance string) *raft.Log {
	data := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kind})
	return &raft.Log{Index: index, Data: append(data, `{"id":"n1","instance":"`+instance+`"}`...)}
}

// The record of the former directory is in a snapshot at entry 5, and that of the present one is entry 10.
func TestWhichRecordCounts(t *testing.T) {
	deleted := func(applied, from, to uint64) func(*node) {
		return func(n *node) { n.applied = applied; n.Deleted(from, to) }
	}
	restored := func(index uint64) func(*node) {
		return func(n *node) { n.Restored(index, []fsm.Member{{ID: "n1", Instance: former}}) }
	}
	later, noCommand := memberEntry(11, fsm.EntryMember, former), memberEntry(11, fsm.EntryMember, former)
	noCommand.Type = raft.LogConfiguration
	for name, c := range map[string]struct {
		then func(*node)
		want string
	}{
		"it is replaced":               {deleted(9, 10, 10), former},
		"it is compacted":              {deleted(10, 1, 10), present},
		"later entries are replaced":   {deleted(9, 11, 12), present},
		"earlier ones are compacted":   {deleted(9, 1, 9), present},
		"a snapshot precedes it":       {restored(9), present},
		"a snapshot covers it":         {restored(10), former},
		"it is read within a snapshot": {func(n *node) { restored(10)(n); n.record(10, present) }, former},
		"it is read after a snapshot":  {func(n *node) { restored(10)(n); n.record(11, present) }, present},
		"another is read at the start": {func(n *node) { n.started.Store(false); n.Read(later) }, former},
		"another is read later":        {func(n *node) { n.Read(later) }, present},
		"a write looks like a record":  {func(n *node) { n.Stored(memberEntry(11, fsm.EntryCalls, former)) }, present},
		"an entry of Raft's does":      {func(n *node) { n.Stored(noCommand) }, present},
	} {
		n := newNode("n1")
		n.configure("n1")
		restored(5)(n)
		n.record(10, present)
		c.then(n)
		n.want(t, name, c.want, c.want == present)
	}
}

func TestWhoIsAdmittedWithoutARecord(t *testing.T) {
	own := serverid.New("n1", present)
	for _, c := range []struct {
		id, configured    raft.ServerID
		joining, admitted bool
	}{{own, own, true, true}, {own, "n2", true, false}, {"n1", "n1", false, true}, {"n1", "n2", false, false}} {
		n := newNode(c.id)
		n.SetJoining(c.joining)
		n.configure(string(c.configured))
		_, want := serverid.Split(c.id)
		if instance, member := n.Lookup(c.id); n.Admitted() != c.admitted || member != c.admitted || instance != want {
			t.Errorf("%+v: it may vote: %t; instance %q, member %t", c, n.Admitted(), instance, member)
		}
	}
}
