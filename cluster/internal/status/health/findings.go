package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

// logTimeAheadMax is the lead of log time that is no finding. It passes by itself within two minutes.
const logTimeAheadMax = time.Minute

// evaluateFindings compares the members that have answered, and adds the findings of each to its problems.
func evaluateFindings(out *api.ClusterStatus, answers []*api.NodeStatus) {
	var nodes []*api.NodeStatus
	var announced []finding.Announcement
	for _, m := range out.Members {
		if a := answerOf(m.ID, answers); a != nil {
			a.Witness = a.Witness || m.Witness
			nodes = append(nodes, a)
			announced = append(announced, finding.Announcement{Node: m.ID, Addr: m.RespAddr, TLSPort: m.TLSPort, Witness: a.Witness})
		}
	}
	evaluateSettings(out, nodes)
	found := findings(nodes, out.LeaderID)
	for _, a := range announced {
		if f, astray := a.Check(announced); astray {
			found[a.Node] = append(found[a.Node], f)
		}
	}
	for i := range out.Members {
		m := &out.Members[i]
		m.Findings = found[m.ID]
		for _, f := range m.Findings {
			if f.Topic != finding.Health {
				m.Problems = append(m.Problems, f.Text)
			} else if m.ID == out.LeaderID {
				out.WriteRefusal = f.Text
				out.Problems = slices.Insert(out.Problems, 0, f.Text)
			}
		}
	}
}

// Shortcomings counts for each member the findings that would make it a worse leader.
func Shortcomings(leader *api.NodeStatus, others []*api.NodeStatus) map[string]int {
	counts := map[string]int{}
	for id, all := range findings(append(others, leader), leader.ID) {
		counts[id] = len(slices.DeleteFunc(all, func(f finding.Finding) bool { return f.Advisory }))
	}
	return counts
}

// findings returns those of each node, by its id.
func findings(nodes []*api.NodeStatus, leader string) map[string][]finding.Finding {
	found := map[string][]finding.Finding{}
	for _, n := range nodes {
		found[n.ID] = slices.Concat(n.Findings, expiries(n.Certificates))
		if text := describeLogTime(n); n.ID == leader && text != "" {
			found[n.ID] = append(found[n.ID], finding.Finding{Topic: finding.Clocks, Text: text, Advisory: true})
		}
		if n.Archive != nil && n.Archive.Evidence.Unseen != "" && !n.Witness {
			found[n.ID] = append(found[n.ID], finding.Finding{Topic: finding.Archive, Text: "it " + n.Archive.Evidence.Unseen})
		}
	}
	for _, d := range differences(nodes) {
		norm := d.norm(leader)
		for _, g := range d.groups {
			if g.Value == norm.Value {
				continue
			}
			for _, id := range g.nodes {
				found[id] = append(found[id], d.describe(g, norm))
			}
		}
	}
	return found
}

// describeLogTime returns the finding about a leader's log time, or "".
func describeLogTime(n *api.NodeStatus) string {
	switch ahead := (time.Duration(n.LogTimeAheadMillis) * time.Millisecond).Round(time.Second); {
	case n.ClockJumped:
		return fmt.Sprintf("its clock has jumped, and is %s log time, which does not follow it: if the clock is wrong, set "+
			"it right before the node restarts, and otherwise run redoubt cluster correct-time; see %s",
			formatOffset(-ahead), finding.LogTimePage)
	case ahead > logTimeAheadMax:
		return fmt.Sprintf("its log time is %s ahead of the clocks: if they are right, run redoubt cluster correct-time; see %s",
			ahead, finding.LogTimePage)
	}
	return ""
}

func expiries(all []api.Certificate) (found []finding.Finding) {
	for _, c := range all {
		name, end := fmt.Sprintf("its TLS certificate %q (%s)", c.Subject, c.Use), c.NotAfter.UTC().Format(time.RFC3339)
		switch {
		case c.Obsolete: // A node whose certificate it has signed reports it itself.
		case c.DaysLeft < 0:
			text := fmt.Sprintf("%s expired at %s: new connections that rely on it fail, "+
				"and between nodes an election needs them; replace its file", name, end)
			found = append(found, finding.Finding{Topic: finding.Certificates, Text: text})
		case c.Soon:
			text := fmt.Sprintf("%s expires at %s, days left: %d; replace its file", name, end, c.DaysLeft)
			found = append(found, finding.Finding{Topic: finding.Certificates, Text: text, Advisory: true})
		}
	}
	return found
}
