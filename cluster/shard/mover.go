package shard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// The pause after a failure doubles from moveRetryMin to moveRetryMax.
	moveRetryMin = 20 * time.Millisecond
	moveRetryMax = 2 * time.Second
	// attemptsMax ends a migration whose moves keep failing, since each one loads both shards.
	attemptsMax = 100
	// yieldMax limits a rest, because a slow step has mostly waited for the network or a disk.
	yieldMax = 10 * time.Millisecond
)

// mover runs this shard's part in migrations. The target drives a move (move_target.go), and the source answers its
// requests (move_source.go).
type mover struct {
	m *Manager
	// waiting has, by id, the reason why each queued migration could not begin at the last try.
	waiting atomic.Pointer[map[string]string]

	mu      sync.Mutex
	exports map[string]*export // by target
	// throttled has the exports that slow writes down, or is nil.
	throttled atomic.Pointer[[]*export]
	pins      pins
}

func newMover(m *Manager) *mover {
	v := &mover{m: m, exports: map[string]*export{}}
	m.cfg.Peers.Handle(methodPull, v.handlePull)
	return v
}

// lead runs migrations and sweeps until ctx ends with the leader's term.
func (v *mover) lead(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { v.repeat(ctx, v.sweep) })
	v.repeat(ctx, v.migrate)
	wg.Wait()
	v.closeExports(func(*export) bool { return true })
}

var errNoWork = errors.New("nothing to do")

// repeat calls work until ctx ends. It backs off after a failure, and waits for a change after errNoWork.
func (v *mover) repeat(ctx context.Context, work func(context.Context) error) {
	for pause := moveRetryMin; ctx.Err() == nil; {
		changed := v.m.Changed()
		switch err := work(ctx); err {
		case nil:
			pause = moveRetryMin
		case errNoWork:
			pause = moveRetryMin
			select {
			case <-changed:
			case <-ctx.Done():
			}
		default:
			tick.Sleep(ctx, pause)
			pause = min(2*pause, moveRetryMax)
		}
	}
}

// sweep logs one step of deleting or indexing keys. Clients' entries are committed between two of them.
func (v *mover) sweep(ctx context.Context) error {
	if !v.m.machine.NeedsSweep() {
		return errNoWork
	}
	defer yieldToClients(ctx, time.Now())
	return v.m.node.ApplySlots(slots.Step{Op: slots.OpSweep}, nil)
}

// yieldToClients leaves the log and the state machine to clients for as long as a step of bulk work has taken.
func yieldToClients(ctx context.Context, began time.Time) {
	tick.Sleep(ctx, min(time.Since(began), yieldMax))
}

// migrate runs one move of the oldest migration that can begin.
func (v *mover) migrate(ctx context.Context) error {
	s := v.m.machine.Slots()
	if s == nil {
		return errNoWork
	}
	if im := s.Import; im != nil && !im.Owned() {
		if im.Last.Synced { // If this log was put back from a copy, the keys may be the only ones left. A fence keeps them.
			_, _ = v.m.exchange(ctx, im.Source)
		}
		return v.abandon(&im.Move, errors.New("the target's leader was interrupted"))
	}
	result, waiting := errNoWork, map[string]string{}
	for i := range s.Migrations {
		migration := &s.Migrations[i]
		if migration.Phase != slots.Queued {
			continue
		}
		if s.Import != nil {
			waiting[migration.ID] = "shard " + s.Import.Source + " has not confirmed the previous move yet"
			if v.m.withholdsReport(s, s.Import.Source) {
				waiting[migration.ID] = errAwaitsFarSite.Error()
			}
			continue
		}
		move, err := v.begin(ctx, migration)
		if err == nil {
			v.waiting.Store(&waiting)
			return v.run(ctx, migration.ID, move)
		}
		result, waiting[migration.ID] = err, err.Error()
	}
	v.waiting.Store(&waiting)
	return result
}

// waitReason says why a queued migration has not begun, or returns "".
func (v *mover) waitReason(migration string) string {
	if waiting := v.waiting.Load(); waiting != nil {
		return (*waiting)[migration]
	}
	return ""
}

func (v *mover) begin(ctx context.Context, migration *slots.Migration) (*slots.Move, error) {
	if migration.Attempts >= attemptsMax {
		return nil, v.fail(migration.ID, fmt.Errorf("gave up after %d attempts: %s", attemptsMax, migration.Error))
	}
	if err := v.m.node.WriteError(); err != nil {
		return nil, err
	}
	if !v.m.farSiteFollows() {
		return nil, errFarSiteBehind
	}
	source, err := v.m.exchange(ctx, migration.Source)
	if err != nil {
		return nil, fmt.Errorf("the source does not answer: %w", err)
	}
	if migration.Attempts > 0 { // The last one may have lacked a feed, because this shard's addition was interrupted.
		if err := v.m.adoptIfEmpty(ctx, migration.Source); err != nil {
			v.m.log.Warn("failed to complete the definitions before a move", "err", err)
		}
	}
	err = v.m.node.ApplySlots(slots.Step{Op: slots.OpBegin, Migration: migration.ID, Report: source}, nil)
	if errors.Is(err, slots.ErrNotOwner) {
		return nil, v.fail(migration.ID, err)
	}
	if err != nil {
		return nil, err
	}
	if im := v.m.machine.Slots().Import; im != nil && im.Migration == migration.ID {
		return &im.Move, nil
	}
	return nil, errMoveEnded
}

// run carries a move to its end, or abandons it.
func (v *mover) run(ctx context.Context, migration string, move *slots.Move) error {
	log, start := v.m.log.With("migration", migration, "from", move.Source, "slots", move.Slots.Len()), time.Now()
	log.Info("importing slots")
	last, err := v.receive(ctx, move)
	if err == nil {
		log.Info("this shard owns the slots now", "keys", last.Keys, "bytes", last.Bytes, "took", time.Since(start))
		return nil
	}
	log.Warn("a move of slots was interrupted", "err", err)
	lacksMemory := errors.Is(err, errOutOfMemory) || errors.Is(err, errNoRoom) || errors.Is(err, cluster.ErrNoMemory)
	if lacksMemory || errors.Is(err, errTimesDiffer) {
		_ = v.fail(migration, err)
	}
	_ = v.abandon(move, err) // If this fails, the next call of migrate or the next leader does it.
	v.closeExport(ctx, move)
	return err
}

func (v *mover) abandon(move *slots.Move, why error) error {
	return v.m.node.ApplySlots(slots.Step{Op: slots.OpAbandon, Move: move, Reason: why.Error()}, nil)
}

// fail ends a migration that cannot succeed. It always returns an error.
func (v *mover) fail(migration string, why error) error {
	v.m.log.Warn("a migration has failed; its slots stay where they are", "migration", migration, "err", why)
	return errors.Join(why, v.m.node.ApplySlots(slots.Step{Op: slots.OpCancel, Migration: migration, Reason: why.Error()}, nil))
}
