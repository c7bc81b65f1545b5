package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
)

// checkFence fails if this server cannot be fenced, that is, made to refuse all writes. The fence is the setting
// min-replicas-to-write, so the server must allow the command CONFIG. The server must also be Redis 7.0 or later,
// because in earlier versions scripts can write despite that setting.
func (c *sourceConn) checkFence() error {
	if c.major() < scriptFenceVersion || c.setting("min-replicas-to-write") == "" {
		return fmt.Errorf("--cut-over needs CONFIG and Redis 7.0 or later at %s: import without it, stop the writers and press Ctrl-C", c.Addr)
	}
	return nil
}

// cutOver pauses and fences all masters, and copies their last changes to the cluster. If that fails or takes longer
// than the terms allow, the masters take writes again.
func (r *relay) cutOver(ctx context.Context, terms cutOverTerms) (summary string, err error) {
	own := r.im.opts.terms()
	r.im.opts.AllowWritableSource = own.allowWritableSource || terms.allowWritableSource
	r.im.opts.LoseEvictedKeys = own.loseEvictedKeys || terms.loseEvictedKeys
	defer func() {
		if err != nil { // After a cut-over its terms stay, because the end of the relay looks for evictions again.
			r.im.opts.AllowWritableSource, r.im.opts.LoseEvictedKeys = own.allowWritableSource, own.loseEvictedKeys
		}
	}()
	// Catch up first to keep the pause short.
	if err := r.retry(ctx, func() error { return r.completeRound(ctx) }); err != nil {
		return "", err
	}
	if err := cmp.Or(r.im.refuseLosses(), r.checkEvictions()); err != nil {
		return "", err
	}
	masters := slices.Clone(r.source.Masters)
	var fences []*cutOver
	for _, m := range masters {
		c, err := r.source.dial(ctx, m.Addr)
		if err != nil {
			return "", err
		}
		defer c.Close()
		if err = c.checkFence(); err == nil && !r.source.Cluster {
			_, err = r.im.listSentinels(ctx, r.source.liveSource, c) // This fails if Sentinels name another master.
		}
		if err != nil && !errors.Is(err, errUncounted) { // A relay tells no Sentinels in any case.
			return "", err
		}
		fences = append(fences, &cutOver{im: r.im, master: c})
	}
	defer fences[0].closeReplicas()
	if err := fences[0].findReplicas(ctx, r.source.liveSource, r.replicasOf(ctx, fences[0].master)); err != nil {
		return "", err
	}
	began := time.Now()
	err = whileFenced(fences, terms.maxPause, func() error {
		if err := r.completeRound(ctx); err != nil {
			return err
		}
		if !slices.EqualFunc(masters, r.source.Masters, func(a, b walker.Node) bool { return a.Addr == b.Addr }) {
			return errors.New("the source has failed over")
		}
		return nil
	})
	if err != nil {
		return "", fmt.Errorf("cut over: %w", err)
	}
	r.fenced = true
	moment := r.im.readShardsMoment(ctx)
	summary = fmt.Sprintf("the cluster takes writes now, %s after the source accepted its last write; the source now refuses writes (min-replicas-to-write)\n", time.Since(began).Round(time.Millisecond))
	summary += r.compareCounts(ctx)
	for _, f := range fences {
		_, _ = f.master.Ask("CLIENT", "UNPAUSE") // If this fails, the pause still ends by its timeout.
		f.unblockClients()
	}
	return summary + r.im.describeProof(ctx, r.source.liveSource, moment, false), nil
}

// whileFenced pauses and fences all masters, and then runs the function catchUp, which copies their last changes. If
// catchUp succeeds, the fences are saved, and the masters stay paused. If either fails, or catchUp outlasts maxPause,
// whileFenced lets the masters take writes again at once. It always waits for a running catchUp before it returns.
func whileFenced(fences []*cutOver, maxPause time.Duration, catchUp func() error) error {
	unfence := func(fences []*cutOver) (err error) {
		for _, f := range fences {
			if failed := f.unfence(); failed != nil {
				err = errors.Join(err, fmt.Errorf("%s may still refuse writes, so check its min-replicas-to-write: %w", f.master.Addr, failed))
			}
		}
		return err
	}
	for i, f := range fences {
		if err := f.pause(maxPause); err != nil {
			return errors.Join(err, unfence(fences[:i]))
		}
		if err := f.fence(); err != nil {
			return errors.Join(err, unfence(fences[:i+1]))
		}
	}
	done := make(chan error, 1)
	go func() { done <- catchUp() }()
	select {
	case err := <-done:
		for i := 0; i < len(fences) && err == nil; i++ {
			err = fences[i].saveFence()
		}
		if err != nil {
			return errors.Join(err, unfence(fences))
		}
		return nil
	case <-time.After(maxPause):
		err := unfence(fences)
		return errors.Join(fmt.Errorf("the last changes were not copied within %s (--max-pause), so the source takes writes again", maxPause), err, <-done)
	}
}

// replicasOf returns the addresses of all replicas of the source, given any of its masters.
func (r *relay) replicasOf(ctx context.Context, master *sourceConn) (addrs []string) {
	if !r.source.Cluster {
		watchers, _ := collectHellos(ctx, master.Addr, r.source.opts) // The master's own list must do otherwise.
		return r.im.knownReplicas(ctx, r.source.liveSource, master, watchers)
	}
	for _, n := range r.source.Others {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// compareCounts compares the number of keys in the source and in the cluster, and returns a warning if the numbers
// differ or cannot be compared, or else "". It counts only keys without an expiry time, because the others can vanish
// between the two counts. A lower count in the cluster is also recorded as a loss. If the source is not fenced, its
// latest writes may be the cause, which --lose-recent-writes accepts.
func (r *relay) compareCounts(ctx context.Context) string {
	const unchecked = "warning: the numbers of keys on the two sides could not be compared\n"
	shards, err := clusterclient.FetchSlotMap(ctx, r.im.Admin)
	if err != nil || shards.CheckIdle() != nil {
		return unchecked
	}
	keyspace, err := shards.Keyspace(ctx)
	here, there := persistentKeys(keyspace)-1, 0 // Subtract the marker, the relay's own key in the cluster.
	for _, m := range r.source.Masters {
		c, failed := r.source.conn(ctx, m.Addr)
		if failed != nil {
			return unchecked
		}
		v, failed := c.Ask("INFO", "keyspace")
		if !strings.Contains(v.Str, "# Keyspace") {
			return unchecked
		}
		there, err = there+persistentKeys(v.Str), cmp.Or(err, failed)
	}
	switch {
	case err != nil:
		return unchecked
	case here == there:
		return ""
	case here < there && r.im.acceptsAsEvicted(ctx, int64(there-here)): // The warning is enough.
	case here < there && (r.fenced || !r.im.opts.LoseRecentWrites):
		r.im.recordLoss(fmt.Sprintf("%d keys are missing, which redoubt diff names", there-here))
	}
	return fmt.Sprintf("warning: the source has %d keys without an expiry time, and the cluster %d; check for skipped values, eviction and other writers\n", there, here)
}

// persistentKeys counts the keys without an expiry time in lines of INFO keyspace.
func persistentKeys(text string) (n int) {
	for line := range strings.Lines(text) {
		var db, keys, expires int
		if _, err := fmt.Sscanf(strings.TrimSpace(line), "db%d:keys=%d,expires=%d", &db, &keys, &expires); err == nil {
			n += keys - expires
		}
	}
	return n
}
