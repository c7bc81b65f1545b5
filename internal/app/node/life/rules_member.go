package life

import (
	"fmt"
	"log/slog"
	"time"
)

// A node that was removed comes back as a new member if its settings say that the cluster wants it. Otherwise a removal
// is final, and survives a reboot of the machine.

// The states of a node that was removed.
const (
	Removed        State = "removed"
	ComebackWaits  State = "comeback-waits"
	ComingBack     State = "coming-back"
	RemovedEarlier State = "removed-earlier"
)

// The states of a member.
const (
	Relisted       State = "relisted"
	Returned       State = "returned"
	Leaderless     State = "leaderless"
	Shunning       State = "shunning"
	DeletingFormer State = "deleting-former"
	KeepingFormer  State = "keeping-former"
	ProvingFormer  State = "proving-former"
	Watching       State = "watching"
	Member         State = "member"
)

const (
	comebackPause = time.Second
	// leaderlessAfter is how long a member goes without a leader before it tries the join addresses.
	leaderlessAfter    = 2 * time.Second
	leaderlessPauseMin = time.Second
	leaderlessPauseMax = 30 * time.Second
	provePause         = 200 * time.Millisecond

	headlineRemoved  = "this node was removed from the cluster"
	whyRemoved       = "this node was removed from its cluster"
	adviceForRemoved = "to bring it back, " + adviceToEmpty
)

var removedRules = []rule{{
	has: "data, and no setting wants it back", hears: "that a leader which has its history does not list it", does: "serves no data",
	when: func(f *Facts) bool { return f.Raft.Removed && !f.wantedBack() },
	Verdict: Verdict{
		State: Removed, Standing: Out, Holds: true,
		Headline: headlineRemoved, Level: slog.LevelWarn, Why: whyRemoved, Advice: adviceForRemoved,
	},
}, {
	has: "data, and [its settings want it back](#removed)", hears: "the same, but no leader that can do without its data", does: "asks again",
	when: func(f *Facts) bool { return f.Raft.Removed && comebackObstacle(f) != "" },
	why:  func(f *Facts) string { return whyRemoved + ", and does not join again yet: " + comebackObstacle(f) },
	Verdict: Verdict{
		State: ComebackWaits, Standing: Out, Holds: true, Asks: true, Pause: comebackPause,
		Headline: "this removed node does not join again yet", Level: slog.LevelWarn,
		Advice: "it joins again by itself once that has changed, so stop it if it is to stay out",
	},
}, {
	has: "the same", hears: "such a leader", does: "starts over, and joins as a new member",
	when: func(f *Facts) bool { return f.Raft.Removed },
	Verdict: Verdict{
		State: ComingBack, Action: StartOver, Standing: Out, Holds: true, Asks: true, Level: slog.LevelWarn,
		Headline: "this node was removed from its cluster, and joins it again as a new member",
		Why:      whyRemoved + ", and joins it again as a new member",
	},
}, {
	// Raft runs all the same, so a leader that has lost the removal can still count on the node.
	has: "data, and it was removed before this start", hears: "no leader", does: "still says that it was removed",
	when: func(f *Facts) bool { return f.Memory.Removed && !f.Raft.Led },
	Verdict: Verdict{
		State: RemovedEarlier, Action: Announce, Standing: Out, Holds: true, Asks: true, Pause: leaderlessPauseMin, PauseMax: leaderlessPauseMax,
		Why:    whyRemoved + " before this start, and has not reached that cluster since",
		Advice: "leave it stopped, or start a node of that cluster; for another cluster, " + adviceToEmpty,
	},
}}

// wantedBack reports whether the settings want a removed node in its cluster again. Under bootstrap-expect, a removal
// while the node runs is final, and one that the node learns of at its start is not.
func (f *Facts) wantedBack() bool { return f.alwaysWanted() || f.Settings.Expect > 0 && f.Raft.Loading }

// alwaysWanted also holds for a node that has just replaced its former self. A script may start the empty node and
// remove the old member next, and so remove the new one by mistake.
func (f *Facts) alwaysWanted() bool { return f.Settings.Size > 0 || f.Join.ReplacedSelf }

// comebackObstacle returns "" if a cluster with a leader has room for the node, and can do without its data.
func comebackObstacle(f *Facts) string {
	switch s, own, leader := &f.Settings, f.Directory.ClusterID, &f.Others.Leader; {
	case leader.Addr == "":
		return "no address of join knows a leader"
	case !f.alwaysWanted() && leader.otherMembers() >= s.Expect:
		return fmt.Sprintf("the cluster has the %d members of bootstrap-expect", s.Expect)
	case own != "" && own != leader.ClusterID:
		return fmt.Sprintf("join names cluster %s, but the data belong to cluster %s", leader.ClusterID, own)
	case leader.Listing == Runs:
		return fmt.Sprintf("node %s runs elsewhere, at %s", s.NodeID, leader.ListedAt)
	case leader.Behind:
		return "the node's log is longer than the leader's, so the cluster may have been put back from a copy"
	}
	return f.Directory.NoRoom
}

// otherMembers leaves out the member that has this node's name, which the node would replace. That may be the stand-in
// that has joined when the machine booted once without its volume.
func (l *Leader) otherMembers() int {
	if l.Listing == Unlisted {
		return l.Members
	}
	return l.Members - 1
}

var memberRules = []rule{{
	// A cluster whose upgrade is not final adds a node by its name alone. Release 0.4.0 could also store the name by
	// mistake, which left the node without its vote.
	has: "data", hears: "that the cluster has added it under another server id", does: "restarts under that id",
	when: func(f *Facts) bool { return f.Raft.OtherServerID != "" },
	Verdict: Verdict{
		State: Relisted, Action: AdoptServerID,
		Headline: "the cluster has added this node under another server id, so it restarts under that one",
	},
}, {
	has: "a directory that was refused as a copy", hears: "a leader, with which it has caught up", does: "is an ordinary member again",
	when: func(f *Facts) bool {
		return f.Directory.CopyOf != "" && f.Raft.Led && !f.Raft.Behind && !f.Raft.Loading
	},
	Verdict: Verdict{State: Returned, Action: ClearCopyMark, Headline: "this node has taken its place back from its clone"},
}, {
	// The answers are only hints, since every peer still has to authenticate at its peer port. A node that shuns the
	// members has no leader for that very reason, and must keep saying so.
	has: "data, and `join`", hears: "no leader for 2 s", does: "announces itself to the members at those addresses",
	when: func(f *Facts) bool {
		return f.Settings.HasAddrs && f.Raft.Leaderless >= leaderlessAfter && len(f.Memory.Shunned) == 0
	},
	why: whyLeaderless,
	Verdict: Verdict{
		State: Leaderless, Action: Announce, Asks: true, Pause: leaderlessPauseMin, PauseMax: leaderlessPauseMax,
		Headline: "no known leader; asking the join addresses",
	},
}, {
	has: "former data", hears: "that the cluster holds their writes", does: "deletes them",
	when:    func(f *Facts) bool { return f.Directory.Proof == Proven },
	Verdict: Verdict{State: DeletingFormer, Action: Delete},
}, {
	has: "former data", hears: "anything else, or they are too damaged to tell", does: "keeps them, and names them in the status",
	when:    func(f *Facts) bool { return f.Directory.Proof == Doubted },
	Verdict: Verdict{State: KeepingFormer, Action: Keep},
}, {
	has: "former data that have not been judged", hears: "a leader", does: "catches up, and compares them with the cluster's history",
	when:    func(f *Facts) bool { return f.Directory.Proof == Unproven && f.Raft.Led },
	Verdict: Verdict{State: ProvingFormer, Action: Prove, Pause: provePause},
}, {
	// A node that has joined clones shuns their originals while it replays the log, and that is no news.
	has: "data on a new host and a `join` that was edited to name no member, or it has joined such nodes", hears: "of no member at its former address",
	does: "calls no former address of a member, so that clones stay among themselves",
	when: func(f *Facts) bool {
		return len(f.Memory.Shunned) > 0 && (!f.Raft.Led || !f.Raft.Loading && f.shunsAMember())
	},
	Verdict: Verdict{
		State: Shunning, Action: Announce, Standing: Doubtful, Asks: true, Pause: leaderlessPauseMin, PauseMax: watchPause,
		Headline: "this node may be a clone, so it does not call the members at their former addresses", Level: slog.LevelWarn,
		Why: "it may be a clone: it, or the node that it has joined, runs at a new address with a join that was edited to name no " +
			"member, so it does not call the members at their former addresses",
		Advice: "start the others at their new addresses or remove them; if the node has only moved, name a member in join and restart it",
	},
}, {
	// A recovered cluster stops calling a node once it has removed it, and the status would then no longer tell of the
	// two. A sole voter has no member that would tell it of a twin.
	has: "data in which it is the sole voter, or its cluster has gone on beside a recovered one", hears: "anything else",
	does:    "serves, and keeps asking the addresses of `join`",
	when:    func(f *Facts) bool { return f.Settings.NamesOthers && f.CallsSuccessor() },
	Verdict: Verdict{State: Watching, Action: CallSuccessor, Asks: true, Pause: watchPause},
}, {
	has: "data", hears: "anything else", does: "is a member",
	Verdict: Verdict{State: Member, Pause: time.Second},
}}

// CallsSuccessor reports whether the node's cluster may run beside a later generation, which it must then keep calling.
func (f *Facts) CallsSuccessor() bool { return f.Raft.Sole || f.Directory.BesideSuccessor }

func whyLeaderless(f *Facts) string {
	switch o := &f.Others; {
	case o.Foreign != "":
		return "the node at " + o.Foreign + " belongs to another cluster"
	case o.Cluster != "":
		return "contacting a member at " + o.Cluster
	case len(o.Silent) > 0:
		return o.Failure
	}
	return "each knows of no cluster yet"
}
