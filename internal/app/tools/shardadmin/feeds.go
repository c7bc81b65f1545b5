package shardadmin

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// listFeeds returns the names of the change feeds at a node. A build or a level without feeds has none.
func (o *Operation) listFeeds(ctx context.Context, a *clusterclient.Admin) ([]string, error) {
	v, err := a.Inspect(ctx, a.Addr, "FEED", "LIST")
	switch {
	case err == nil:
		return v.Strings(), nil
	case retry.MayPass(err):
		return nil, fmt.Errorf("list the feeds: %w", err)
	case errcode.Is(err, errcode.NoPerm) && !o.feedsForbidden:
		o.feedsForbidden = true
		o.printf("Warning: change feeds are not considered: %v.", err)
	}
	return nil, nil
}

// feedsOf returns the names of a shard's feeds.
func (o *Operation) feedsOf(ctx context.Context, id string) (feeds []string, err error) {
	_, err = o.awaitStatus(ctx, func(st *slots.Status) error {
		s, err := ledShard(st, id)
		if err == nil {
			feeds, err = o.listFeeds(ctx, o.ForShard(s))
		}
		return err
	})
	return feeds, err
}

// describeFeeds says what new shards mean for consumers. It refuses those that cannot have the cluster's feeds.
func (o *Operation) describeFeeds(ctx context.Context, st *slots.Status, chosen []*candidate) error {
	feeds, err := o.feedsOf(ctx, st.Self)
	if err != nil || len(feeds) == 0 {
		return err
	}
	for _, c := range chosen {
		a := c.admin.ForShard(c.shard)
		if _, err := a.Inspect(ctx, a.Addr, "FEED", "LIST"); errcode.Is(err, errcode.UnknownCommand) {
			return fmt.Errorf("%s: its version has no change feeds, which this cluster uses", c.admin.Addr)
		}
	}
	o.printf("\nEach new shard gets the feeds %s and their groups, with streams of its own that consumers must read too.",
		strings.Join(feeds, ", "))
	if st.Cluster == "" {
		o.printf("Warning: THE PLAIN STREAM NAMES END. Consumers of %s get NOFEED, and continue with their IDs and groups at\n%s.",
			changefeed.StreamName(feeds[0], ""), changefeed.StreamName(feeds[0], st.Self))
	}
	return nil
}

// checkFeeds refuses a plan before it begins if a target would give its move up for lack of a feed.
func (o *Operation) checkFeeds(ctx context.Context, moves []Move) (err error) {
	feeds := map[string][]string{}
	for _, m := range moves {
		for _, id := range []string{m.Source, m.Target} {
			if _, known := feeds[id]; known {
				continue
			}
			if feeds[id], err = o.feedsOf(ctx, id); err != nil {
				return err
			}
		}
		for _, feed := range feeds[m.Source] {
			if !slices.Contains(feeds[m.Target], feed) && !o.feedsForbidden {
				return fmt.Errorf("nothing was changed: shard %s lacks the feed %s of shard %s, whose consumers would miss "+
					"changes; repeat its FEED CREATE or FEED DROP", Name(m.Target), feed, Name(m.Source))
			}
		}
	}
	return nil
}

// checkConsumersVisible refuses to remove a shard if this user cannot tell whether its feeds have been read.
func (o *Operation) checkConsumersVisible(ctx context.Context, id string) error {
	if _, err := o.feedsOf(ctx, id); err != nil || !o.feedsForbidden {
		return err
	}
	return fmt.Errorf("nothing was changed: the feeds of shard %s may have unread records, and this user cannot tell; "+
		`allow +feed|list and +feed|info, or run "remove-shard --lose-feed-records"`, Name(id))
}

// awaitConsumers waits until the groups of a shard's feeds have acknowledged all records, which no other shard has.
func (o *Operation) awaitConsumers(ctx context.Context, id string) error {
	least := int64(math.MaxInt64)
	_, err := o.awaitStatus(ctx, func(st *slots.Status) error {
		if clusterclient.FindShard(st, id) == nil {
			return nil
		}
		s, err := ledShard(st, id)
		if err != nil {
			return err
		}
		left, late, err := o.unacknowledged(ctx, o.ForShard(s))
		switch {
		case err != nil || left == 0:
			return err
		case left < least:
			least = left
			return errProgress
		}
		return notYetf("%s; \"remove-shard --lose-feed-records\" goes on without", strings.Join(late, ", "))
	})
	return err
}

// unacknowledged counts the records that the groups of a leader's feeds still need, and describes those groups.
func (o *Operation) unacknowledged(ctx context.Context, a *clusterclient.Admin) (records int64, late []string, _ error) {
	feeds, err := o.listFeeds(ctx, a)
	if err != nil {
		return 0, nil, err
	}
	for _, feed := range feeds {
		info, err := a.Inspect(ctx, a.Addr, "FEED", "INFO", feed)
		if err != nil {
			return 0, nil, fmt.Errorf("feed %s: %w", feed, err)
		}
		for _, group := range field(info, "groups").Elems {
			if left := field(group, "unread").Int + field(group, "pending").Int; left > 0 {
				records += left
				late = append(late, fmt.Sprintf("group %q has not acknowledged %s of %s",
					field(group, "name").Str, terminal.Count(left, "record"), field(info, "stream").Str))
			}
		}
	}
	return records, late, nil
}

// field returns the value of a name in a reply of names and values.
func field(reply respclient.Value, name string) respclient.Value {
	for pair := range slices.Chunk(reply.Elems, 2) {
		if len(pair) == 2 && pair[0].Str == name {
			return pair[1]
		}
	}
	return respclient.Value{}
}
