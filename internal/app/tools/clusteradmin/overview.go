package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/resp/info"
)

// Overview is the status of the node that was asked and, if it belongs to a shard, that of all shards.
type Overview struct {
	*cluster.ClusterStatus
	Upgrade       Upgrade         `json:"upgrade,omitempty"`
	Shards        []ShardOverview `json:"shards,omitempty"`
	ShardProblems []string        `json:"shard_problems,omitempty"`
	// ShardWarnings describe what a healthy cluster would lose with a site.
	ShardWarnings []string `json:"shard_warnings,omitempty"`
	// Inspect sets these. Uncompared names what the user may not read.
	ShardFindings []finding.Finding `json:"-"`
	Uncompared    []string          `json:"-"`
	// Unreached names the announced addresses of which a strict check cannot tell whether they work for the clients.
	Unreached []string `json:"-"`
	// Outside is empty unless the node that was asked knows a cluster of which it is no member.
	Outside Outside `json:"-"`

	slots *slots.Status // nil unless there are Shards
}

// Inspect makes the findings that no node can, such as how the shards differ and which clients they shut out.
func (o *Overview) Inspect(ctx context.Context, a *clusterclient.Admin) {
	o.ShardFindings = slices.Concat(o.wrongAddresses(), o.futureWrites(time.Now()))
	if o.slots != nil {
		c := shardadmin.Compare(ctx, a, o.slots)
		o.ShardFindings = slices.Concat(o.ShardFindings, c.Differences, shardadmin.ShutOut(ctx, a, o.slots))
		o.Uncompared = c.Unseen
	}
}

// ShardOverview has either the Status of a shard's nodes or the Error that prevented it.
type ShardOverview struct {
	Shard  string                 `json:"shard"`
	Slots  slots.Set              `json:"slots"`
	Status *cluster.ClusterStatus `json:"status,omitempty"`
	Error  string                 `json:"error,omitempty"`
	// RefusesLogin is set if a node of the shard has not accepted the operator's login.
	RefusesLogin bool `json:"-"`
}

// Upgrade says whether a cluster has taken on the level of its nodes' builds. It is empty if that is unknown.
type Upgrade string

// The states of an upgrade. Only one that is not final can be rolled back.
const (
	UpgradeFinal    Upgrade = "final"
	UpgradeNotFinal Upgrade = "not final"
)

// UpgradeOf returns the state of the upgrade of one shard.
func UpgradeOf(st *cluster.ClusterStatus) Upgrade {
	newer := slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool { return m.Level > st.Level })
	switch {
	case st.Level == 0:
		return ""
	case !newer:
		return UpgradeFinal
	case st.LeaderID == "": // The node may have missed the entry that makes it final.
		return ""
	}
	return UpgradeNotFinal
}

// FetchOverview fails only if the node at a.Addr does not answer. The options are those of REDOUBT STATUS.
func FetchOverview(ctx context.Context, a *clusterclient.Admin, options ...string) (*Overview, error) {
	own, err := a.Status(ctx, a.Addr, options...)
	o := &Overview{ClusterStatus: own}
	if errors.As(err, new(*clusterclient.Refusal)) {
		return o, fmt.Errorf("node at %s: %w", a.Addr, err)
	}
	if err != nil {
		return o, err
	}
	o.Upgrade = UpgradeOf(own)
	o.Outside = findOutside(ctx, a, own)
	if !own.Sharded {
		return o, nil
	}
	all, err := shardadmin.Status(ctx, a)
	if err != nil {
		o.ShardProblems = []string{"the other shards are not shown: " + err.Error()}
		return o, nil
	}
	o.slots = all
	o.Shards, o.ShardProblems = make([]ShardOverview, len(all.Shards)), shardadmin.Problems(all)
	var wg sync.WaitGroup
	for i, s := range all.Shards {
		o.Shards[i] = ShardOverview{Shard: s.Shard, Slots: s.Owned}
		if s.Shard == slots.ShardID(own.ClusterID) {
			o.Shards[i].Status = own
		} else if len(s.Nodes) == 0 {
			o.Shards[i].Error = "none of its addresses is known"
		} else {
			wg.Go(func() { o.Shards[i].fetch(ctx, a.ForShard(&s), options) })
		}
	}
	wg.Wait()
	o.ShardWarnings = o.farSiteGaps()
	return o, nil
}

// Outside says why a node is no member of the cluster that it knows. It continues the node's name in a sentence.
type Outside string

// The reasons to be outside. The last is for a user who may not run INFO.
const (
	Removed          Outside = "was removed from its cluster"
	Joining          Outside = "is still joining its cluster"
	RemovedOrJoining Outside = "was removed from its cluster or is still joining it"
)

// findOutside asks INFO for the state of a node that its own status does not list.
func findOutside(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus) Outside {
	own, listed := st.Member(st.NodeID)
	switch {
	case own.State == info.StateRemoved:
		return Removed
	case listed, st.NodeID == "", len(st.Members) == 0:
		return ""
	}
	fields, _ := a.Info(ctx, a.Addr, "raft") // Without an answer, the reason stays open.
	switch fields["raft_state"] {
	case info.StateRemoved:
		return Removed
	case info.StateJoining:
		return Joining
	}
	return RemovedOrJoining
}

// statuses returns the status of each shard that has answered, by its id, which is empty without shards.
func (o *Overview) statuses() map[string]*cluster.ClusterStatus {
	if !o.Sharded {
		return map[string]*cluster.ClusterStatus{"": o.ClusterStatus}
	}
	statuses := make(map[string]*cluster.ClusterStatus)
	for _, s := range o.Shards {
		if s.Status != nil {
			statuses[s.Shard] = s.Status
		}
	}
	return statuses
}

func (o *Overview) farSiteGaps() (warnings []string) {
	gaps := shardadmin.FarSiteGaps(o.statuses())
	for _, s := range o.Shards {
		warnings = append(warnings, gaps[s.Shard]...)
	}
	return warnings
}

func (s *ShardOverview) fetch(ctx context.Context, a *clusterclient.Admin, options []string) {
	for _, addr := range a.Addrs() {
		st, err := a.QuickStatus(ctx, addr, options...)
		if err == nil {
			s.Status, s.Error = st, ""
			return
		}
		s.Error, s.RefusesLogin = err.Error(), s.RefusesLogin || clusterclient.RefusesLogin(err)
	}
}

// NodeName qualifies a node's id, which is unique only within its shard. shard is empty in a cluster without others.
func NodeName(shard, id string) string {
	if shard == "" {
		return id
	}
	return shardadmin.Name(shard) + "/" + id
}

// StateText returns a member's state with its flags.
func StateText(m cluster.MemberStatus) string {
	s := m.State
	if m.Refuses {
		s += ",REFUSES"
	}
	if m.Drained {
		s += ",drained"
	}
	if m.Witness {
		s += ",witness"
	}
	if m.Standby {
		s += ",standby"
	}
	if m.Parked != nil {
		s += ",PARKED"
	}
	if m.Stuck != nil {
		s += ",STUCK"
	}
	if m.Misplaced != "" {
		s += ",DIRECTORY MISPLACED"
	}
	if m.DiskLow {
		s += ",disk full"
	}
	if m.DiskSlow {
		s += ",disk slow"
	}
	if m.Awaits != "" {
		s += ",awaits a voter"
	}
	if m.OldCopy != "" {
		s += ",old copy"
	}
	if m.Outvoted != "" {
		s += ",OUTVOTED"
	}
	if len(m.Diverged) > 0 {
		s += ",DIFFERS from " + strings.Join(m.Diverged, "+")
	}
	return s
}
