package infocmd

import (
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/info"
)

// writeLinks writes the fields of INFO stats about the links of proxies.
func writeLinks(t *info.Text, stats link.Stats) {
	t.Field("links", stats.Open)
	t.Field("link_reply_bytes", stats.ReplyBytes)
	t.Field("link_settles", stats.Settles)
	t.Field("link_skipped_commands", stats.Skipped)
	t.Field("link_evictions", stats.Evicted)
	t.Field("link_lost_replies", stats.LostReplies)
}
