package shardadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// The values of --by.
const (
	BySlots  = "slots"
	ByMemory = "memory"
)

// Rebalance spreads the slots evenly, BySlots or ByMemory.
func (o *Operation) Rebalance(ctx context.Context, by string) (string, error) {
	if by != BySlots && by != ByMemory {
		return "", fmt.Errorf("--by takes %s or %s, not %q", BySlots, ByMemory, by)
	}
	v, err := o.survey(ctx, slots.All(), everyShard)
	if err != nil {
		return "", err
	}
	if len(v.Shards) == 1 {
		return "Nothing to move: the cluster has only one shard.", nil
	}
	next := v.layout.evenSlots()
	if by == ByMemory {
		next = v.layout.evenMemory(&v.usage)
	}
	summary, err := o.reshard(ctx, v, next)
	return cmp.Or(summary, "Nothing to move: the shards are balanced by "+by+"."), err
}

// MoveSlots moves a list of slot ranges to a shard.
func (o *Operation) MoveSlots(ctx context.Context, ranges, to string) (string, error) {
	set, err := slots.Parse(ranges)
	if set.Empty() {
		return "", cmp.Or(err, errors.New("name at least one slot"))
	}
	_, target, err := o.find(ctx, to)
	if err != nil {
		return "", err
	}
	v, err := o.survey(ctx, set, func(id string) bool { return id == target.Shard })
	if err != nil {
		return "", err
	}
	if err := checkAnswers(v.Status, target.Shard); err != nil {
		return "", err
	}
	summary, err := o.reshard(ctx, v, v.layout.assign(set, v.index(target.Shard)))
	return cmp.Or(summary, "Nothing to move: shard "+Name(target.Shard)+" already owns these slots."), err
}

// Cancel cancels the migration whose id has the prefix, or all of them if it is empty.
func (o *Operation) Cancel(ctx context.Context, prefix string) (string, error) {
	var chosen []slots.Migration
	_, err := o.awaitStatus(ctx, func(st *slots.Status) (err error) {
		chosen = slices.DeleteFunc(pending(st), func(m slots.Migration) bool { return !strings.HasPrefix(m.ID, prefix) })
		if len(chosen) == 0 { // Only its target knows a migration.
			for i := range st.Shards {
				err = cmp.Or(err, checkAnswers(st, st.Shards[i].Shard))
			}
		}
		return err
	})
	switch {
	case err != nil:
		return "", err
	case prefix != "" && len(chosen) != 1:
		return "", fmt.Errorf(`%q matches %d pending migrations; "redoubt cluster shards" lists them`, prefix, len(chosen))
	case len(chosen) == 0:
		return "No migration is pending.", nil
	}
	for _, m := range chosen {
		o.Plan.Moves = append(o.Plan.Moves, Move{Source: m.Source, Target: m.Target, Slots: m.Slots, Keys: m.Keys, Bytes: m.Bytes, Migration: m.ID})
	}
	if err := printMigrations(o.UI.Out, chosen); err != nil {
		return "", err
	}
	if err := o.confirm("yes"); err != nil {
		return "", err
	}
	var errs []error
	for _, m := range slices.Backward(chosen) { // Otherwise each would start when the one before it is canceled.
		if err := o.request(ctx, slots.Request{Action: slots.ActionCancel, Shard: m.Target, Migration: m.ID}); err != nil {
			errs = append(errs, fmt.Errorf("migration %s: %w", Name(m.ID), err))
		}
	}
	return fmt.Sprintf("Canceled %s.", terminal.Count(len(chosen), "migration")), errors.Join(errs...)
}
