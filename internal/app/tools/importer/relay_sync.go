package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
)

// restBytesPerSecond limits how often a large key that keeps changing is copied, since each DUMP blocks the key's
// master. After a copy, the key rests: the relay's rounds skip it for one second per restBytesPerSecond of its size.
// For example, a key of 640 KiB rests for ten seconds.
const restBytesPerSecond = 64 << 10

func (r *relay) closeFeeds() {
	for _, f := range r.feeds {
		f.close()
	}
	r.notePositions()
	r.feeds = nil
}

// connect opens a new feed to every master, and requests a full sync on each. It first closes any earlier feeds, and
// forgets the changed keys that they have noted.
func (r *relay) connect(ctx context.Context) error {
	r.closeFeeds()
	r.changes, r.unverified, r.resting = new(changeSet), nil, map[dbKey]time.Time{}
	r.source.aliasHints = r.changes.aliasNames
	if err := r.source.findWritable(ctx); err != nil {
		return err
	}
	if err := r.checkSourceKeptData(ctx); err != nil {
		return err
	}
	if r.lostTrack != nil && !r.im.opts.RemoveAllData {
		return fmt.Errorf("%s; %w", r.lostTrack.Error(), errStartOver)
	}
	for _, m := range r.source.Masters {
		c, err := r.source.conn(ctx, m.Addr)
		if err == nil {
			err = c.checkNotCutOver()
		}
		if err == nil && r.im.opts.CutOver {
			err = c.checkFence()
		}
		if err != nil {
			return err
		}
		r.im.noteDumpLosses(c)
	}
	errs := make([]error, len(r.source.Masters))
	var all sync.WaitGroup
	for i, m := range r.source.Masters {
		f := &feed{changes: r.changes, skipUnsupported: r.im.opts.SkipUnsupported}
		r.feeds = append(r.feeds, f)
		all.Go(func() {
			err := f.dial(ctx, m.Addr, r.source.opts)
			if err == nil {
				err = f.link.RequestFullSync()
			}
			if err != nil {
				errs[i] = sourceError{fmt.Errorf("%s: %w", m.Addr, err)}
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// The cluster stays writable during a relay, and nothing tells the writes of others from the relay's own.
var errStartOver = errors.New("to start over, the import would have to empty the cluster, and so remove whatever others " +
	"have written to it meanwhile. If nothing there is needed, import again with --remove-all-data")

// fullSync loads the full syncs of all masters in parallel. With --remove-all-data it first empties the cluster.
// Without that flag the cluster was found empty, so any key that it has by now was written by somebody else.
//
// The masters do not take their snapshots at the same instant. Suppose that a key migrates from master A to master B
// between the two snapshots. If A's snapshot is the earlier one, the key is in both, and otherwise it is in neither.
// This does no harm: the master with the earlier snapshot reports the key's departure or arrival in its stream. So the
// relay notes the key as changed, and later copies it from its current master.
func (r *relay) fullSync(ctx context.Context) (err error) {
	if r.im.opts.RemoveAllData {
		if err := r.marker.emptyCluster(); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	var mu sync.Mutex
	loaded := make(chan error, len(r.feeds))
	for i, f := range r.feeds {
		o := sendOptions(true)
		o.Level = r.im.level
		o.Temp += ":" + strconv.Itoa(i)
		if r.im.opts.SkipUnsupported {
			o.OnUnsupported = func(db int, key []byte, what string) {
				mu.Lock()
				defer mu.Unlock()
				r.im.unsupported.add(db, key, what)
			}
		}
		go func() { loaded <- r.loadDump(ctx, f, &r.source.Masters[i].Slots, o) }()
	}
	r.im.ui.Progress.Begin("copied", 0)
	for left := len(r.feeds); left > 0; {
		select {
		case result := <-loaded:
			left, err = left-1, cmp.Or(err, result)
		case <-time.After(pollInterval):
		}
		err = cmp.Or(context.Cause(ctx), err)
		size, keys := int64(0), uint64(0)
		for _, f := range r.feeds {
			size, keys = size+f.bytes.Load(), keys+f.keys.Load()
			if err != nil {
				f.hangUp()
			}
		}
		r.im.ui.Progress.UpdateNow(size, keys)
	}
	r.im.ui.Progress.End()
	return cmp.Or(err, r.im.checkUnsupported())
}

func (r *relay) loadDump(ctx context.Context, f *feed, owned *slots.Set, o redisimport.Options) error {
	out := r.im.newSender(ctx)
	defer out.close()
	var refused error
	err := f.load(o, r.im.limits.noteLacks(o.OnUnsupported, func(c *redisimport.Call) error {
		switch {
		case c.Global:
			r.changes.functions.Store(true)
		// This master does not own the key's slot, so the key is migrating or is a leftover. Note the key as changed,
		// so that it is later copied from the master that owns the slot.
		case !owned.Has(slots.Of(c.Key)):
			r.changes.add(c.DB, string(c.Key))
		default:
			if refused = r.im.checkDatabase(c.DB); refused == nil {
				refused = out.enqueue(c)
			}
		}
		return refused
	}))
	switch {
	case err == nil:
		return out.finish()
	case errors.Is(err, rdb.ErrUnsupported):
		return fmt.Errorf("%s: %w; --skip-unsupported skips such values", f.addr, err)
	case refused != nil, redisimport.IsPermanent(err):
		return fmt.Errorf("%s: %w", f.addr, err)
	}
	return resyncError(fmt.Sprintf("the full sync from %s failed: %s", f.addr, err))
}

// round copies to the cluster everything that was written to the masters before the call, except for large keys that
// were copied a short time ago (r.resting). It waits until each master's stream has delivered all those writes. Then it
// copies the changed keys, and the search indexes and function libraries if they have changed.
func (r *relay) round(ctx context.Context) (err error) {
	began := time.Now()
	defer func() {
		r.lag = time.Since(began)
		if err != nil {
			r.changes.addAll(r.unverified)
			r.source.Disconnect()
		}
	}()
	offsets, err := r.awaitFeeds(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(r.resting, func(_ dbKey, until time.Time) bool { return until.Before(began) })
	if r.unverified, err = r.changes.take(r.resting); err != nil {
		return err
	}
	if err := r.copyChanged(ctx, r.unverified); err != nil {
		return err
	}
	if !r.changes.indexesCopied.Swap(true) {
		if err := r.copyIndexes(ctx); err != nil {
			r.changes.indexesCopied.Store(false)
			return err
		}
	}
	if r.changes.functions.Swap(false) {
		if err := r.copyFunctions(ctx); err != nil {
			r.changes.functions.Store(true)
			return err
		}
	}
	for f, offset := range offsets {
		f.acked.Store(offset)
	}
	return nil
}

// completeRound copies all changed keys, even the large ones that an ordinary round skips because they were copied a
// short time ago. So the cluster then has every write from before the call. After copying, completeRound makes two
// checks. It fails if the source is moving slots between its masters, because a key may then have been missed. And it
// fails if unsupported data was found, unless --skip-unsupported was given.
func (r *relay) completeRound(ctx context.Context) error {
	clear(r.resting)
	if err := r.round(ctx); err != nil {
		return err
	}
	return cmp.Or(r.source.checkSettled(ctx), r.im.checkUnsupported(), r.im.surveyProtection(ctx, r.source))
}

// rest is called after a key has been copied. If the key is large, rest keeps the relay from copying it again for a
// while (see restBytesPerSecond).
func (r *relay) rest(k dbKey, size int) {
	if size >= restBytesPerSecond {
		r.resting[k] = time.Now().Add(time.Duration(size/restBytesPerSecond) * time.Second)
	}
}

// awaitFeeds asks each current master for its offset, and waits until the relay has read that master's stream up to the
// offset, and has noted the changed keys. It returns those offsets.
func (r *relay) awaitFeeds(ctx context.Context) (map[*feed]int64, error) {
	if err := r.source.findWritable(ctx); err != nil {
		return nil, err
	}
	offsets := map[*feed]int64{}
	for _, m := range r.source.Masters {
		c, err := r.source.fresh(ctx, m.Addr)
		if err != nil {
			return nil, err
		}
		f, err := r.feedOf(ctx, c)
		if err == nil {
			err = f.await(c.offset())
		}
		if err != nil {
			return nil, err
		}
		offsets[f] = c.offset()
	}
	if len(offsets) != len(r.feeds) || len(offsets) != len(r.source.Masters) {
		return nil, resyncError("the number of the source's masters has changed")
	}
	return offsets, nil
}

// feedOf returns the feed that reads the stream of the master c. It reconnects the feed if its connection is down or
// leads to another server. Feeds are matched by replication id. After a failover the promoted replica has a new id, but
// reports the id of its former master as master_replid2.
func (r *relay) feedOf(ctx context.Context, c *sourceConn) (*feed, error) {
	if c.Info["loading"] == "1" {
		return nil, sourceError{fmt.Errorf("%s %w", c.Addr, walker.ErrLoading)}
	}
	if c.Info["role"] != "master" {
		return nil, sourceError{fmt.Errorf("%s is not serving as a master", c.Addr)}
	}
	for _, f := range r.feeds {
		switch {
		case f.replID == c.replicationID() && f.addr == c.Addr && f.up():
			return f, nil
		case f.replID == c.replicationID(), f.replID == c.Info["master_replid2"]:
			r.changes.addAll(r.unverified)
			return f, f.resume(ctx, c.Addr, r.source.opts)
		}
	}
	return nil, resyncError(c.Addr + " is a new master or has restarted")
}

// copyFunctions gives every shard the libraries of all masters, and removes those that the source has deleted. Others
// may load libraries into the cluster at any moment, so each command names only libraries of the source.
func (r *relay) copyFunctions(ctx context.Context) error {
	libraries, err := r.source.libraries(ctx)
	if err != nil {
		return err
	}
	for name := range r.libraries {
		if _, kept := libraries[name]; !kept {
			if err := r.im.sender.broadcast("FUNCTION", "DELETE", name); err != nil {
				return err
			}
		}
	}
	// A restore that fails may have reached some shards, so its libraries count as copied beforehand.
	r.libraries = libraries
	return r.restoreFunctions(libraries, "REPLACE")
}

// copyIndexes gives the cluster the source's search indexes, and drops those that the source has dropped.
func (r *relay) copyIndexes(ctx context.Context) error {
	commands, err := r.im.readIndexes(ctx, r.source)
	if err != nil {
		return err
	}
	for _, name := range r.indexes {
		if err := r.im.dropIndex(ctx, name); err != nil {
			return err
		}
	}
	r.indexes = nil
	for _, words := range commands {
		if words[0] == "FT.CREATE" {
			r.indexes = append(r.indexes, words[1])
		}
	}
	r.im.defineIndexes(ctx, commands, replaceIndex)
	return nil
}
