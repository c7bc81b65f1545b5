package addrbook

import (
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
)

func addrIn(b *Book, id string) string { return b.State().Nodes[id].Addr }

func member(addr string) []fsm.Member { return []fsm.Member{{ID: "n2", RaftAddr: addr}} }

func TestReplayedLogIsIgnored(t *testing.T) {
	b := New()
	b.Load("n1", State{Index: 10, Nodes: map[string]Entry{"n2": {Addr: "announced", Stamp: 5, Logged: "second"}}})
	for _, step := range []struct {
		index  uint64
		logged string
		want   string
	}{
		{0, "", "announced"},
		{3, "first", "announced"},
		{7, "second", "announced"},
		{10, "second", "announced"},
		{11, "third", "third"},
		{12, "third", "third"},
	} {
		var members []fsm.Member
		if step.logged != "" {
			members = member(step.logged)
		}
		b.SyncWithLog("n1", members, step.index)
		if got := addrIn(b, "n2"); got != step.want {
			t.Errorf("at index %d: %q, want %q", step.index, got, step.want)
		}
	}
	b.SyncWithLog("n1", nil, 13)
	if got := addrIn(b, "n2"); got != "" {
		t.Errorf("a node that the log has forgotten is at %q", got)
	}
}

func TestMergeTakesNewerAddresses(t *testing.T) {
	for name, c := range map[string]struct {
		own, said           Entry
		ownIndex, saidIndex uint64
		taken               bool
	}{
		"later word":                {Entry{"a", 1, "a", ""}, Entry{"b", 2, "a", ""}, 9, 3, true},
		"earlier word":              {Entry{"a", 2, "a", ""}, Entry{"b", 1, "b", ""}, 3, 9, false},
		"further on in the log":     {Entry{"a", 1, "a", ""}, Entry{"b", 1, "b", ""}, 3, 9, true},
		"not as far in the log":     {Entry{"a", 1, "a", ""}, Entry{"b", 1, "b", ""}, 9, 3, false},
		"the same log, less recent": {Entry{"a", 1, "x", ""}, Entry{"b", 1, "x", ""}, 3, 9, false},
	} {
		b := New()
		b.Load("n1", State{Index: c.ownIndex, Nodes: map[string]Entry{"n2": c.own}})
		b.Merge("n1", State{Index: c.saidIndex, Nodes: map[string]Entry{"n1": {"self", 99, "self", ""}, "n2": c.said}})
		if got := addrIn(b, "n2") == "b"; got != c.taken {
			t.Errorf("%s: taken %v, want %v", name, got, c.taken)
		}
		if addrIn(b, "n1") != "" {
			t.Errorf("%s: others said where this node is", name)
		}
	}
}

// Gossip cannot grow a book without limit, and a full book still updates its entries.
func TestBookLimit(t *testing.T) {
	b := New()
	nodes := make(map[string]Entry)
	for i := range 2 * EntriesMax {
		nodes[fmt.Sprint("x", i)] = Entry{Addr: "a", Stamp: 1}
	}
	b.SetAnnounced("n2", "a", 1)
	b.Merge("n1", State{Nodes: nodes})
	if got := len(b.State().Nodes); got != EntriesMax {
		t.Errorf("%d entries", got)
	}
	b.SetAnnounced("n2", "b", 2)
	if addrIn(b, "n2") != "b" {
		t.Error("a full book takes no new address of a node that is in it")
	}
}

// Each process of a node gets a greater stamp than the previous one, even if the clock goes back.
func TestBookStamp(t *testing.T) {
	b := New()
	first := b.SetSelf("n1", "a", 1000)
	again := New()
	again.Load("n1", b.State())
	if second := again.SetSelf("n1", "b", 10); second <= first {
		t.Errorf("stamps %d, %d", first, second)
	}
	if addrIn(again, "n1") != "b" || again.WasMember() {
		t.Errorf("%+v", again.State())
	}
}
