package pitr

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/archive"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// Span is a stretch of history as the command line gives it. Each end is either a time or a position, and is included.
type Span struct {
	Since, Until string // see ParseTime
	First, Last  string // positions
}

// Fixed returns the span with times that mean the same in any zone and at any later time.
func (s Span) Fixed(now time.Time) (Span, error) {
	if (s.Since == "") == (s.First == "") || (s.Until == "") == (s.Last == "") {
		return s, errors.New("give the beginning with either --since or --first, and the end with either --until or --last")
	}
	if (Moment{Before: s.First}).namesCommand() || (Moment{Before: s.Last}).namesCommand() {
		return s, errors.New(`--first and --last take a position, as "redoubt archive search" prints it`)
	}
	for _, text := range []*string{&s.Since, &s.Until} {
		if *text == "" {
			continue
		}
		ms, err := ParseTime(*text, now)
		if err != nil {
			return s, err
		}
		*text = archive.FormatTime(ms)
	}
	return s, nil
}

// Flags returns the flags that choose a fixed span.
func (s Span) Flags() string {
	from, to := "--since "+s.Since, "--until "+s.Until
	if s.First != "" {
		from = "--first " + s.First
	}
	if s.Last != "" {
		to = "--last " + s.Last
	}
	return from + " " + to
}

// Window has the chosen keys as they were at both ends of a span.
type Window struct {
	Before, After *fsm.Machine
	// From and To are the times of the ends, in Unix milliseconds.
	From, To int64
	Warnings []string

	source *Source
	// next is the first position after the window, if that ends at a position and not with a whole millisecond.
	next position
}

var errBackwards = errors.New("the window ends before it begins")

// WithWindow replays a span of a running cluster's history for the time of a call. The machines outlast it.
func WithWindow(
	ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, l Location, span Span, keys Selection,
	use func(context.Context, *Window) error,
) error {
	into, shards, err := survey(ctx, a, false)
	if err != nil {
		return err
	}
	into.awaitArchive(ctx, shards, archive.Target{})
	return With(ctx, ui, l, func(ctx context.Context, s *Source) error {
		s.into = into
		w := &Window{source: s}
		if err := w.replay(ctx, span, keys); err != nil {
			return err
		}
		return use(ctx, w)
	})
}

func (w *Window) replay(ctx context.Context, span Span, keys Selection) error {
	c, err := w.source.pinCluster(ctx)
	if err != nil {
		return err
	}
	end, err := w.findEnd(ctx, c, span)
	if err != nil {
		return err
	}
	begin, err := w.findBeginning(ctx, c, span)
	if err != nil {
		return err
	} else if w.To < w.From {
		return errBackwards
	}
	if w.Before, err = w.load(ctx, keys, begin); err != nil {
		return err
	}
	w.After, err = w.load(ctx, keys, end)
	return err
}

func (w *Window) findBeginning(ctx context.Context, c *archive.Cluster, span Span) (_ Moment, err error) {
	if span.First == "" {
		w.From, err = ParseTime(span.Since, time.Now())
		return Moment{Time: archive.FormatTime(w.From - 1)}, err
	}
	first, err := w.source.findPosition(ctx, c, span.First)
	if err != nil {
		return Moment{}, err
	}
	e, err := w.source.entryAt(ctx, first)
	if err == nil && first.shard == w.next.shard && !precedes(first.at, w.next.at) {
		err = errBackwards
	}
	w.From = e.Time()
	return Moment{Before: first.text(c)}, err
}

func (w *Window) findEnd(ctx context.Context, c *archive.Cluster, span Span) (_ Moment, err error) {
	if span.Last == "" {
		w.To, err = ParseTime(span.Until, time.Now())
		return Moment{Time: span.Until}, err
	}
	last, err := w.source.findPosition(ctx, c, span.Last)
	if err != nil {
		return Moment{}, err
	}
	e, err := w.source.entryAt(ctx, last)
	if err != nil {
		return Moment{}, err
	}
	w.To = e.Time()
	if len(c.Shards) > 1 {
		if alone, err := w.source.ownsAllAt(ctx, last); !alone { // Shards have only the time in common.
			return Moment{Time: archive.FormatTime(w.To)}, err
		}
	}
	w.next = position{last.shard, archive.Position{Index: last.at.Index + 1}}
	if _, hasMore := e.Cut(last.at.Command); hasMore && last.at.Command > 0 {
		w.next.at = archive.Position{Index: last.at.Index, Command: last.at.Command + 1}
	}
	return Moment{Before: w.next.text(c)}, nil
}

func precedes(a, b archive.Position) bool {
	return a.Index < b.Index || a.Index == b.Index && a.Command < b.Command
}

func (w *Window) load(ctx context.Context, keys Selection, at Moment) (*fsm.Machine, error) {
	keys.Moment = at
	e, err := w.source.Extract(ctx, keys)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	if !e.Plan.Missing.Empty() && w.source.Shard == "" {
		return nil, errors.New("the other shards are missing: name a data directory of each, separated by commas")
	}
	w.warn(e.Plan.Warnings...)
	m := fsm.New()
	return m, m.Restore(e.reader())
}

func (w *Window) warn(texts ...string) {
	for _, text := range texts {
		if !slices.Contains(w.Warnings, text) {
			w.Warnings = append(w.Warnings, text)
		}
	}
}

// LaterWrites shows what the archive has after the window, one shard after the other. It warns of what that lacks.
func (w *Window) LaterWrites(ctx context.Context, show func(timeMilli int64, e *fsm.Effect)) error {
	since := w.To
	if w.next.shard == nil {
		since++
	}
	x := &search{Source: w.source, Query: Query{Since: archive.FormatTime(since)}}
	err := x.run(ctx, func(m *fsm.Machine, e archive.Entry, h fsm.EntryHeader) error {
		return m.Trace(e.Index, e.Data, e.Units(), func(effect *fsm.Effect) {
			if x.shard != w.next.shard || !precedes(archive.Position{Index: e.Index, Command: effect.Unit}, w.next.at) {
				show(h.Time, effect)
			}
		})
	})
	w.warn(x.found.Warnings...)
	if len(w.source.into.lacks) > 0 && w.source.temp == "" {
		w.warn("the newest writes have not reached the archive, so they are noticed only where they left another value")
	}
	return err
}
