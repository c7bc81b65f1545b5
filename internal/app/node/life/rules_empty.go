package life

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"
)

// An empty node cannot tell whether it is new or has lost its data. But a cluster keeps calling its members several
// times a second, and so do the other shards. So the node listens for a moment before it begins a cluster. Once it has
// heard of one, it begins none until an operator abandons that one, or the shard that it was wanted for is removed.
//
// After a power cut nobody may call. So a member of a cluster in use also leaves a mark beside its configuration file,
// which stays when its volume is missing. The mark counts as a call.
//
// Nodes with the same bootstrap-expect N and join are founders. The one with the lowest id begins the cluster, and the
// others join it. It does so only if every join address answers, there are exactly N nodes, and a majority of them has
// found the same nodes. So the two sides of a partition cannot both begin.

// The states of a node that is in no cluster.
const (
	RemovedEarly State = "removed-early"
	Unreached    State = "unreached"
	Accepted     State = "accepted"
	Found        State = "found"
	Joining      State = "joining"
	AwaitsFormer State = "awaits-former"
	Unconfigured State = "unconfigured"
	Expected     State = "expected"
	Denied       State = "denied"
	Gathering    State = "gathering"
	Listening    State = "listening"
	Founding     State = "founding"
)

const (
	// listenAlone is long enough for the calls of a leader or of another shard. listenAmongOthers also lets members
	// notice that their leader is gone.
	listenAlone       = 600 * time.Millisecond
	listenAmongOthers = 1500 * time.Millisecond
	// discoveryPause divides both periods.
	discoveryPause = 300 * time.Millisecond

	joinPauseMin = 200 * time.Millisecond
	joinPauseMax = 5 * time.Second
	// firstContactTimeout is how long the leader may take to send its first message to a node that it has accepted.
	firstContactTimeout = 5 * time.Second
	// watchPause is the pause of a node that waits for nothing, but must notice a change at its join addresses. It is
	// well below the time for which a status shows a conflict.
	watchPause = 3 * time.Second
)

const headlineWaiting = "no cluster yet"

var emptyRules = []rule{{
	// A node learns of its removal through its configuration, and has none until its first copy is complete.
	has: "nothing, and a cluster has accepted it", hears: "a leader that no longer lists it", does: "says so",
	when: func(f *Facts) bool {
		return f.awaitsCopy() && f.Join.Since >= watchPause && f.Others.Leader.Addr != "" && f.Others.Leader.Listing == Unlisted
	},
	Verdict: Verdict{
		State: RemovedEarly, Standing: Outside, Asks: true, Pause: watchPause,
		Headline: "this node is not in a cluster", Level: slog.LevelWarn,
		Why: "the cluster has removed this node during its first copy", Advice: "to add it again, restart it with join",
	},
}, {
	// The node has asked at a client port, so it would not notice by itself that its own peer port is closed.
	has: "the same", hears: "nothing from the leader for 5 s", does: "warns of its peer port, and asks again",
	when: func(f *Facts) bool {
		overdue := f.Join.Accepted && f.Join.Since >= firstContactTimeout && !f.Join.Reached
		return f.Raft.Members == 0 && overdue && (f.awaitsCopy() || f.Others.Cluster != "")
	},
	why: func(f *Facts) string { return "the leader has not called " + f.Settings.Address.Peer },
	Verdict: Verdict{
		State: Unreached, Standing: Outside, Action: AskToJoin, Asks: true, Pause: watchPause,
		Headline: "the cluster has accepted this node, but has not reached its peer port", Level: slog.LevelWarn,
		Advice: "let the other nodes through the firewall to that address, correct raft-addr or raft-advertise if they " +
			"know this machine by another, and give all the same node-tls",
	},
}, {
	has: "the same", hears: "anything else", does: "waits for its first copy",
	when: (*Facts).awaitsCopy,
	Verdict: Verdict{
		State: Accepted, Standing: Outside, Asks: true, Pause: watchPause,
		Why: "a cluster has accepted this node, which waits for its first copy of the data",
	},
}, {
	// bootstrap often stays in a unit file, and a node that has lost its data must not begin a second cluster.
	has: "nothing, and `bootstrap` or `bootstrap-expect`", hears: "a cluster at an address of `join`", does: "joins that",
	when: func(f *Facts) bool { return f.mayFound() && f.Others.Cluster != "" },
	why:  func(f *Facts) string { return cmp.Or(f.Join.Failure, "it joins the cluster at "+f.Others.Cluster) },
	Verdict: Verdict{
		State: Found, Standing: Outside, Action: AskToJoin, Asks: true, Pause: discoveryPause,
		Headline: "skipping bootstrap: joining an existing cluster",
	},
}, {
	has: "nothing, and `join`", hears: "anything", does: "asks to join, and replaces a member of its name that stays silent for 10 s",
	when: func(f *Facts) bool { return f.Raft.Members == 0 && !f.mayFound() && f.Settings.HasAddrs },
	why:  func(f *Facts) string { return cmp.Or(f.Join.Failure, "it asks the addresses of join") },
	advice: func(f *Facts) string {
		if f.Join.Failure == "" {
			return ""
		}
		return NewJoinAdvice
	},
	Verdict: Verdict{State: Joining, Standing: Outside, Action: AskToJoin, Pause: joinPauseMin, PauseMax: joinPauseMax},
}, {
	has: "nothing but former data", hears: "no cluster", does: "waits, and begins none",
	when: func(f *Facts) bool { return f.Raft.Members == 0 && f.boundByFormer() },
	why: func(f *Facts) string {
		return "this node has former data in " + f.Directory.FormerPath + " and is to join its cluster again, so it begins no other"
	},
	Verdict: Verdict{
		State: AwaitsFormer, Standing: Outside, Asks: true, Pause: discoveryPause, Headline: headlineWaiting, Level: slog.LevelWarn,
		Advice: "name a running member in join, or, to begin anew, stop the node and move its data directory away",
	},
}, {
	has: "nothing, and none of these settings", hears: "anything", does: "waits for `cluster join`",
	when: func(f *Facts) bool { return f.Raft.Members == 0 && !f.mayFound() },
	why: func(f *Facts) string {
		return cmp.Or(f.Join.Failure, `it has neither bootstrap nor join, so it waits for "redoubt cluster join"`)
	},
	Verdict: Verdict{
		State: Unconfigured, Standing: Outside, Level: slog.LevelWarn,
		Headline: "this node is not in a cluster and serves no data: start it with --bootstrap to create one, or with " +
			"--join and the client address of a member, or add it with redoubt cluster join",
	},
}, {
	has: "nothing, and `bootstrap` or `bootstrap-expect`", hears: "that a cluster has ever called it or another empty node, or has left its mark there",
	does: "waits until that is abandoned or its shard is removed, unless it has `bootstrap-force` (ADR 31)",
	when: func(f *Facts) bool {
		_, calledBy := f.called()
		// The directory beneath a mount point may have the unused cluster of the package's first start.
		standsForMissing := f.dormant() && f.marked() && f.Others.Cluster == ""
		return f.Raft.Members == 0 && calledBy != "" && !f.forced() || standsForMissing
	},
	why: func(f *Facts) string {
		node, calledBy := f.called()
		return fmt.Sprintf("%s still counts on node %s, whose data directory is empty, so no second cluster is created", calledBy, node)
	},
	advice: func(f *Facts) string {
		node, calledBy := f.called()
		return fmt.Sprintf("if the volume is only missing, stop the node and put it back. To return to that cluster, start "+
			"this node with --join and the client address of a member; if it has lost its majority, recover it first. To "+
			`begin anew, run "redoubt cluster abandon %s" at node %s, which --addr selects, or start once with `+
			"--bootstrap-force. If these nodes were a shard, removing that shard works too; see docs/operate/DISASTER.md", CallerCluster(calledBy), node)
	},
	Verdict: Verdict{
		State: Expected, Standing: Outside, Holds: true, Asks: true, Pause: discoveryPause, Headline: headlineWaiting, Level: slog.LevelError,
	},
}, {
	has: "nothing, and `bootstrap`", hears: "that an address of `join` refuses its login",
	does: "waits until that address answers, unless it has `bootstrap-force`",
	when: func(f *Facts) bool {
		return f.Raft.Members == 0 && f.Settings.Bootstrap && f.deniedBy() != "" && !f.forced()
	},
	why: func(f *Facts) string {
		why := "the node at " + f.deniedBy() + " has refused this node's login, so there may be a cluster, and no second one is created"
		if f.Others.DeniedBy != "" {
			why += ": " + f.Others.Failure
		}
		return why
	},
	Verdict: Verdict{
		State: Denied, Standing: Outside, Asks: true, Pause: time.Second, Headline: headlineWaiting, Level: slog.LevelError,
		Advice: "give this node the masterauth of that one (without any, its password), or, to begin a new cluster, start once with --bootstrap-force",
	},
}, {
	has: "nothing, and `bootstrap-expect N`", hears: "not exactly N empty nodes that agree, or one with a lower id", does: "waits",
	when:    func(f *Facts) bool { return f.Raft.Members == 0 && foundingObstacle(f) != "" },
	why:     foundingObstacle,
	Verdict: Verdict{State: Gathering, Standing: Outside, Asks: true, Pause: discoveryPause, Headline: headlineWaiting},
}, {
	has: "nothing, and `bootstrap` or `bootstrap-expect`", hears: "no call so far", does: "listens for up to 1.5 s",
	when: func(f *Facts) bool { return f.Raft.Members == 0 && (!f.Others.Asked || f.Listened < f.listenPeriod()) },
	Verdict: Verdict{
		State: Listening, Standing: Outside, Provisional: true, Asks: true, Pause: discoveryPause,
		Why: "this node is about to create a cluster of its own",
	},
}, {
	has: "the same", hears: "no call", does: "begins a cluster, at the level of the oldest founder (ADR 31)",
	when: func(f *Facts) bool { return f.Raft.Members == 0 },
	why:  whyFounding,
	Verdict: Verdict{
		State: Founding, Standing: Outside, Action: Begin, Asks: true, Pause: discoveryPause, Headline: "bootstrapping a new cluster",
	},
}}

func whyFounding(f *Facts) string {
	if f.Settings.Bootstrap {
		return "it has bootstrap, and has heard of no cluster"
	}
	return "found all nodes of the new cluster; bootstrapping it for " + strings.Join(f.Others.Founders, " ")
}

// awaitsCopy reports whether the node has nothing left to do for its join. A founder asks again until it has its
// configuration, because the cluster that has accepted it is only moments old.
func (f *Facts) awaitsCopy() bool {
	return f.Raft.Members == 0 && f.Join.Accepted && f.Settings.Expect == 0
}

// mayFound reports whether an empty node's settings tell it to begin a cluster if there is none.
func (f *Facts) mayFound() bool {
	s := &f.Settings
	return f.Raft.Members == 0 && (s.Expect > 0 || s.Bootstrap && !f.boundByFormer())
}

// boundByFormer reports whether former data keep the node from beginning a cluster. A founder's former data without a
// write do not, because the founder has kept what it had heard of other clusters.
func (f *Facts) boundByFormer() bool {
	d := &f.Directory
	return d.FormerPath != "" && (d.Former == Used || f.Settings.Expect < 2)
}

// forced reports whether the operator has ended all waits. That does not make a failed join lead to a bootstrap.
func (f *Facts) forced() bool { return f.Settings.Force && !(f.Settings.Bootstrap && f.Join.Tried) }

func (f *Facts) marked() bool { return f.Directory.Marked && !f.Settings.Force }

// called returns a node on which a cluster counts, and the caller. An operator who has abandoned that cluster at this
// node need not do so at the others.
func (f *Facts) called() (node, calledBy string) {
	if f.Directory.CalledBy != "" {
		return f.Settings.NodeID, f.Directory.CalledBy
	}
	return f.Others.Called, f.Others.CalledBy
}

// deniedBy returns the address that has refused the node's login. Silence since then proves nothing.
func (f *Facts) deniedBy() string {
	for _, addr := range f.Others.Silent {
		if addr == f.Memory.DeniedBy {
			return addr
		}
	}
	return f.Others.DeniedBy
}

// listenPeriod returns how long the node listens for calls before it begins a cluster.
func (f *Facts) listenPeriod() time.Duration {
	switch s := &f.Settings; {
	case s.Force:
		return 0
	case s.wantedSize() > 1, s.NamesOthers, s.CalledAtClientPort:
		return listenAmongOthers
	}
	return listenAlone
}

// foundingObstacle returns why an empty node must leave the beginning to another, or "".
func foundingObstacle(f *Facts) string {
	s, o := &f.Settings, &f.Others
	count, ids := len(o.Founders), strings.Join(o.Founders, " ")
	switch {
	case s.Bootstrap:
	case !o.Asked:
		return "it looks for the other nodes"
	case len(o.Silent) > 0:
		return fmt.Sprintf("%d of %d nodes were found (%s), and there is no answer from %s: %s", count, s.Expect, ids,
			strings.Join(o.Silent, " "), o.Failure)
	case count != s.Expect && o.Answers > count:
		return fmt.Sprintf("%d addresses answer, but their nodes have only the ids %s: give each a node-id of its own, "+
			"and join one address of each", o.Answers, ids)
	case count != s.Expect:
		return fmt.Sprintf("join names %d nodes (%s), and bootstrap-expect is %d", count, ids, s.Expect)
	case o.Agreed <= s.Expect/2:
		return fmt.Sprintf("%d of %d nodes have found all others", o.Agreed, s.Expect)
	case o.Founders[0] != s.NodeID:
		return o.Founders[0] + " will bootstrap the cluster"
	}
	if s.Witness {
		return s.NodeID + " is a witness and cannot bootstrap the cluster: give the witness the id that sorts last"
	}
	return ""
}

// NewJoinAdvice is for an empty node whose requests to join fail. The node cannot tell a machine that was retired from
// one that is down.
const NewJoinAdvice = "if the machines that join names have been replaced, " +
	"give join the client addresses of the present members and of this node, and restart this node"
