package life

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"
)

// A sole voter elects itself, so Raft cannot tell a master from its clone or its old copy. Only the nodes that its
// settings name can, and whatever runs at its former address. Their silence means one of three things:
//
//   - A member that is silent may have been removed, and a cluster that has shrunk to one node must start.
//   - A silent node that has never been a member may have joined since the directory was copied, so the node waits.
//   - Silence at the former address is what a move looks like, so the node serves.
//
// A sole voter without writes has nothing to serve, and waits for all of them.

// The states of a sole voter.
const (
	Withdrawn    State = "withdrawn"
	Asking       State = "asking"
	Deserting    State = "deserting"
	Outgrown     State = "outgrown"
	Clone        State = "clone"
	Contested    State = "contested"
	Dormant      State = "dormant"
	AwaitsOthers State = "awaits-others"
	AloneForSure State = "alone-for-sure"
	Cloned       State = "cloned"
	Original     State = "original"
	Apart        State = "apart"
)

const (
	// heldPause is the pause of a node that serves no data until its join addresses answer otherwise.
	heldPause         = time.Second
	adviceToStayAlone = "delete its join, replicaof and bootstrap-expect"
)

var soleVoterRules = []rule{{
	has: "data on which it has stopped serving", hears: "anything", does: "stays alive, and gives a backup",
	when:    func(f *Facts) bool { return f.Raft.Withdrawn },
	Verdict: Verdict{State: Withdrawn, Holds: true},
}, {
	has: "data in which it is the sole voter, and `join`, `replicaof` or a new address", hears: "nothing yet",
	does: "asks those addresses, and its former one, before it leads",
	when: func(f *Facts) bool { return f.held() && !f.Others.Asked },
	Verdict: Verdict{
		State: Asking, Standing: Refusing, Holds: true, Provisional: true, Asks: true,
		Why: "it asks the nodes that its settings name, and its former address, before it leads alone",
	},
}, {
	// A node with old-copy may be released with an unused directory. With replicaof, the node still leaves later, unless
	// it has taken a write meanwhile. Founders may run on copies of one directory, so each takes a new instance.
	has: "the same, unused", hears: "another cluster or a twin, or with `bootstrap-expect` only empty nodes that do not know its cluster",
	does: "starts over, to join or found a cluster with them",
	when: func(f *Facts) bool {
		return f.Raft.Members == 1 && (f.held() || f.Settings.Replica) && f.leavesUnused() || f.foundsAnew()
	},
	why:     whyUnwanted,
	Verdict: Verdict{State: Deserting, Action: StartOver, Standing: Outside, Holds: true, Asks: true, Headline: headlineUnwanted},
}, {
	has: "the same, used or not", hears: "that its cluster has gone on with other voters, in an answer or a call, now or at an earlier start",
	does: "serves no data until it has caught up, or stops serving if it leads already",
	when: func(f *Facts) bool {
		return f.Raft.Forgotten != "" || f.Raft.Sole && (f.Raft.Held || f.Raft.Led) && f.outgrownAt() != ""
	},
	why: func(f *Facts) string {
		if f.Raft.Forgotten != "" {
			return "it has never heard of node " + f.Raft.Forgotten + ", which has writes that it lacks"
		}
		return "its data are from a time when it was the only voter, and the node at " + f.outgrownAt() + " knows a later state of its cluster"
	},
	advice: func(f *Facts) string {
		if !f.Raft.Held {
			return "see docs/operate/DISASTER.md"
		}
		return "start the other nodes, from which it catches up unless it has taken writes of its own; if they are lost " +
			"for good, see docs/operate/DISASTER.md"
	},
	Verdict: Verdict{
		State: Outgrown, Action: StandDown, Standing: Refusing, Holds: true, Asks: true, Pause: heldPause, PauseMax: watchPause,
		Headline: "this old copy is the only voter that it knows, but does not lead", Level: slog.LevelWarn,
	},
}, {
	has: "the same, at a new address", hears: "a twin, now or at an earlier start", does: "serves no data, and keeps its files",
	when: func(f *Facts) bool { return f.held() && (f.Memory.Original != "" || f.moved() && f.Others.Twin != "") },
	why: func(f *Facts) string {
		return "this node is a clone: it runs at a new address, on a copy of the data of the node at " +
			cmp.Or(f.Memory.Original, f.Others.Twin)
	},
	advice: func(f *Facts) string {
		return "to make it a replica, stop it, give it a node-id of its own if its settings have one, and " + adviceToEmpty +
			". To make it a master of its own, " + adviceToPart(f)
	},
	Verdict: Verdict{
		State: Clone, Standing: Refusing, Holds: true, Asks: true, Pause: watchPause,
		Headline: "THIS NODE IS A CLONE, AND SERVES NO DATA", Level: slog.LevelError,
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
	advice: func(f *Facts) string {
		return "stop all copies but the one that is to serve; to make another a replica, give it a node-id of its own if its " +
			"settings have one, and " + adviceToEmpty + ". If the other machines are gone, " + adviceToPart(f)
	},
	Verdict: Verdict{
		State: Contested, Standing: Refusing, Holds: true, Asks: true, Pause: heldPause,
		Headline: "this node may be a clone, and serves no data", Level: slog.LevelWarn,
	},
}, {
	has: "the same, unused, without `bootstrap` or beside a mark", hears: "anything but empty nodes that wait for it", does: "serves no data, and answers as an empty node",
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
	has: "the same", hears: "nothing from a node of its settings that has never been its member, or with `--old-copy` from any of them; or that its cluster was recovered",
	does: "does not lead alone",
	when: func(f *Facts) bool { return f.Raft.Sole && notAlone(f) != "" },
	why:  notAlone,
	advice: func(f *Facts) string {
		advice := "start them, or, if they are lost or were never set up, "
		if f.Settings.OldCopy {
			advice += "start this node without --old-copy, and "
		}
		return advice + "take them out of its join and replicaof, and restart it"
	},
	Verdict: Verdict{
		State: AwaitsOthers, Action: Announce, Standing: Refusing, Holds: true, Asks: true, Pause: discoveryPause, PauseMax: heldPause,
		Headline: "this node is the only voter that it knows, but does not lead, because other nodes may have joined since",
		Level:    slog.LevelWarn,
	},
}, {
	has: "data, and `--old-copy`", hears: "all the nodes that its settings tell of, and none knows another voter; or it has caught up", does: "may lead",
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
	has: "the same", hears: "a twin that has given way as a clone", does: "serves, and fails the strict check",
	when: func(f *Facts) bool { return f.Raft.Sole && f.Others.Blocked != "" },
	why: func(f *Facts) string {
		return "a clone of this node runs at " + f.Others.Blocked + ", which serves no data and is no replica"
	},
	Verdict: Verdict{
		State: Original, Standing: Doubtful, Asks: true, Pause: watchPause,
		Headline: "a node that join names is a clone of this one", Level: slog.LevelWarn,
		Advice: "stop the clone, or do what its log says",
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

// StartsHeld reports whether a node must not lead alone before a verdict has released it.
func StartsHeld(f *Facts) bool {
	return f.Directory.Contents != Empty && (f.hasOthersToAsk() || f.marked()) && !f.Settings.StandsIn
}

func (f *Facts) hasOthersToAsk() bool { return f.Settings.NamesOthers || len(f.FormerAddrs()) > 0 }

// adviceToPart says how a sole voter at a new address is told to ask nobody.
func adviceToPart(f *Facts) string {
	if f.Settings.NamesOthers || f.Settings.NamesOnlyItself {
		return adviceToStayAlone
	}
	return "restart it with a join that names only itself, " + f.Settings.Address.Client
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
	if !f.hasOthersToAsk() {
		return ""
	}
	return cmp.Or(f.Memory.OutgrownAt, f.Others.OutgrownAt)
}

// dormant reports whether the node's unused directory counts as empty.
func (f *Facts) dormant() bool {
	s, d := &f.Settings, &f.Directory
	return f.held() && d.Contents == Unused && !d.Written && (f.marked() || s.NamesOthers && !s.Bootstrap && !s.OldCopy)
}

// foundsAnew reports whether a dormant founder has found only empty nodes, and no reason to keep its cluster.
func (f *Facts) foundsAnew() bool {
	hasNoPast := f.Directory.FormerPath == "" && f.outgrownAt() == "" && f.Memory.Original == "" && !f.Others.CalledByOwn
	return f.dormant() && f.Settings.Expect > 1 && f.heardOnlyEmpty() && hasNoPast
}

// beginsNow reports whether going on with an unused directory is the first start of a cluster. That is so if the node
// has run once, as a package's does, and has been given its settings since.
func (f *Facts) beginsNow() bool {
	s := &f.Settings
	return f.Directory.Contents == Unused && (s.Bootstrap && s.JoinIsNew || s.Force)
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

// notAlone returns why a sole voter cannot be sure that its cluster still has no other voter, or "".
func notAlone(f *Facts) string {
	switch o, wanted := &f.Others, f.Settings.wantedSize(); {
	case f.Raft.Held && len(o.Strangers) > 0 && !f.beginsNow():
		return "its data may be from a time before others joined: there is no answer from " + strings.Join(o.Strangers, " ") +
			", which its settings name and which it has never had as members"
	case f.Raft.Held && o.Successor != "" && !f.Directory.BesideSuccessor:
		return "its cluster has been recovered since, as cluster " + o.Successor
	case !f.Raft.AwaitsOthers || !f.Raft.Behind:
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
