package clusteradmin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

// WhyUnhealthy is unhealthyReason for some members of a cluster.
func WhyUnhealthy(st cluster.ClusterStatus, members []cluster.MemberStatus) string {
	st.Members = members
	return unhealthyReason(&st)
}

// unhealthyReason returns why it is unsafe to take a node down, or "" if it is safe. It names all nodes concerned, and
// those last that only miss a leader. Mixed versions are expected during an upgrade and do not count.
func unhealthyReason(st *cluster.ClusterStatus) string {
	var causes, effects []string
	if why := LockoutReason(st); why != "" {
		causes = append(causes, why)
	}
	for _, m := range st.Members {
		serves := m.State == nodestate.Leader || m.State == nodestate.Follower
		runs := serves || m.State == nodestate.Candidate
		restartable := len(m.Damaged) == 0 && m.Misplaced == ""
		caughtUp := !m.Loading && m.Lag <= rollLagMax && (m.Voter || m.Standby)
		inTouch := m.LastContactMillis >= 0 && m.LastContactMillis <= rollSilenceMax.Milliseconds()
		why := fmt.Sprintf("%s is not healthy (%s): %s", m.ID, StateText(m),
			cmp.Or(strings.Join(m.Problems, "; "), fmt.Sprintf("%d entries behind", m.Lag)))
		switch {
		case m.Refuses:
		case !runs || !restartable || m.Stuck != nil || m.OldCopy != "" || m.DiskLow:
			causes = append(causes, why)
		case !serves || !caughtUp || !inTouch:
			effects = append(effects, why)
		}
	}
	return strings.Join(append(causes, effects...), "; ")
}

// LockoutReason names the members that run but do not accept each other, the smaller side first, or returns "".
func LockoutReason(st *cluster.ClusterStatus) string {
	var few, many []string
	var cause string
	for _, m := range st.Members {
		if m.Refuses {
			few = append(few, m.ID)
			cause = m.ID + ": " + strings.Join(m.Problems, "; ")
		} else if m.State != cluster.StateUnreachable {
			many = append(many, m.ID)
		}
	}
	switch {
	case len(few) == 0:
		return ""
	case len(few) > len(many):
		few, many = many, few
	}
	if cure := st.RefusalCure(); cure != "" {
		return fmt.Sprintf("%s cannot talk to %s; %s", strings.Join(few, " and "), strings.Join(many, " and "), cure)
	}
	return fmt.Sprintf("%s cannot authenticate with %s (%s): see docs/operate/ROTATION.md",
		strings.Join(few, " and "), strings.Join(many, " and "), cause)
}

// WriteRefusals returns a line for each shard whose leader refuses ordinary writes.
func (o *Overview) WriteRefusals() (lines []string) {
	statuses := o.statuses()
	for _, shard := range slices.Sorted(maps.Keys(statuses)) {
		leader, _ := statuses[shard].Leader()
		for _, f := range leader.Findings {
			if f.Topic == finding.Health {
				lines = append(lines, inShard(shard, f.Text).Error())
			}
		}
	}
	return lines
}

// Findings returns a line for each finding of each node and of the shards, except for the WriteRefusals and those
// of some topics.
func (o *Overview) Findings(except ...string) (lines []string) {
	statuses := o.statuses()
	for _, shard := range slices.Sorted(maps.Keys(statuses)) {
		for _, m := range statuses[shard].Members {
			for _, f := range m.Findings {
				if f.Topic != finding.Health && !slices.Contains(except, f.Topic) {
					lines = append(lines, NodeName(shard, m.ID)+": "+f.Text)
				}
			}
		}
	}
	for _, d := range o.ShardFindings {
		if !slices.Contains(except, d.Topic) {
			lines = append(lines, d.Text)
		}
	}
	return lines
}

// strictReasons returns what fails the strict check of a cluster that passes the plain one.
func (o *Overview) strictReasons(except []string) []string {
	lines, statuses := o.Findings(except...), o.statuses()
	if !slices.Contains(except, finding.Health) {
		lines = append(o.WriteRefusals(), lines...)
	}
	for _, shard := range slices.Sorted(maps.Keys(statuses)) {
		st := statuses[shard]
		if a := st.Archive; a != nil && a.Problem() != "" && !slices.Contains(except, finding.Archive) {
			lines = append(lines, NodeName(shard, st.LeaderID)+": "+a.Problem())
		}
	}
	return lines
}
