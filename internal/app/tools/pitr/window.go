package pitr

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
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

// Window is a span of a running cluster's history.
type Window struct {
	// Before and After have the chosen keys as they were at both ends, once Load has run.
	Before, After *fsm.Machine
	// Redefined names the indexes, function libraries and users that differ between the ends.
	Redefined []string
	// From and To are the times of the ends, in Unix milliseconds.
	From, To int64
	Warnings []string
	// AcceptsGaps makes a warning of a gap in the archive, which is otherwise an error.
	AcceptsGaps bool

	source     *Source
	begin, end Moment
	// first is the first position in the window, and next the first after it. Each is unset if that end is a time.
	first, next position
	// known has, for each shard, the last entry that the archive had when the window was read.
	known map[string]uint64
	// tail is the replay that Follow goes on with. There is only one, because each holds all keys of its shard.
	tail *tail
}

var errBackwards = errors.New("the window ends before it begins")

// WithWindow finds a span of a running cluster's history, and keeps the archive open for the time of a call.
func WithWindow(
	ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, l Location, span Span, use func(context.Context, *Window) error,
) error {
	into, shards, err := survey(ctx, a, false)
	if err != nil {
		return err
	}
	into.awaitArchive(ctx, shards, archive.Target{})
	return With(ctx, ui, l, func(ctx context.Context, s *Source) error {
		s.into = into
		w := &Window{source: s, known: map[string]uint64{}}
		if err := w.find(ctx, span); err != nil {
			return err
		}
		return use(ctx, w)
	})
}

func (w *Window) find(ctx context.Context, span Span) error {
	c, err := w.source.pinCluster(ctx)
	if err != nil {
		return err
	}
	if w.source.into.isOtherThan(c) {
		return fmt.Errorf("the archive has the history of cluster %s, which is not the cluster at --addr", c.ID)
	}
	if w.end, err = w.findEnd(ctx, c, span); err != nil {
		return err
	}
	if w.begin, err = w.findBeginning(ctx, c, span); err == nil && w.To < w.From {
		return errBackwards
	}
	return err
}

// Load replays both ends, with the keys that are chosen and those in also.
func (w *Window) Load(ctx context.Context, keys Selection, also map[fsm.ChangedKey]bool) (err error) {
	var before, after definitions
	if w.Before, before, err = w.load(ctx, keys, also, w.begin); err != nil {
		return err
	}
	w.After, after, err = w.load(ctx, keys, also, w.end)
	w.Redefined = slices.Concat(
		differing("the search index", before.indexes, after.indexes),
		differing("the function library", before.libraries, after.libraries),
		differing("the user", before.userRules(), after.userRules()),
	)
	return err
}

func differing[V any](kind string, before, after map[string]V) (names []string) {
	for _, side := range []map[string]V{before, after} {
		for name := range side {
			if !reflect.DeepEqual(before[name], after[name]) {
				names = append(names, kind+" "+newWord(name).String())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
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
	w.From, w.first = e.Time(), first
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

func (w *Window) load(
	ctx context.Context, keys Selection, also map[fsm.ChangedKey]bool, at Moment,
) (_ *fsm.Machine, none definitions, _ error) {
	keys.Moment = at
	e, err := w.source.extractWith(ctx, keys, also)
	if err != nil {
		return nil, none, err
	}
	defer e.Close()
	if !e.Plan.Missing.Empty() && w.source.Shard == "" {
		return nil, none, errors.New("the other shards are missing: name a data directory of each, separated by commas")
	}
	if e.Plan.Digests.Different > 0 { // What is computed from such a state would be written into the cluster.
		return nil, none, errors.New(strings.Join(e.Plan.Faults(), "; "))
	}
	w.warn(e.Plan.Warnings...)
	m := fsm.New()
	return m, e.definitions, m.Restore(e.reader())
}

func (w *Window) warn(texts ...string) {
	for _, text := range texts {
		if !slices.Contains(w.Warnings, text) {
			w.Warnings = append(w.Warnings, text)
		}
	}
}
