package backup

import (
	"context"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
)

// A feed that exists before the switch gives its consumers a flush and then all keys, as after any restore. So a new
// cluster needs only the definitions and the groups.

// planFeeds chooses the backup's feeds. A feed that the cluster has already keeps its options.
func (h *Inheritance) planFeeds(ctx context.Context) error {
	if len(h.config.Feeds) == 0 {
		return nil
	}
	present, err := h.shards[0].Admin.DoAtLeader(ctx, "FEED", "LIST")
	if err != nil {
		return err
	}
	h.feeds = h.config.Feeds
	for _, f := range h.feeds {
		if slices.Contains(present.Strings(), f.Name) {
			h.notef("The cluster keeps its own options of the feed %s", f.Name)
		} else {
			h.notef("The feed %s comes back with its groups, whose consumers must start over", f.Name)
		}
	}
	return nil
}

// applyFeeds creates the feeds, which reach all shards by themselves, and then the groups in each shard.
func (h *Inheritance) applyFeeds(ctx context.Context, keepAlive func()) error {
	for _, f := range h.feeds {
		h.begun = true
		keepAlive()
		_, err := h.shards[0].Admin.DoAtLeader(ctx, withWords([]string{"FEED", "CREATE", f.Name}, f.Options)...)
		if err != nil && !errcode.Is(err, errcode.BusyFeed) {
			return err
		}
		for _, s := range h.shards {
			for _, group := range f.Groups {
				if _, err := s.Admin.DoAtLeader(ctx, "FEED", "_INHERIT", f.Name, string(group)); err != nil {
					return s.Wrap(err)
				}
				keepAlive()
			}
		}
	}
	return nil
}

func withWords(command []string, words [][]byte) []string {
	for _, word := range words {
		command = append(command, string(word))
	}
	return command
}
