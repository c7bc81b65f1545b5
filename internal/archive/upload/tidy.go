package upload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/archive"
)

const (
	// The archive is tidied every tidyPeriodMax, or four times within a short retention.
	tidyPeriodMin = time.Second
	tidyPeriodMax = 5 * time.Minute
	// A large archive is listed less often: once in this time for each of its objects.
	listPausePerObject = 20 * time.Millisecond
)

// tidying decides when a run merges and removes objects.
type tidying struct {
	shard   *archive.Shard // the last listing
	at      time.Time      // when the last round ended
	checked time.Time      // when it was last asked whether something has expired
	offered bool           // a segment has just been uploaded
	stale   bool           // one has been since the last listing
	rival   bool           // the listing shows that a copy of the cluster writes to the archive too
	running bool
	damage  []archive.Damage
	err     error // of the last round
}

func (r *run) tidyPeriod() time.Duration {
	if retention := r.cfg.Retention(); retention > 0 {
		return min(max(retention/4, tidyPeriodMin), tidyPeriodMax)
	}
	return tidyPeriodMax
}

// tidyIfDue starts a round. An idle cluster sends no request for it, unless something has expired.
func (r *run) tidyIfDue(ctx context.Context) {
	t := &r.tidying
	offered := t.offered
	t.offered, t.stale = false, t.stale || offered
	if t.running || time.Since(t.at) < max(r.tidyPeriod(), time.Duration(t.shard.Objects)*listPausePerObject) {
		return
	}
	p := archive.Policy{Now: r.node.LogTime(), Retention: r.cfg.Retention(), Window: r.tidyPeriod(), Damaged: t.damage}
	// The last listing lacks the newer objects, but none of them expires before the newest base is old enough.
	unlisted := t.stale && p.Retention > 0 && r.bases.last.Time < p.Now-p.Retention.Milliseconds()
	if !offered && !unlisted {
		if time.Since(t.checked) < r.tidyPeriod() {
			return
		}
		if t.checked = time.Now(); !t.shard.Expired(p) {
			return
		}
	}
	t.running, t.stale = true, false
	id, stored, changes := r.writer.Run.Shard, r.stored, r.reach.changes
	r.spawn(func() func() {
		damage := p.Damaged
		s, err := archive.LoadShard(ctx, r.store, id)
		if err == nil {
			var listErr error
			damage, err = archive.Tidy(ctx, archive.Reader{Store: r.store}, s, p)
			s, listErr = archive.LoadShard(ctx, r.store, id)
			err = errors.Join(err, listErr)
		}
		return func() {
			if err != nil && t.err == nil {
				r.log.Warn("the archive cannot be tidied, so it grows", "err", err)
			}
			t.running, t.at, t.err, r.shortfall = false, time.Now(), err, ""
			if s != nil {
				t.shard, t.rival, r.reach.bytes = s, s.Rival() != nil, s.Bytes
			}
			if s != nil && changes == r.reach.changes {
				r.audit(s, stored)
			}
			r.noteDamage(damage)
		}
	})
}

// audit checks that a listing has all that the run had stored before it was made.
func (r *run) audit(s *archive.Shard, stored archive.Point) {
	head := r.writer.Run
	i := slices.IndexFunc(s.Timelines, func(t *archive.Timeline) bool { return t.Head.ID == head.ID })
	if i < 0 {
		i = slices.IndexFunc(s.Timelines, func(t *archive.Timeline) bool { return t.Head.ID == head.Parent })
	}
	was := r.reach.whole
	if r.reach.ranges, r.reach.whole = nil, false; i >= 0 {
		r.reach.adopt(s.Timelines[i], stored)
	}
	if was && !r.reach.whole {
		r.log.Error("objects are missing from the archive; a new base follows")
		r.reach.unbroken, r.reach.brokenAt = r.stored.Index, r.node.LogTime()
	}
	r.reach.whole = r.reach.whole && was
}

// noteDamage has a base taken if a damaged segment lies after the last one.
func (r *run) noteDamage(damage []archive.Damage) {
	for _, d := range damage {
		if !slices.ContainsFunc(r.tidying.damage, func(known archive.Damage) bool { return known.Name() == d.Name() }) {
			r.log.Error("the archive has a damaged segment", "err", d.Err)
		}
		if r.reach.whole && d.Last.Index > r.bases.last.Index {
			r.reach.interrupt(archive.Point{Index: d.First - 1, Time: d.FirstTime}, r.stored.Index)
		}
	}
	r.tidying.damage = damage
}

// warning describes what is wrong with the older part of the archive, or returns "".
func (t *tidying) warning() string {
	switch {
	case len(t.damage) > 0:
		d := t.damage[0]
		return fmt.Sprintf("the moments from %s to the next base are lost: %v", archive.FormatTime(d.FirstTime), d.Err)
	case t.rival:
		return archive.ErrRivals.Error() + "; give the copy an archive-url of its own"
	case t.err != nil:
		return fmt.Sprintf("it cannot be tidied, so it grows: %v", t.err)
	}
	return ""
}
