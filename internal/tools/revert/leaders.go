package revert

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/clusterclient/retry"
)

const (
	// slotConnections is how many transactions a leader gets at once if each has only one slot's keys.
	slotConnections = 16
	// patience covers an election or the hand-over of a slot.
	patience = 30 * time.Second
)

// leaders brings batches to the leaders of their shards.
type leaders struct {
	admin *clusterclient.Admin
	// bySlot is set once it is known that the keys of a transaction must be in one slot.
	bySlot bool
}

// step works on a batch. It is called again after a failure that may pass, and for several batches at once.
type step func(batch, *respclient.Conn) error

// each takes all changes through a step. If ctx ends, the steps that have begun are completed.
func (l *leaders) each(ctx context.Context, changes []*change, do step) error {
	if len(changes) == 0 {
		return nil
	}
	loop := retry.Loop{Patience: patience, Idempotent: true} // exec makes the unknown outcome of a write final.
	return loop.Run(ctx, func() error {
		left, err := l.try(ctx, changes, do)
		if len(left) < len(changes) {
			loop.Advanced()
		}
		changes = left
		switch {
		case len(left) == 0:
			return retry.Final(err)
		case errcode.Is(err, errcode.CrossSlot) && !l.bySlot:
			l.bySlot = true
			return retry.ErrProgress
		}
		return cmp.Or(err, retry.ErrProgress)
	})
}

// try stops at the first failure, and returns the changes that are left.
func (l *leaders) try(ctx context.Context, changes []*change, do step) (left []*change, _ error) {
	shards, err := clusterclient.AwaitSlotMap(ctx, l.admin, clusterclient.SlotMap.CheckCovered)
	if err != nil {
		return changes, err
	}
	group, connections := anySlot, 1
	if l.bySlot = l.bySlot || shards.Sharded(); l.bySlot {
		group, connections = slotOf, slotConnections
	}
	for _, s := range shards {
		own := slices.DeleteFunc(slices.Clone(changes), func(c *change) bool { return !s.Owned.Has(slotOf(c)) })
		q := &queue{batches: split(own, group), do: do}
		if err == nil && len(own) > 0 {
			err = s.Wrap(q.run(ctx, s.Admin, connections))
		}
		left = append(left, slices.Concat(q.batches...)...)
	}
	return left, err
}

// queue has the batches of one shard. Those that are finished become nil.
type queue struct {
	batches []batch
	do      step
	taken   atomic.Int64
	failed  atomic.Bool
}

func (q *queue) run(ctx context.Context, a *clusterclient.Admin, connections int) error {
	addr, err := a.LeaderAddr(ctx)
	if err != nil {
		return err
	}
	errs := make([]error, min(connections, len(q.batches)))
	var workers sync.WaitGroup
	for i := range errs {
		workers.Go(func() {
			if errs[i] = q.work(ctx, addr, a.Options); errs[i] != nil {
				q.failed.Store(true)
			}
		})
	}
	workers.Wait()
	lasting := slices.DeleteFunc(slices.Clone(errs), retry.MayPass)
	return cmp.Or(append(lasting, errs...)...)
}

func (q *queue) work(ctx context.Context, addr string, o clusterclient.Options) error {
	conn, err := clusterclient.Dial(ctx, addr, o)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Timeout = clusterclient.ReplyTimeout
	for {
		i := int(q.taken.Add(1)) - 1
		if i >= len(q.batches) || q.failed.Load() {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := q.do(q.batches[i], conn); err != nil {
			return err
		}
		q.batches[i] = nil
	}
}
