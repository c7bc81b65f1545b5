package life

import (
	"strings"
	"testing"
	"time"
)

// The examples of this file pin the edges of the rules, which a sample of facts seldom meets.

// An example changes the facts of its test. The verdict must have the state, and the text in its reason.
type example struct {
	name   string
	change func(*Facts)
	state  State
	text   string
}

func wantVerdicts(t *testing.T, base Facts, examples []example) {
	t.Helper()
	for _, e := range examples {
		f := base
		e.change(&f)
		if v := Decide(&f); v.State != e.state || !strings.Contains(v.Why, e.text) {
			t.Errorf("%s: the node is %s (%s), want %s (%s)", e.name, v.State, v.Why, e.state, e.text)
		}
	}
}

func unchanged(*Facts) {}

// running returns the facts of a node that has listened for long, and has heard of nothing.
func running(c Contents, r Raft) Facts {
	f := baseFacts(Running, c, r)
	f.Listened = time.Hour
	return f
}

func TestVerdictsOfANodeWithBootstrap(t *testing.T) {
	f := running(Empty, Raft{})
	f.Settings.Bootstrap, f.Listened = true, listenAlone
	wantVerdicts(t, f, []example{
		{"it is meant to be alone", func(f *Facts) { f.Settings.Size = 1 }, Founding, ""},
		{"others are meant to join it", func(f *Facts) { f.Settings.Size = 2 }, Listening, ""},
		{"it may be called at its client port", func(f *Facts) { f.Settings.CalledAtClientPort = true }, Listening, ""},
		{"its login is refused", func(f *Facts) { f.Others.DeniedBy = "n2:2" }, Denied, "n2:2"},
		{"a member's login is refused", func(f *Facts) { f.Others.DeniedBy, f.Raft.Members = "n2:2", 3 }, Member, ""},
	})
}

func TestVerdictsOfAFounder(t *testing.T) {
	f := running(Empty, Raft{})
	f.Settings.Expect, f.Others.Founders, f.Others.Agreed, f.Others.Answers = 2, us[:2], 2, 2
	wantVerdicts(t, f, []example{
		{"its former data are unused", func(f *Facts) { f.Directory.FormerPath, f.Directory.Former = "old", Unused }, Founding, ""},
		{"a node is missing", func(f *Facts) { f.Settings.Expect = 3 }, Gathering, "join names 2 nodes"},
		{"two nodes have one id", func(f *Facts) { f.Others.Founders = us[:1] }, Gathering, "a node-id of its own"},
	})
}

func TestVerdictsOfAnAcceptedNode(t *testing.T) {
	f := running(Empty, Raft{})
	namesOthers(&f)
	hearsLeader(Runs)(&f)
	f.Join = Join{Tried: true, Accepted: true, Since: time.Hour}
	wantVerdicts(t, f, []example{
		{"the leader has not called", unchanged, Unreached, "usual:1"},
		{"the leader has called", func(f *Facts) { f.Join.Reached = true }, Accepted, ""},
		{"the leader does not list it", hearsLeader(Unlisted), RemovedEarly, ""},
		{"it has its configuration", func(f *Facts) { f.Raft.Members = 3 }, Member, ""},
		{"no request has succeeded", func(f *Facts) { f.Join.Accepted = false }, Joining, ""},
	})
}

func TestVerdictsOfAnUnusedSoleVoter(t *testing.T) {
	f := running(Unused, Raft{Members: 1, Sole: true, Held: true})
	namesOthers(&f)
	wantVerdicts(t, f, []example{
		{"the others only join", unchanged, Watching, ""},
		{"it has not listened for long", func(f *Facts) { f.Listened = listenAmongOthers - 1 }, Dormant, ""},
		{"the others may begin without it", func(f *Facts) { f.Others.Independent = true }, Dormant, ""},
		{"but they know its cluster", func(f *Facts) { f.Others.Independent, f.Others.CalledByOwn = true, true }, Watching, ""},
		{"it is one of two founders", func(f *Facts) { f.Settings.Expect = 2 }, Deserting, ""},
		{"it is the only founder", func(f *Facts) { f.Settings.Expect = 1 }, Watching, ""},
		{"it has set data aside", func(f *Facts) { f.Settings.Expect, f.Directory.FormerPath = 2, "old" }, Watching, ""},
		{"the founders know its cluster", func(f *Facts) { f.Settings.Expect, f.Others.CalledByOwn = 2, true }, Watching, ""},
		{"a cluster has called the founder", func(f *Facts) { f.Settings.Expect, f.Others.CalledBy = 2, "n2:2" }, Dormant, ""},
		{"but its operator ends the wait", func(f *Facts) {
			f.Settings.Expect, f.Others.CalledBy, f.Settings.Force = 2, "n2:2", true
		}, Deserting, ""},
		{"another cluster answers", func(f *Facts) { f.Others.Foreign = "n2:2" }, Deserting, "n2:2"},
		{"but it has got a standby", func(f *Facts) { f.Others.Foreign, f.Raft.Members = "n2:2", 2 }, Watching, ""},
	})
}

func TestVerdictsOfASoleVoterWithATwin(t *testing.T) {
	f := running(Used, Raft{Members: 1, Sole: true, Held: true})
	f.Others.Twin = "twin"
	wantVerdicts(t, f, []example{
		{"it has not moved", unchanged, Cloned, ""},
		{"its peer address is new", func(f *Facts) { f.Settings.Address.Peer = "new:1" }, Clone, ""},
		{"its client address is new", func(f *Facts) { f.Settings.Address.Client = "new:2" }, Clone, ""},
	})
}

func TestVerdictsOfAMovedSoleVoter(t *testing.T) {
	f := running(Used, Raft{Members: 1, Sole: true, Held: true})
	f.Settings.Address.Peer, f.Memory.Contested, f.Others.MayRun = "new:1", true, "silent:1"
	wantVerdicts(t, f, []example{
		{"its twin has fallen silent", unchanged, Contested, "may still run at silent:1"},
		{"its twin answers", func(f *Facts) { f.Others.Rival = "twin:1" }, Contested, "runs at twin:1"},
		{"its twin has stopped", func(f *Facts) { f.Others.MayRun = "" }, Member, ""},
		{"it has never met a twin", func(f *Facts) { f.Memory.Contested = false }, Member, ""},
	})
}

func TestVerdictsOfAnOldCopy(t *testing.T) {
	f := running(Used, Raft{Members: 1, Sole: true, AwaitsOthers: true, Behind: true})
	f.Settings.OldCopy, f.Settings.Size = true, 2
	wantVerdicts(t, f, []example{
		{"one node is missing", unchanged, AwaitsOthers, "ask for 2 nodes"},
		{"all have answered", func(f *Facts) { f.Others.Nodes = 2 }, AloneForSure, ""},
		{"it has caught up", func(f *Facts) { f.Raft.Behind = false }, AloneForSure, ""},
		{"an earlier verdict has let it lead", func(f *Facts) { f.Raft.AwaitsOthers = false }, Member, ""},
	})
	for contents, awaits := range map[Contents]bool{Used: true, Empty: false} {
		f.Directory.Contents = contents
		if StartsAwaitingOthers(&f) != awaits {
			t.Errorf("with the contents %d, the node awaits others: %t", contents, !awaits)
		}
	}
}

func TestVerdictsOfARemovedNode(t *testing.T) {
	f := running(Used, Raft{Members: 3, Removed: true, Loading: true})
	hearsLeader(Unlisted)(&f)
	wantVerdicts(t, f, []example{
		{"it has cluster-size", func(f *Facts) { f.Settings.Size = 1 }, ComingBack, ""},
		{"a founder is missing", func(f *Facts) { f.Settings.Expect = 3 }, ComingBack, ""},
		{"none is", func(f *Facts) { f.Settings.Expect = 2 }, ComebackWaits, "has the 2 members"},
		{"its dead stand-in is the third member", func(f *Facts) {
			f.Settings.Expect, f.Others.Leader.Members, f.Others.Leader.Listing = 3, 3, Lost
		}, ComingBack, ""},
		{"its stand-in runs", func(f *Facts) {
			f.Settings.Expect, f.Others.Leader.Members, f.Others.Leader.Listing = 3, 3, Runs
		}, ComebackWaits, "runs elsewhere"},
		{"the cluster is full without its stand-in", func(f *Facts) {
			f.Settings.Expect, f.Others.Leader.Members, f.Others.Leader.Listing = 3, 4, Lost
		}, ComebackWaits, "has the 3 members"},
		{"it has never learned its cluster's id", func(f *Facts) { f.Settings.Size, f.Directory.ClusterID = 3, "" }, ComingBack, ""},
	})
}

func TestVerdictsOfAMember(t *testing.T) {
	f := running(Used, Raft{Members: 3})
	namesOthers(&f)
	wantVerdicts(t, f, []example{
		{"its cluster has gone on beside a recovered one", func(f *Facts) { f.Directory.BesideSuccessor = true }, Watching, ""},
		{"the recovered one is gone at a start", func(f *Facts) { f.Directory.BesideSuccessor, f.Stage = true, Starting }, Cleared, ""},
		{"it has no leader, and no answer", func(f *Facts) { f.Raft.Leaderless = time.Hour; silence[0](f) }, Leaderless, "no route"},
	})
}
