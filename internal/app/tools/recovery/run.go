package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Run recovers the shard. Nothing changes until the survivor takes over, and from then on the nodes finish without the
// command, so it may be interrupted and run again. If another recovery comes first, Run sets Overtaken and only waits
// for that one's result.
func (p *Plan) Run(ctx context.Context, o Options, ui *terminal.UI) (err error) {
	if p.Intact || p.Unrecoverable != "" {
		return nil
	}
	if !p.Led {
		if err = p.takeOver(ctx, o, ui); err != nil {
			return clusteradmin.InShard(p.Shard, err)
		}
	}
	p.Leader, err = p.awaitVoters(ctx, o, ui)
	return clusteradmin.InShard(p.Shard, err)
}

// participants returns the members that run, with the survivor first.
func (p *Plan) participants() (nodes []participant) {
	for _, m := range p.Members {
		switch n := (participant{m.ID, m.RespAddr}); {
		case m.ID == p.Survivor:
			nodes = slices.Insert(nodes, 0, n)
		case m.Log != nil:
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func (p *Plan) takeOver(ctx context.Context, o Options, ui *terminal.UI) error {
	err := bid(ctx, 0,
		func(ballot uint64) error { return p.attempt(ctx, ballot, o, ui) },
		func(wait time.Duration) bool { return p.awaitRival(ctx, wait) })
	if err == nil || p.Overtaken {
		return nil
	}
	// A node that does not answer may be restarting for another recovery.
	wait := rivalTime
	if c, ok := errors.AsType[*agreement.Conflict](err); ok && c.Recovered != "" {
		wait = o.Patience
	} else if _, refused := errors.AsType[*clusterclient.Refusal](err); refused {
		wait = 0
	}
	if !errors.Is(err, errNotBack) && p.awaitRival(ctx, wait) {
		return nil
	}
	return err
}

// awaitRival looks for a leader until wait has passed. If it finds one, it sets Overtaken and reports true.
func (p *Plan) awaitRival(ctx context.Context, wait time.Duration) bool {
	var addrs []string
	for _, n := range p.participants() {
		addrs = append(addrs, n.addr)
	}
	for start := time.Now(); ; {
		v := make(views)
		_ = v.ask(ctx, p.admin, slices.Clone(addrs)) // Nodes that are restarting may refuse.
		for addr, st := range v {
			if _, led := st.Leader(); led && !cluster.Supersedes(p.ClusterID, st.ClusterID) {
				p.ClusterID, p.admin.Addr, p.Overtaken = st.ClusterID, addr, true
				return true
			}
		}
		terminal.Waiting(ctx, start, "another recovery may be under way, and has no leader yet")
		if time.Since(start) >= wait || !tick.Sleep(ctx, clusterclient.PollInterval) {
			return false
		}
	}
}

// describe returns the recovery as the nodes are told of it.
func (p *Plan) describe(ballot uint64, o Options) agreement.Takeover {
	end := p.survivor().Log
	t := agreement.Takeover{
		From: p.ClusterID, To: cluster.NextGeneration(p.ClusterID, time.Now(), p.LastMillis, rand.Uint64()),
		Term: end.Term + 1, Ballot: ballot, Survivor: p.Survivor, Last: positionOf(end),
		Members: idsOf(p.participants()), Force: o.Force,
	}
	if p.Archive != nil {
		t.Term = max(t.Term, p.Archive.term+1)
	}
	for _, m := range p.Members {
		if o.Zone != "" && m.runsIn(o.Zone) {
			t.Voters = append(t.Voters, m.ID)
		}
	}
	return t
}

// attempt tries the recovery under one ballot.
func (p *Plan) attempt(ctx context.Context, ballot uint64, o Options, ui *terminal.UI) error {
	t, nodes := p.describe(ballot, o), p.participants()
	survivor := nodes[0]
	if err := sendToAll(ctx, p.admin, nodes, clusterclient.OpPrepareTakeover, t); err != nil {
		return err
	}
	before, err := p.admin.Status(ctx, survivor.addr)
	if err != nil {
		return err
	}
	if tail := p.Archive; tail != nil && tail.entries != nil {
		if t.StagedBytes, err = tail.stage(ctx, p.admin, survivor, ballot); err != nil {
			return fmt.Errorf("give %s the archived entries: %w", survivor.id, err)
		}
	}
	if err := sendToAll(ctx, p.admin, nodes, clusterclient.OpExpectTakeover, t); err != nil {
		return err
	}
	err = sendToAll(ctx, p.admin, nodes[:1], clusterclient.OpTakeOver, t)
	if errors.As(err, new(*clusterclient.Refusal)) || errors.As(err, new(*agreement.Conflict)) {
		return err // The restart may cut off any other reply.
	}
	if err == nil {
		ui.Printf("%s takes over, and the nodes restart", clusteradmin.NodeName(p.Shard, terminal.Sanitize(survivor.id)))
	}
	return p.awaitRestart(ctx, t, own(before).StartedMillis, o.Patience)
}

// errNotBack means that the survivor was ordered to take over, and was not seen to do so.
var errNotBack = errors.New("has not come back as the recovered cluster")

func (p *Plan) awaitRestart(ctx context.Context, t agreement.Takeover, started int64, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	addr := p.survivor().RespAddr
	why := "it has not restarted"
	for began := time.Now(); tick.Sleep(ctx, clusterclient.PollInterval); {
		terminal.Waiting(ctx, began, "node "+t.Survivor+" is not back yet: "+why)
		st, err := p.admin.QuickStatus(ctx, addr)
		switch {
		case err != nil:
			if ctx.Err() == nil {
				why = err.Error()
			}
		case st.ClusterID == t.To:
			p.ClusterID, p.admin.Addr = t.To, addr
			return nil
		case cluster.Supersedes(st.ClusterID, t.From):
			return &agreement.Conflict{Recovered: st.ClusterID}
		case own(st).StartedMillis != started:
			return fmt.Errorf("node %s has restarted, but %w: %s", t.Survivor, errNotBack, whyNotRecovered(st))
		}
	}
	return fmt.Errorf("node %s %w (%s); once it runs, run this command again: %w", t.Survivor, errNotBack, why, ctx.Err())
}

// whyNotRecovered tells what the status shows of a survivor that has restarted in its old cluster. The error of the
// takeover itself has ended with the former process.
func whyNotRecovered(st *cluster.ClusterStatus) string {
	if leader, led := st.Leader(); led {
		return "the old cluster has a leader again, node " + leader.ID
	}
	why := `it was stopped before it could take over, or its log has the error after "the recovery of this node has failed"`
	if problems := own(st).Problems; len(problems) > 0 {
		why += "; it now reports: " + strings.Join(problems, "; ")
	}
	return why
}

// awaitVoters waits while the leader promotes the nodes that are to vote, and returns the leader. A survivor that is a
// standby then gives up its vote.
func (p *Plan) awaitVoters(ctx context.Context, o Options, ui *terminal.UI) (leader string, _ error) {
	var waitsFor string
	st, err := p.admin.AwaitUnblocked(ctx, o.Patience, func(st *cluster.ClusterStatus) string {
		for _, m := range st.Members {
			if !m.Voter && !m.Standby {
				waitsFor = fmt.Sprintf("node %s does not vote yet: %s", m.ID, cmp.Or(strings.Join(m.Problems, "; "), "it is catching up"))
				return waitsFor
			}
		}
		// A node that does not lead may not have applied the recovery yet.
		if own(st).Lag != 0 && st.NodeID != st.LeaderID {
			return "node " + st.NodeID + " is catching up"
		}
		return ""
	})
	if err != nil && waitsFor != "" {
		return "", fmt.Errorf("the cluster is recovered, but %s; if it has stopped, start it with --rejoin", waitsFor)
	}
	if err != nil {
		return "", err
	}
	serves := func(m cluster.MemberStatus) bool { return !m.Witness }
	p.AwaitsServer = !slices.ContainsFunc(st.Members, serves)
	i := slices.IndexFunc(st.Members, func(m cluster.MemberStatus) bool { return m.Voter && m.Standby })
	if i < 0 && !slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool { return m.Voter && serves(m) }) {
		i = slices.IndexFunc(st.Members, serves) // A witness has taken over, and only a standby can relieve it.
	}
	switch {
	case i < 0 || p.Overtaken:
		return st.LeaderID, nil
	case o.Zone == "":
		return p.settleStandby(ctx, st, st.Members[i].ID)
	}
	return clusteradmin.Switch(ctx, p.admin, o.Zone, o.Patience, func(s clusteradmin.Step) {
		ui.Printf("%s", s.Text(p.Shard, o.Zone))
	})
}

// settleStandby makes a standby an ordinary voter if no other node can lead, and otherwise takes away the vote that it
// has got by taking over. It returns the leader.
func (p *Plan) settleStandby(ctx context.Context, st *cluster.ClusterStatus, id string) (leader string, _ error) {
	op := cluster.OpPromote
	if slices.ContainsFunc(st.Members, func(m cluster.MemberStatus) bool { return !m.Standby && !m.Witness && !m.Drained }) {
		op = cluster.OpDemote
	}
	if err := clusteradmin.Perform(ctx, p.admin, op, id); err != nil {
		return "", fmt.Errorf("the cluster is recovered, but %q has failed: %w", "redoubt cluster "+op+" "+id, err)
	}
	st, err := p.admin.AwaitLeader(ctx)
	if err != nil {
		return "", err
	}
	return st.LeaderID, nil
}
