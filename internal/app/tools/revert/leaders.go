package revert

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	// parallelMax limits how many connections to one leader are busy with batches at the same time.
	parallelMax = 16
	// connectionsMax limits how many transactions of one shard can wait for the same barrier. A WATCH belongs to its
	// connection, so each of those transactions needs a connection of its own. A leader that is close to its maxclients
	// gets fewer.
	connectionsMax = 512
	// patience is how long the method attempt keeps trying without progress. It is enough for an election or for the
	// move of a slot.
	patience = 30 * time.Second
)

// attempt calls the function work with the current map of shards. After a failure that may be temporary, such as a
// change of leader, it fetches the map again and calls work again. It gives up when the time in the constant patience
// has passed without progress. Progress means that a call of work has left fewer changes pending.
func (r *run) attempt(ctx context.Context, work func(clusterclient.SlotMap) error) error {
	// Calling work again is safe, because a write whose outcome is unknown yields an error that is never retried.
	loop := retry.Loop{Patience: patience, Idempotent: true}
	return loop.Run(ctx, func() error {
		shards, err := clusterclient.AwaitSlotMap(ctx, r.admin, clusterclient.SlotMap.CheckCovered)
		if err != nil {
			return err
		}
		r.capacity.bySlot = r.capacity.bySlot || shards.Sharded()
		left := r.changes.count(pending)
		err = work(shards)
		if r.changes.count(pending) < left {
			loop.Advanced()
		}
		if errcode.Is(err, errcode.CrossSlot) && !r.capacity.bySlot {
			r.capacity.bySlot = true
			return retry.ErrProgress
		}
		return err
	})
}

// atLeaders goes through the shards that own some of the changes, one after the other. It calls the function visit with
// the shard's leader and the shard's own changes, and stops at the first error.
func atLeaders(ctx context.Context, shards clusterclient.SlotMap, changes batch, visit func(*leader, batch) error) error {
	for _, s := range shards {
		own := changes.where(func(c *change) bool { return s.Owned.Has(slotOf(c)) })
		if len(own) == 0 {
			continue
		}
		conns := clusterclient.NewLeader(s.Admin)
		addr, err := conns.Addr(ctx)
		if err == nil {
			err = visit(&leader{Shard: s, addr: addr, conns: conns}, own)
		}
		conns.Close()
		if err != nil {
			return s.Wrap(err)
		}
	}
	return nil
}

// leader has numbered connections to the leader of one shard. After an error they must not be used again, since one may
// be inside a transaction or have unread replies.
type leader struct {
	*clusterclient.Shard
	addr  string
	conns *clusterclient.Leader
}

// barrierConn is the number of the connection that sends barriers. A barrier ends with EXEC, and EXEC ends all watches
// of its connection. So barriers need a connection that watches no keys. The connections that watch keys have numbers
// below connectionsMax, so this number is never one of theirs.
const barrierConn = connectionsMax

// conn returns connection number i, and dials it if necessary.
func (l *leader) conn(ctx context.Context, i int) (*respclient.Conn, error) {
	c, err := l.conns.Conn(ctx, i)
	if err != nil {
		return nil, err
	}
	return c.Conn, nil
}

// spareConnections returns how many connections the revert may open to the leader. That is a quarter of those that
// maxclients still allows, so that most remain for the application, but at least 1 and at most connectionsMax. If the
// leader does not tell its limit, the result is parallelMax.
func (l *leader) spareConnections(ctx context.Context) int {
	fields, _ := l.Admin.Info(ctx, l.addr, "clients")
	limit, err := strconv.Atoi(fields["maxclients"])
	if err != nil {
		return parallelMax
	}
	used, _ := strconv.Atoi(fields["connected_clients"])
	return max(1, min((limit-used)/4, connectionsMax))
}

// each calls the function do for every batch. Batch i always gets connection number i modulo conns. So if one call of
// this method WATCHes the keys of the batches, a second call gets the connections that hold those watches. The
// parameter parallel limits how many connections are in use at once.
//
// After a failure or the end of ctx, no further batch is begun. If several batches fail, an error that a retry cannot
// cure is returned in preference to one that may be temporary.
func (l *leader) each(ctx context.Context, batches []batch, conns, parallel int, do func(batch, *respclient.Conn) error) error {
	conns = min(conns, len(batches))
	errs := make([]error, min(parallel, conns))
	var taken atomic.Int64
	var failed atomic.Bool
	work := func() error {
		for n := int(taken.Add(1)) - 1; n < conns; n = int(taken.Add(1)) - 1 {
			for i := n; i < len(batches) && !failed.Load(); i += conns {
				conn, err := l.conn(ctx, n)
				if err = cmp.Or(ctx.Err(), err); err != nil {
					return err
				}
				if err := do(batches[i], conn); err != nil {
					return err
				}
			}
		}
		return nil
	}
	var workers sync.WaitGroup
	for i := range errs {
		workers.Go(func() {
			if errs[i] = work(); errs[i] != nil {
				failed.Store(true)
			}
		})
	}
	workers.Wait()
	lasting := slices.DeleteFunc(slices.Clone(errs), retry.MayPass)
	return cmp.Or(append(lasting, errs...)...)
}
