package shardadmin

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// migrationBytesMax bounds the work that is lost when a failover restarts the copy of a migration.
const migrationBytesMax = 256 << 20

// cacheShareParts limits a migration to that fraction of a cache, which cannot evict the keys that are still arriving.
const cacheShareParts = 8

// reshard shows the moves that lead to a layout, asks for confirmation and runs them. It returns a summary, or "" if
// nothing has to move.
func (o *Operation) reshard(ctx context.Context, v *survey, next layout) (string, error) {
	moves := v.moves(next)
	if len(moves) == 0 {
		return "", nil
	}
	o.Plan.Moves = moves
	migrations := v.migrations(moves)
	err := cmp.Or(v.printPlan(o.UI.Out, moves, next), v.checkMemory(moves), v.checkMigrations(migrations), v.checkTimes(moves))
	if err != nil {
		return "", err
	}
	if v.unknownBudget != nil {
		o.printf("Warning: the nodes' memory limits were not checked: %v.", v.unknownBudget)
	}
	for _, id := range v.overflowing(moves) {
		if !o.LoseEvictedKeys {
			return "", fmt.Errorf("nothing was changed: shard %s would reach its maxmemory and evict keys; "+
				"raise that, or add --lose-evicted-keys", Name(id))
		}
		o.printf("Warning: shard %s will reach its maxmemory and evict keys.", Name(id))
	}
	o.describeFarSites(ctx, v.Status, nil)
	if err := o.checkNothingStays(ctx, moves); err != nil {
		return "", err
	}
	if err := o.checkFeeds(ctx, moves); err != nil {
		return "", err
	}
	if err := o.confirm("yes"); err != nil {
		return "", err
	}
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	return o.migrateAll(ctx, migrations)
}

// migrations splits moves into migrations of bounded size, each with an id. Slots that exceed the bound of a target
// that evicts go first, while that can make the most room.
func (v *survey) migrations(moves []Move) []Move {
	u := &v.usage
	var running, large, others []Move
	for _, m := range moves {
		if m.Migration != "" {
			running = append(running, m)
			continue
		}
		limit := int64(migrationBytesMax)
		target := clusterclient.FindShard(v.Status, m.Target)
		kept, evicts := v.kept(target, moves)
		if evicts {
			keysShare := float64(m.Bytes) / float64(max(v.withIndexes(m.Source, m.Bytes), 1))
			limit = min(limit, int64(keysShare*float64(max(target.MaxMemory-kept, 0)))/cacheShareParts+1)
		}
		for _, part := range u.split(m.Slots, limit) {
			var id [20]byte
			_, _ = rand.Read(id[:]) // It never fails.
			m.Migration, m.Slots = hex.EncodeToString(id[:]), part
			m.Keys, m.Bytes = u.sum(part)
			if evicts && m.Bytes > limit {
				large = append(large, m)
			} else {
				others = append(others, m)
			}
		}
	}
	slices.SortStableFunc(large, func(a, b Move) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return slices.Concat(running, large, others)
}

// migrateAll runs one migration at a time, which limits the load on the cluster and what an interruption leaves behind.
func (o *Operation) migrateAll(ctx context.Context, all []Move) (string, error) {
	var total, done Move
	for _, m := range all {
		total.add(m)
	}
	o.UI.Progress.Begin("moved", total.Bytes)
	defer o.UI.Progress.Clear()
	for i, m := range all {
		end, err := o.complete(ctx, m, done.Bytes)
		if err != nil {
			if ctx.Err() != nil {
				err = errors.New("interrupted")
			}
			next := "Run the same command again to continue."
			if end.Phase == slots.Failed {
				next = "Remove the cause of the failure, and run the same command again to continue."
			}
			o.printf("%d of %d slots have moved. %s", done.Slots.Len(), total.Slots.Len(), next)
			if end.ID != "" && !end.Phase.Ended() {
				o.printf("The cluster completes migration %s (slots %s) by itself,\nunless you stop it with \"redoubt cluster cancel-migration %[1]s\".", Name(end.ID), Ranges(end.Slots))
			}
			return "", err
		}
		done.add(m)
		o.printf("[%d/%d] Moved slots %s from %s to %s.", i+1, len(all), Ranges(m.Slots), Name(m.Source), Name(m.Target))
	}
	if total.Keys == 0 {
		return fmt.Sprintf("Moved %s.", terminal.Count(total.Slots.Len(), "empty slot")), nil
	}
	took := time.Since(o.UI.Progress.Start)
	return fmt.Sprintf("Moved %s with %s (%s) in %s: %s.", terminal.Count(total.Slots.Len(), "slot"), terminal.Count(total.Keys, "key"),
		terminal.FormatBytes(total.Bytes), took.Round(10*time.Millisecond), rate(total.Bytes, total.Keys, took)), nil
}

func (m *Move) add(other Move) {
	m.Slots, m.Keys, m.Bytes = m.Slots.Union(other.Slots), m.Keys+other.Keys, m.Bytes+other.Bytes
}

// complete is migrate for a plan that may be out of date. The last request of a run that was killed can take effect
// after the next run has made its plan. The target then refuses the slots that it has or is getting, so complete waits
// for those and asks for the rest.
func (o *Operation) complete(ctx context.Context, m Move, doneBytes int64) (slots.Migration, error) {
	for {
		last, refusal := o.migrate(ctx, m, doneBytes)
		if !errors.As(refusal, new(*clusterclient.Refusal)) || retry.MayPass(refusal) {
			return last, refusal
		}
		st, err := o.awaitStatus(ctx, func(st *slots.Status) error { return checkAnswers(st, m.Target) })
		if err != nil {
			return last, refusal
		}
		rest := m.Slots.Minus(clusterclient.FindShard(st, m.Target).Owned)
		for _, other := range pending(st) {
			if other.Target != m.Target || !other.Slots.Overlaps(m.Slots) {
				continue
			}
			running := Move{Source: other.Source, Target: other.Target, Slots: other.Slots, Migration: other.ID}
			if last, err = o.migrate(ctx, running, doneBytes); err != nil {
				return last, err
			}
			rest = rest.Minus(other.Slots)
		}
		if rest.Empty() {
			return last, nil
		}
		if rest == m.Slots {
			return last, refusal
		}
		m.Slots = rest
	}
}

// migrate queues a migration unless its target has it already, and waits for its end. It returns the last state that
// it saw. doneBytes is the progress of the plan before this migration.
func (o *Operation) migrate(ctx context.Context, m Move, doneBytes int64) (last slots.Migration, err error) {
	if err := o.copyGroups(ctx, m.Source, m.Target, inheritGroup); err != nil {
		return last, err
	}
	_, err = o.awaitStatus(ctx, func(st *slots.Status) error {
		if err := checkAnswers(st, m.Target); err != nil {
			return err
		}
		known := clusterclient.FindShard(st, m.Target).Migrations
		i := slices.IndexFunc(known, func(k slots.Migration) bool { return k.ID == m.Migration })
		if i < 0 {
			if err := checkFarSite(clusterclient.FindShard(st, m.Target), slots.All()); err != nil {
				return err
			}
			err := o.ChangeShards(ctx, slots.Request{
				Action: slots.ActionMigrate, Migration: m.Migration, Source: m.Source, Shard: m.Target, Slots: m.Slots,
				IgnoreDifferences: o.IgnoreDifferences,
			})
			if err == nil {
				last.ID, last.Slots = m.Migration, m.Slots
			}
			return cmp.Or(err, notYetf("shard %s does not list the migration yet", Name(m.Target)))
		}
		before := last
		last = known[i]
		if last.Attempts > max(before.Attempts, 1) {
			o.printf("Copying slots %s again (attempt %d): %s", Ranges(m.Slots), last.Attempts, cmp.Or(last.Error, before.Error, "the copy was interrupted"))
		}
		if bytes := doneBytes + int64(copied(&last)*float64(m.Bytes)); bytes > 0 {
			o.UI.Progress.UpdateNow(bytes, 0)
		}
		if err := checkDone(st, &last, last.Bytes > before.Bytes); err != nil {
			return err
		}
		return checkFarSite(clusterclient.FindShard(st, m.Target), m.Slots)
	})
	return last, err
}

// copied returns the share of a migration's keys that its target has.
func copied(m *slots.Migration) float64 {
	switch m.Phase {
	case slots.Copying:
		return min(float64(m.Keys)/float64(max(m.TotalKeys, 1)), 1)
	case slots.CatchingUp, slots.Done:
		return 1
	}
	return 0
}

// checkDone returns the reason why a migration is not done, for await.
func checkDone(st *slots.Status, m *slots.Migration, advanced bool) error {
	switch {
	case m.Phase == slots.Done:
		return nil
	case m.Phase == slots.Canceled:
		return fmt.Errorf("migration %s was canceled", Name(m.ID))
	case m.Phase == slots.Failed:
		return fmt.Errorf("migration %s failed: %s", Name(m.ID), m.Error)
	case m.Phase == slots.Queued:
		return cmp.Or(checkAnswers(st, m.Source), notYetf("%s", cmp.Or(m.Error, "the migration is queued")))
	case advanced:
		return errProgress
	}
	return cmp.Or(checkAnswers(st, m.Source), notYetf("no data is arriving from shard %s", Name(m.Source)))
}
