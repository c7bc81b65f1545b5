package upload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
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

// bases decides when a run takes a base. A base is uploaded, then read back, and only then counts.
type bases struct {
	last      archive.Point // the newest one that was uploaded
	bytes     int64         // its size
	since     int64         // the size of the segments after it
	applyTime time.Duration // Node.ApplyTime when it was taken, or when the run began
	rekey     bool          // it is encrypted for other recipients
	offered   bool          // a segment has just been uploaded, so the cluster is not idle
	// inherited is set while the first round reads a base that an earlier leader has not read back.
	inherited bool
	unread    *archive.Base // last, until it is read back
	answers   uint64        // the requests for a base that came before the last attempt began
	counted   uint64        // the index of the newest base of this run that has counted
	running   bool
	retryAt   time.Time
	pause     time.Duration // the last one after a base that came back damaged
	err       error         // of the last attempt
}

// adopt continues from the bases of the timeline that head joins.
func (b *bases) adopt(t *archive.Timeline, head *archive.Run, applyTime time.Duration) {
	b.applyTime = applyTime
	for _, base := range t.Bases {
		b.last, b.bytes, b.rekey = base.Point, base.Bytes, base.Run.Key != head.Key
	}
	b.since = t.BytesAfter(b.last.Index)
}

func (b *bases) fail(err error, pause time.Duration) {
	b.err, b.retryAt = err, time.Now().Add(min(max(pause, time.Second), baseRetryMax))
}

// demand counts the requests for a base, and those of them that came before a base began which counts now.
type demand struct {
	asked, answered uint64
	// listings does the same for the requests for a listing.
	listings struct{ asked, answered uint64 }
}

// ErrNotLeading means that the node does not lead, so it uploads nothing.
var ErrNotLeading = errors.New("this node is not the leader, which takes the bases")

// RequestBase has a base taken soon. Evidence.BaseAsked is set until it counts.
func (u *Uploader) RequestBase() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.leading == 0 {
		return ErrNotLeading
	}
	u.demand.asked++
	u.status.Evidence.BaseError = ""
	return nil
}

func (u *Uploader) requests() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.demand.asked
}

// unanswered reports whether one of the first so many requests still waits for its base.
func (u *Uploader) unanswered(asked uint64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return asked > u.demand.answered
}

// baseDue considers only the requests that the base would answer. For a later one, it would be taken twice.
func (r *run) baseDue(asked uint64) bool {
	b := &r.bases
	offered := b.offered
	b.offered = false
	switch {
	case b.running || b.inherited:
		return false
	case b.unread != nil: // Another one would not be read either, but a replay must not grow without end.
		return offered && r.replayIsLong() || b.unread.Index < r.reach.unbroken
	case time.Now().Before(b.retryAt) && b.answers == asked:
		return false
	}
	return !r.reach.whole || b.rekey || r.unanswered(asked) || offered && r.replayIsLong()
}

func (r *run) replayIsLong() bool {
	b := &r.bases
	retention, _ := r.retention()
	return b.since >= max(b.bytes, replayBytesMin) ||
		r.node.ApplyTime()-b.applyTime >= max(time.Duration(b.bytes/loadBytesPerSecond)*time.Second, replayTimeMin) ||
		retention > 0 && r.stored.Time-b.last.Time >= retention.Milliseconds()/retentionShare
}

// startBase uploads a snapshot beside the segments that follow it. asked counts the requests before the snapshot.
func (r *run) startBase(ctx context.Context, s Snapshot, mark, asked uint64) {
	b, at := &r.bases, archive.Point{Index: s.Index, Time: s.Time, Mark: mark}
	began, since, applyTime := time.Now(), b.since, r.node.ApplyTime()
	w := r.writer
	w.Store = partStore{w.Store, s}
	b.running, b.unread, b.answers = true, nil, asked
	r.spawn(func() func() {
		base, err := w.PutBase(ctx, at, s.Write)
		took := time.Since(began)
		return func() {
			b.running = false
			if err != nil {
				b.fail(fmt.Errorf("upload a base: %w", err), baseRetryFactor*took)
				return
			}
			b.last, b.bytes, b.since, b.applyTime = at, base.Bytes, b.since-since, applyTime
			b.unread, b.rekey, b.retryAt = base, false, time.Time{}
		}
	})
}

// readBackIfDue reads the base that was uploaded last. If the store only refuses to be read, the reading is repeated
// and the upload is not.
func (r *run) readBackIfDue(ctx context.Context) {
	b := &r.bases
	if b.unread == nil || b.running || time.Now().Before(b.retryAt) {
		return
	}
	base, began, w := b.unread, time.Now(), r.writer
	b.running = true
	r.spawn(func() func() {
		err := readBack(ctx, r.store, base)
		useless := errors.Is(err, archive.ErrDamaged) || errors.Is(err, objstore.ErrNotFound)
		if useless {
			w.Discard(ctx, base)
		}
		took := time.Since(began)
		return func() {
			b.running = false
			switch {
			case useless:
				r.askForBase()
				b.unread, b.answers = nil, r.requests()
				b.pause = min(max(2*b.pause, baseRetryFactor*took, time.Second), baseRetryMax)
				b.fail(fmt.Errorf("a base has not come back as it was uploaded: %w", err), b.pause)
			case err != nil:
				b.fail(fmt.Errorf("read a base back: %w", err), max(baseRetryFactor*took, backoffMax))
			default:
				r.count(base)
			}
		}
	})
}

// readBack checks a base, and leaves the receipt by which later leaders know that.
func readBack(ctx context.Context, store objstore.Store, b *archive.Base) error {
	if err := (archive.Reader{Store: store}).CheckBase(ctx, b); err != nil {
		return err
	}
	return archive.PutNote(ctx, store, b.Run.Shard, b.Receipt())
}

// count makes use of a base that was read back.
func (r *run) count(base *archive.Base) {
	b := &r.bases
	b.unread, b.counted, b.err, b.pause = nil, base.Index, nil, 0
	r.reach.addBase(base.Point, base.Bytes)
	r.report(nil)
	r.update(func(*Status) { r.demand.answered = max(r.demand.answered, b.answers) })
	r.log.Info("a base is archived", "index", base.Index, "bytes", base.Bytes)
}

// askForBase is the run's own request, which outlasts the run.
func (r *run) askForBase() { r.update(func(*Status) { r.demand.asked++ }) }
