package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/probe"
)

// BestTarget returns the voter that a transfer would try first.
func (c *Coordinator) BestTarget() (raft.Server, bool) { return c.chooseTarget("", nil) }

// chooseTarget picks a reachable voter that is not drained, a witness or in except. If id is set, only that node
// qualifies. It prefers nodes with free disk space, then a disk that is not slow, then the zones of leader-zones,
// then the fewest shortcomings, and then the longest log.
func (c *Coordinator) chooseTarget(id string, except map[string]bool) (raft.Server, bool) {
	var best raft.Server
	var least []int64
	shortcomings := c.host.Shortcomings()
	for _, s := range c.cfg.Raft.Servers() {
		sid := string(s.ID)
		if s.Suffrage != raft.Voter || sid == c.cfg.ID || except[sid] || (id != "" && sid != id) ||
			!c.cfg.Probes.Alive(sid) {
			continue
		}
		if m, ok := c.cfg.Member(sid); ok && (m.Drained || m.Witness) {
			continue
		}
		seen, ok := c.cfg.Probes.Get(sid)
		rank := []int64{int64(c.host.Handicap(sid)), int64(shortcomings[sid]), -int64(seen.LastIndex)}
		if ok && (least == nil || slices.Compare(rank, least) < 0) {
			best, least = s, rank
		}
	}
	best.Address = raft.ServerAddress(c.cfg.RPC.Resolve(best))
	return best, least != nil
}

// awaitTarget waits up to Profile.Suspicion for the target to confirm that it has the whole log, and is not parked at
// an entry that this node has applied. Raft must not be asked to transfer to a node that replication cannot reach: a
// second such request blocks all writes until the pending RPC times out, because the send to triggerDeferErrorCh cannot
// be canceled (v1.7.3, hashicorp/raft #696).
func (c *Coordinator) awaitTarget(ctx context.Context, target raft.Server) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Profile.Suspicion)
	defer cancel()
	want, applied, term := c.cfg.Raft.LastIndex(), c.host.Applied(), c.cfg.Raft.CurrentTerm()
	c.cfg.Replication.NotifyCommit(string(target.ID))
	for wait := time.Millisecond; ; wait = min(2*wait, c.cfg.Profile.Commit) {
		resp, err := c.cfg.RPC.Call(ctx, c.cfg.RPC.Target(target),
			peerrpc.MethodProbe, probe.Request(0))
		if err == nil {
			var p probe.Response
			p, err = probe.Decode(resp)
			if err == nil && p.Term == term && p.LastIndex >= want && p.Applied >= applied {
				return nil
			}
		}
		if !lifecycle.Sleep(wait, ctx.Done(), nil) {
			return errors.Join(fmt.Errorf("transfer to %s: it does not answer or has not caught up", target.ID), err)
		}
	}
}
