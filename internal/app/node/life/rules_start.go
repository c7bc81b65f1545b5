package life

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// The states of a node whose directory is closed.
const (
	Leaving        State = "leaving"
	Reopening      State = "reopening"
	Failed         State = "failed"
	RejoinSearches State = "rejoin-searches"
	RejoinResigns  State = "rejoin-resigns"
	Rejoining      State = "rejoining"
)

// The states of a node whose Raft has not started.
const (
	Unwanted  State = "unwanted"
	Copy      State = "copy"
	Displaced State = "displaced"
	Cleared   State = "cleared"
)

const (
	// RejoinTimeout is how long a node with unusable data looks for a leader that does without it.
	RejoinTimeout = 10 * time.Second
	rejoinPause   = 200 * time.Millisecond
)

var closedRules = []rule{{
	has:   "a verdict to start over, files that are half set aside, or an empty or unused directory with another `node-id` and `join`",
	hears: "anything", does: "starts over",
	when: func(f *Facts) bool {
		d := &f.Directory
		return d.Fault == HalfSetAside || d.Fault == LeavesRemoved || d.Fault == LeavesUnused && d.Contents == Unused || f.takesNewName()
	},
	why: func(f *Facts) string {
		if f.Directory.Fault == Renamed {
			return "it has never had a write or a peer, so it starts over under its new node-id"
		}
		return ""
	},
	Verdict: Verdict{State: Leaving, Action: StartOver, Headline: "this node starts over"},
}, {
	has: "a new server id, or a verdict to leave an unused cluster that has taken a write since", hears: "anything", does: "starts again on its data",
	when:    func(f *Facts) bool { return f.Directory.Fault == LeavesUnused || f.Directory.Fault == NewServerID },
	Verdict: Verdict{State: Reopening, Action: Reopen},
}, {
	has:   "any other fault, or unusable data: damage, a fork, an earlier generation or another `log-store`",
	hears: "with `rejoin`: no leader for 10 s, another cluster, or a running node of its name",
	does:  "exits, and names the fault. So it does without `rejoin`, or without room for a second copy",
	when:  func(f *Facts) bool { return !f.rejoins() || rejoinObstacle(f) != "" },
	why: func(f *Facts) string {
		if !f.rejoins() {
			return ""
		}
		return "rejoin is refused: " + rejoinObstacle(f)
	},
	Verdict: Verdict{State: Failed, Action: Exit},
}, {
	has: "unusable data, and `rejoin`", hears: "no leader yet", does: "asks again",
	when: func(f *Facts) bool { return f.Others.Leader.Addr == "" },
	Verdict: Verdict{
		State: RejoinSearches, Asks: true, Pause: rejoinPause,
		Headline: "this node's data is unusable; rejoining the cluster", Level: slog.LevelWarn,
	},
}, {
	has: "the same", hears: "a leader that lists it", does: "has the leader remove it",
	when:    func(f *Facts) bool { return f.Others.Leader.Listing == Lost },
	Verdict: Verdict{State: RejoinResigns, Action: AskRemoval, Asks: true, Pause: rejoinPause},
}, {
	// There is a leader, so a majority without this node has every acknowledged write.
	has: "the same", hears: "a leader that does without it", does: "starts over",
	Verdict: Verdict{State: Rejoining, Action: StartOver, Asks: true},
}}

func (f *Facts) rejoins() bool { return f.Directory.Fault == Unusable && f.Settings.Rejoin }

// takesNewName reports whether a node gives a directory without writes up, because its settings have another node id.
func (f *Facts) takesNewName() bool {
	s, d := &f.Settings, &f.Directory
	// A node with bootstrap would begin no cluster once it has former data.
	onlyJoins := !s.Bootstrap && s.Expect == 0
	hasNoWrite := d.Contents != Used && d.FormerPath == ""
	mayGo := d.Contents == Empty && onlyJoins || hasNoWrite && (!s.Bootstrap && s.Expect != 1 || f.Others.Foreign != "")
	return d.Fault == Renamed && s.NamesOthers && mayGo
}

// rejoinObstacle returns why a node with unusable data must not give them up, or "".
func rejoinObstacle(f *Facts) string {
	o, leader := &f.Others, &f.Others.Leader
	switch outOfTime := f.Listened >= RejoinTimeout; {
	case !f.Settings.HasAddrs:
		return "no other node is known, and this may be the only copy of the data; name a member with --join, or see " +
			"docs/operate/DISASTER.md"
	case f.Directory.NoRoom != "":
		return f.Directory.NoRoom
	case leader.Addr != "" && !leader.Related:
		return fmt.Sprintf("the node at %s is in cluster %s, but this node's data belongs to cluster %s", leader.Addr,
			leader.ClusterID, f.Directory.ClusterID)
	case leader.Listing == Runs:
		return fmt.Sprintf("node %s runs elsewhere, at %s", f.Settings.NodeID, leader.ListedAt)
	case outOfTime && (leader.Addr == "" || leader.Listing == Lost):
		last := o.Failure
		if o.Cluster != "" {
			last = fmt.Sprintf("node at %s: the cluster has no leader", o.Cluster)
		}
		return fmt.Sprintf("no leader was found within %s, so the cluster may need this node's data for a majority: %s",
			RejoinTimeout, cmp.Or(last, "no node is in a cluster"))
	}
	return ""
}

var startingRules = []rule{{
	has: "an unused directory, and `join` or `replicaof`", hears: "another cluster, or a twin", does: "starts over, to join that",
	when:    (*Facts).leavesUnused,
	why:     whyUnwanted,
	Verdict: Verdict{State: Unwanted, Action: StartOver, Headline: headlineUnwanted},
}, {
	has: "a directory that a member has refused as a copy, at a new address", hears: "anything", does: "exits (ADR 36)",
	when:    func(f *Facts) bool { return f.Directory.CopyOf != "" && (f.moved() || f.Memory.Address == Address{}) },
	why:     func(f *Facts) string { return f.Directory.CopyOf },
	Verdict: Verdict{State: Copy, Action: Exit},
}, {
	// The clone may have acknowledged writes in this node's name, so this directory is an old copy of the clone's.
	has: "a directory that a member has refused as a copy, at its usual address", hears: "anything",
	does: "has no vote until it has caught up, and exits again if the clone still runs",
	when: func(f *Facts) bool { return f.Directory.CopyOf != "" },
	why:  func(f *Facts) string { return f.Directory.CopyOf },
	Verdict: Verdict{
		State: Displaced, Action: StartAsOldCopy, Level: slog.LevelWarn,
		Headline: "a clone has taken this node's place; if that is stopped, this node returns, without a vote until it has caught up",
	},
}, {
	has: "anything else", hears: "anything", does: "starts Raft",
	Verdict: Verdict{State: Cleared},
}}

// leavesUnused reports whether the node should give its unused cluster up for one at a join address. A node that has
// former data is on its way back to a cluster, and does not start over again.
func (f *Facts) leavesUnused() bool {
	s, d := &f.Settings, &f.Directory
	joinsTwin := f.Others.Twin != "" && !s.OldCopy && !s.StandsIn
	return d.Contents == Unused && !d.Written && d.FormerPath == "" && s.NamesOthers && (f.Others.Foreign != "" || joinsTwin)
}

const headlineUnwanted = "leaving an unused single-node cluster to join another"

func whyUnwanted(f *Facts) string {
	if f.Others.Foreign == "" && f.Others.Twin == "" {
		return "its own cluster has never had a write, and the other founders are empty"
	}
	return "its own cluster has never had a write, and one that it is meant for answers at " + cmp.Or(f.Others.Foreign, f.Others.Twin)
}

// adviceToEmpty ends the advice to a node that can become a member only with a new directory.
const adviceToEmpty = "empty its data directory; " + finding.NoBootstrap
