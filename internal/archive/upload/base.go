package upload

import (
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/internal/archive"
)

// A base is due when replaying the segments since the last one would take longer than loading it. A byte of either
// costs about the same, except for scripts and the like, which show in the time that the node spent applying them.
const (
	// replayBytesMin and replayTimeMin keep small data from being uploaded over and over.
	replayBytesMin = 32 << 20
	replayTimeMin  = time.Minute
	// loadBytesPerSecond is a cautious rate at which a compressed base loads.
	loadBytesPerSecond = 4 << 20
	// Retention can only remove what precedes a base, so one is also taken after this share of it.
	retentionShare = 2
	// After a failure the next attempt waits baseRetryFactor times as long as that one took, up to baseRetryMax.
	baseRetryFactor = 2
	baseRetryMax    = 5 * time.Minute
)

// bases decides when a run takes a base.
type bases struct {
	last      archive.Point // the newest complete one
	bytes     int64         // its size
	since     int64         // the size of the segments after it
	applyTime time.Duration // Node.ApplyTime when it was taken, or when the run began
	rekey     bool          // it is encrypted for other recipients
	offered   bool          // a segment has just been uploaded, so the cluster is not idle
	running   bool
	retryAt   time.Time
	err       error // of the last attempt
}

// adopt continues from the bases of the timeline that head joins.
func (b *bases) adopt(t *archive.Timeline, head *archive.Run, applyTime time.Duration) {
	b.applyTime = applyTime
	for _, base := range t.Bases {
		if base.Index <= head.Join.Index {
			b.last, b.bytes, b.rekey = base.Point, base.Bytes, base.Run.Key != head.Key
		}
	}
	b.since = t.BytesAfter(b.last.Index)
}

// baseNeeded reports whether the newest entries are of no use without a new base.
func (r *run) baseNeeded() bool { return !r.reach.whole || r.bases.rekey }

func (r *run) baseDue() bool {
	b := &r.bases
	offered := b.offered
	if b.offered = false; b.running || time.Now().Before(b.retryAt) {
		return false
	}
	retention := r.cfg.Retention().Milliseconds()
	return r.baseNeeded() || offered && (b.since >= max(b.bytes, replayBytesMin) ||
		r.node.ApplyTime()-b.applyTime >= max(time.Duration(b.bytes/loadBytesPerSecond)*time.Second, replayTimeMin) ||
		retention > 0 && r.stored.Time-b.last.Time >= retention/retentionShare)
}

// startBase uploads a snapshot beside the segments that follow it.
func (r *run) startBase(ctx context.Context, s Snapshot, mark uint64) {
	b, at := &r.bases, archive.Point{Index: s.Index, Time: s.Time, Mark: mark}
	began, since, applyTime := time.Now(), b.since, r.node.ApplyTime()
	w := r.writer
	w.Store, b.running = partStore{w.Store, s}, true
	r.spawn(func() func() {
		bytes, err := w.PutBase(ctx, at, s.Write)
		took := time.Since(began)
		return func() {
			if b.running = false; err != nil {
				b.err = fmt.Errorf("upload a base: %w", err)
				b.retryAt = time.Now().Add(min(max(baseRetryFactor*took, time.Second), baseRetryMax))
				return
			}
			*b = bases{last: at, bytes: bytes, since: b.since - since, applyTime: applyTime}
			r.reach.addBase(at, bytes)
			r.log.Info("a base is archived", "index", at.Index, "bytes", bytes, "took", took.Round(time.Millisecond))
		}
	})
}
