package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/objstore"
)

const (
	// mergedBytesMax limits a merged segment, which writers and readers hold in memory.
	mergedBytesMax = 16 << 20
	// Segments are merged within a Policy.Window, and later once more within longWindows of them.
	longWindows = 72
)

// Policy says what Tidy keeps.
type Policy struct {
	// Now is the log time.
	Now int64
	// Retention is how far back every moment is kept. Zero keeps everything.
	Retention time.Duration
	// Window is the time whose segments become one. It should be about the time between two calls of Tidy.
	Window time.Duration
	// Damaged is what earlier calls have found, and need not be read again.
	Damaged []Damage
}

// Damage is a segment that cannot be read.
type Damage struct {
	*Segment
	Err error
}

// Tidy removes the objects of a shard that no kept moment needs, and merges small segments. It may be interrupted
// anywhere, and run on several nodes at once. Segments that it has merged go at the next call, so that a listing which
// is under way sees them or their replacement.
//
// It goes on after a damaged segment, and returns those that the shard still has.
func Tidy(ctx context.Context, r Reader, s *Shard, p Policy) (damage []Damage, err error) {
	garbage, kept := s.sort(p)
	kept = slices.DeleteFunc(kept, func(s *Segment) bool {
		i := slices.IndexFunc(p.Damaged, func(d Damage) bool { return d.Run.ID == s.Run.ID && d.file() == s.file() })
		if i >= 0 {
			damage = append(damage, p.Damaged[i])
		}
		return i >= 0
	})
	for _, name := range garbage {
		if err := r.Store.Delete(ctx, name); err != nil {
			return damage, fmt.Errorf("remove %s: %w", name, err) // Merging would now only add copies.
		}
	}
	for _, group := range p.groups(kept) {
		switch at, err := r.merge(ctx, group); {
		case errors.Is(err, ErrDamaged):
			damage = append(damage, Damage{at, err})
		case err != nil && !errors.Is(err, objstore.ErrNotFound): // Another node may have merged it.
			return damage, fmt.Errorf("merge segments: %w", err)
		}
	}
	return damage, nil
}

// Expired reports whether retention has something to remove.
func (s *Shard) Expired(p Policy) bool {
	with, _ := s.sort(p)
	without, _ := s.sort(Policy{Now: p.Now})
	return len(with) > len(without)
}

// sort divides the shard's objects into the names of those that can go, and the segments that stay.
func (s *Shard) sort(p Policy) (garbage []string, kept []*Segment) {
	from := int64(0)
	if p.Retention > 0 {
		from = p.Now - p.Retention.Milliseconds()
	}
	needed, newestBase := map[any]bool{}, int64(0)
	for i, t := range s.Timelines {
		if len(t.Bases) > 0 {
			newestBase = max(newestBase, t.Bases[len(t.Bases)-1].Time)
		}
		// A timeline without a base cannot stand in for the one that it has left.
		if t.End.Time >= from || !slices.ContainsFunc(s.Timelines[:i], (*Timeline).Whole) {
			t.addNeeded(needed, from)
		}
	}
	for _, r := range s.Runs {
		for _, b := range slices.Concat(r.partial, r.Bases) {
			complete := len(b.found) == b.parts
			if complete && !needed[b] && b.Time < from || !complete && b.Time < newestBase {
				for _, o := range slices.Backward(b.found) {
					garbage = append(garbage, o.Name)
				}
			}
		}
		covered := uint64(0)
		for _, seg := range r.Segments {
			if seg.Last.Index <= covered || !needed[seg] && seg.Last.Time < from {
				garbage = append(garbage, seg.Name())
			} else {
				kept, covered = append(kept, seg), seg.Last.Index
			}
		}
	}
	return garbage, kept
}

// addNeeded adds the bases and segments that the moments from a time on need. That includes the newest base.
func (t *Timeline) addNeeded(needed map[any]bool, from int64) {
	first := uint64(0) // the index of the oldest base that is needed
	for i, b := range t.Bases {
		if i == 0 || b.Time <= from {
			first = b.Index
		}
	}
	for i := 1; i < len(t.Ranges) && t.Ranges[i-1].To.Time < from; i++ { // The time may be in a gap.
		first = max(first, t.Ranges[i].From.Index)
	}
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

// merge stores the segments as one. It checks each of them, so that no damage spreads, and returns the one that fails.
func (r Reader) merge(ctx context.Context, group []*Segment) (*Segment, error) {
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
			return group[i], &ObjectError{objects[i].Name, err}
		}
		all = append(all, object...)
		i++
	}
	return nil, r.Store.Put(ctx, merged.Name(), all)
}
