package follow

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// reader follows the stream of one shard. The follower's lock guards the fields that other readers look at.
type reader struct {
	*follower
	shard string
	// held is the ID of the last slots-in at which it has had to wait. It has delivered everything before that.
	held ID
	// goal is the ID that UntilCaughtUp waits for. It is unknown at first, and during a scan.
	goal *ID
}

// follow delivers the shard's records until it fails.
func (r *reader) follow(ctx context.Context, s stream) error {
	for {
		in, err := s.info(ctx)
		if err != nil {
			return err
		}
		after, err := r.continueAfter(ctx, in)
		if err != nil {
			return err
		}
		if in.shard != r.shard {
			return r.inherit(ctx, after, in.shards)
		}
		if err := r.checkIdentity(in); err != nil {
			return err
		}
		r.startReaders(ctx, in.shards)
		r.noteGoal(in)
		if !after.Before(in.last) && !slices.Contains(in.shards, r.shard) {
			return errRemoved
		}
		if cursor, copies := r.cursor(); copies {
			err = r.deliverCopy(ctx, s, bookmark{after, cursor})
		} else {
			err = r.deliverNext(ctx, s, after, in)
		}
		if err != nil {
			return err
		}
	}
}

// checkIdentity notes the identity of the shard's stream, and fails if the position is from another one.
func (r *reader) checkIdentity(in info) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.position.Identities[r.shard]; known != "" && known != in.identity {
		return fmt.Errorf("%w the position is from another cluster, or from a feed that was dropped", ErrGap)
	}
	r.position.Identities[r.shard] = in.identity
	return nil
}

// deliverNext delivers the records of one XREAD.
func (r *reader) deliverNext(ctx context.Context, s stream, after ID, in info) error {
	isBehind := after.Before(in.last)
	records, err := s.read(after, !isBehind)
	if err != nil {
		return err
	}
	if len(records) == 0 && isBehind { // Reading from the oldest has found none.
		return r.advance(ctx, nil, in.last)
	}
	for _, record := range records {
		if record.Prev != (ID{}) && after != (ID{}) && record.Prev != after {
			return fmt.Errorf("%w record %s follows %s, but the position is %s", ErrGap, record.ID, record.Prev, after)
		}
		after = record.ID
	}
	return r.deliverInOrder(ctx, s, records)
}

// continueAfter returns the shard's position. A shard that is new is read from its first record.
func (r *reader) continueAfter(ctx context.Context, in info) (ID, error) {
	r.mu.Lock()
	after, known := r.position.After[r.shard]
	r.mu.Unlock()
	switch {
	case known:
		return after, nil
	case !in.complete:
		return after, fmt.Errorf("%w the new shard %s has dropped records already", ErrGap, r.shard)
	}
	return in.dropped, r.advance(ctx, nil, in.dropped)
}

func (r *reader) advance(ctx context.Context, records []Record, to ID) error {
	return r.deliver(ctx, records, func(p *Position) { p.After[r.shard] = to })
}

// noteGoal stops all readers if they have caught up. One that is early goes on, because another may wait for it.
func (r *reader) noteGoal(in info) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if in.scanning && len(r.position.Cursors) == 0 { // A copy does not depend on shared scans.
		r.goal = nil
	} else if r.goal == nil {
		r.goal = &in.last
	}
	for shard, other := range r.running {
		if other.goal == nil || r.position.After[shard].Before(*other.goal) || lacksKeys(r.position.Cursors[shard]) {
			return
		}
	}
	if r.UntilCaughtUp {
		r.stop(errCaughtUp)
	}
}

// deliverInOrder delivers records, and waits before each slots-in.
func (r *reader) deliverInOrder(ctx context.Context, s stream, records []Record) error {
	for len(records) > 0 {
		if records[0].Op == changefeed.OpSlotsIn {
			if err := r.awaitSource(ctx, s, records[0]); err != nil {
				return err
			}
		}
		n := 1
		for n < len(records) && records[n].Op != changefeed.OpSlotsIn {
			n++
		}
		if err := r.advance(ctx, records[:n:n], records[n-1].ID); err != nil {
			return err
		}
		records = records[n:]
	}
	return nil
}

// sourceCheckPeriod is how often a waiting reader asks whether its wait can still end.
const sourceCheckPeriod = time.Second

// awaitSource waits until the source of a move has delivered all its records of the slots.
func (r *reader) awaitSource(ctx context.Context, s stream, slotsIn Record) error {
	var move struct {
		Shard string
		After ID
	}
	if err := json.Unmarshal([]byte(slotsIn.Value), &move); err != nil {
		return fmt.Errorf("record %s: %w", slotsIn.ID, err)
	}
	check := time.NewTicker(sourceCheckPeriod)
	defer check.Stop()
	for move.After != (ID{}) {
		r.mu.Lock()
		r.held = slotsIn.ID
		source, moved := r.running[move.Shard], r.moved
		// A recovery may have taken the record After away, so a later one counts too.
		passed := !r.position.After[move.Shard].Before(move.After) || source != nil && move.After.Before(source.held)
		r.mu.Unlock()
		if passed {
			break
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-moved:
			continue
		case <-check.C:
		}
		in, err := s.info(ctx)
		if err != nil {
			return err
		}
		r.startReaders(ctx, in.shards)
		switch {
		case slices.Contains(in.shards, move.Shard):
			move.After = r.survivingEnd(ctx, move.Shard, move.After)
		case source != nil: // The nodes of a removed shard answer until they are stopped.
		case r.position.Began.Before(slotsIn.ID):
			return fmt.Errorf("%w shard %s was removed before its records up to %s were read", ErrGap, move.Shard, move.After)
		default:
			return nil
		}
	}
	return nil
}

// survivingEnd returns id, or the last ID of a shard that has lost id in a recovery and has written nothing since.
func (r *reader) survivingEnd(ctx context.Context, shard string, id ID) ID {
	s := r.open(shard)
	defer s.close()
	if in, err := s.info(ctx); err == nil && in.last.Before(id) {
		return in.last
	}
	return id
}
