package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/clusteradmin"
)

// Run recovers the shard. Nothing changes until the survivor takes over, and from then on the nodes finish without the
// command, so it may be interrupted and run again.
func (p *ZonePlan) Run(ctx context.Context, o ZoneOptions, ui *terminal.UI) (err error) {
	if !p.Led {
		if err = p.takeOver(ctx, o, ui); err != nil {
			return clusteradmin.InShard(p.Shard, err)
		}
	}
	p.Leader, err = p.awaitVoters(ctx, o, ui)
	return clusteradmin.InShard(p.Shard, err)
}

func (p *ZonePlan) takeOver(ctx context.Context, o ZoneOptions, ui *terminal.UI) (err error) {
	survivor := p.survivor()
	t := clusterclient.Takeover{
		From: p.ClusterID, To: cluster.NextGeneration(p.ClusterID, time.Now(), p.LastMillis, rand.Uint64()),
		Term: survivor.Log.Term + 1,
	}
	for _, m := range p.Members {
		if m.votesIn(o.Zone) {
			t.Voters = append(t.Voters, m.ID)
		}
	}
	if tail := p.Archive; tail != nil && tail.entries != nil {
		t.Term = max(t.Term, tail.term+1)
		if t.StagedBytes, err = tail.stage(ctx, p.admin, survivor.RespAddr); err != nil {
			return fmt.Errorf("give %s the archived entries: %w", survivor.ID, err)
		}
	}
	body, err := json.Marshal(t)
	if err != nil {
		return err
	}
	for _, m := range p.Members {
		if m.Log == nil || m.ID == survivor.ID {
			continue
		}
		_, err := p.admin.Do(ctx, m.RespAddr, "REDOUBT", "ADMIN", clusterclient.OpExpectTakeover, string(body))
		if err != nil {
			return fmt.Errorf("node %s: %w", m.ID, err)
		}
	}
	before, err := p.admin.Status(ctx, survivor.RespAddr)
	if err != nil {
		return err
	}
	ui.Printf("%s takes over, and the nodes restart", clusteradmin.NodeName(p.Shard, terminal.Sanitize(survivor.ID)))
	_, err = p.admin.Do(ctx, survivor.RespAddr, "REDOUBT", "ADMIN", clusterclient.OpTakeOver, string(body))
	if _, refused := errors.AsType[*clusterclient.Refusal](err); refused { // The restart may cut off any other reply.
		return fmt.Errorf("node %s: %w", survivor.ID, err)
	}
	p.ClusterID, p.admin.Addr = t.To, survivor.RespAddr
	return p.awaitRestart(ctx, own(before), o.Patience)
}

func (p *ZonePlan) awaitRestart(ctx context.Context, before cluster.MemberStatus, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for tick.Sleep(ctx, clusterclient.PollInterval) {
		st, err := p.admin.QuickStatus(ctx, p.admin.Addr)
		switch {
		case err != nil:
		case st.ClusterID == p.ClusterID:
			return nil
		case own(st).StartedMillis != before.StartedMillis:
			return fmt.Errorf("node %s has restarted without taking over: its log says why", before.ID)
		}
	}
	return fmt.Errorf("node %s has not come back: see its log, and run this command again: %w", before.ID, ctx.Err())
}

// awaitVoters waits while the leader promotes the zone's nodes, and returns the leader. A survivor outside the zone
// then gives up its vote.
func (p *ZonePlan) awaitVoters(ctx context.Context, o ZoneOptions, ui *terminal.UI) (leader string, _ error) {
	var waitsFor string
	st, err := p.admin.AwaitStatus(ctx, o.Patience, func(st *cluster.ClusterStatus) bool {
		for _, m := range st.Members {
			if !m.Voter && !m.Standby {
				waitsFor = m.ID
				return false
			}
		}
		// A node that does not lead may not have applied the recovery yet.
		return own(st).Lag == 0 || st.NodeID == st.LeaderID
	})
	if err != nil && waitsFor != "" {
		return "", fmt.Errorf("the cluster is recovered, but node %s does not vote yet: see its log; "+
			"if it has stopped, start it with --rejoin", waitsFor)
	}
	if err != nil {
		return "", err
	}
	for _, m := range st.Members {
		if m.Voter && m.Standby {
			return clusteradmin.Switch(ctx, p.admin, o.Zone, o.Patience, func(s clusteradmin.Step) {
				ui.Printf("%s", s.Text(p.Shard, o.Zone))
			})
		}
	}
	return st.LeaderID, nil
}
