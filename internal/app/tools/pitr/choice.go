package pitr

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Where more than one history could be meant, only a flag or a person at a terminal chooses. Neither --yes nor the
// moment does: a cluster that lacks the moment may well be the one that was meant.

// errLostWrites means that "the newest moment" may be the cluster's present, or the writes that it has lost.
var errLostWrites = errors.New("the cluster has lost writes that an earlier timeline has, and has taken none since")

var errTwoTimes = errors.New("the data directory has entries from before and after a correction of log time, so a time " +
	"names no moment; give a position instead, or use the archive")

// candidate is a history that could be meant.
type candidate struct{ id, description string }

// choose returns the index of the candidate that the operator picks. Without a terminal it fails with the list.
func (s *Source) choose(ctx context.Context, why error, flag string, all []candidate) (int, error) {
	var list strings.Builder
	for i, c := range all {
		fmt.Fprintf(&list, "\n  %d) %s: %s", i+1, terminal.Sanitize(c.id), c.description)
	}
	if !s.interactive {
		return 0, fmt.Errorf("%w:%s\nchoose one with %s ID", why, list.String(), flag)
	}
	fmt.Fprintf(s.ui.Progress.Out, "%s:%s\nType the number or the id of the one that you mean: ", why, list.String())
	typed := make(chan string, 1)
	go func() { // Nothing can interrupt this read, but the process ends after Ctrl-C.
		line, _ := bufio.NewReader(s.ui.In).ReadString('\n')
		typed <- strings.TrimSpace(line)
	}()
	select {
	case <-ctx.Done():
		return 0, ctx.Err()
	case answer := <-typed:
		if i := pick(all, answer); i >= 0 {
			return i, nil
		}
		return 0, fmt.Errorf("none was chosen; %s ID chooses without a question", flag)
	}
}

// pick returns the index of the candidate that an answer names, or -1. A short answer is never taken for an id, since
// that may begin with the number of another candidate.
func pick(all []candidate, answer string) int {
	const idBytesMin = 4
	if len(answer) < idBytesMin {
		if n, _ := strconv.Atoi(answer); n >= 1 && n <= len(all) {
			return n - 1
		}
		return -1
	}
	named := func(c candidate) bool { return strings.HasPrefix(c.id, answer) }
	if i := slices.IndexFunc(all, named); i >= 0 && !slices.ContainsFunc(all[i+1:], named) {
		return i
	}
	return -1
}

// cluster returns the cluster that is meant.
func (s *Source) cluster(ctx context.Context) (*archive.Cluster, error) {
	all, err := s.clusters()
	if err != nil {
		return nil, err
	}
	if others := slices.DeleteFunc(slices.Clone(all), s.into.isReplacement); len(others) > 0 {
		all = others
	}
	chosen := 0
	switch {
	case len(all) == 0:
		return nil, archive.ErrEmpty
	case slices.ContainsFunc(all, s.isAsked):
		chosen = slices.IndexFunc(all, s.isAsked)
	case len(all) > 1:
		var list []candidate
		for _, c := range all {
			list = append(list, candidate{c.ID, s.describeCluster(c)})
		}
		if chosen, err = s.choose(ctx, archive.ErrSeveralClusters, "--cluster", list); err != nil {
			return nil, err
		}
	}
	c := all[chosen]
	for _, prefix := range s.Timelines {
		if !slices.ContainsFunc(c.Shards, func(shard *archive.Shard) bool { return hasTimeline(shard, prefix) }) {
			return nil, fmt.Errorf(`the cluster has no timeline %q; "redoubt archive status" lists them`, prefix)
		}
	}
	return c, nil
}

func (s *Source) describeCluster(c *archive.Cluster) string {
	var bytes int64
	var timelines []*archive.Timeline
	for _, shard := range c.Shards {
		bytes += shard.Bytes
		timelines = append(timelines, shard.Timelines...)
	}
	text := terminal.FormatBytes(bytes)
	if len(c.Shards) > 1 {
		text += " in " + terminal.Count(len(c.Shards), "shard")
	}
	text += ", " + describeRange(timelines...)
	if s.into.is(c) {
		text += " (the cluster at --addr)"
	}
	return text
}

func describeRange(timelines ...*archive.Timeline) string {
	var from, to []int64
	for _, t := range timelines {
		for _, r := range t.Ranges {
			from, to = append(from, r.From.Time), append(to, r.To.Time)
		}
	}
	if len(from) == 0 {
		return "no moment that can be restored"
	}
	return fmt.Sprintf("from %s to %s", archive.FormatTime(slices.Min(from)), archive.FormatTime(slices.Max(to)))
}

func hasTimeline(s *archive.Shard, prefix string) bool {
	return slices.ContainsFunc(s.Timelines, func(t *archive.Timeline) bool { return strings.HasPrefix(t.ID, prefix) })
}

// namedTimeline returns what the location has for a shard's timeline, or "".
func (s *Source) namedTimeline(shard *archive.Shard) string {
	for _, prefix := range s.Timelines {
		if prefix != "" && hasTimeline(shard, prefix) {
			return prefix
		}
	}
	return ""
}

// timeline returns the shard's timeline that the location names, or else the one that was live at the target.
func (s *Source) timeline(shard *archive.Shard, at archive.Target) (*archive.Timeline, error) {
	t, err := shard.Timeline(s.namedTimeline(shard), at)
	if err == nil && s.temp != "" && at.Time != 0 && t.Reason == archive.Corrected {
		return nil, errTwoTimes
	}
	return t, err
}

// chooseTimeline is like timeline, but lets the operator choose between rivals. So it does if the newest moment is
// asked for, and the newest write is on a timeline that the cluster has left.
func (s *Source) chooseTimeline(ctx context.Context, shard *archive.Shard, at archive.Target) (*archive.Timeline, error) {
	t, err := s.timeline(shard, at)
	var why error
	switch {
	case errors.Is(err, archive.ErrRivals):
		why = archive.ErrRivals
	case err != nil || at != (archive.Target{}) || s.namedTimeline(shard) != "":
		return t, err
	case len(s.passedOver(ctx, shard, t)) > 0 && s.firstWrite(ctx, t, t.Left) == nil:
		why = errLostWrites
	default:
		return t, nil
	}
	var list []candidate
	for i, t := range shard.Timelines {
		text := fmt.Sprintf("%s, %s", terminal.FormatBytes(replayBytes(t, archive.Target{}, archive.Target{})), describeRange(t))
		if t.Parent != "" {
			text += fmt.Sprintf(", %s after %s", terminal.Sanitize(string(t.Reason)), t.Left)
		}
		if i == 0 && why == errLostWrites && slices.Contains(s.into.shards, shard.ID) {
			text += " (the cluster at --addr)"
		}
		list = append(list, candidate{t.ID, text})
	}
	i, err := s.choose(ctx, why, "--timeline", list)
	if err != nil {
		return nil, &unchosenError{err}
	}
	return shard.Timelines[i], nil
}

// unchosenError ends an extraction at once, where the failure of one shard may otherwise be harmless.
type unchosenError struct{ error }

func (e *unchosenError) Unwrap() error { return e.error }

// branch is a timeline that has writes which the chosen one lacks, from the point first on.
type branch struct {
	*archive.Timeline
	first archive.Point
}

// passedOver returns the other timelines of a shard that have writes of their own.
func (s *Source) passedOver(ctx context.Context, shard *archive.Shard, chosen *archive.Timeline) (all []branch) {
	for _, t := range shard.Timelines {
		if t == chosen || t.Head.Corrections < chosen.Head.Corrections { // A correction of log time loses no write.
			continue
		}
		if first := s.firstWrite(ctx, t, fork(shard, chosen, t)); first != nil {
			all = append(all, branch{t, *first})
		}
	}
	return all
}

// fork returns the point after which other has entries of its own that chosen lacks.
func fork(shard *archive.Shard, chosen, other *archive.Timeline) archive.Point {
	t, at := chosen, chosen.Left
	for range shard.Timelines { // No chain of ancestors is longer.
		if t.Left.Index < at.Index {
			at = t.Left
		}
		if t.Parent == other.ID {
			return at
		}
		i := slices.IndexFunc(shard.Timelines, func(p *archive.Timeline) bool { return p.ID == t.Parent })
		if i < 0 {
			break
		}
		t = shard.Timelines[i]
	}
	return other.Left
}

// firstWrite returns the first entry after a point that is more than a cluster's housekeeping, or nil. If entries
// cannot be read, any of them may be one.
func (s *Source) firstWrite(ctx context.Context, t *archive.Timeline, after archive.Point) *archive.Point {
	if t.End.Index <= after.Index {
		return nil
	}
	at := after
	for e, err := range s.reader.Entries(ctx, t, after) {
		if err != nil {
			break
		}
		at = at.After(e)
		if h, _, ok := e.Header(); len(e.Units()) > 0 || ok && h.Kind == fsm.EntryRestore {
			return &at
		}
	}
	if at.Index < t.End.Index {
		return &at
	}
	return nil
}
