package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	migrationGapMax = time.Second
	// These bound the expected duration of a move, which faults and clock jumps distort.
	moveTimeMin = 10 * time.Millisecond
	moveTimeMax = 2 * time.Second
	// One migration in cancelEvery is canceled, and one in competeEvery may ask for slots that are moving already.
	cancelEvery  = 8
	competeEvery = 8
)

// migration returns the request for the numbered migration.
func (r route) migration(number int, set slots.Set) slots.Request {
	return slots.Request{
		Action: slots.ActionMigrate, Migration: fmt.Sprintf("%040d", number),
		Source: r.source.shard, Shard: r.target.shard, Slots: set,
	}
}

func (s *Shards) movingSlots() (set slots.Set) {
	for _, tag := range s.o.Tags {
		set.Add(slots.Of([]byte(tag)))
	}
	return set
}

// Migrate keeps moving the slots of Options.Tags between random shards until ctx is done, whatever faults are active.
// It returns the migrations that it has seen end.
func (s *Shards) Migrate(ctx context.Context, r *rand.Rand) Migrations {
	ended, requested := Migrations{}, map[string]bool{}
	// The lower numbers belong to the migrations of Start.
	for number := len(s.clusters); tick.Sleep(ctx, time.Duration(r.Int64N(int64(migrationGapMax)))); number++ {
		st, via, err := s.status()
		if err != nil {
			continue
		}
		free := s.movingSlots()
		if busy := s.track(&st, requested, ended); r.IntN(competeEvery) != 0 {
			free = free.Minus(busy)
		}
		if way, set := s.pickMigration(&st, free, r); !set.Empty() {
			req := way.migration(number, set)
			requested[req.Migration] = true
			s.queue(ctx, via, req, r)
		}
	}
	return ended
}

// track moves the migrations that have ended from requested to ended, and returns the slots of the pending ones.
func (s *Shards) track(st *slots.Status, requested map[string]bool, ended Migrations) (busy slots.Set) {
	for _, shard := range st.Shards {
		for _, m := range shard.Migrations {
			if !m.Phase.Ended() {
				busy = busy.Union(m.Slots)
			} else if requested[m.ID] {
				delete(requested, m.ID)
				ended[m.ID] = m
				if m.Phase == slots.Done {
					s.moveMillis.Store(m.UpdatedAt - m.StartedAt)
				}
			}
		}
	}
	return busy
}

// pickMigration picks some of the free slots of one shard, and a target for them. The set is empty if there are none.
func (s *Shards) pickMigration(st *slots.Status, free slots.Set, r *rand.Rand) (way route, set slots.Set) {
	order := r.Perm(len(st.Shards))
	for i, at := range order {
		source, target := &st.Shards[at], &st.Shards[order[(i+1)%len(order)]]
		if owned := slices.Collect(source.Owned.Intersect(free).Slots()); len(owned) > 0 {
			for range 1 + r.IntN(len(owned)) {
				set.Add(owned[r.IntN(len(owned))])
			}
			return route{s.byID(source.Shard), s.byID(target.Shard)}, set
		}
	}
	return way, set
}

// queue requests a migration, and sometimes cancels it. Under faults any request may fail.
func (s *Shards) queue(ctx context.Context, via *Node, req slots.Request, r *rand.Rand) {
	if via.request(req) != nil {
		return
	}
	select {
	case s.queued <- route{s.byID(req.Source), s.byID(req.Shard)}:
	default:
	}
	if r.IntN(cancelEvery) == 0 && tick.Sleep(ctx, s.pointInMove(r)) {
		_ = via.request(slots.Request{Action: slots.ActionCancel, Migration: req.Migration, Shard: req.Shard})
	}
}

// pointInMove returns a random time after the request for a migration. It may fall on any step, up to the deletion of
// the source's copy.
func (s *Shards) pointInMove(r *rand.Rand) time.Duration {
	took := min(max(time.Duration(s.moveMillis.Load())*time.Millisecond, moveTimeMin), moveTimeMax)
	return time.Duration(r.Float64() * 1.25 * float64(took))
}

// Aim returns the cluster for the next fault. With several shards it waits for a migration to begin and returns one of
// its sides, because a fault at a random time would rarely meet a move.
func (s *Shards) Aim(ctx context.Context, r *rand.Rand) *Cluster {
	if s.sharded() {
		delay := s.pointInMove(r)
		select {
		case s.aimed = <-s.queued:
			tick.Sleep(ctx, delay)
		case <-time.After(3 * migrationGapMax):
		}
	}
	return s.eitherSide(r)
}

// eitherSide returns the source or the target of the migration that Aim has found, or the only cluster.
func (s *Shards) eitherSide(r *rand.Rand) *Cluster {
	switch {
	case !s.sharded():
		return s.clusters[0]
	case r.IntN(2) == 0:
		return s.aimed.source
	}
	return s.aimed.target
}

// Migrations holds ended migrations by id.
type Migrations map[string]slots.Migration

func (ms Migrations) String() string {
	phases, retried, abandoned := map[slots.Phase]int{}, 0, 0
	for _, m := range ms {
		phases[m.Phase]++
		if m.Phase == slots.Done && m.Attempts > 1 {
			retried++
			abandoned += m.Attempts - 1
		}
	}
	return fmt.Sprintf("%d completed (%d of them retried, after %d abandoned moves), %d canceled, %d failed",
		phases[slots.Done], retried, abandoned, phases[slots.Canceled], phases[slots.Failed])
}

// Problems reports a run in which no slot has moved, and each migration that has failed although no other one had taken
// its slots first.
func (ms Migrations) Problems() (out []string) {
	moved := false
	for _, m := range ms {
		moved = moved || m.Phase == slots.Done
		// Greedy writes fill the memory of a target, which is then right to refuse.
		// A recovery fails its shard's migrations; checkIdle finds a shard that has fenced itself without one.
		expected := slices.ContainsFunc([]string{slots.ErrNotOwner.Error(), "reached maxmemory", "the target was recovered"},
			func(reason string) bool { return strings.Contains(m.Error, reason) })
		if m.Phase == slots.Failed && !expected {
			out = append(out, fmt.Sprintf("migration %s failed: %s", m.ID, m.Error))
		}
	}
	if !moved {
		out = append(out, "no migration was completed, so the run proves nothing about shards")
	}
	return out
}
