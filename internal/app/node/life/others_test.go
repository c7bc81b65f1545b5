package life

import (
	"errors"
	"reflect"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

type (
	status = cluster.ClusterStatus
	member = cluster.MemberStatus
)

// asker is n1, which has ten entries, and shuns the address "former".
var asker = Self{
	NodeID: "n1", Instance: "i1", ClusterID: "ours", Process: "p1", StartedMillis: 1, CommitIndex: 10, LastIndex: 10,
	Sole: true, Abandoned: func(id string) bool { return id == "abandoned" }, Memory: Memory{Shunned: []Digest{DigestOf("former")}},
}

func voter(id, state string) member {
	return member{ID: id, State: state, Voter: true, RespAddr: "at " + id, AppliedIndex: 10}
}

func changed(m member, change func(*member)) member {
	change(&m)
	return m
}

// view returns the status of the first of the members.
func view(clusterID string, members ...member) *status {
	st := &status{NodeID: members[0].ID, ClusterID: clusterID, Members: members, Level: uint32(release.LevelZones)}
	for _, m := range members {
		if m.State == "leader" {
			st.LeaderID = m.ID
		}
	}
	return st
}

// hear gives the answers the addresses a, b, c and so on.
func hear(self Self, statuses ...*status) Others {
	var answers []Answer
	for i, st := range statuses {
		answers = append(answers, Answer{Addr: string(rune('a' + i)), Status: st})
	}
	return Hear(self, answers)
}

func TestHearSilence(t *testing.T) {
	got := Hear(asker, []Answer{
		{Addr: "a", Err: errors.New("refused"), Stopped: true}, {Addr: "b", Err: errors.New("WRONGPASS"), Denied: true},
		{Addr: "c", Err: errors.New("NOAUTH"), Denied: true}, {Addr: "d", Status: &status{NodeID: "n1", Process: "p1", Discovered: us}},
	})
	want := Others{
		Asked: true, Silent: []string{"a", "b", "c"}, Strangers: []string{"a", "b", "c"}, Failure: "WRONGPASS", DeniedBy: "b", MayRun: "b", Answers: 1, Nodes: 1,
		Founders: us[:1], Agreed: 1,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestHearEmptyNodes(t *testing.T) {
	empty := func(id, calledBy string, found ...string) *status {
		return &status{NodeID: id, CalledBy: calledBy, Discovered: found}
	}
	for name, c := range map[string]struct {
		given []*status
		want  Others
	}{
		"it only joins":          {[]*status{empty("n2", "")}, Others{}},
		"it waits for nobody":    {[]*status{empty("n2", "", "n2")}, Others{Independent: true}},
		"a twin waits for none":  {[]*status{empty("n1", "", "n1")}, Others{Independent: true}},
		"it leaves it to n1":     {[]*status{empty("n2", "", "n1", "n2")}, Others{Agreed: 1}},
		"it leaves it to n0":     {[]*status{empty("n2", "", "n0", "n2"), empty("n3", "")}, Others{Independent: true}},
		"two of three agree":     {[]*status{empty("n3", "", us...), empty("n2", "")}, Others{Agreed: 1}},
		"our cluster has called": {[]*status{empty("n2", "node n1 of cluster ours")}, Others{CalledByOwn: true}},
		"an abandoned one has":   {[]*status{empty("n2", "node n9 of cluster abandoned")}, Others{}},
		"another one has": {
			[]*status{empty("n2", "cluster x"), empty("n3", "cluster y")}, Others{Called: "n2", CalledBy: "cluster x"},
		},
	} {
		o := hear(asker, c.given...)
		got := Others{Agreed: o.Agreed - 1, Called: o.Called, CalledBy: o.CalledBy, CalledByOwn: o.CalledByOwn, Independent: o.Independent}
		if !reflect.DeepEqual(got, c.want) || o.Cluster != "" {
			t.Errorf("%s: %+v", name, o)
		}
	}
	var answers []Answer
	for _, level := range []uint32{17, 16, 0, 18} {
		answers = append(answers, Answer{Status: empty("n2", "cluster x"), Level: level})
	}
	if o := Hear(Self{NodeID: "n1", Process: "p1"}, answers); o.LevelMax != 16 || o.Called != "n2" || o.Nodes != 2 {
		t.Errorf("%+v", o)
	}
}

func TestHearOwnCluster(t *testing.T) {
	n1, n2, lost := voter("n1", "follower"), voter("n2", "follower"), voter("n1", cluster.StateUnreachable)
	leading, twinLeads := voter("n2", "leader"), voter("n1", "leader")
	started := func(m member, at int64) member { return changed(m, func(m *member) { m.StartedMillis = at }) }
	atFormer := func(m member) member { return changed(m, func(m *member) { m.RaftAddr = "former" }) }
	ahead := changed(n2, func(m *member) { m.AppliedIndex++ })
	with := func(st *status, change func(*status)) *status {
		change(st)
		return st
	}
	for name, c := range map[string]struct {
		given *status
		want  Others
	}{
		"a twin leads":           {view("ours", twinLeads), Others{OwnLed: true, Twin: "a"}},
		"a twin is starting":     {view("ours", n1), Others{Rival: "a"}},
		"a twin has given way":   {with(view("ours", n1), func(st *status) { st.Life = string(Clone) }), Others{Blocked: "a"}},
		"a member knows a twin":  {view("ours", leading, started(n1, 2)), Others{OwnLed: true, Grown: true, Twin: "at n1"}},
		"that has no leader":     {view("ours", ahead, started(n1, 2)), Others{Grown: true}},
		"a member knows the ask": {view("ours", n2, started(twinLeads, 1)), Others{OwnLed: true, Grown: true}},
		"or no start of it":      {view("ours", n2, twinLeads), Others{OwnLed: true, Grown: true}},
		"another directory of its name leads": {
			view("ours", changed(twinLeads, func(m *member) { m.Instance = "i2" })), Others{OwnLed: true},
		},
		"a twin has been removed": {
			with(view("ours", leading), func(st *status) { st.NodeID = "n1" }), Others{OwnLed: true, Grown: true, OutgrownAt: "a"},
		},
		"another member leads":      {view("ours", leading, started(lost, 2)), Others{OwnLed: true, Grown: true, OutgrownAt: "a"}},
		"a member has applied more": {view("ours", ahead, lost), Others{Grown: true, OutgrownAt: "a"}},
		"it has committed more": {
			with(view("ours", n2, lost), func(st *status) { st.CommittedAtStart = 11 }), Others{Grown: true, OutgrownAt: "a"},
		},
		"it has missed its removal": {with(view("ours", n2, lost), func(st *status) { st.CommittedAtStart = 10 }), Others{Grown: true}},
		"it only believes another to be ahead": {
			view("ours", voter("n3", "follower"), ahead, lost), Others{Grown: true},
		},
		"a standby is ahead":          {view("ours", changed(ahead, func(m *member) { m.Voter = false }), lost), Others{}},
		"a former address is reached": {view("ours", atFormer(n2), lost), Others{Grown: true, ReachesShunned: true}},
		"it is only listed": {
			view("ours", n2, atFormer(voter("n3", cluster.StateUnreachable)), atFormer(n1)), Others{Grown: true},
		},
		"a clone that is loading announces it": {
			with(view("ours", atFormer(n2)), func(st *status) { st.Shunned = []uint32{uint32(DigestOf("former"))} }), Others{Grown: true},
		},
		"a clone announces it": {with(view("ours", atFormer(n2)), func(st *status) { st.Life = string(Shunning) }), Others{Grown: true}},
	} {
		o := hear(asker, c.given)
		got := Others{
			OwnLed: o.OwnLed, Grown: o.Grown, Twin: o.Twin, Rival: o.Rival, Blocked: o.Blocked, OutgrownAt: o.OutgrownAt,
			ReachesShunned: o.ReachesShunned,
		}
		if !reflect.DeepEqual(got, c.want) || o.Cluster != "a" || o.Foreign != "" || !o.Independent {
			t.Errorf("%s: %+v", name, o)
		}
	}
	wentOn, shared := view("ours", leading, atFormer(n2)), asker
	shared.Sole = false
	if o := hear(shared, wentOn); o.OutgrownAt != "" {
		t.Errorf("one of several voters is outgrown: %+v", o)
	}
	o := hear(asker, wentOn, wentOn, view("ours", twinLeads), view("ours", twinLeads), view("ours", n1), view("ours", n1))
	if o.OutgrownAt != "a" || o.Twin != "c" || o.Rival != "e" || !o.OwnLed || !o.Grown || !o.ReachesShunned {
		t.Errorf("a later answer has undone an earlier one: %+v", o)
	}
	clone := with(view("ours", n1), func(st *status) { st.Life = string(Clone) })
	if o := hear(asker, clone, clone); o.Blocked != "a" {
		t.Errorf("of two clones, the node names the one at %q", o.Blocked)
	}
}

func TestHearTakesNotItselfForATwin(t *testing.T) {
	own := view("ours", voter("n1", "leader"))
	own.Process = asker.Process
	if o := hear(asker, own); o.Twin != "" || o.Cluster != "" {
		t.Errorf("%+v", o)
	}
}

func TestHearALaterGeneration(t *testing.T) {
	const first, second = "ours.2.5000", "ours.3.6000"
	n2 := voter("n2", "follower")
	if o := hear(asker, view("theirs", n2), view(first, n2), view(second, n2)); o.Successor != first || o.Cluster != "a" {
		t.Errorf("%+v", o)
	}
	if o := hear(asker, view(first, voter("n2", "leader"))); !o.Leader.Related || o.Foreign != "a" {
		t.Errorf("%+v", o)
	}
}

func TestHearChoosesTheBestViewOfALeader(t *testing.T) {
	leading, lost := voter("n2", "leader"), voter("n1", cluster.StateUnreachable)
	leaderless, foreign := view("", voter("n4", "follower")), view("theirs", leading, lost)
	hearsay, own := view("ours", voter("n3", "follower"), leading, lost), view("ours", leading)
	for want, given := range map[string][]*status{
		"b": {leaderless, foreign, foreign},
		"c": {leaderless, foreign, hearsay, foreign},
		"d": {leaderless, foreign, hearsay, own, hearsay},
		"e": {leaderless, foreign, hearsay, own, view("ours", leading, lost)},
	} {
		if o := hear(asker, given...); o.Leader.Addr != want || o.Cluster != "b" || o.Foreign != "b" || o.Leader.Related == (want == "b") {
			t.Errorf("want the view of %s: %+v", want, o)
		}
	}
	if o := hear(Self{NodeID: "n1", Process: "p1"}, foreign); !o.Leader.Related || o.Foreign != "" {
		t.Errorf("a node without a cluster hears %+v", o)
	}
}

func TestHearHowALeaderListsTheNode(t *testing.T) {
	lost := voter("n1", cluster.StateUnreachable)
	standby := changed(lost, func(m *member) { m.Standby, m.Voter = true, false })
	for _, c := range []struct {
		listed member
		level  fsm.Level
		want   Listing
	}{
		{voter("n3", "follower"), release.LevelZones, Unlisted},
		{voter("n1", "follower"), release.LevelZones, Runs},
		{lost, release.LevelZones, Lost},
		{standby, release.LevelZones, LostStandby},
		{standby, release.LevelZones - 1, Lost},
		{changed(standby, func(m *member) { m.Voter = true }), release.LevelZones, Lost},
		{changed(standby, func(m *member) { m.Standby = false }), release.LevelZones, Lost},
	} {
		st := view("ours", voter("n2", "leader"), c.listed)
		st.Level = uint32(c.level)
		if l := hear(asker, st).Leader; l.Listing != c.want || l.Behind || l.Members != 2 || l.LeaderAddr != "at n2" {
			t.Errorf("%+v at level %d gives %+v", c.listed, c.level, l)
		}
	}
	if !hear(asker, view("ours", changed(voter("n2", "leader"), func(m *member) { m.AppliedIndex-- }))).Leader.Behind {
		t.Error("a leader that lacks a committed entry is not behind")
	}
}

func TestHearWhichNamesLeadOnlyToMembers(t *testing.T) {
	self := view("ours", voter("n1", "leader"))
	self.Process = asker.Process
	o := Hear(asker, []Answer{
		{Addr: "a", Named: "own", Status: self}, {Addr: "b", Named: "standby", Status: view("ours", voter("n2", "follower"))},
		{Addr: "c", Named: "twin", Status: view("ours", voter("n1", "leader"))},
		{Addr: "d", Named: "all", Status: self}, {Addr: "e", Named: "all", Err: errors.New("refused")},
		{Addr: "f", Named: "foreign", Status: view("theirs", voter("n2", "leader"))},
	})
	if want := []Digest{DigestOf("own"), DigestOf("standby")}; !reflect.DeepEqual(o.MemberAddrs, want) {
		t.Errorf("the names are %v, want %v", o.MemberAddrs, want)
	}
	if o := hear(asker, self); o.MemberAddrs != nil {
		t.Errorf("an address that the settings do not name gives %v", o.MemberAddrs)
	}
	empty := []Answer{{Addr: "a", Named: "empty", Status: &status{NodeID: "n2"}}}
	if o := Hear(Self{NodeID: "n1", Process: "p1"}, empty); o.MemberAddrs != nil {
		t.Errorf("a node without a cluster takes an empty node for a member: %v", o.MemberAddrs)
	}
}

func TestHearTakesNoFormerMemberForAStranger(t *testing.T) {
	self, refused := asker, errors.New("refused")
	self.Memory.Known = []Digest{DigestOf("a"), DigestOf("member")}
	o := Hear(self, []Answer{
		{Addr: "a", Named: "all", Err: refused}, {Addr: "b", Named: "member", Err: refused},
		{Addr: "c", Named: "all", Err: refused},
	})
	if !reflect.DeepEqual(o.Strangers, []string{"c"}) || len(o.Silent) != 3 {
		t.Errorf("%+v", o)
	}
}

// Anything may have a former address now, so neither its silence nor another cluster there may make the node wait.
func TestHearOnlyTheOwnClusterAtAFormerAddress(t *testing.T) {
	failure, twin := errors.New("no answer"), view("ours", voter("n1", "leader"))
	own := view("ours", voter("n1", "leader"))
	own.Process = asker.Process
	for name, c := range map[string]struct {
		given Answer
		want  Others
	}{
		"a twin leads":                  {Answer{Status: twin}, Others{OwnLed: true, Twin: "a"}},
		"the node itself answers":       {Answer{Status: own, OfOwnCluster: true}, Others{}},
		"another cluster answers":       {Answer{Status: view("theirs", voter("n1", "leader"))}, Others{}},
		"its cluster refuses the login": {Answer{Err: failure, Denied: true, OfOwnCluster: true}, Others{Rival: "a"}},
		"another server refuses it":     {Answer{Err: failure, Denied: true}, Others{MayRun: "a"}},
		"the machine is silent":         {Answer{Err: failure}, Others{MayRun: "a"}},
		"no node runs there":            {Answer{Err: failure, Stopped: true}, Others{}},
	} {
		first, second := c.given, c.given
		first.Addr, first.Former, second.Addr, second.Former = "a", true, "b", true
		c.want.Asked, c.want.Nodes, c.want.Founders, c.want.Agreed = true, 1, us[:1], 1
		if got := Hear(asker, []Answer{first, second}); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
