package poison

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
)

// voiding adapts the parked leader of one term to Cluster.
type voiding struct {
	*Parking
	term uint64
}

func (v voiding) leads() bool {
	return v.cfg.Raft.State() == raft.Leader && v.cfg.Raft.CurrentTerm() == v.term
}

// Members includes the nodes that entries behind the parked one have removed.
func (v voiding) Members() (ids []string) {
	for _, m := range v.cfg.State.Cluster().Members {
		ids = append(ids, m.ID)
	}
	for _, s := range v.cfg.Raft.Servers() {
		ids = append(ids, string(s.ID))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (v voiding) Ask(ctx context.Context, id string, index uint64, b Ballot) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, probe.AliveWithin)
	defer cancel()
	m, recorded := v.cfg.State.Member(id)
	s, in := v.cfg.Raft.Server(id)
	if !in {
		s = raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(m.RaftAddr)}
	}
	req := parkedRequest{Op: opAskEntry, Index: index, Ballot: b}
	resp, err := v.callParked(ctx, v.cfg.RPC.Target(s), req)
	for err != nil && v.cfg.Life.Sleep(ctx, parkedPeriod) { // A node that has just restarted must not count as lost.
		resp, err = v.callParked(ctx, v.cfg.RPC.Target(s), req)
	}
	switch {
	case err != nil:
		return "", err
	case recorded && resp.Instance != m.Instance:
		return "", errors.New("it has lost its data directory")
	case !in && resp.Answer != Finished: // no verdict would reach it
		return "", errors.New("it was removed")
	}
	return resp.Answer, nil
}

// Retire changes Raft's configuration. The reconciler forgets the members' records once the cluster serves again.
func (v voiding) Retire(ids []string) error {
	if slices.Contains(ids, v.cfg.ID) {
		for s := range api.Others(v.cfg.Raft.Servers(), v.cfg.ID) {
			if s.Suffrage == raft.Voter && !slices.Contains(ids, string(s.ID)) {
				v.host.HandOver(string(s.ID))
				return fmt.Errorf("the leader must be retired by another node; %w", ErrTryAgain)
			}
		}
		return errors.New("no voter would remain")
	}
	for _, id := range ids {
		if _, in := v.cfg.Raft.Server(id); !in {
			continue
		}
		if err := v.host.RemoveServer(id); !committed(err) {
			return fmt.Errorf("retire node %s: %w; %w", id, err, ErrTryAgain)
		}
		v.cfg.Logger.Warn("retired a node that cannot prove that no client saw an entry", "member", id)
	}
	return nil
}

// Log does not give up within the term, because the members' promises would otherwise bind them for good.
func (v voiding) Log(verdict Verdict) error {
	for v.leads() {
		if committed(v.host.LogVerdict(verdict)) && v.cfg.Raft.CurrentTerm() == v.term {
			return nil
		}
		if !lifecycle.Sleep(parkedPeriod, v.cfg.Stopping, nil) {
			break
		}
	}
	return fmt.Errorf("the leader has changed; %w", ErrTryAgain)
}

// committed interprets the result of an entry that a parked leader has logged.
func committed(err error) bool { return err == nil || errors.Is(err, ErrParked) }
