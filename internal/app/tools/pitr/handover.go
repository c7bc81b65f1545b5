package pitr

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// release is an entry in which a shard has given up slots.
type release struct {
	cut  *cut
	at   archive.Point
	move *slots.Move
}

// releaseWindows are how far back the logs are searched. The first is enough unless an archive had stalled.
var releaseWindows = []time.Duration{time.Minute, time.Hour, spanMax}

// recoverHandovers finds the slots that a source has already deleted and its target does not have yet, because the
// target's clock is ahead or its archive ends earlier. It takes them from the source as they were at their release,
// and returns those that are still missing.
func (x *extraction) recoverHandovers(ctx context.Context, missing slots.Set) (slots.Set, error) {
	cuts, last := slices.Clone(x.cuts), int64(0)
	for _, c := range cuts {
		last = max(last, c.at.Time)
	}
	for _, window := range releaseWindows {
		releases, err := x.findReleases(ctx, cuts, last-window.Milliseconds())
		if err != nil {
			return missing, err
		}
		for _, r := range releases {
			if !r.move.Slots.Overlaps(missing) {
				continue
			}
			// Without the target's archive, nothing shows for how long it has served the slots.
			if !slices.ContainsFunc(cuts, func(c *cut) bool { return c.shard.ID == r.move.Target }) {
				return missing, nil
			}
			c := &cut{shard: r.cut.shard, timeline: r.cut.timeline, to: archive.Through(r.at.Index - 1)}
			m, err := x.replay(ctx, c)
			if err != nil {
				return missing, err
			}
			if c.gives = claimsOf(c, m)[0].slots.Intersect(r.move.Slots).Intersect(missing); c.gives.Empty() {
				continue // The step was a repetition.
			}
			if err := x.write(c, m, c.gives); err != nil {
				return missing, err
			}
			x.notef("slots %s were moving, and are as shard %.8s handed them over at %s",
				c.gives, c.shard.ID, archive.FormatTime(r.at.Time))
			x.cuts, missing = append(x.cuts, c), missing.Minus(c.gives)
		}
		if missing.Empty() {
			break
		}
	}
	return missing, nil
}

// findReleases returns the releases from a time on that precede the cuts, the newest first.
func (x *extraction) findReleases(ctx context.Context, cuts []*cut, since int64) (found []release, err error) {
	for _, c := range cuts {
		within, err := c.timeline.Resolve(archive.Through(c.at.Index))
		if err != nil {
			return nil, err
		}
		after := archive.Point{Index: max(c.timeline.IndexAt(since)-1, within.From.Index)}
		for e, err := range x.reader.Entries(ctx, c.timeline, after) {
			if err != nil {
				return nil, inShard(x.cluster, c.shard.ID, err)
			}
			if e.Index > c.at.Index {
				break
			}
			if move := releasedMove(e); move != nil && e.Time() >= since {
				found = append(found, release{c, archive.Point{Index: e.Index, Time: e.Time()}, move})
			}
		}
	}
	slices.SortFunc(found, func(a, b release) int { return cmp.Compare(b.at.Time, a.at.Time) })
	return found, nil
}

func releasedMove(e archive.Entry) *slots.Move {
	h, body, _ := e.Header()
	var step slots.Step
	d := store.Decoder{Rest: body}
	if h.Kind != fsm.EntrySlots || json.Unmarshal(d.Bytes(), &step) != nil || step.Op != slots.OpRelease {
		return nil
	}
	return step.Move
}
