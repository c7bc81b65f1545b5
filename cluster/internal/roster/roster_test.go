package roster

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/serverid"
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
