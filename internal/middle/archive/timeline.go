package archive

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// Timeline is one history of a shard, including what it shares with the timelines that it has left.
type Timeline struct {
	Shard  string
	ID     string
	Reason Reason
	// Began is the time from which this was the shard's history, as far as the archive still shows.
	Began int64
	// Parent is the timeline that this one left after the point Left. It is empty if there is none, or none any more.
	Parent string
	Left   Point
	// Head is the newest run, and End its newest point, whether or not that can be reached.
	Head *Run
	End  Point
	// Through is the time up to which the entries are known to have every write. It is later than End if a sign of life
	// says that nothing was written since. Of the time after it the archive knows nothing: uploads may have stopped.
	Through int64
	// Sign is the timeline's newest sign of life, or nil, as in the archives of builds that leave none.
	Sign *Sign
	// Lost is a point after End that was stored according to a sign of life, so its objects are gone. It is usually zero.
	Lost Point
	// Ranges has the moments that can be reached, oldest first. Between two of them is a gap.
	Ranges []Range
	Bases  []*Base // by index

	runs   []*Run  // newest first
	pieces []piece // by first index
}

// Range is a stretch in which every moment can be reached, including both ends.
type Range struct {
	From Point `json:"from"`
	To   Point `json:"to"`
}

// piece is a segment of a timeline. The timeline may leave the segment's run before its last entry.
type piece struct {
	*Segment
	end Point
}

// findTimelines finds the runs with which a history ends. Such a run has no successor, or has written after its
// successors began, which takes a copy of the cluster that runs beside the original.
func (s *Shard) findTimelines() {
	parents, byID := map[*Run]*Run{}, map[string]*Run{}
	for _, r := range s.Runs {
		byID[r.ID] = r
	}
	s.parents = parents
	heads := slices.DeleteFunc(slices.Clone(s.Runs), func(r *Run) bool { return r.End.Index == 0 })
	for i, r := range s.Runs {
		p := byID[r.Parent]
		// If the parent is lost, an earlier run stands in. The marks show whether it fits.
		for j := i - 1; p == nil && r.Parent != "" && j >= 0; j-- {
			if s.Runs[j].Timeline == r.Timeline {
				p = s.Runs[j]
			}
		}
		parents[r] = p
		if p != nil && r.End.Index > 0 && p.Timeline == r.Timeline && p.End.Time <= r.Began {
			heads = slices.DeleteFunc(heads, func(h *Run) bool { return h == p })
		}
	}
	slices.SortStableFunc(heads, func(a, b *Run) int {
		return cmp.Or(cmp.Compare(b.generation(), a.generation()), cmp.Compare(b.Corrections, a.Corrections),
			cmp.Compare(b.End.Time, a.End.Time), cmp.Compare(b.Began, a.Began))
	})
	for _, h := range heads {
		t := newTimeline(h, parents)
		t.readSigns(s)
		if i := slices.IndexFunc(s.Timelines, func(o *Timeline) bool { return o.Head.Timeline == t.ID }); i >= 0 {
			o := s.Timelines[i]
			if !t.overlaps(o) {
				continue // A deposed leader has uploaded what its successor has too.
			}
			t.ID, o.ID = h.ID, o.Head.ID
		}
		s.Timelines = append(s.Timelines, t)
	}
	s.preferSurvivor()
}

// preferSurvivor makes an earlier generation the current one if it has outlived the later ones. That happens when an
// operator undoes a recovery, and keeps the original cluster.
func (s *Shard) preferSurvivor() {
	if len(s.Timelines) == 0 {
		return
	}
	last := slices.MaxFunc(s.TimelinesAfter(s.Timelines[0].Head.Corrections), func(a, b *Timeline) int { return cmp.Compare(a.Through, b.Through) })
	if last.Head.generation() < s.Timelines[0].Head.generation() {
		others := slices.DeleteFunc(s.Timelines, func(t *Timeline) bool { return t == last })
		s.Timelines = slices.Insert(others, 0, last)
	}
}

// TimelinesAfter returns those of Timelines whose log time had had exactly that many corrections.
func (s *Shard) TimelinesAfter(corrections uint8) []*Timeline {
	return slices.DeleteFunc(slices.Clone(s.Timelines), func(t *Timeline) bool { return t.Head.Corrections != corrections })
}

// TimelineOf returns the history that ends with a run, whether or not it has objects yet, and whatever other runs have
// made of it since. It is the view of the run's own writer.
func (s *Shard) TimelineOf(head *Run) *Timeline {
	if listed := s.run(head.ID); listed != nil {
		return newTimeline(listed, s.parents)
	}
	parents := map[*Run]*Run{head: s.run(head.Parent)}
	maps.Copy(parents, s.parents)
	return newTimeline(head, parents)
}

func (s *Shard) run(id string) *Run {
	if i := slices.IndexFunc(s.Runs, func(r *Run) bool { return r.ID == id }); i >= 0 {
		return s.Runs[i]
	}
	return nil
}

func newTimeline(head *Run, parents map[*Run]*Run) *Timeline {
	t := &Timeline{Shard: head.Shard, ID: head.Timeline, Reason: head.Reason, Head: head, End: head.End}
	limit := Point{Index: math.MaxUint64}
	for r := head; r != nil && !slices.Contains(t.runs, r); r = parents[r] {
		if r.Timeline == t.ID {
			t.Began = r.Began
		} else if t.Parent == "" {
			t.Parent, t.Left = r.Timeline, limit
		}
		t.runs = append(t.runs, r)
		for _, b := range r.Bases {
			if b.Index <= limit.Index {
				t.Bases = append(t.Bases, b)
			}
		}
		for _, s := range r.Segments {
			if s.Last.Index <= limit.Index {
				t.pieces = append(t.pieces, piece{s, s.Last})
			} else if s.First <= limit.Index {
				t.pieces = append(t.pieces, piece{s, limit})
			}
		}
		if r.Join.Index < limit.Index {
			limit = r.Join
		}
	}
	slices.Reverse(t.Bases) // Of two at one index the later run's comes last, since it was taken to replace the other.
	slices.SortStableFunc(t.Bases, func(a, b *Base) int { return cmp.Compare(a.Index, b.Index) })
	slices.SortStableFunc(t.pieces, func(a, b piece) int { return cmp.Compare(a.First, b.First) })
	t.findRanges()
	return t
}

func (t *Timeline) findRanges() {
	rest := t.pieces
	for _, b := range t.Bases {
		if n := len(t.Ranges); n > 0 && b.Index <= t.Ranges[n-1].To.Index {
			continue
		}
		r := Range{b.Point, b.Point}
		for ; len(rest) > 0 && rest[0].First <= r.To.Index+1; rest = rest[1:] {
			r.To = later(r.To, rest[0].end)
		}
		t.Ranges = append(t.Ranges, r)
	}
}

// overlaps reports whether the two histories had different writers at the same time. If their log times were
// corrected a different number of times, o must be the one with more corrections.
func (t *Timeline) overlaps(o *Timeline) bool {
	if t.Head.Corrections != o.Head.Corrections { // Times say nothing, but a history ends where it is corrected.
		return len(o.Bases) > 0 && t.End.Index >= o.Bases[0].Index
	}
	for _, a := range t.runs {
		for _, b := range o.runs {
			if a != b && a.End.Time > b.Began && b.End.Time > a.Began &&
				!(slices.Contains(o.runs, a) && slices.Contains(t.runs, b)) {
				return true
			}
		}
	}
	return false
}

// Gaps returns the stretches that cannot be reached, each between two points that can.
func (t *Timeline) Gaps() []Range {
	var out []Range
	for i := 1; i < len(t.Ranges); i++ {
		out = append(out, Range{t.Ranges[i-1].To, t.Ranges[i].From})
	}
	return out
}

// Whole reports whether End can be reached.
func (t *Timeline) Whole() bool {
	return len(t.Ranges) > 0 && t.Ranges[len(t.Ranges)-1].To.Index == t.End.Index
}

// Reaches reports whether the last range extends to an index.
func (t *Timeline) Reaches(index uint64) bool {
	return len(t.Ranges) > 0 && t.Ranges[len(t.Ranges)-1].To.Index >= index
}

// Points returns the points at which the timeline's objects end, the newest first, each with the run that has it.
func (t *Timeline) Points() []RunPoint {
	var out []RunPoint
	for _, p := range t.pieces {
		out = append(out, RunPoint{p.Run, p.end})
	}
	for _, b := range t.Bases {
		out = append(out, RunPoint{b.Run, b.Point})
	}
	slices.SortStableFunc(out, func(a, b RunPoint) int { return cmp.Compare(b.Index, a.Index) })
	return out
}

// RunPoint is a point in a run.
type RunPoint struct {
	Run *Run
	Point
}

// BytesAfter returns the size of the segments that a replay from an index to the end reads.
func (t *Timeline) BytesAfter(index uint64) (n int64) {
	for _, p := range t.path(index+1, nil) {
		n += p.Bytes
	}
	return n
}

// IndexAt returns an index from which the entries include all of the given time or later.
func (t *Timeline) IndexAt(time int64) uint64 {
	for _, p := range t.pieces {
		if p.end.Time >= time {
			return p.First
		}
	}
	return t.End.Index + 1
}

// Stretches returns the first and last index of each unbroken sequence of entries, with or without a base.
func (t *Timeline) Stretches() (out [][2]uint64) {
	for _, p := range t.pieces {
		if n := len(out); n > 0 && p.First <= out[n-1][1]+1 {
			out[n-1][1] = max(out[n-1][1], p.end.Index)
		} else {
			out = append(out, [2]uint64{p.First, p.end.Index})
		}
	}
	return out
}

// path returns the fewest pieces that have the entries from an index on, as far as those go, without the objects in
// bad.
func (t *Timeline) path(from uint64, bad map[string]error) []piece {
	var out []piece
	for rest := t.pieces; ; from = out[len(out)-1].end.Index + 1 {
		var best piece
		for ; len(rest) > 0 && rest[0].First <= from; rest = rest[1:] {
			p := rest[0]
			if p.end.Index >= from && p.end.Index > best.end.Index && (len(bad) == 0 || bad[p.Name()] == nil) {
				best = p
			}
		}
		if best.Segment == nil {
			return out
		}
		out = append(out, best)
	}
}

// ErrRivals means that two copies of one cluster have written at the same time, so the caller has to name a timeline.
var ErrRivals = errors.New("two copies of this cluster have written to the archive at the same time")

// Rival returns a timeline of the same generation that was written to beside the current one, or nil. One of a later
// generation is a rival too, since only the operator knows whether that cluster was given up or has been lost.
func (s *Shard) Rival() *Timeline {
	for i, t := range s.Timelines {
		now := s.Timelines[0]
		beside := i > 0 && t.Head.generation() == now.Head.generation() && t.overlaps(now)
		if beside || t.Head.generation() > now.Head.generation() {
			return t
		}
	}
	return nil
}

// Timeline returns the timeline whose id starts with prefix. Without a prefix it returns the one that was the shard's
// history at the target's time, and the current one if the target has no time.
func (s *Shard) Timeline(prefix string, at Target) (*Timeline, error) {
	if len(s.Timelines) == 0 {
		return nil, errNoBase
	}
	if rival := s.Rival(); prefix == "" && rival != nil {
		return nil, fmt.Errorf("%w, as the timelines %s", ErrRivals, describe(s.Timelines[0], rival))
	}
	if prefix == "" {
		return s.timelineAt(at.Time), nil
	}
	found := slices.DeleteFunc(slices.Clone(s.Timelines), func(t *Timeline) bool {
		return !strings.HasPrefix(t.ID, prefix)
	})
	if len(found) != 1 {
		return nil, fmt.Errorf("%q does not name one of the timelines %s", prefix, describe(s.Timelines...))
	}
	return found[0], nil
}

func (s *Shard) timelineAt(time int64) *Timeline {
	at := s.Timelines[0]
	for _, t := range s.Timelines[1:] {
		if time == 0 || at.Began <= time {
			break
		}
		// The later timeline is the better one if it has all of the earlier one, or if that does not go back so far.
		if contained := at.Parent == t.ID && at.Left.Index == t.End.Index; !contained && t.Began <= time {
			return t
		}
	}
	return at
}

func describe(timelines ...*Timeline) string {
	var out []string
	for _, t := range timelines {
		out = append(out, fmt.Sprintf("%s, which ends at %s", t.ID, t.End))
	}
	return strings.Join(out, ", and ")
}
