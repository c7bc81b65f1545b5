package shardadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Fence makes a shard compare its slots with all others, and take over those without an owner.
func (o *Operation) Fence(ctx context.Context, name string) (string, error) {
	st, s, err := o.find(ctx, name)
	if err != nil {
		return "", err
	}
	o.printf("Shard %s will serve no keys until all other shards have answered it.\nIt then owns every slot that no other shard owns.", Name(s.Shard))
	o.warnOfUnavailable(st, s.Shard)
	return o.changeFence(ctx, slots.ActionFence, s.Shard)
}

// Unfence lets a fenced shard serve, if the operator has accepted the risk that slots then have two owners.
func (o *Operation) Unfence(ctx context.Context, name string, accepted bool) (string, error) {
	st, s, err := o.find(ctx, name)
	switch {
	case err != nil:
		return "", err
	case !s.Fenced:
		return fmt.Sprintf("Shard %s is not fenced.", Name(s.Shard)), checkAnswers(st, s.Shard)
	}
	o.printf(`Shard %s will serve again without an answer from %s. If it has forgotten that it
moved slots there, both will own them, and ITS WRITES TO THOSE SLOTS WILL BE LOST.`, Name(s.Shard), cmp.Or(names(s.WaitingFor), "the other shards"))
	if !accepted && !o.DryRun {
		return "", errors.New("nothing was changed; add --risk-two-owners to accept this")
	}
	return o.changeFence(ctx, slots.ActionUnfence, s.Shard)
}

func (o *Operation) warnOfUnavailable(st *slots.Status, except string) {
	for _, s := range st.Shards {
		if s.Error != "" && s.Shard != except {
			o.printf("Warning: shard %s is unavailable, so that pause will last until it is back or removed.", Name(s.Shard))
		}
	}
}

func (o *Operation) changeFence(ctx context.Context, action slots.Action, id string) (string, error) {
	o.Plan.Shards = []string{id}
	if err := o.confirm(Name(id)); err != nil {
		return "", err
	}
	if err := o.request(ctx, slots.Request{Action: action, Shard: id}); err != nil {
		return "", err
	}
	return o.awaitUnfenced(ctx, id)
}

// awaitUnfenced waits until a shard serves again, and describes its slots.
func (o *Operation) awaitUnfenced(ctx context.Context, id string) (string, error) {
	st, err := o.awaitStatus(ctx, func(st *slots.Status) error {
		if err := checkAnswers(st, id); err != nil {
			return err
		}
		return checkUnfenced(clusterclient.FindShard(st, id))
	})
	if err != nil {
		return "", err
	}
	s := clusterclient.FindShard(st, id)
	result := fmt.Sprintf("Shard %s serves %s: %s.", Name(id), terminal.Count(s.Owned.Len(), "slot"), Ranges(s.Owned))
	if !s.Lost.Empty() {
		result += fmt.Sprintf(" The keys of slots %s are lost.", s.Lost)
	}
	return result, nil
}
