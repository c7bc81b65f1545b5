package shard

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// Admin has the leader of the shard concerned carry out a request. It does not wait for a migration to run. It keeps
// trying through elections until ctx ends, and then returns an error that matches ErrTryAgain.
func (m *Manager) Admin(ctx context.Context, req slots.Request) error {
	if err := checkRequest(&req); err != nil {
		return err
	}
	if err := m.retry(ctx, func() error { return m.route(ctx, &req) }); err != nil {
		return err
	}
	if req.Action == slots.ActionAdd || req.Action == slots.ActionUnshard { // The next command should find the new mode.
		m.catchUp(ctx)
	}
	if req.Action == slots.ActionRemove || req.Action == slots.ActionForget {
		m.await(ctx, catchUpTimeout, func() bool { b := m.RoutingTable(); return b != nil && b.Shard(req.Shard) == nil })
	}
	return nil
}

const migrationIDBytes = 20

func checkRequest(req *slots.Request) error {
	switch req.Action {
	case slots.ActionAdd, slots.ActionCheckAdd:
		return cluster.CheckAddress(req.RaftAddr)
	case slots.ActionMigrate:
		if id, err := hex.DecodeString(req.Migration); err != nil || len(id) != migrationIDBytes {
			return errors.New("the id of a migration must have 40 hex digits")
		}
		if req.Source == req.Shard {
			return errors.New("the source and the target are the same shard")
		}
	case slots.ActionRemove, slots.ActionForget, slots.ActionCancel, slots.ActionFence, slots.ActionUnfence,
		slots.ActionUnshard:
	default:
		return fmt.Errorf("unknown action %.40q", req.Action)
	}
	return nil
}

// route sends a request to the leader that must carry it out.
func (m *Manager) route(ctx context.Context, req *slots.Request) error {
	self := m.node.ShardID()
	own := []slots.Action{slots.ActionAdd, slots.ActionCheckAdd, slots.ActionForget, slots.ActionUnshard}
	if req.Shard == self || slices.Contains(own, req.Action) {
		return m.ask(ctx, shardRequest{self, methodAdmin, req, nil})
	}
	if m.dir.info(req.Shard) == nil {
		if !m.catchUp(ctx) {
			return transient{errNoLeader}
		}
		s := m.machine.Slots()
		if s == nil {
			return slots.ErrNotSharded
		}
		switch p, known := s.Peers[req.Shard]; {
		case !known:
			return fmt.Errorf("there is no shard %.64q", req.Shard)
		case p.Removed && req.Action == slots.ActionRemove:
			return nil
		case p.Removed:
			return slots.ErrRemoved
		}
	}
	return m.ask(ctx, shardRequest{req.Shard, methodAdmin, req, nil})
}

func (m *Manager) handleAdmin(ctx context.Context, r request[slots.Request]) (none struct{}, err error) {
	req := &r.Body
	switch req.Action {
	case slots.ActionAdd:
		return none, m.add(ctx, req.RaftAddr)
	case slots.ActionCheckAdd:
		_, err = m.checkAdd(ctx, req.RaftAddr)
		return none, err
	case slots.ActionRemove:
		return none, m.leave(ctx)
	case slots.ActionForget:
		return none, m.forget(ctx, req.Shard)
	case slots.ActionMigrate:
		return none, m.queue(ctx, req)
	case slots.ActionCancel:
		return none, m.apply(slots.Step{Op: slots.OpCancel, Migration: req.Migration})
	case slots.ActionUnshard:
		return none, m.apply(slots.Step{Op: slots.OpUnshard})
	case slots.ActionFence:
		return none, m.apply(slots.Step{Op: slots.OpFence})
	case slots.ActionUnfence:
		return none, m.apply(slots.Step{Op: slots.OpUnfence})
	}
	return none, checkRequest(req)
}

// apply logs a step and confirms it by checking that applying it again would change nothing. A fence always changes
// the state, so it counts as applied unless it is refused.
func (m *Manager) apply(step slots.Step) error {
	if changes, err := m.machine.CheckSlots(step); err != nil || !changes {
		return err
	}
	if err := m.node.ApplySlots(step, nil); err != nil {
		return transient{err}
	}
	changes, err := m.machine.CheckSlots(step)
	if changes && step.Op != slots.OpFence {
		return transient{errors.New("the shard was changed concurrently")}
	}
	return err
}

func (m *Manager) queue(ctx context.Context, req *slots.Request) error {
	step := slots.Step{Op: slots.OpMigrate, Migration: req.Migration, Shard: req.Source, Slots: req.Slots}
	if isNew, _ := m.machine.CheckSlots(step); isNew && !req.IgnoreDifferences {
		if err := m.checkDefinitions(ctx, req.Source); err != nil {
			return err
		}
	}
	if err := m.apply(step); err != nil {
		return err
	}
	for _, queued := range m.machine.Slots().Migrations {
		if queued.ID == req.Migration && (queued.Source != req.Source || queued.Slots != req.Slots) {
			return fmt.Errorf("another migration has the id %s", req.Migration)
		}
	}
	return nil
}

// leave removes this shard. Its nodes may be stopped once one other shard knows, since that tells the rest.
func (m *Manager) leave(ctx context.Context) error {
	if s := m.machine.Slots(); s != nil && s.Owned.Empty() && !migrating(s) && len(s.Releases) > 0 {
		return transient{errors.New("the shard waits for the outcome of its last move")}
	}
	if err := m.apply(slots.Step{Op: slots.OpLeave}); err != nil {
		return err
	}
	if !m.await(ctx, queryTimeout, m.removalRecorded.Load) {
		return transient{errors.New("no other shard has recorded the removal yet")}
	}
	return nil
}

func (m *Manager) forget(ctx context.Context, shard string) error {
	step := slots.Step{Op: slots.OpForget, Shard: shard}
	if changes, err := m.machine.CheckSlots(step); err != nil || !changes {
		return err
	}
	if node := m.findLiveNode(ctx, shard); node != nil {
		return fmt.Errorf("shard %s still answers at %s: move its slots away and remove it, recover it, or stop all of its nodes", shard, node.Addr)
	}
	if err := ctx.Err(); err != nil { // A search that was cut short proves nothing.
		return transient{err}
	}
	return m.apply(step)
}

// findLiveNode returns a node of the shard that answers within queryTimeout, or nil. Even one without a leader counts,
// because the keys could be recovered from it.
func (m *Manager) findLiveNode(ctx context.Context, shard string) *transport.Target {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var found atomic.Pointer[transport.Target]
	var wg sync.WaitGroup
	for _, to := range targetsOf(m.dir.info(shard)) {
		wg.Go(func() {
			for more := true; more; more = tick.Sleep(ctx, retryMax) && m.ctx.Err() == nil {
				if _, err := m.askNode(ctx, shardRequest{shard, methodGossip, gossip{}, nil}, to); err == nil {
					found.Store(&to)
					cancel()
				}
			}
		})
	}
	wg.Wait()
	return found.Load()
}
