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

func released(f *Facts) { f.Raft.Held = false }

func newJoin(f *Facts) { f.Settings.JoinIsNew = true }

func hasOtherVoters(f *Facts) { f.Raft.Members, f.Raft.Sole = 3, false }

func shunsAMember(f *Facts) { f.Memory.Shunned, f.Directory.MemberAddrs = []Digest{1}, []Digest{1} }

// all returns a change that makes the given ones in their order.
func all(changes ...func(*Facts)) func(*Facts) {
	return func(f *Facts) {
		for _, change := range changes {
			change(f)
		}
	}
}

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
		{"its join names others", namesOthers, Listening, ""},
		{"it has not asked", hasNotAsked, Listening, ""},
		{"it is forced", func(f *Facts) { f.Settings.Force, f.Listened = true, 0 }, Founding, "it has bootstrap"},
		{"a cluster answers", hearsCluster, Found, "n2:2"},
		{"it has former data", hasUnusedFormer, AwaitsFormer, ""},
		{"a cluster has called it", isCalled, Expected, "cluster old"},
		{"but it is forced", all(isCalled, isForced), Founding, ""},
		{"but it has tried to join", all(isCalled, isForced, failedToJoin), Expected, ""},
		{"the node that has refused it is silent", all(remembersDenial, silentMember), Denied, "n3:2"},
		{"it is refused, but forced", all(refusedLogin, isForced), Founding, ""},
		{"it has former data, and join", all(hasUnusedFormer, namesOthers), Joining, ""},
		{"it has lost the setting", func(f *Facts) { f.Settings.Bootstrap = false }, Unconfigured, ""},
	})
}

func TestVerdictsOfAFounder(t *testing.T) {
	f := running(Empty, Raft{})
	f.Settings.Expect, f.Others.Founders, f.Others.Agreed, f.Others.Answers = 2, us[:2], 2, 2
	wantVerdicts(t, f, []example{
		{"its former data are unused", func(f *Facts) { f.Directory.FormerPath, f.Directory.Former = "old", Unused }, Founding, ""},
		{"a node is missing", func(f *Facts) { f.Settings.Expect = 3 }, Gathering, "join names 2 nodes"},
		{"two nodes have one id", func(f *Facts) { f.Others.Founders = us[:1] }, Gathering, "a node-id of its own"},
		{"only half of them agree", func(f *Facts) { f.Others.Agreed = 1 }, Gathering, "1 of 2"},
		{"another has the lowest id", func(f *Facts) { f.Settings.NodeID = "n2" }, Gathering, "n1 will"},
		{"it is a witness", isWitness, Gathering, "witness"},
		{"its login is refused", refusedLogin, Gathering, "WRONGPASS"},
		{"it is forced after a failed join", all(isCalled, isForced, failedToJoin), Founding, "n1 n2"},
		{"a cluster has just accepted it", all(justAccepted, hearsCluster), Found, ""},
		{"that has not called it for long", all(acceptedLongAgo, hearsCluster), Unreached, ""},
		{"it is forced, and has not asked", all(isForced, hasNotAsked), Gathering, "looks for"},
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
		{"it has just been accepted", all(justAccepted, hearsLeader(Unlisted)), Accepted, ""},
		{"no node answers", hasNotAsked, Unreached, ""},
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
		{"it has not asked", hasNotAsked, Asking, ""},
		{"it is meant as a replica", isReplica, Dormant, ""},
		{"a founder is silent", all(expectsThree, silentMember), Dormant, "no route"},
		{"a founder is in its cluster", all(expectsThree, hearsCluster), Dormant, ""},
		{"the founder has a write", all(expectsThree, isWritten), Watching, ""},
		{"the founder is used", all(expectsThree, isUsed), Watching, ""},
		{"the founder has been released", all(expectsThree, released), Watching, ""},
		{"the founder was a clone", all(expectsThree, remembersOriginal), Clone, "n1:2"},
		{"the founder was outgrown", all(expectsThree, wasOutgrown), Outgrown, "n2:2"},
		{"it finds its mark", all(hasBootstrap, findsMark), Expected, "cluster old"},
		{"and a node of its cluster", all(hasBootstrap, findsMark, hearsCluster), Dormant, ""},
		{"it finds its mark, and is forced", all(hasBootstrap, findsMark, isForced, silentMember), Watching, ""},
		{"a member is silent, and it has old-copy", func(f *Facts) { silentMember(f); f.Settings.OldCopy = true }, Watching, ""},
		{"it has bootstrap, and a stranger is silent", all(hasBootstrap, silentStranger), AwaitsOthers, "n3:2"},
		{"but its join is new", all(hasBootstrap, silentStranger, newJoin), Watching, ""},
		{"but it is forced", all(hasBootstrap, silentStranger, isForced), Watching, ""},
		{"an old copy has a new join", func(f *Facts) {
			all(silentStranger, newJoin)(f)
			f.Settings.OldCopy = true
		}, AwaitsOthers, "n3:2"},
		{"it hears another cluster after its release", all(released, hearsForeign), Apart, "n2:2"},
		{"but it is meant as a replica", all(released, hearsForeign, isReplica), Deserting, ""},
		{"its mark is abandoned, and it names nobody", func(f *Facts) {
			f.Settings.NamesOthers, f.Settings.HasAddrs, f.Listened = false, false, 0
		}, Member, ""},
	})
}

func TestVerdictsOfASoleVoterWithATwin(t *testing.T) {
	f := running(Used, Raft{Members: 1, Sole: true, Held: true})
	f.Others.Twin = "twin"
	wantVerdicts(t, f, []example{
		{"it has not moved", unchanged, Cloned, ""},
		{"its peer address is new", func(f *Facts) { f.Settings.Address.Peer = "new:1" }, Clone, ""},
		{"its client address is new", func(f *Facts) { f.Settings.Address.Client = "new:2" }, Clone, ""},
		{"it has moved, but has been released", all(ranElsewhere, released), Cloned, ""},
		{"it has moved, and has other voters", all(ranElsewhere, hasOtherVoters), Member, ""},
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
		{"it has been released", released, Member, ""},
		{"it is back at its address", func(f *Facts) { f.Settings.Address = usual }, Member, ""},
		{"it meets its first twin", func(f *Facts) { f.Memory.Contested, f.Others.Rival = false, "twin:1" }, Contested, ""},
		{"its former address knows a later state", all(ranElsewhere, hearsLaterState), Outgrown, "n2:2"},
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
		{"it has not asked", hasNotAsked, AwaitsOthers, "yet to ask"},
		{"a node is silent", all(hearsThreeNodes, silentMember), AwaitsOthers, "n3:2"},
		{"a node knows another voter", all(hearsThreeNodes, hearsOtherVoter), AwaitsOthers, "later state"},
		{"its cluster was recovered", all(hearsThreeNodes, hearsSuccessor), AwaitsOthers, "later state"},
		{"it has other voters", hasOtherVoters, Member, ""},
		{"it has caught up with them", all(hasOtherVoters, caughtUp), AloneForSure, ""},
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
		{"no setting wants it back", unchanged, Removed, ""},
		{"it is the only founder", expectsOne, ComebackWaits, "has the 1 members"},
		{"the founder was removed while it ran", func(f *Facts) { f.Settings.Expect, f.Raft.Loading = 3, false }, Removed, ""},
		{"it has just replaced its former self", hasReplacedSelf, ComingBack, ""},
		{"no leader answers", all(hasSize, hasNotAsked), ComebackWaits, "knows a leader"},
		{"the leader is behind", all(hasSize, hearsLeaderBehind), ComebackWaits, "log is longer"},
		{"the leader is of another cluster", all(hasSize, hearsForeignLeader), ComebackWaits, "cluster theirs"},
	})
}

func TestVerdictsOfAMember(t *testing.T) {
	f := running(Used, Raft{Members: 3})
	namesOthers(&f)
	wantVerdicts(t, f, []example{
		{"its cluster has gone on beside a recovered one", func(f *Facts) { f.Directory.BesideSuccessor = true }, Watching, ""},
		{"the recovered one is gone at a start", func(f *Facts) { f.Directory.BesideSuccessor, f.Stage = true, Starting }, Cleared, ""},
		{"it has no leader, and no answer", func(f *Facts) { f.Raft.Leaderless = time.Hour; silentMember(f) }, Leaderless, "no route"},
		{"it was removed before this start", wasRemoved, RemovedEarlier, ""},
		{"but it has a leader again", all(wasRemoved, isLed), Member, ""},
		{"it has another server id", hasOtherID, Relisted, ""},
		{"it was refused as a copy", refusedAsCopy, Member, ""},
		{"it has caught up since", all(refusedAsCopy, isLed), Returned, ""},
		{"it is still loading", all(refusedAsCopy, isLed, isLoading), Member, ""},
		{"it is still behind", all(refusedAsCopy, isLed, isOldCopy), Member, ""},
		{"its former data are unproven", unproven, Member, ""},
		{"a leader can prove them", all(unproven, isLed), ProvingFormer, ""},
		{"they are proven", proven, DeletingFormer, ""},
		{"they are doubted", doubted, KeepingFormer, ""},
		{"it shuns, and has no leader", all(shuns, lacksLeader), Shunning, ""},
		{"it shuns no member of its leader", all(shuns, isLed), Member, ""},
		{"it shuns a member", all(shunsAMember, isLed), Shunning, ""},
		{"it does so only in its replay", all(shunsAMember, isLed, isLoading), Member, ""},
		{"it has no leader, and no join", all(lacksLeader, func(f *Facts) { f.Settings.HasAddrs = false }), Member, ""},
	})
}

func TestVerdictsOfAUsedSoleVoter(t *testing.T) {
	f := running(Used, Raft{Members: 1, Sole: true, Held: true})
	namesOthers(&f)
	wantVerdicts(t, f, []example{
		{"a member is silent", silentMember, Watching, ""},
		{"a stranger is silent", silentStranger, AwaitsOthers, "n3:2"},
		{"bootstrap-force does not end that wait", all(silentStranger, isForced), AwaitsOthers, "n3:2"},
		{"it falls silent after the release", all(silentStranger, released), Watching, ""},
		{"its cluster was recovered", hearsSuccessor, AwaitsOthers, "cluster later"},
		{"it has gone on beside that", all(hearsSuccessor, besideSuccessor), Watching, ""},
		{"it hears of that after its release", all(hearsSuccessor, released), Watching, ""},
		{"another cluster answers", hearsForeign, Apart, "n2:2"},
		{"a clone has given way", hearsClone, Original, "n2:2"},
		{"it is outgrown while it leads", all(hearsLaterState, released, isLed), Outgrown, "n2:2"},
		{"it was outgrown, and has other voters now", all(wasOutgrown, hasOtherVoters), Member, ""},
		{"a forgotten member calls", func(f *Facts) { f.Raft.Forgotten = "n7" }, Outgrown, "node n7"},
	})
}

func TestVerdictsOfANodeThatIsClosed(t *testing.T) {
	fault := func(fault Fault) func(*Facts) { return func(f *Facts) { f.Directory.Fault = fault } }
	f := baseFacts(Closed, Used, Raft{})
	all(namesOthers, hasRejoin, hearsLeader(Unlisted), fault(Unusable))(&f)
	wantVerdicts(t, f, []example{
		{"its port is in use", fault(OtherFault), Failed, ""},
		{"it was killed while it started over", fault(HalfSetAside), Leaving, ""},
		{"it comes back after its removal", fault(LeavesRemoved), Leaving, ""},
		{"it leaves an unused cluster", all(fault(LeavesUnused), isUnused), Leaving, ""},
		{"that has taken a write since", fault(LeavesUnused), Reopening, ""},
		{"it has a new server id", all(fault(NewServerID), isUnused), Reopening, ""},
		{"a leader does without its unusable data", listenedLong, Rejoining, ""},
		{"it has no rejoin", func(f *Facts) { f.Settings.Rejoin = false }, Failed, ""},
		{"it knows no other node", func(f *Facts) { f.Settings.HasAddrs = false }, Failed, "only copy"},
		{"it has no room", diskIsFull, Failed, "disk is full"},
		{"the leader is of another cluster", hearsForeignLeader, Failed, "cluster theirs"},
		{"it runs elsewhere", hearsLeader(Runs), Failed, "runs elsewhere"},
		{"the leader lists it", hearsLeader(Lost), RejoinResigns, ""},
		{"the leader never removes it", all(hearsLeader(Lost), listenedLong), Failed, ""},
		{"it has found no leader yet", hasNotAsked, RejoinSearches, ""},
		{"no node ever answers", all(hasNotAsked, silentMember, listenedLong), Failed, "no route"},
		{"the cluster never has a leader", all(hasNotAsked, hearsCluster, listenedLong), Failed, "has no leader"},
	})
}

func TestVerdictsOfARenamedNode(t *testing.T) {
	empty := func(f *Facts) { f.Directory.Contents = Empty }
	f := baseFacts(Closed, Unused, Raft{})
	namesOthers(&f)
	f.Directory.Fault = Renamed
	wantVerdicts(t, f, []example{
		{"it is unused", unchanged, Leaving, "new node-id"},
		{"it is used", isUsed, Failed, ""},
		{"it names no other node", func(f *Facts) { f.Settings.NamesOthers = false }, Failed, ""},
		{"it has bootstrap", hasBootstrap, Failed, ""},
		{"but another cluster answers", all(hasBootstrap, hearsForeign), Leaving, ""},
		{"it is the only founder", expectsOne, Failed, ""},
		{"it is one of three", expectsThree, Leaving, ""},
		{"it has former data", hasUsedFormer, Failed, ""},
		{"it has nothing else, and only joins", all(hasUsedFormer, empty), Leaving, ""},
		{"it has nothing else, and bootstrap", all(hasUsedFormer, empty, hasBootstrap), Failed, ""},
		{"it has nothing else, and is a founder", all(hasUsedFormer, empty, expectsThree), Failed, ""},
	})
}

func TestVerdictsOfAStartingNode(t *testing.T) {
	f := baseFacts(Starting, Unused, Raft{})
	namesOthers(&f)
	wantVerdicts(t, f, []example{
		{"a twin answers", hearsTwin, Unwanted, "n2:2"},
		{"but the node is an old copy", all(hearsTwin, isOldCopy), Cleared, ""},
		{"but it stands in for redis-server", all(hearsTwin, isStandIn), Cleared, ""},
		{"but it has a write", all(hearsTwin, isWritten), Cleared, ""},
		{"but it is used", all(hearsTwin, isUsed), Cleared, ""},
		{"but it has former data", all(hearsTwin, hasUnusedFormer), Cleared, ""},
		{"but its settings name nobody", func(f *Facts) { hearsTwin(f); f.Settings.NamesOthers = false }, Cleared, ""},
		{"it has moved", ranElsewhere, Cleared, ""},
		{"it was refused as a copy", refusedAsCopy, Displaced, ""},
		{"and has moved", all(refusedAsCopy, ranElsewhere), Copy, ""},
		{"and does not know where it ran", all(refusedAsCopy, forgotAddress), Copy, ""},
	})
}

func TestVerdictsAreAwaitedBeforeANodeLeadsIfOthersMayKnowMore(t *testing.T) {
	isEmpty := func(f *Facts) { f.Directory.Contents = Empty }
	for name, c := range map[string]struct {
		change             func(*Facts)
		held, awaitsOthers bool
	}{
		"it is alone":                     {unchanged, false, false},
		"it names others":                 {namesOthers, true, false},
		"it has moved":                    {ranElsewhere, true, false},
		"it finds its mark":               {all(isUnused, findsMark), true, false},
		"it stands in for redis-server":   {all(namesOthers, isStandIn), false, false},
		"it is empty":                     {all(namesOthers, isOldCopy, isEmpty), false, false},
		"an old copy names others":        {all(namesOthers, isOldCopy), true, true},
		"an old copy is the only founder": {all(isOldCopy, expectsOne), false, false},
		"an old copy is one of three":     {all(isOldCopy, expectsThree), false, true},
	} {
		f := baseFacts(Starting, Used, Raft{})
		c.change(&f)
		if held, awaits := StartsHeld(&f), StartsAwaitingOthers(&f); held != c.held || awaits != c.awaitsOthers {
			t.Errorf("%s: the node starts held: %t, and awaits others: %t", name, held, awaits)
		}
	}
}

// Only an edit of its join sets a clone apart, so the advice must never be to keep the join that the node has.
func TestVerdictsAdviseACloneToEditItsJoin(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Facts)
		want   string
	}{
		"it has no join":             {unchanged, "a join that names only itself, usual:2"},
		"its join names others":      {namesOthers, "delete its join"},
		"its join names only itself": {func(f *Facts) { f.Settings.NamesOnlyItself = true }, "delete its join"},
	} {
		f := running(Used, Raft{Members: 1, Sole: true, Held: true})
		all(ranElsewhere, hearsTwin, c.change)(&f)
		if v := Decide(&f); v.State != Clone || !strings.Contains(v.Advice, c.want) {
			t.Errorf("%s: the node is %s, with the advice %q", name, v.State, v.Advice)
		}
	}
}
