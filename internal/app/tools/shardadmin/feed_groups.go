package shardadmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
)

// The target of a move inherits the groups of the source's feeds by itself, but only if both shards are upgraded. The
// tools therefore copy them before each move. They also do it for a new shard, whose stream consumers may read at once.

// feedGroup is a consumer group that a shard lacks. stream is the name of the feed's stream in that shard.
type feedGroup struct{ feed, stream, name string }

// groupMaker gives a group to the shard that a leads. It may be repeated.
type groupMaker func(ctx context.Context, a *clusterclient.Admin, g feedGroup) error

// copyGroups gives the target those groups of the source's feeds that it lacks.
func (o *Operation) copyGroups(ctx context.Context, source, target string, create groupMaker) error {
	_, err := o.awaitStatus(ctx, func(st *slots.Status) error {
		from, err := ledShard(st, source)
		if err != nil {
			return err
		}
		to, err := ledShard(st, target)
		if err != nil {
			return err
		}
		missing, err := o.missingGroups(ctx, o.ForShard(from), o.ForShard(to))
		for i := 0; err == nil && i < len(missing); i++ {
			err = create(ctx, o.ForShard(to), missing[i])
		}
		if errcode.Is(err, errcode.NoPerm) {
			o.printf("Warning: the groups of the feeds are not copied to shard %s: %v.", Name(target), err)
			return nil
		}
		return err
	})
	return err
}

func (o *Operation) missingGroups(ctx context.Context, source, target *clusterclient.Admin) (missing []feedGroup, _ error) {
	feeds, err := o.listFeeds(ctx, source)
	if err != nil {
		return nil, err
	}
	for _, feed := range feeds {
		_, wanted, err := groupsOf(ctx, source, feed)
		if err != nil {
			return nil, err
		}
		stream, present, err := groupsOf(ctx, target, feed)
		if err != nil {
			return nil, err
		}
		for _, name := range wanted {
			if stream != "" && !slices.Contains(present, name) {
				missing = append(missing, feedGroup{feed, stream, name})
			}
		}
	}
	return missing, nil
}

// groupsOf returns the stream and the groups of a feed at a leader, or nothing if that lacks the feed.
func groupsOf(ctx context.Context, a *clusterclient.Admin, feed string) (stream string, groups []string, _ error) {
	info, err := a.Inspect(ctx, a.Addr, "FEED", "INFO", feed)
	if errcode.Is(err, errcode.NoFeed) {
		return "", nil, nil
	}
	if err != nil {
		return "", nil, fmt.Errorf("feed %s: %w", feed, err)
	}
	for _, group := range field(info, "groups").Elems {
		groups = append(groups, field(group, "name").Str)
	}
	return field(info, "stream").Str, groups, nil
}

// inheritGroup makes a group that its consumer may still create.
func inheritGroup(ctx context.Context, a *clusterclient.Admin, g feedGroup) error {
	_, err := a.Do(ctx, a.Addr, "FEED", "_INHERIT", g.feed, g.name)
	return err
}
