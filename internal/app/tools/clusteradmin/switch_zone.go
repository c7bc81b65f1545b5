package clusteradmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A switch keeps no state of its own. Each step is an ordinary change of members, and the steps that are left follow
// from the cluster's status, so a switch that was interrupted is resumed by running it again (docs/adr/0056).

// Step is one operation on a member.
type Step struct {
	Op   string `json:"operation"`
	Node string `json:"node"`
}

// SwitchSteps returns what is left to do until a zone has the voters and the leader, or why that cannot be done. The
// old voters go one at a time and their leader last, so leadership moves once.
func SwitchSteps(st *cluster.ClusterStatus, zone string) (steps []Step, err error) {
	serving := make(map[string]bool) // the zones that have more than witnesses
	var heir string
	for _, m := range st.Members {
		serving[m.Zone] = serving[m.Zone] || !m.Witness
		if m.Zone != zone {
			continue
		}
		if why := unfitToVote(m); why != "" {
			return nil, fmt.Errorf("node %s of zone %s %s: mend or remove it first", m.ID, zone, why)
		}
		if !m.Voter || m.Standby {
			steps = append(steps, Step{cluster.OpPromote, m.ID})
		}
		if !m.Witness && !m.Drained {
			heir = m.ID
		}
	}
	if _, exists := serving[zone]; !exists {
		return nil, fmt.Errorf("no member is in zone %s; %s", zone, describeZones(st))
	}
	if heir == "" {
		return nil, fmt.Errorf("no node of zone %s may lead: all are drained or witnesses", zone)
	}
	leader, _ := st.Leader()
	others := slices.DeleteFunc(slices.Clone(st.Members), func(m cluster.MemberStatus) bool {
		// A zone of witnesses breaks ties for either site.
		return m.Zone == zone || m.ID == leader.ID || m.Standby && !m.Voter || !serving[m.Zone] && m.Zone != ""
	})
	// Those that are down go first, which makes every later majority easier to reach.
	for _, down := range []bool{true, false} {
		for _, m := range others {
			if down == (m.State == cluster.StateUnreachable) {
				steps = append(steps, Step{cluster.OpDemote, m.ID})
			}
		}
	}
	if leader.Zone != zone { // The leader chooses its heir, among voters that are all in the zone by then.
		steps = append(steps, Step{cluster.OpTransfer, ""}, Step{cluster.OpDemote, leader.ID})
	}
	return steps, nil
}

func unfitToVote(m cluster.MemberStatus) string {
	switch {
	case m.State == cluster.StateUnreachable:
		return "does not answer"
	case m.State != nodestate.Leader && m.State != nodestate.Follower || m.Parked != nil || m.OldCopy != "" || m.DiskLow:
		return "is not well (" + StateText(m) + ")"
	}
	return ""
}

func describeZones(st *cluster.ClusterStatus) string {
	var names []string
	for _, m := range st.Members {
		if m.Zone != "" && !slices.Contains(names, m.Zone) {
			names = append(names, m.Zone)
		}
	}
	if len(names) == 0 {
		return "give each node the setting zone"
	}
	return "the zones are " + strings.Join(names, ", ")
}

// ShardSwitch is the part of a switch that concerns one shard. Shard is empty in a cluster without others.
type ShardSwitch struct {
	Shard string `json:"shard,omitempty"`
	Steps []Step `json:"steps"`
	// Voters is how many there will be, and Leader is set once the switch is done.
	Voters int    `json:"voters"`
	Leader string `json:"leader,omitempty"`

	admin *clusterclient.Admin
}

// PlanSwitch returns the steps of every shard.
func PlanSwitch(ctx context.Context, a *clusterclient.Admin, zone string) ([]*ShardSwitch, error) {
	all, err := clusterclient.Shards(ctx, a)
	if err != nil {
		return nil, err
	}
	var plan []*ShardSwitch
	for _, s := range all.Shards {
		p := &ShardSwitch{admin: a}
		if all.Cluster != "" {
			p.Shard, p.admin = s.Shard, a.ForShard(&s)
		}
		st, err := p.admin.AwaitLeader(ctx)
		if err == nil {
			p.Steps, err = SwitchSteps(st, zone)
		}
		if err != nil {
			return nil, InShard(p.Shard, err)
		}
		for _, m := range st.Members {
			if m.Zone == zone || m.Voter && !slices.Contains(p.Steps, Step{cluster.OpDemote, m.ID}) {
				p.Voters++
			}
		}
		plan = append(plan, p)
	}
	return plan, nil
}

// InShard names the shard in an error, if there are several.
func InShard(shard string, err error) error {
	if shard == "" || err == nil {
		return err
	}
	return fmt.Errorf("shard %s: %w", shardadmin.Name(shard), err)
}

// Run switches the shard.
func (p *ShardSwitch) Run(ctx context.Context, zone string, patience time.Duration, ui *terminal.UI) (err error) {
	p.Leader, err = Switch(ctx, p.admin, zone, patience, func(s Step) { ui.Printf("%s", s.Text(p.Shard, zone)) })
	return InShard(p.Shard, err)
}

// Text describes a step for an operator.
func (s Step) Text(shard, zone string) string {
	if s.Op == cluster.OpTransfer {
		return "transfer leadership to " + NodeName(shard, "zone "+terminal.Sanitize(zone))
	}
	return s.Op + " " + NodeName(shard, terminal.Sanitize(s.Node))
}

// Switch takes the steps of one cluster, and returns its new leader. patience is how long a node may take to catch up.
func Switch(
	ctx context.Context, a *clusterclient.Admin, zone string, patience time.Duration, onStep func(Step),
) (leader string, _ error) {
	var last Step
	for {
		var steps []Step
		var unfit error
		st, err := a.AwaitUnblocked(ctx, patience, func(st *cluster.ClusterStatus) string {
			steps, unfit = SwitchSteps(st, zone)
			if unfit != nil {
				return unfit.Error()
			}
			// The node that is asked may not have applied the last step yet.
			if len(steps) > 0 && steps[0] == last {
				return fmt.Sprintf("%q has not taken effect yet", last.Text("", zone))
			}
			return ""
		})
		if err != nil && unfit == nil && len(steps) > 0 {
			err = fmt.Errorf("%q has not taken effect within %s", last.Text("", zone), patience)
		}
		if err != nil {
			return "", cmp.Or(unfit, err)
		}
		if len(steps) == 0 {
			return st.LeaderID, nil
		}
		last = steps[0]
		onStep(last)
		lead, _ := st.Leader()
		atLeader := *a
		atLeader.Addr = lead.RespAddr
		err = Perform(ctx, &atLeader, last.Op, last.Node)
		if err != nil && !promotionPending(ctx, &atLeader, last) {
			return "", err
		}
	}
}

// promotionPending reports whether a promotion was refused only for now, because its node has not caught up.
func promotionPending(ctx context.Context, leader *clusterclient.Admin, s Step) bool {
	st, err := leader.Status(ctx, leader.Addr)
	if err != nil || s.Op != cluster.OpPromote {
		return false
	}
	m, found := st.Member(s.Node)
	return found && !m.Standby
}
