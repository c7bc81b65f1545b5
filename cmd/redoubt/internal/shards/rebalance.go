package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

const migrationHelp = `

Clients keep reading and writing while slots move. The plan is refused if it would take a shard above its
maxmemory. It runs as migrations of about 256 MiB, one at a time, and a failover repeats only the current one.
After Ctrl-C the cluster completes that migration by itself, and running the command again continues.`

// The values of --by.
const (
	bySlots  = "slots"
	byMemory = "memory"
)

func rebalanceCommand(o *operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Spread the slots evenly over all shards",
		Long: `Spread the slots evenly over all shards, moving as few as possible. With --by memory the shards get the
same amount of data instead, to within 2% if the sizes of the slots allow it.` + migrationHelp,
		Example: "  redoubt cluster rebalance --dry-run\n  redoubt cluster rebalance --by memory --yes",
		Args:    cobra.NoArgs,
	}
	by := cmd.Flags().String("by", bySlots, "the `measure` to even out: slots or memory")
	return o.command(cmd, func(ctx context.Context, _ []string) (string, error) { return o.rebalance(ctx, *by) })
}

func (o *operation) rebalance(ctx context.Context, by string) (string, error) {
	if by != bySlots && by != byMemory {
		return "", fmt.Errorf("--by takes %s or %s, not %q", bySlots, byMemory, by)
	}
	v, err := o.survey(ctx, slots.All(), everyShard)
	if err != nil {
		return "", err
	}
	if len(v.Shards) == 1 {
		return "Nothing to move: the cluster has only one shard.", nil
	}
	next := v.layout.evenSlots()
	if by == byMemory {
		next = v.layout.evenMemory(&v.usage)
	}
	summary, err := o.reshard(ctx, v, next)
	return cmp.Or(summary, "Nothing to move: the shards are balanced by "+by+"."), err
}

func moveCommand(o *operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "move-slots RANGES --to SHARD",
		Short:   "Move chosen slots to a shard",
		Long:    `Move slots to a shard from whichever shards own them. CLUSTER KEYSLOT returns the slot of a key.` + migrationHelp + shardHelp,
		Example: "  redoubt cluster move-slots 0-999,5000 --to 3fa2\n  redoubt cluster move-slots 866 --to 10.0.1.1:6379",
		Args:    cobra.MinimumNArgs(1),
	}
	to := cmd.Flags().String("to", "", "the `shard` that gets the slots")
	_ = cmd.MarkFlagRequired("to") // This fails only for an undefined flag.
	return o.command(cmd, func(ctx context.Context, args []string) (string, error) {
		return o.moveSlots(ctx, strings.Join(args, ","), *to)
	})
}

func (o *operation) moveSlots(ctx context.Context, ranges, to string) (string, error) {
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

func cancelCommand(o *operation) *cobra.Command {
	return o.command(&cobra.Command{
		Use:   "cancel-migration [ID]",
		Short: "Cancel migrations of slots",
		Long: `Cancel the migration whose id begins with ID, or all that have not ended. Their slots stay with the source,
and the target deletes its partial copy. A command that waits for one of them, such as rebalance, stops.`,
		Example: "  redoubt cluster cancel-migration\n  redoubt cluster cancel-migration 9c41e07b --yes",
		Args:    cobra.MaximumNArgs(1),
	}, func(ctx context.Context, args []string) (string, error) { return o.cancel(ctx, cmp.Or(args...)) })
}

func (o *operation) cancel(ctx context.Context, prefix string) (string, error) {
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
		o.outcome.Moves = append(o.outcome.Moves, move{Source: m.Source, Target: m.Target, Slots: m.Slots, Keys: m.Keys, Bytes: m.Bytes, Migration: m.ID})
	}
	if err := printMigrations(o.progress.Out, chosen); err != nil {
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
