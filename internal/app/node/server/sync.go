package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// catchUp is a proof that the node has applied an index which it got from the leader.
type catchUp struct {
	// lapsed is closed when the proof no longer holds, because a snapshot has come after the node asked for that index.
	lapsed <-chan struct{}
	// lapsedSince is set a moment later.
	lapsedSince atomic.Pointer[time.Time]
}

func (c *catchUp) holds() bool {
	select {
	case <-c.lapsed:
		return false
	default:
		return true
	}
}

// awaitCatchUp waits until the node has applied a commit index obtained after the call, and the lowest level at which
// it serves. It returns false if ctx ends.
func (s *server) awaitCatchUp(ctx context.Context) (proof *catchUp, ok bool) {
	for {
		proof = &catchUp{lapsed: s.node.SnapshotTransfer().Next}
		if s.caughtUp(ctx) {
			return proof, true
		}
		if !tick.Sleep(ctx, catchUpRetry) {
			return nil, false
		}
	}
}

func (s *server) caughtUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if s.node.ConfirmFollowerRead(ctx) != nil {
		return false
	}
	final := s.node.Machine().Level() >= release.LevelMin
	if !final && s.warmUp.noteObstacle(release.AdviceNotFinal) {
		s.log.Error("this node serves no data, because " + release.AdviceNotFinal)
	}
	return final
}

// keepInSync gets a new proof after each snapshot, which leaves the node behind by all that was written while it came.
func (s *server) keepInSync(ctx context.Context, proof *catchUp) {
	for ok := true; ok; proof, ok = s.awaitCatchUp(ctx) {
		if !proof.holds() {
			continue
		}
		s.warmUp.proof.Store(proof)
		select {
		case <-proof.lapsed:
			proof.lapsedSince.Store(new(time.Now()))
		case <-ctx.Done():
			return
		}
	}
}

// SyncState implements resp.Backend.
func (b *backend) SyncState() loading.Sync {
	proof, stuck := b.s.warmUp.proof.Load(), b.Node.StuckFor()
	state := loading.Sync{Never: proof == nil, Behind: proof == nil || !proof.holds()}
	if stuck >= cluster.StuckAfter {
		state.Halted = true
		state.OutFor = stuck
	}
	state.Halted = state.Halted || b.Node.Failed() != nil || b.Node.Parked() || b.Node.Outvoted() != nil
	state.AwaitsVote = b.awaitsVote()
	if !state.Behind {
		return state
	}
	if proof != nil {
		if since := proof.lapsedSince.Load(); since != nil {
			state.OutFor = max(state.OutFor, time.Since(*since))
		}
	}
	if t := b.Node.SnapshotTransfer(); t.TotalBytes > 0 {
		state.Bytes, state.TotalBytes = t.Bytes, t.TotalBytes
		state.Idle = time.Since(t.LastRead)
		state.Sender = t.Sender
	}
	return state
}

func (b *backend) awaitsVote() bool {
	if _, nonVoters := b.Node.Suffrage(); nonVoters == 0 {
		return false
	}
	own, _ := b.Machine.Member(b.Node.ID())
	return !b.Node.Voters()[b.Node.ID()] && !own.Standby
}
