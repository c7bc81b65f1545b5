package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

const (
	// mergedBytesMax limits a merged segment, which writers and readers hold in memory.
	mergedBytesMax = 16 << 20
	// Segments are merged within a Policy.Window, and later once more within longWindows of them.
	longWindows = 72
	// leapMillisMin is the shortest step of log time that may be a wrong clock. It exceeds the span of a merged segment.
	leapMillisMin = 24 * 60 * 60 * 1000
)

// Policy says what Tidy keeps.
type Policy struct {
	// Now is the log time.
	Now int64
	// Retention is how far back every moment is kept. Zero keeps everything.
	Retention time.Duration
	// Window is the time whose segments become one. It should be about the time between two calls of Tidy.
	Window time.Duration
	// Own is the timeline of the caller, from Shard.TimelineOf. It never expires.
	Own *Timeline
	// Damage has the objects on which no moment may rely. It must not be nil, since Tidy adds what it finds.
	Damage Damage
}

// ErrRemove marks the error of a store that does not delete.
var ErrRemove = errors.New("cannot remove")

// Tidy removes the objects of a shard that no kept moment needs, and merges small segments. It reports whether it has
// changed any base or segment. It may be interrupted anywhere, and run on several nodes at once. Segments that it has
// merged go at the next call, once it has read their replacement. So a listing that is under way sees one or the other.
//
// The caller must have read the Anchors, since nothing older than they are remains.
func Tidy(ctx context.Context, r Reader, s *Shard, p Policy) (changed bool, err error) {
	remove := func(names ...string) error {
		for _, name := range names {
			if err := r.Store.Delete(ctx, name); err != nil {
				return fmt.Errorf("%w %s: %w", ErrRemove, name, err) // Merging would now only add copies.
			}
		}
		return nil
	}
	for _, n := range s.staleNotes(p) {
		if err := remove(noteName(s.ID, n)); err != nil {
			return false, err
		}
	}
	plan := s.plan(p)
	changed = len(plan.expired)+len(plan.replaced) > 0
	if err := remove(plan.expired...); err != nil {
		return changed, err
	}
	for _, seg := range plan.kept {
		if len(plan.replaced[seg]) == 0 {
			continue
		}
		for _, err := range r.Check(ctx, []Object{seg.Object()}) {
			if err == nil {
				err = remove(plan.replaced[seg]...)
			}
			if err := p.passOver(err); err != nil {
				return changed, err
			}
		}
	}
	for _, group := range p.groups(slices.DeleteFunc(plan.kept, p.Damage.harmsSegment)) {
		changed = true
		if err := p.passOver(r.merge(ctx, group)); err != nil {
			return changed, fmt.Errorf("merge segments: %w", err)
		}
	}
	return changed, nil
}

// passOver returns nil for damage, which it records, and for an object that is gone: another node may have merged it.
func (p Policy) passOver(err error) error {
	if p.Damage.Add(err) || errors.Is(err, objstore.ErrNotFound) {
		return nil
	}
	return err
}

// from returns the time of the oldest moment that is kept.
func (p Policy) from() int64 {
	if p.Retention == 0 {
		return 0
	}
	from := p.Now - p.Retention.Milliseconds()
	return from - p.Own.longestLeap(from, p.Now)
}

// longestLeap returns the longest stretch without entries that ends between two times, or 0 if it is short.
//
// Clocks that jump ahead make keys expire, and only the moments before the jump have those keys. The archive cannot
// tell such a jump from a cluster that was idle or switched off, so the leap does not count towards the retention. For
// example, with a retention of a week and a jump of a year, the moment before the jump stays for a week after it.
func (t *Timeline) longestLeap(from, now int64) (longest int64) {
	times := []int64{now}
	for _, b := range t.Bases {
		times = append(times, b.Time)
	}
	for _, p := range t.pieces {
		times = append(times, p.end.Time)
	}
	slices.Sort(times)
	for i, end := range times[1:] {
		if leap := end - times[i]; leap >= leapMillisMin && from < end && end <= now {
			longest = max(longest, leap)
		}
	}
	return longest
}

// outdated reports whether log time has been corrected since a run was written.
func (p Policy) outdated(r *Run) bool { return r.Corrections < p.Own.Head.Corrections }

// ageFrom returns the time from which the retention of a run's moment counts. The times of an outdated run may be years
// off in either direction, so all its moments count as those of the last correction.
func (s *Shard) ageFrom(p Policy, r *Run, time int64) int64 {
	if !p.outdated(r) {
		return time
	}
	corrected := p.Own.Head.Began
	for _, later := range s.Runs {
		if later.Corrections == p.Own.Head.Corrections {
			corrected = min(corrected, later.Began)
		}
	}
	return corrected
}

// kept returns the timelines that have moments to keep, without their damaged objects. If there are more, successor is
// the one that stands in for them.
func (s *Shard) kept(p Policy) (out []*Timeline, successor *Timeline) {
	out = []*Timeline{p.Own.Without(p.Damage)}
	from := p.from()
	var whole *Timeline // A timeline without a base cannot stand in for the one that it has left.
	for _, t := range s.Timelines {
		if s.ageFrom(p, t.Head, t.Through) < from && whole != nil {
			successor = whole
			continue
		}
		out = append(out, t.Without(p.Damage))
		if proven := t.Proven(p.Damage); whole == nil && proven.Whole() {
			whole = proven
		}
	}
	return out, successor
}

// Anchors returns the bases on whose account Tidy would remove older objects.
func (s *Shard) Anchors(p Policy) (out []*Base) {
	if p.Retention == 0 {
		return nil
	}
	kept, successor := s.kept(p)
	if successor != nil {
		out = append(out, successor.Bases[len(successor.Bases)-1])
	}
	for _, t := range kept {
		first := t.firstNeeded(p.from())
		if len(t.Bases) > 0 && t.Bases[0].Index < first || len(t.pieces) > 0 && t.pieces[0].First <= first {
			for _, b := range t.Bases {
				if b.Index == first {
					out = append(out, b)
				}
			}
		}
	}
	return out
}

// plan divides the objects of a shard.
type plan struct {
	expired []string
	kept    []*Segment
	// replaced has the names of the segments whose entries are all in one that is kept.
	replaced map[*Segment][]string
}

func (s *Shard) plan(p Policy) plan {
	out := plan{replaced: map[*Segment][]string{}}
	from, needed, newestBase := p.from(), map[any]bool{}, int64(0)
	kept, _ := s.kept(p)
	for _, t := range kept {
		if p.outdated(t.Head) {
			t.addNeeded(needed, 0)
			continue
		}
		t.addNeeded(needed, from)
		if len(t.Bases) > 0 {
			newestBase = max(newestBase, t.Bases[len(t.Bases)-1].Time)
		}
	}
	for _, r := range s.Runs {
		for _, b := range slices.Concat(r.partial, r.Bases) {
			complete := len(b.found) == b.parts
			if at := s.ageFrom(p, r, b.Time); complete && !needed[b] && at < from || !complete && at < newestBase {
				for _, o := range slices.Backward(b.found) {
					out.expired = append(out.expired, o.Name)
				}
			}
		}
		var cover *Segment // the last one that is kept
		for _, seg := range r.Segments {
			switch {
			case !needed[seg] && s.ageFrom(p, r, seg.Last.Time) < from:
				out.expired = append(out.expired, seg.Name())
			case cover != nil && seg.Last.Index <= cover.Last.Index:
				out.replaced[cover] = append(out.replaced[cover], seg.Name())
			case !p.Damage.harmsSegment(seg):
				out.kept, cover = append(out.kept, seg), seg
			}
		}
	}
	return out
}

// firstNeeded returns the index of the oldest base that the moments from a time on need, or 0 if there is no base.
func (t *Timeline) firstNeeded(from int64) (first uint64) {
	for i, b := range t.Bases {
		if i == 0 || b.Time <= from {
			first = b.Index
		}
	}
	for i := 1; i < len(t.Ranges) && t.Ranges[i-1].To.Time < from; i++ { // The time may be in a gap.
		first = max(first, t.Ranges[i].From.Index)
	}
	return first
}

// addNeeded adds the bases and segments that the moments from a time on need. That includes the newest base.
func (t *Timeline) addNeeded(needed map[any]bool, from int64) {
	first := t.firstNeeded(from)
	for _, b := range t.Bases {
		needed[b] = needed[b] || b.Index >= first
	}
	for _, p := range t.pieces {
		needed[p.Segment] = needed[p.Segment] || p.end.Index > first
	}
}

// groups returns the sequences of segments that are to become one.
func (p Policy) groups(segments []*Segment) (out [][]*Segment) {
	for len(segments) > 0 {
		n, bytes := 1, segments[0].Bytes
		for ; n < len(segments) && p.joins(segments[n-1], segments[n]); n++ {
			if bytes += segments[n].Bytes; bytes > mergedBytesMax {
				break
			}
		}
		if n > 1 {
			out = append(out, segments[:n])
		}
		segments = segments[n:]
	}
	return out
}

// joins reports whether b continues a within a window that is over.
func (p Policy) joins(a, b *Segment) bool {
	within := func(window int64) bool {
		return window > 0 && a.Last.Time/window == b.Last.Time/window && b.Last.Time/window < p.Now/window
	}
	short := p.Window.Milliseconds()
	long := short * longWindows
	if p.Retention > 0 { // What is merged is removed together.
		long = min(long, p.Retention.Milliseconds()/4)
	}
	return a.Run == b.Run && a.Last.Index+1 == b.First && (within(short) || within(long))
}

// merge stores the segments as one. It checks each of them, so that no damage spreads.
func (r Reader) merge(ctx context.Context, group []*Segment) error {
	objects := make([]objstore.Object, len(group))
	merged := *group[0]
	merged.Last, merged.Bytes = group[len(group)-1].Last, 0
	for i, s := range group {
		objects[i] = objstore.Object{Name: s.Name(), Size: s.Bytes}
		merged.Bytes += s.Bytes
	}
	all, i := make([]byte, 0, merged.Bytes), 0
	for object, err := range r.fetch(ctx, objects) {
		var blocks []block
		if err == nil {
			blocks, err = segmentBlocks(group[i], object)
		}
		if err == nil && i > 0 && blocks[0].mark != group[i-1].Last.Mark {
			err = ErrDisagree
		}
		if err != nil {
			return &ObjectError{objects[i].Name, err}
		}
		all = append(all, object...)
		i++
	}
	return r.Store.Put(ctx, merged.Name(), all)
}
