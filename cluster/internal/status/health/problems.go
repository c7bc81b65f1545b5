package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logclock"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// SingleNodeWarning is the warning for a cluster of one node.
const SingleNodeWarning = "one node has the only copy of the data: add two more (redoubt server --join HOST:6379) " +
	"to survive a failure"

// TwoVotersWarning is the warning for a cluster of two voters.
const TwoVotersWarning = "two voting nodes keep two copies of the data, but while either is down the other " +
	"refuses writes: add a third node, or a witness (--witness), which needs as much memory and disk as they do"

// healthyLagMax is how many entries a healthy node may trail the most advanced one. Some slack is needed because nodes
// respond at different moments.
const healthyLagMax = 4096

// evaluateHealth describes the problems of the cluster and its members for the operator.
func (c *Collector) evaluateHealth(out *api.ClusterStatus, ownState string, answers []*api.NodeStatus) {
	clocks, newest := make(map[string]int64, len(answers)), uint32(c.cfg.Level)
	logAhead := c.host.LogTimeAhead()
	for _, a := range answers {
		if a == nil {
			continue
		}
		clocks[a.ID] = a.ClockMillis
		if a.Rollback != "" && len(out.Problems) == 0 {
			out.Problems = append(out.Problems, a.Rollback)
		}
		if a.ID == out.LeaderID && a.LogTimeAheadMillis != 0 { // the leader is authoritative
			logAhead = time.Duration(a.LogTimeAheadMillis) * time.Millisecond
		}
	}
	for _, m := range out.Members {
		newest = max(newest, m.Level)
	}
	var voters, up, keepingUp, serving int
	for i := range out.Members {
		m := &out.Members[i]
		m.Problems = c.problemsOf(out, m, clocks)
		if m.Level < newest && m.RespAddr != "" && !m.Older {
			m.Problems = append(m.Problems, fmt.Sprintf(
				"it runs an older build (%s): new features stay off until every node is upgraded", m.Version))
		}
		if !m.Voter {
			continue
		}
		voters++
		if m.CanVote() {
			up++
			if keepsUp(m, answerOf(m.ID, answers)) {
				keepingUp++
			}
		}
		if !m.Witness {
			serving++
		}
	}
	out.Level = uint32(c.cfg.State.Level())
	out.CanLose = max(0, keepingUp-out.Quorum)
	report := func(format string, a ...any) { out.Problems = append(out.Problems, fmt.Sprintf(format, a...)) }
	parkedLeader := func(m api.MemberStatus) bool { return m.ID == out.LeaderID && m.Parked != nil }
	outvotedLeader := func(m api.MemberStatus) bool { return m.ID == out.LeaderID && m.Outvoted != "" }
	_, listed := out.Member(out.NodeID)
	leading := slices.IndexFunc(out.Members, func(m api.MemberStatus) bool { return m.State == nodestate.Leader })
	var explained string
	if c.cfg.Explain != nil {
		_, explained = c.cfg.Explain()
	}
	switch {
	case voters == 0:
		return // not in a cluster
	case explained != "" && ownState == nodestate.Removed:
		report("node %s was removed, so ask a member: %s", out.NodeID, explained)
	case explained != "":
		report("node %s serves no data: %s", out.NodeID, explained)
	case ownState == nodestate.Removed:
		report("node %s was removed, so ask a member. To bring it back, empty its data directory; %s", out.NodeID,
			finding.NoBootstrap)
	case up < out.Quorum && out.RefusalCure() != "":
		report("node %s cannot talk to members that run (%s), so the cluster may be serving without it, and must not be "+
			"recovered; %s", out.NodeID, strings.Join(refusingMembers(out), ", "), out.RefusalCure())
	case up < out.Quorum && len(refusingMembers(out)) > 0:
		report("node %s has no secret (masterauth) or certificate in common with members that run (%s), so the cluster "+
			"may be serving without it: mend that as docs/operate/ROTATION.md says, and do not recover the cluster",
			out.NodeID, strings.Join(refusingMembers(out), ", "))
	case c.cfg.Obstacle != nil && c.cfg.Obstacle() != "":
		report("node %s has no leader: %s", out.NodeID, c.cfg.Obstacle())
	case up < out.Quorum && outdated(out):
		report("node %s is behind, so the members that it lists may be out of date: ask the leader", out.NodeID)
	case ownState == nodestate.Joining && (!listed || up < out.Quorum || out.LeaderID == ""):
		report("node %s is still joining, so the members that it lists may be out of date: ask another node",
			out.NodeID)
	case up < out.Quorum && c.ledBySilentVoters(out):
		report("%d of %d voters answer node %s, but %s was leading a moment ago, which takes %d: ask again in a few "+
			"seconds, and if this stays, check the connections between the nodes", up, voters, out.NodeID, out.LeaderID,
			out.Quorum)
	case up < out.Quorum:
		report("%d of %d voters answer, and writes need %d: start the others, or see docs/operate/DISASTER.md", up, voters,
			out.Quorum)
	case slices.ContainsFunc(out.Members, parkedLeader):
		report("the leader is parked, so nothing is served: run redoubt cluster %s or %s", poison.OpRetryEntry,
			poison.OpVoidEntry)
	case slices.ContainsFunc(out.Members, outvotedLeader):
		report("the leader's data differ from those of a majority, so nothing is served until another voter takes over: " +
			"start or undrain one")
	case out.LeaderID == "" && leading >= 0:
		report("node %s knows no leader, but %s says that it leads: ask that node", out.NodeID, out.Members[leading].ID)
	case out.LeaderID == "":
		report("there is no leader at the moment")
	case keepingUp < out.Quorum:
		report("only %d of %d voters keep up with the log, and writes need %d", keepingUp, voters, out.Quorum)
	case len(out.Members) == 1:
		report("%s", SingleNodeWarning)
	case voters == 2:
		report("%s", TwoVotersWarning)
	case up == out.Quorum && voters > 1:
		report("one more failure would stop writes: %d of %d voters answer, and writes need %d", up, voters, out.Quorum)
	case keepingUp == out.Quorum && voters > 1:
		report("one more failure would stop writes: %d of %d voters keep up with the log, and writes need %d", keepingUp,
			voters, out.Quorum)
	}
	if bottleneck := c.host.MemoryBottleneck(); bottleneck != "" {
		report("%s", bottleneck)
	}
	if spread := c.host.ClockSpread(); spread > logclock.Tolerance {
		report("the clocks of its voters are %s apart, and no majority agrees on the time",
			spread.Round(100*time.Millisecond))
	}
	switch leader := answerOf(out.LeaderID, answers); {
	case leader != nil && leader.ClockJumped: // Nothing passes by itself, and the leader's finding says so.
	case logAhead > logclock.Tolerance:
		report("log time is %s the clocks: it runs at half speed until they have caught up, and keys with an "+
			"absolute expiry time expire early", formatOffset(logAhead))
	case logAhead < -logclock.Tolerance:
		report("log time is %s the clocks: it is corrected once they have agreed for ten seconds",
			formatOffset(logAhead))
	}
	if serving == 1 && voters > 1 {
		report("only one node can serve clients; the other voters are witnesses")
	}
}

// problemsOf describes one member's problems. Being drained or on standby is the operator's choice and does not count.
func (c *Collector) problemsOf(st *api.ClusterStatus, m *api.MemberStatus, clocks map[string]int64) (out []string) {
	report := func(format string, a ...any) { out = append(out, fmt.Sprintf(format, a...)) }
	switch m.State {
	case api.StateUnreachable:
		if m.Older {
			report("%s", release.AdviceOlder)
		} else if m.Cure != "" {
			report("it runs, but cannot talk to %s; %s", c.cfg.ID, m.Cure)
		} else if m.Refuses {
			report("it runs, but it and %s do not accept each other's secret or certificate", c.cfg.ID)
		} else if m.StaleMillis > 0 {
			report("it has not answered for %s: %s",
				(time.Duration(m.StaleMillis) * time.Millisecond).Round(100*time.Millisecond), adviceForSilent(st, m))
		} else {
			report("it does not answer: %s", adviceForSilent(st, m))
		}
		return out
	case nodestate.Failed:
		report("it has failed: %s", cmp.Or(m.Failure, "its log says why"))
	case nodestate.Removed:
		report("it was removed from the cluster")
	case nodestate.Joining:
		report("it is copying the log, and has not come to the entry that made it a member")
	case nodestate.Candidate:
		if m.Parked == nil && m.Outvoted == "" { // such a node that was elected does not serve
			report("it is looking for a leader")
		}
	}
	if e := m.Parked; e != nil {
		report("it has died %d times while applying %s, and applies no more: see docs/operate/DISASTER.md", e.Deaths, e)
	}
	if m.Outvoted != "" {
		report("it serves no data and does not lead, because %s", m.Outvoted)
	} else if len(m.Diverged) > 0 && !slices.ContainsFunc(st.Members, isOutvoted) {
		report("its data differed from those of %s at the last comparison: see docs/operate/DISASTER.md",
			strings.Join(m.Diverged, " and "))
	}
	silence := time.Duration(m.LastContactMillis) * time.Millisecond
	limit := max(probe.AliveWithin, 2*c.cfg.Profile.Heartbeat)
	if m.State == nodestate.Follower && (silence < 0 || silence > limit) {
		report("it has lost contact with the leader")
	}
	if m.Stopping != "" {
		report("it was told to stop, and waits until the others have a majority without it")
	}
	if m.Awaits != "" {
		report("%s", m.Awaits)
	}
	if m.OldCopy != "" {
		report("it runs on an old copy of its data (%s): it has no vote until it has caught up, which takes a "+
			"majority without it, or all voters", m.OldCopy)
	}
	switch {
	case m.Stuck != nil:
		report("%s", m.Stuck)
	case m.NeedsSnapshot:
		report("it is %d entries behind, and catches up through a snapshot", m.Lag)
	case m.Lag > healthyLagMax:
		report("it is %d entries behind", m.Lag)
	}
	if m.Loading && len(out) == 0 {
		report("it has not caught up since its start")
	}
	if !m.Voter && !m.Standby && m.State == nodestate.Follower {
		report("it does not vote yet: it becomes a voter automatically once it has caught up")
	}
	if m.DiskLow {
		report("its disk is nearly full: it refuses writes until there is room")
	}
	if m.DiskSlow {
		report("its disk is slow: writes take up to %s, so it leads only if no other node would do better",
			time.Duration(m.DiskStallMillis)*time.Millisecond)
	}
	switch m.LogSync {
	case "", "always":
	case "memory":
		report("its data directory is in memory: a power cut loses writes that it has acknowledged")
	default:
		report("a power cut loses writes that it has acknowledged: lose-acknowledged-writes is set, "+
			"with appendfsync %s", m.LogSync)
	}
	if off := c.host.TimeAhead(time.UnixMilli(clocks[m.ID])); clocks[m.ID] != 0 && off.Abs() > logclock.Tolerance {
		report("its clock is %s that of a majority", formatOffset(off))
	}
	for _, k := range m.Kept {
		report("it keeps %s of former data in %s, because %s; see docs/operate/DISASTER.md, and then run redoubt cluster discard %s",
			terminal.FormatBytes(k.Bytes), k.Path, k.Why, terminal.ShellQuote(m.ID))
	}
	out = append(out, m.Damaged...)
	out = append(out, m.Conflicts...)
	return append(out, m.IgnoredSettings...)
}

// adviceForSilent names a removal only where one could succeed, which takes a leader and a majority that answer. The
// cluster's own problem says what to do without them.
func adviceForSilent(st *api.ClusterStatus, silent *api.MemberStatus) string {
	const start = "check its machine, its network and its log, and start it"
	votes := 0
	for _, m := range st.Members {
		if m.Voter && m.CanVote() {
			votes++
		}
	}
	leader, found := st.Member(st.LeaderID)
	if !found || leader.State != nodestate.Leader || votes < st.Quorum {
		return start
	}
	remove := "redoubt cluster remove " + terminal.ShellQuote(silent.ID)
	if st.Sharded { // Another shard may have a node of the same name.
		remove += " --addr " + terminal.ShellQuote(leader.RespAddr)
	}
	return start + "; if it is lost for good, add another node, and then run " + remove
}

// formatOffset formats a clock offset as "1s ahead of" or "1s behind".
func formatOffset(off time.Duration) string {
	if off < 0 {
		return off.Abs().Round(100*time.Millisecond).String() + " behind"
	}
	return off.Round(100*time.Millisecond).String() + " ahead of"
}

func refusingMembers(out *api.ClusterStatus) (ids []string) {
	for _, m := range out.Members {
		if m.Refuses {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func isOutvoted(m api.MemberStatus) bool { return m.Outvoted != "" }
