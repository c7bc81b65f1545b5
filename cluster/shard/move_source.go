package shard

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	// batchBytesDefault is small enough that a batch delays the target's clients by a few milliseconds at most.
	batchBytesDefault = 256 << 10
	// exportIdleMax is how long an export is kept without a request.
	exportIdleMax = pullTimeout + 5*time.Second
)

var errNoExport = errors.New("its leader has changed, or has waited too long for the target")

// export is a move at its source. It lives on one leader and ends with that leader's term.
type export struct {
	id       uint64
	move     slots.Move
	batches  *fsm.SlotExport
	idle     *time.Timer
	throttle throttle

	// busy is held while a request is served. It is only ever tried, since a second request can be repeated later.
	busy sync.Mutex
	last pullResponse // kept in case the response gets lost
}

// handlePull answers a pullRequest. The target repeats the request after an error, and gives up after a refusal.
func (v *mover) handlePull(peer transport.Identity, body []byte) ([]byte, error) {
	var req pullRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	if slots.ShardID(peer.ClusterID) != req.Move.Target {
		return nil, errors.New("only the target of a move may ask for its data")
	}
	if req.Seq == 0 {
		v.closeExports(func(e *export) bool { return e.move == req.Move })
		return nil, nil
	}
	e, err := v.exportFor(&req)
	switch {
	case errors.Is(err, errNoExport), errors.Is(err, slots.ErrNotOwner):
		return (&pullResponse{Refusal: err.Error()}).encode()
	case err != nil:
		return nil, err
	case !e.busy.TryLock():
		return nil, errors.New("the previous request is still being served")
	}
	defer e.busy.Unlock()
	if req.Seq == e.last.Batch.Seq+1 {
		if err := v.advance(e); err != nil {
			v.closeExports(func(other *export) bool { return other == e })
			return (&pullResponse{Refusal: err.Error()}).encode()
		}
	}
	if req.Seq != e.last.Batch.Seq {
		return nil, errors.New("the request is out of order")
	}
	e.last.Time = v.m.node.LogTime()
	return e.last.encode()
}

// exportFor returns the export that a request refers to, and opens it for the first batch.
func (v *mover) exportFor(req *pullRequest) (*export, error) {
	v.closeExports(func(e *export) bool { // A target has one move at a time.
		return e.move.Target == req.Move.Target && e.move.StartRevision.Compare(req.Move.StartRevision) < 0
	})
	v.mu.Lock()
	defer v.mu.Unlock()
	switch e := v.exports[req.Move.Target]; {
	case e != nil && e.move == req.Move && (req.Seq == 1 || req.Export == e.id):
		e.idle.Reset(exportIdleMax)
		return e, nil
	case !v.m.node.Leading():
		return nil, command.ErrNotLeader
	case e != nil || req.Seq != 1:
		return nil, errNoExport
	}
	batches, err := v.m.machine.ExportSlots(req.Move)
	if err != nil {
		return nil, err
	}
	e := &export{id: rand.Uint64(), move: req.Move, batches: batches}
	e.throttle.backlogMax = v.m.machine.SlotBacklogLimit()
	e.idle = time.AfterFunc(exportIdleMax, func() { v.closeExports(func(other *export) bool { return other == e }) })
	v.exports[req.Move.Target] = e
	return e, nil
}

// advance produces the next batch. It releases the slots once the rest of their changes will fit in that batch, so they
// pause for one message and one commit at the target.
func (v *mover) advance(e *export) error {
	goal := cmp.Or(v.m.cfg.BatchBytes, batchBytesDefault)
	if e.last.Batch.Synced && e.batches.Backlog() <= goal/2 {
		if err := v.release(&e.move); err != nil {
			return err
		}
	}
	batch, data, err := e.batches.Next(goal)
	if err != nil {
		return err
	}
	e.last = pullResponse{Export: e.id, Batch: batch, data: data}
	if batch.Seq == 1 {
		e.last.Memory = v.m.machine.SlotMemory(e.move.Slots)
	}
	if e.throttle.update(time.Now(), batch, e.batches.Backlog()) {
		v.mu.Lock()
		v.publishThrottled()
		v.mu.Unlock()
	}
	if batch.Final() {
		e.batches.Close()
		v.m.log.Info("released slots", "to", e.move.Target, "slots", e.move.Slots.Len(), "keys", batch.Keys)
	}
	return nil
}

// release gives up the slots of a move. If they are pinned, the move goes on with their changes instead.
func (v *mover) release(move *slots.Move) error {
	if !v.pins.beginRelease() {
		time.Sleep(pinnedPause)
		return nil
	}
	defer v.pins.endRelease()
	return v.m.node.ApplySlots(slots.Step{Op: slots.OpRelease, Move: move}, nil)
}

func (v *mover) closeExports(selected func(*export) bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for target, e := range v.exports {
		if selected(e) {
			delete(v.exports, target)
			e.idle.Stop()
			e.batches.Close()
			v.publishThrottled()
		}
	}
}
