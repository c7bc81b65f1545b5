package upload

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// RequestListing has the archive listed soon, without waiting for the next round. The status shows ListingAsked until
// its claims rest on a listing that began after the call. A node that does not lead answers when it next does.
func (u *Uploader) RequestListing() { u.update(func(*Status) { u.demand.listings.asked++ }) }

// spotCheckPeriod is the least time between two spot checks of a folder.
const spotCheckPeriod = 5 * time.Second

// spotCheckIfDue reads the last sign of life from a folder that is being written to, and asks for a listing if that
// sign is gone. An upload makes missing folders anew, so it does not show that the archive was emptied or unmounted.
// A bucket is left out, because its requests are billed.
func (r *run) spotCheckIfDue(ctx context.Context) {
	k, shard, sign := r.keeper, r.writer.Run.Shard, r.signs.last
	hasUploaded := r.lastPut.After(k.spotCheckedAt)
	due := hasUploaded && sign.At != 0 && time.Since(k.spotCheckedAt) >= spotCheckPeriod
	if !due || k.running || !strings.HasPrefix(r.cfg.URL, "file:") {
		return
	}
	k.running, k.spotCheckedAt = true, time.Now()
	r.spawn(func() func() {
		if err := archive.ReadNote(ctx, r.store, shard, sign); errors.Is(err, objstore.ErrNotFound) {
			r.RequestListing()
		}
		return func() { k.running = false }
	})
}

// listIfAsked answers the requests for a listing.
//
// The listing takes the turn of a round, because a listing beside a round that tidies could miss objects. But it is no
// round: it deletes nothing, does not move the next round, and works on a copy of the keeper. So however often an
// operator asks, the rounds delete by the same evidence and at the same times.
func (r *run) listIfAsked(ctx context.Context) {
	r.mu.Lock()
	listings := r.demand.listings
	r.mu.Unlock()
	k := r.keeper
	if listings.asked == listings.answered || k.running || time.Since(k.listedAt) < periodMin {
		return
	}
	k.running = true
	view, head, stored, changes, signed := *k, r.writer.Run, r.stored, r.reach.changes, r.signs.last.At
	r.spawn(func() func() {
		seen := view.seen
		s := view.list(ctx, &seen, head)
		if seen.listErr == nil {
			view.summarize(&seen, s, head)
		}
		own := s.TimelineOf(head)
		return func() {
			k.running, k.listedAt = false, time.Now()
			if changes != r.reach.changes { // A base has overtaken the listing, which is therefore repeated.
				return
			}
			r.logChanges(k.seen, seen)
			k.seen = seen
			if seen.listErr != nil {
				k.again = true
			} else {
				r.audit(own, view.damage, stored)
				r.signAgainIfLost(s, signed)
			}
			r.report(nil)
			r.update(func(*Status) { r.demand.listings.answered = listings.asked })
		}
	})
}

// signAgainIfLost makes a sign of life due if a listing lacks the sign of a time. Followers look for the last sign, and
// would otherwise report until the next one that they see another archive.
func (r *run) signAgainIfLost(s *archive.Shard, signed int64) {
	if !slices.ContainsFunc(s.Signs, func(sign archive.Sign) bool { return sign.At >= signed }) {
		r.signs.at = time.Time{}
	}
}
