package importer

import (
	"context"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

// followedMaster says how far the relay has followed the master at addr.
type followedMaster struct {
	addr string
	psync.Position
}

// notePositions remembers where the feeds have ended, unless some feed has not got through its full sync.
func (r *relay) notePositions() {
	if len(r.feeds) == 0 || slices.ContainsFunc(r.feeds, func(f *feed) bool { return f.replID == "" }) {
		return
	}
	r.followed = nil
	for _, f := range r.feeds {
		r.followed = append(r.followed, followedMaster{f.addr, psync.Position{ReplID: f.replID, Offset: f.received.Load()}})
	}
}

func onlyCopyError(why string) error {
	return fmt.Errorf("the source may have lost data in a restart (%s), so the cluster keeps what may be the only copy. "+
		"If the source is right, import it again with --remove-all-data", why)
}

// checkSourceKeptData fails unless the source shows that it still has what the relay has copied. It must precede each
// repeated full sync, which empties the cluster (ADR 21).
func (r *relay) checkSourceKeptData(ctx context.Context) error {
	var masters []*sourceConn
	for _, m := range r.source.Masters {
		c, err := r.source.fresh(ctx, m.Addr)
		if err != nil {
			return err
		}
		if c.Info["loading"] == "1" {
			return sourceError{fmt.Errorf("%s %w", c.Addr, walker.ErrLoading)}
		}
		masters = append(masters, c)
	}
	proven := true
	for _, old := range r.followed {
		if slices.ContainsFunc(masters, func(c *sourceConn) bool { return old.ContinuedBy(c.Info) }) {
			continue
		}
		proven = false
		isRemoved := len(masters) < len(r.followed) &&
			!slices.ContainsFunc(masters, func(c *sourceConn) bool { return c.Addr == old.addr })
		if !isRemoved {
			return onlyCopyError("no master continues the stream of " + old.addr)
		}
	}
	if proven {
		return nil
	}
	// A master that has left its cluster must have given all its keys to the others.
	shards, err := clusterclient.FetchSlotMap(ctx, r.im.Admin)
	for i := 0; i < len(shards) && err == nil; i++ {
		for db := 0; db < r.im.databases && err == nil; db++ {
			err = scanShard(ctx, shards[i].Admin, db, "*", func(keys []string) error { return r.checkSourceHas(ctx, db, keys) })
		}
	}
	return err
}

func (r *relay) checkSourceHas(ctx context.Context, db int, keys []string) error {
	byOwner := map[string][]string{}
	for _, key := range keys {
		if addr := r.source.Owner(key); key != markerKey {
			byOwner[addr] = append(byOwner[addr], key)
		}
	}
	for addr, keys := range byOwner {
		c, err := r.source.conn(ctx, addr)
		if err == nil {
			err = c.Select(db)
		}
		if err != nil {
			return asSourceError(err)
		}
		found, err := seriesrules.AskEach(c.Conn.Conn, "EXISTS", keys)
		if err != nil {
			return sourceError{err}
		}
		for i, v := range found {
			if v.IsError() {
				return sourceError{fmt.Errorf("EXISTS at %s: %s", addr, v.Str)}
			}
			if v.Int == 0 {
				return onlyCopyError(fmt.Sprintf("it lacks the key %.100q of database %d", keys[i], db))
			}
		}
	}
	return nil
}
