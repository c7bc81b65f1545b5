package shard

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// pullTimeout is how long the target asks for one batch before it abandons the move.
const pullTimeout = 10 * time.Second

var (
	errMoveEnded   = errors.New("the move was canceled or abandoned")
	errOutOfMemory = errors.New("the target has reached maxmemory")
	errNoRoom      = errors.New("the slots do not fit within the target's maxmemory")
)

// pullRequest asks the source's leader for a batch, in JSON. It may be repeated. Asking for the batch after one that is
// Synced also says that the target has applied all earlier ones, so the source may release the slots.
type pullRequest struct {
	Move slots.Move `json:"move"`
	// Seq is the number of the batch. 1 opens an export, and 0 closes it.
	Seq uint64 `json:"seq"`
	// Export is copied from the previous response, so that batches of two exports never mix.
	Export uint64 `json:"export,omitempty"`
}

// pullResponse is sent as one line of JSON, followed by the data.
type pullResponse struct {
	Export uint64      `json:"export"`
	Batch  slots.Batch `json:"batch"`
	// Refusal is a permanent error, which the target does not retry.
	Refusal string `json:"refusal,omitempty"`
	// Memory is the size of the slots' keys. Only the first batch has it.
	Memory int64 `json:"memory,omitempty"`
	// Time is the source's log time when it responded, and asked the target's when it sent the request.
	Time  int64 `json:"time_ms,omitempty"`
	asked int64
	data  []byte
}

func (r *pullResponse) encode() ([]byte, error) {
	head, err := json.Marshal(r)
	return append(append(head, '\n'), r.data...), err
}

func decodePull(b []byte) (r pullResponse, err error) {
	b, r.data, _ = bytes.Cut(b, []byte{'\n'})
	if err = json.Unmarshal(b, &r); err == nil && r.Refusal != "" {
		err = fmt.Errorf("the source ended the move: %s", r.Refusal)
	}
	return r, err
}

// receive logs the batches of a move until this shard owns the slots. It returns the last one.
func (v *mover) receive(ctx context.Context, move *slots.Move) (slots.Batch, error) {
	ctx, cancel := context.WithCancel(ctx)
	var prefetch sync.WaitGroup
	defer prefetch.Wait()
	defer cancel()
	next, pullErr := v.pull(ctx, move, pullResponse{})
	for pullErr == nil {
		current, began := next, time.Now()
		pullNext := func() { next, pullErr = v.pull(ctx, move, current) }
		if !current.Batch.Synced { // During the copy, the source encodes a batch while the one before it is committed.
			prefetch.Go(pullNext)
		}
		if err := v.store(ctx, move, current); err != nil || current.Batch.Final() {
			return current.Batch, err
		}
		prefetch.Wait()
		if current.Batch.Synced {
			pullNext() // The changes must be applied faster than they are made, so there is no rest.
		} else {
			yieldToClients(ctx, began)
		}
	}
	return slots.Batch{}, pullErr
}

func (v *mover) store(ctx context.Context, move *slots.Move, r pullResponse) error {
	if err := v.checkMemory(ctx, &r); err != nil {
		return err
	}
	if err := checkTime(&r, v.m.node.UpcomingLogTime()); err != nil {
		return err
	}
	if err := v.m.node.ApplySlots(slots.Step{Op: slots.OpBatch, Move: move, Batch: r.Batch}, r.data); err != nil {
		return err
	}
	if s := v.m.machine.Slots(); !s.Importing(move) && !s.Owned.Contains(move.Slots) {
		return errMoveEnded
	}
	return nil
}

// checkMemory refuses a move whose keys do not fit: at its first batch, or later if the data of either side have grown.
func (v *mover) checkMemory(ctx context.Context, r *pullResponse) error {
	if len(r.data) == 0 || r.Batch.Final() {
		return nil
	}
	// Staged pieces are in memory twice while they are joined.
	arriving := max(r.Memory, 2*int64(v.m.machine.StagedBytes()+len(r.data)))
	err := v.m.node.CheckCapacity("the target's data with the slots", v.m.machine.PlannedMemory()+arriving)
	if err == nil {
		err = v.checkMaxmemory(ctx, max(r.Memory, int64(len(r.data))))
	}
	if err != nil && v.m.machine.NeedsSweep() {
		return errors.New("the target has no room until it has deleted the keys of an earlier move")
	}
	return err
}

// checkMaxmemory refuses bytes that would leave the target's own clients no room for their writes.
func (v *mover) checkMaxmemory(ctx context.Context, arriving int64) error {
	for {
		counting := v.m.machine.CacheSize().Counting // Each move makes the node count its cache anew.
		switch room := v.m.machine.RoomForSlots(); {
		case v.m.node.OutOfMemory():
			return errOutOfMemory
		case arriving <= room:
			return nil
		case !counting:
			return fmt.Errorf("%w: they need at least another %s, and it has room for %s, because keys cannot be evicted "+
				"while they move; raise its maxmemory, or delete keys of those slots",
				errNoRoom, terminal.FormatBytes(arriving), terminal.FormatBytes(max(room, 0)))
		case !tick.Sleep(ctx, moveRetryMin):
			return ctx.Err()
		}
	}
}

// pull fetches the batch that follows previous.
func (v *mover) pull(ctx context.Context, move *slots.Move, previous pullResponse) (pullResponse, error) {
	req, err := json.Marshal(pullRequest{Move: *move, Seq: previous.Batch.Seq + 1, Export: previous.Export})
	if err != nil {
		return pullResponse{}, err
	}
	for start := time.Now(); v.m.machine.Slots().Importing(move); {
		asked := v.m.node.UpcomingLogTime()
		resp, err := v.m.call(ctx, move.Source, methodPull, req)
		if err == nil {
			r, err := decodePull(resp)
			r.asked = asked
			return r, err
		}
		if time.Since(start) > pullTimeout || !tick.Sleep(ctx, moveRetryMin) {
			return pullResponse{}, fmt.Errorf("no data from the source: %w", err)
		}
	}
	return pullResponse{}, errMoveEnded
}

// closeExport lets the source free an export at once. Otherwise it does so after exportIdleMax.
func (v *mover) closeExport(ctx context.Context, move *slots.Move) {
	if req, err := json.Marshal(pullRequest{Move: *move}); err == nil {
		_, _ = v.m.call(ctx, move.Source, methodPull, req)
	}
}
