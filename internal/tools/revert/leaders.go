package revert

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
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
	for advanced := time.Now(); len(changes) > 0; {
		left, err := l.try(ctx, changes, do)
		if len(left) < len(changes) {
			advanced = time.Now()
		}
		changes = left
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case hasCode(err, "CROSSSLOT") && !l.bySlot:
			l.bySlot = true
		case !mayPass(err) || time.Since(advanced) > patience:
			return err
		default:
			tick.Sleep(ctx, clusterclient.PollInterval)
		}
	}
	return nil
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
	lasting := slices.DeleteFunc(slices.Clone(errs), mayPass)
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

func hasCode(err error, code string) bool {
	text, _ := errors.AsType[respclient.ReplyError](err)
	return strings.HasPrefix(string(text), code+" ")
}

// mayPass reports whether an error may be due to a failover or to a slot that moves.
func mayPass(err error) bool {
	if text, ok := errors.AsType[respclient.ReplyError](err); ok {
		cause := strings.TrimPrefix(string(text), "EXECABORT Transaction discarded because of: ")
		return clusterclient.IsTransient(cause) || strings.HasPrefix(cause, "MOVED ")
	}
	return errors.As(err, new(*net.OpError)) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, clusterclient.ErrNoLeader)
}
