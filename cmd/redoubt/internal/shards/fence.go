package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/client"
	"github.com/redoubtdb/redoubt/internal/terminal"
)

func fenceCommand(o *operation) *cobra.Command {
	return o.command(&cobra.Command{
		Use:   "fence-shard SHARD",
		Short: "Make a shard take over slots that have no owner",
		Long: `Make a shard compare its slots with all other shards, as it does by itself after a recovery. It gives up
the slots that another shard owns, and takes over those without an owner. It serves no keys until all other
shards have answered, which normally takes about a second.` + shardHelp,
		Example: "  redoubt cluster fence-shard 3fa2",
		Args:    cobra.ExactArgs(1),
	}, func(ctx context.Context, args []string) (string, error) {
		st, s, err := o.find(ctx, args[0])
		if err != nil {
			return "", err
		}
		o.printf("Shard %s will serve no keys until all other shards have answered it.\nIt then owns every slot that no other shard owns.", Name(s.Shard))
		o.warnOfUnavailable(st, s.Shard)
		return o.changeFence(ctx, slots.ActionFence, s.Shard)
	})
}

func unfenceCommand(o *operation) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unfence-shard SHARD --risk-two-owners",
		Short: "Let a recovered shard serve while another one is down",
		Long: `Let a fenced shard serve its slots without waiting for the shards that are down. This is safe only if no
slots moved between it and them in the part of its log that it has lost. Otherwise two shards own the same
slots until they meet, and this shard's writes to those slots are then discarded.

Prefer to bring the other shards back, or to remove those that are lost for good.` + shardHelp,
		Example: "  redoubt cluster unfence-shard 3fa2 --risk-two-owners",
		Args:    cobra.ExactArgs(1),
	}
	accepted := cmd.Flags().Bool("risk-two-owners", false, "accept that two shards may serve the same slots, which loses acknowledged writes")
	return o.command(cmd, func(ctx context.Context, args []string) (string, error) {
		st, s, err := o.find(ctx, args[0])
		switch {
		case err != nil:
			return "", err
		case !s.Fenced:
			return fmt.Sprintf("Shard %s is not fenced.", Name(s.Shard)), checkAnswers(st, s.Shard)
		}
		o.printf(`Shard %s will serve again without an answer from %s. If it has forgotten that it
moved slots there, both will own them, and ITS WRITES TO THOSE SLOTS WILL BE LOST.`, Name(s.Shard), cmp.Or(names(s.WaitingFor), "the other shards"))
		if !*accepted && !o.dryRun {
			return "", errors.New("nothing was changed; add --risk-two-owners to accept this")
		}
		return o.changeFence(ctx, slots.ActionUnfence, s.Shard)
	})
}

func (o *operation) warnOfUnavailable(st *slots.Status, except string) {
	for _, s := range st.Shards {
		if s.Error != "" && s.Shard != except {
			o.printf("Warning: shard %s is unavailable, so that pause will last until it is back or removed.", Name(s.Shard))
		}
	}
}

func (o *operation) changeFence(ctx context.Context, action slots.Action, id string) (string, error) {
	o.outcome.Shards = []string{id}
	if err := o.confirm(Name(id)); err != nil {
		return "", err
	}
	if err := o.request(ctx, slots.Request{Action: action, Shard: id}); err != nil {
		return "", err
	}
	return o.awaitUnfenced(ctx, id)
}

// awaitUnfenced waits until a shard serves again, and describes its slots.
func (o *operation) awaitUnfenced(ctx context.Context, id string) (string, error) {
	st, err := o.awaitStatus(ctx, func(st *slots.Status) error {
		if err := checkAnswers(st, id); err != nil {
			return err
		}
		return checkUnfenced(client.FindShard(st, id))
	})
	if err != nil {
		return "", err
	}
	s := client.FindShard(st, id)
	result := fmt.Sprintf("Shard %s serves %s: %s.", Name(id), terminal.Count(s.Owned.Len(), "slot"), Ranges(s.Owned))
	if !s.Lost.Empty() {
		result += fmt.Sprintf(" The keys of slots %s are lost.", s.Lost)
	}
	return result, nil
}
