package pitr

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// AwaitWrites must precede a search up to a time, or up to the present if until is empty. If the archive is that of the
// cluster at a, the search then knows of the writes that have not arrived there.
func (s *Source) AwaitWrites(ctx context.Context, a *clusterclient.Admin, until string) (err error) {
	var to archive.Target
	if until != "" {
		if to.Time, err = ParseTime(until, time.Now()); err != nil {
			return err
		}
	}
	if s.askedShard != "" {
		if into, shards, err := survey(ctx, a, false); err == nil { // A cluster without a leader cannot tell.
			s.into = into
			s.into.awaitArchive(ctx, shards, to)
			if s.catalog, err = archive.Load(ctx, s.reader.Store); err != nil || len(s.into.lacks) > 0 {
				return err
			}
		}
	}
	if until != "" {
		return nil
	}
	return s.awaitUploads(ctx)
}

// awaitUploads gives the writes that were made just now the time to reach the archive, and lists it again. People look
// for a mistake right after they have made it, and an archive alone cannot tell whether more is on its way.
func (s *Source) awaitUploads(ctx context.Context) (err error) {
	fromDataDir, vouchedFor := s.temp != "", len(s.into.complete) > 0
	if fromDataDir || vouchedFor {
		return nil
	}
	if !tick.Sleep(ctx, uploadWait) {
		return ctx.Err()
	}
	s.catalog, err = archive.Load(ctx, s.reader.Store)
	return err
}

// noteSearchEnds says how far the last use of a command was looked for, unless the cluster has vouched for the archive.
func (x *extraction) noteSearchEnds() {
	if x.command == "" {
		return
	}
	for _, c := range x.cuts {
		if !x.into.vouchesFor(c.shard, c.timeline) {
			x.notef("%s reaches up to %s. A later %s that has not arrived there would not be seen",
				x.archiveOf(c), archive.FormatTime(c.timeline.Through), x.command)
		}
	}
}

// searchStarts returns ever earlier times from which to search for the last use of a command, and finally "" for the
// whole archive. A mistake is usually recent, and the archive may hold months. Each time lies just after a base, and
// reaches back over four times as many bases as the one before, so little is replayed twice.
func searchStarts(c *archive.Cluster) (starts []string) {
	for back := 1; ; back *= 4 {
		var since int64
		for _, shard := range c.Shards {
			if len(shard.Timelines) == 0 {
				continue
			}
			if slices.ContainsFunc(shard.Timelines, func(t *archive.Timeline) bool { return t.Reason == archive.Corrected }) {
				return []string{""} // Log time has gone back, so a later time need not mean a later entry.
			}
			if bases := shard.Timelines[0].Bases; back < len(bases) {
				since = max(since, bases[len(bases)-back].Time+1)
			}
		}
		if since == 0 {
			return append(starts, "")
		}
		starts = append(starts, archive.FormatTime(since))
	}
}

// lastUse returns the position of the last command of a name. It fails where an even later one may be hidden.
func (s *Source) lastUse(ctx context.Context, name string) (string, error) {
	const cure = `give --before a position that "redoubt archive search" prints`
	if err := s.awaitUploads(ctx); err != nil {
		return "", err
	}
	c, err := s.cluster(ctx)
	switch {
	case err != nil:
		return "", err
	case len(s.into.lacks) > 0 && s.temp == "":
		return "", errors.New("the cluster's newest writes have not reached the archive yet; try again, or " + cure)
	}
	s.Cluster = c.ID // Nobody is asked to choose it again.
	var found *Found
	for _, since := range searchStarts(c) {
		if found, err = s.Search(ctx, Query{Commands: []string{name}, Since: since, Limit: 1}); err != nil {
			return "", fmt.Errorf("--before takes a position or the name of a command: %w", err)
		} else if len(found.Matches) > 0 {
			break
		}
	}
	if len(found.Matches) == 0 {
		return "", fmt.Errorf("the archive has no %s up to %s", name, archive.FormatTime(found.Searched.To.Time))
	}
	last := found.Matches[0]
	if len(found.Warnings) > 0 { // What precedes the match does not matter, so only the rest is searched again.
		if found, err = s.Search(ctx, Query{Commands: []string{name}, Since: last.Time, Limit: 1}); err != nil {
			return "", err
		}
	}
	if len(found.Warnings) > 0 {
		return "", fmt.Errorf("the last %s is not certain, because %s; %s", name, found.Warnings[0], cure)
	}
	return last.Position, nil
}
