package recovery

import (
	"errors"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestJudge(t *testing.T) {
	gone, leadsIn := errUnrecoverable{errors.New("gone")}, func(zone string) error { return errLeads{errors.New("leads"), zone} }
	for i, c := range []struct {
		first, second                  error
		fails, unrecoverable, isIntact bool
	}{
		{second: gone, unrecoverable: true},
		{second: leadsIn("c"), isIntact: true},
		{second: leadsIn("a"), fails: true},
		{second: leadsIn(""), fails: true},
		{second: errors.New("the archive cannot be read"), fails: true},
		{first: gone, second: gone, fails: true},
	} {
		plans := []*Plan{{Members: []Member{{Zone: "a", Voter: true}}}, {}}
		err := judge(plans, []error{c.first, c.second})
		if p := plans[1]; (err != nil) != c.fails || (p.Unrecoverable != "") != c.unrecoverable || p.Intact != c.isIntact {
			t.Errorf("case %d: %v, %+v", i, err, p)
		}
	}
}

func TestEveryMemberMustListItsShards(t *testing.T) {
	c := &census{logEnds: map[string]*slots.LogEnd{"heard:1": nil}}
	members := []Member{{ID: "b1", RespAddr: "heard:1", Log: new(cluster.LogEnd)}, {ID: "b2", RespAddr: "silent:1"}}
	testenv.Must(t, c.checkHeard(members))
	members[1].Log = new(cluster.LogEnd)
	if c.checkHeard(members) == nil {
		t.Error("b2 runs, and was passed over")
	}
}

func TestLostSlots(t *testing.T) {
	moved := slots.Range(0, 99)
	c := &census{cluster: "s", infos: map[string]*slots.ShardInfo{
		"s": {Shard: "s", Owned: slots.All().Minus(moved), Epoch: 1}, "t": {Shard: "t", Owned: moved, Epoch: 2},
	}}
	state := func(owned slots.Set, released ...slots.Release) *slots.State {
		return &slots.State{Report: slots.Report{Claims: slots.Claims{Owned: owned}, Releases: released}}
	}
	rest := c.infos["s"].Owned
	for name, x := range map[string]struct {
		source, target *slots.State
		want           SlotLoss
	}{
		"both have seen the move":   {state(rest), state(moved), SlotLoss{}},
		"the source has deleted":    {state(rest), state(slots.Set{}), SlotLoss{Empty: moved}},
		"the target never joined":   {state(rest), nil, SlotLoss{Empty: moved}},
		"the source keeps its copy": {state(rest, slots.Release{Move: slots.Move{Slots: moved}}), nil, SlotLoss{MovedBack: moved}},
		"neither has been a shard":  {nil, nil, SlotLoss{MovedBack: moved}},
	} {
		plans := []*Plan{
			{Shard: "s", census: c, slotsAtEnd: &slots.LogEnd{State: x.source}},
			{Shard: "t", census: c, slotsAtEnd: &slots.LogEnd{State: x.target}},
		}
		got := LostSlots(plans)
		if err := (Options{}).CheckLosses(plans...); (err == nil) != (x.want == SlotLoss{}) {
			t.Errorf("%s: without a flag: %v", name, err)
		}
		testenv.Must(t, Options{LoseSlots: true}.CheckLosses(plans...))
		if got != x.want {
			t.Errorf("%s: empty %q, moved back %q", name, got.Empty, got.MovedBack)
		}
	}
}

func TestWritesBehindAGapNeedAFlag(t *testing.T) {
	p := &Plan{Archive: new(ArchiveTail)}
	testenv.Must(t, Options{}.CheckLosses(p))
	p.Archive.Beyond = &archive.Point{Index: 9}
	testenv.Contains(t, fmt.Sprint(Options{LoseSlots: true}.CheckLosses(p)), "--lose-writes-behind-gap")
	testenv.Must(t, Options{LoseWritesBehindGap: true}.CheckLosses(p))
}

func TestReplaySlotsReadsWhatTheLogHas(t *testing.T) {
	entry, err := fsm.AppendSlots(fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntrySlots}), slots.Step{Op: slots.OpFound})
	testenv.Must(t, err)
	if s := clusterclient.ReplaySlots(nil, "s", entry); s == nil || s.Owned != slots.All() {
		t.Errorf("%+v", s)
	}
	if s := clusterclient.ReplaySlots(nil, "s", entry[:len(entry)-1]); s != nil {
		t.Errorf("an entry that is cut short gives %+v", s)
	}
}
