package life

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"
)

// A sole voter elects itself, so Raft cannot tell a master from its clone or its old copy. Only the nodes that its
// settings name can. If they are silent, a sole voter with writes serves, so that a cluster that has shrunk to one node
// still starts. One without writes has nothing to serve, and waits.

// The states of a sole voter.
const (
	Withdrawn    State = "withdrawn"
	Asking       State = "asking"
	Deserting    State = "deserting"
	Outgrown     State = "outgrown"
	Withdrawing  State = "withdrawing"
	Clone        State = "clone"
	Contested    State = "contested"
	FoundsAnew   State = "founds-anew"
	Dormant      State = "dormant"
	AwaitsOthers State = "awaits-others"
	AloneForSure State = "alone-for-sure"
	Cloned       State = "cloned"
	Apart        State = "apart"
)

const (
	// heldPause is the pause of a node that serves no data until its join addresses answer otherwise.
	heldPause         = time.Second
	adviceToStayAlone = "delete its join, replicaof and bootstrap-expect"
	adviceForOutgrown = "start the other nodes, from which it catches up unless it has taken writes of its own; if they " +
		"are lost for good, see docs/operate/DISASTER.md"
)

var soleVoterRules = []rule{{
	has: "data on which it has stopped serving", hears: "anything", does: "stays alive, and gives a backup",
	when:    func(f *Facts) bool { return f.Raft.Withdrawn },
	Verdict: Verdict{State: Withdrawn, Holds: true},
}, {
	has: "data in which it is the sole voter, and `join` or `replicaof`", hears: "nothing yet", does: "asks those addresses before it leads",
	when: func(f *Facts) bool { return f.held() && !f.Others.Asked },
	Verdict: Verdict{
		State: Asking, Standing: Refusing, Holds: true, Provisional: true, Asks: true,
		Why: "it asks the nodes that its settings name before it leads alone",
	},
}, {
	// A node with old-copy may be released with an unused directory. With replicaof, the node still leaves later, unless
	// it has taken a write meanwhile.
	has: "the same, unused", hears: "another cluster, or a twin", does: "starts over, to join that",
	when: func(f *Facts) bool {
		return f.Raft.Members == 1 && (f.held() || f.Settings.Replica) && f.leavesUnused()
	},
	why:     whyUnwanted,
	Verdict: Verdict{State: Deserting, Action: StartOver, Standing: Outside, Holds: true, Asks: true, Headline: headlineUnwanted},
}, {
	has: "the same, used or not", hears: "that its cluster has gone on with other voters, now or at an earlier start",
	does: "serves no data until it has caught up",
	when: func(f *Facts) bool { return f.held() && f.outgrownAt() != "" },
	why:  whyOutgrown,
	Verdict: Verdict{
		State: Outgrown, Action: Announce, Standing: Refusing, Holds: true, Asks: true, Pause: heldPause, PauseMax: watchPause,
		Headline: "this old copy is the only voter that it knows, but does not lead", Level: slog.LevelWarn, Advice: adviceForOutgrown,
	},
}, {
	has: "the same, and it leads", hears: "the same", does: "stops serving, and records why",
	when:    func(f *Facts) bool { return f.Raft.Sole && f.Raft.Led && f.outgrownAt() != "" },
	why:     whyOutgrown,
	Verdict: Verdict{State: Withdrawing, Action: Withdraw, Holds: true, Asks: true, Advice: "see docs/operate/DISASTER.md"},
}, {
	has: "the same, at a new address", hears: "a twin, now or at an earlier start", does: "serves no data, and keeps its files",
	when: func(f *Facts) bool { return f.held() && (f.Memory.Original != "" || f.moved() && f.Others.Twin != "") },
	why: func(f *Facts) string {
		return "this node is a clone: it runs at a new address, on a copy of the data of the node at " +
			cmp.Or(f.Memory.Original, f.Others.Twin)
	},
	Verdict: Verdict{
		State: Clone, Standing: Refusing, Holds: true, Asks: true, Pause: watchPause,
		Headline: "THIS NODE IS A CLONE, AND SERVES NO DATA", Level: slog.LevelError,
		Advice: "to make it a replica, stop it, give it a node-id of its own if its settings have one, and " + adviceToEmpty +
			". To make it a master of its own, " + adviceToStayAlone,
	},
}, {
	// The other process may be the original, which is just starting and is about to lead. If both have moved, only an
	// operator can tell which of them is meant to serve. A twin that falls silent may only be cut off, and would then
	// draw the same conclusion as this node.
	has: "the same, at a new address", hears: "a twin that does not lead yet, or silence in its place", does: "serves no data while that lasts",
	when: func(f *Facts) bool { return f.held() && f.moved() && (f.Others.Rival != "" || f.rivalMayRun()) },
	why: func(f *Facts) string {
		if f.Others.Rival == "" {
			return "it runs at a new address, and has met a second process of this node, which may still run at " + f.Others.MayRun
		}
		return "it runs at a new address, and a second process of this node runs at " + f.Others.Rival + ", on a copy of the same data"
	},
	Verdict: Verdict{
		State: Contested, Standing: Refusing, Holds: true, Asks: true, Pause: heldPause,
		Headline: "this node may be a clone, and serves no data", Level: slog.LevelWarn,
		Advice: "stop all copies but the one that is to serve; to make another a replica, give it a node-id of its own if its " +
			"settings have one, and " + adviceToEmpty + ". If the other machines are gone, " + adviceToStayAlone,
	},
}, {
	// Other founders may run on copies of the same directory, so each takes a new instance.
	has: "the same, unused, and `bootstrap-expect`", hears: "only empty nodes, none of which knows its cluster", does: "starts over as a founder",
	when: func(f *Facts) bool {
		o := &f.Others
		return f.dormant() && f.Settings.Expect > 1 && f.Directory.FormerPath == "" && f.heardOnlyEmpty() && !o.CalledByOwn
	},
	Verdict: Verdict{
		State: FoundsAnew, Action: StartOver, Standing: Outside, Holds: true, Asks: true,
		Headline: "leaving an unused single-node cluster to found one with the other nodes",
		Why:      "its own cluster has never had a write, and the other founders are empty",
	},
}, {
	has: "the same, unused, without `bootstrap`", hears: "anything but empty nodes that wait for it", does: "serves no data, and answers as an empty node",
	when: func(f *Facts) bool { return f.dormant() && !f.awaitedByEmpty() },
	why:  whyDormant,
	Verdict: Verdict{
		State: Dormant, Standing: Outside, Holds: true, Asks: true, Pause: discoveryPause, PauseMax: heldPause,
		Headline: headlineWaiting, Level: slog.LevelWarn,
		Advice: "start the nodes that its settings name; to keep it as a cluster of its own, " + adviceToStayAlone,
	},
}, {
	// An old copy waits for all voters of its configuration. If the copy is from a time when the node was alone, that is
	// nobody, and only the settings can tell that others have joined since.
	has: "data, and `--old-copy`", hears: "not all the nodes that its settings tell of", does: "does not lead alone",
	when: func(f *Facts) bool { return f.Raft.AwaitsOthers && f.Raft.Behind && f.Raft.Sole && notAlone(f) != "" },
	why:  notAlone,
	Verdict: Verdict{
		State: AwaitsOthers, Action: Announce, Standing: Refusing, Holds: true, Asks: true, Pause: discoveryPause, PauseMax: heldPause,
		Headline: "this old copy is the only voter that it knows, but does not lead, because other nodes may have joined since",
		Level:    slog.LevelWarn, Advice: "start them, or, if they are lost, start this node without --old-copy",
	},
}, {
	has: "the same", hears: "all of them, and none knows another voter; or it has caught up", does: "may lead",
	when:    func(f *Facts) bool { return f.Raft.AwaitsOthers && (f.Raft.Sole || !f.Raft.Behind) },
	Verdict: Verdict{State: AloneForSure, Action: TrustCopy, Asks: true},
}, {
	has: "data in which it is the sole voter, at its usual address", hears: "a twin", does: "serves, and fails the strict check",
	when: func(f *Facts) bool { return f.Raft.Sole && f.Others.Twin != "" },
	why: func(f *Facts) string {
		return "a second process of this node runs at " + f.Others.Twin + ", on a copy of its data, and each takes writes that the other lacks"
	},
	Verdict: Verdict{
		State: Cloned, Action: ReportTwin, Asks: true, Pause: watchPause,
		Advice: "keep the one that the clients use, back the other up, and stop it",
	},
}, {
	has: "a cluster of one, and `join` or `replicaof`", hears: "another cluster", does: "serves, and fails the strict check",
	when: func(f *Facts) bool { return f.Raft.Members == 1 && f.Others.Foreign != "" && f.Others.Successor == "" },
	why: func(f *Facts) string {
		return "its settings name " + f.Others.Foreign + ", which is in another cluster, but it has taken writes as a cluster of its own, or may"
	},
	Verdict: Verdict{
		State: Apart, Standing: Doubtful, Asks: true, Pause: watchPause,
		Headline: "this node does not join the cluster that join names", Level: slog.LevelWarn,
		Advice: "back those up and empty its data directory, or " + adviceToStayAlone,
	},
}}

// StartsHeld reports whether a node must not lead alone before it has asked the nodes that its settings name.
func StartsHeld(f *Facts) bool {
	return f.Directory.Contents != Empty && f.Settings.NamesOthers && !f.Settings.StandsIn
}

// StartsAwaitingOthers reports whether a node is an old copy whose settings tell of other nodes.
func StartsAwaitingOthers(f *Facts) bool {
	s := &f.Settings
	return f.Directory.Contents != Empty && s.OldCopy && (s.NamesOthers || s.wantedSize() > 1)
}

// CountsAsEmpty reports whether a node with this verdict must tell other nodes that it is empty.
func CountsAsEmpty(f *Facts, v Verdict) bool { return f.dormant() && v.Holds && v.State != Outgrown }

func (f *Facts) held() bool { return f.Raft.Held && f.Raft.Sole }

func (f *Facts) rivalMayRun() bool { return f.Memory.Contested && f.Others.MayRun != "" }

func (f *Facts) outgrownAt() string {
	if !f.Settings.NamesOthers {
		return ""
	}
	return cmp.Or(f.Memory.OutgrownAt, f.Others.OutgrownAt)
}

func whyOutgrown(f *Facts) string {
	return "its data are from a time when it was the only voter, and the node at " + f.outgrownAt() + " knows a later state of its cluster"
}

// dormant reports whether the node's unused directory counts as empty.
func (f *Facts) dormant() bool {
	s, d := &f.Settings, &f.Directory
	return f.held() && d.Contents == Unused && !d.Written && !s.Bootstrap && !s.OldCopy
}

// heardOnlyEmpty reports whether all join addresses have answered, and no sign of another cluster has been seen.
func (f *Facts) heardOnlyEmpty() bool {
	_, calledBy := f.called()
	return len(f.Others.Silent) == 0 && f.Others.Cluster == "" && (calledBy == "" || f.Settings.Force)
}

// awaitedByEmpty reports whether a dormant node should go on with its cluster, because the others would wait for ever.
// They do if they only join, or have heard of this very cluster. A node that is meant as a replica never goes on.
func (f *Facts) awaitedByEmpty() bool {
	o := &f.Others
	othersWait := o.CalledByOwn || !o.Independent
	return f.heardOnlyEmpty() && othersWait && !f.Settings.Replica && f.Listened >= listenAmongOthers
}

func whyDormant(f *Facts) string {
	const premise = "its cluster of one has never had a write, and its settings name other nodes, "
	switch _, calledBy := f.called(); {
	case len(f.Others.Silent) > 0:
		return fmt.Sprintf(premise+"but there is no answer from %s: %s", strings.Join(f.Others.Silent, " "), f.Others.Failure)
	case calledBy != "":
		return premise + "but " + calledBy + " counts on one of them"
	}
	return premise + "none of which has a cluster for it to join"
}

// notAlone returns why an old copy cannot be sure that its cluster still has no other voter, or "".
func notAlone(f *Facts) string {
	switch o, wanted := &f.Others, f.Settings.wantedSize(); {
	case !o.Asked:
		return "it has yet to ask the other nodes"
	case len(o.Silent) > 0:
		return "there is no answer from " + strings.Join(o.Silent, " ")
	case o.Grown, o.Successor != "":
		return "another node knows a later state of this cluster"
	case o.Nodes < wanted:
		return fmt.Sprintf("the settings ask for %d nodes, and join names %d", wanted, o.Nodes)
	}
	return ""
}
