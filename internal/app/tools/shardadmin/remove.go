package shardadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
)

var errLastShard = errors.New("the last shard cannot be removed")

// Remove removes a shard. It first moves the slots away, unless the shard is dead and its keys are given up.
func (o *Operation) Remove(ctx context.Context, name string, dead bool) (string, error) {
	st, s, err := o.find(ctx, name)
	if err != nil {
		return "", err
	}
	o.Plan.Shards = []string{s.Shard}
	if dead {
		return o.forget(ctx, st, s)
	}
	if s.Error != "" {
		o.printf("Shard %s must be up to hand over its keys. If it is lost for good, see --lose-its-data in --help.", Name(s.Shard))
	}
	return o.remove(ctx, s.Shard)
}

func (o *Operation) remove(ctx context.Context, id string) (string, error) {
	if !o.LoseFeedRecords {
		if err := o.checkConsumersVisible(ctx, id); err != nil {
			return "", err
		}
	}
	if err := o.evacuate(ctx, id); err != nil {
		return "", err
	}
	if !o.LoseFeedRecords {
		if err := o.awaitConsumers(ctx, id); err != nil {
			return "", err
		}
	}
	var removed slots.ShardStatus
	_, err := o.awaitStatus(ctx, func(st *slots.Status) error {
		s := clusterclient.FindShard(st, id)
		switch {
		case s == nil:
			return nil
		case s.Error != "":
			return checkAnswers(st, id)
		case s.Busy:
			return notYetf("shard %s is deleting the keys that have moved", Name(id))
		}
		removed = *s
		return o.requestRemoval(ctx, slots.ActionRemove, id)
	})
	if err == nil && removed.Shard != "" {
		err = o.awaitProxies(ctx, removed)
	}
	return fmt.Sprintf("Removed shard %s. Its nodes can be stopped.", Name(id)), err
}

// evacuate asks for confirmation of a shard's removal and moves its slots away.
func (o *Operation) evacuate(ctx context.Context, id string) error {
	v, err := o.survey(ctx, slots.All(), everyShard)
	if err != nil {
		return err
	}
	if err := checkAnswers(v.Status, id); err != nil {
		return err
	}
	if len(v.Shards) == 1 {
		return errLastShard
	}
	o.warnOfStrandedProxies(ctx, v.Status, id)
	summary, err := o.reshard(ctx, v, v.layout.without(v.index(id)))
	switch {
	case err != nil:
		return err
	case summary == "":
		heir := v.Shards[(v.index(id)+1)%len(v.Shards)].Shard // The shard may have the only copy of a user or function.
		if err := o.checkNothingStays(ctx, []Move{{Source: id, Target: heir}}); err != nil {
			return err
		}
		o.printf("Shard %s owns no slots and will be removed.", Name(id))
		return o.confirm("yes")
	}
	o.printf("%s", summary)
	return nil
}

// requestRemoval never returns nil, so that await goes on until the status no longer lists the shard.
func (o *Operation) requestRemoval(ctx context.Context, action slots.Action, id string) error {
	err := o.ChangeShards(ctx, slots.Request{Action: action, Shard: id})
	return cmp.Or(err, notYetf("the other shards still list shard %s", Name(id)))
}

// forget removes a dead shard.
func (o *Operation) forget(ctx context.Context, st *slots.Status, dead *slots.ShardStatus) (string, error) {
	id, heir := dead.Shard, st.Self
	if dead.Error == "" { // The cluster also refuses while any single node of the shard answers.
		return "", fmt.Errorf("shard %s is running; remove it without --lose-its-data", Name(id))
	}
	if id == heir {
		return "", errors.New(`the node at --addr still has the shard's data; "redoubt cluster recover" can save it`)
	}
	o.printf(`ALL KEYS OF SHARD %s WILL BE LOST. Its last known slots: %s.
Make sure that its nodes are switched off: if they are only cut off, they keep taking writes.
Shard %s takes over the slots, and serves no keys until all remaining shards have answered it.`, Name(id), Ranges(dead.Owned), Name(heir))
	o.warnOfUnavailable(st, id)
	o.warnOfStrandedProxies(ctx, st, id)
	if err := o.confirm(Name(id)); err != nil {
		return "", err
	}
	_, err := o.awaitStatus(ctx, func(st *slots.Status) error {
		if clusterclient.FindShard(st, id) == nil {
			return nil
		}
		heir = st.Self
		return o.requestRemoval(ctx, slots.ActionForget, id)
	})
	if err != nil {
		return "", err
	}
	o.printf("Removed shard %s.", Name(id))
	return o.awaitUnfenced(ctx, heir)
}
