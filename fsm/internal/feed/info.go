package feed

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// feedInfo describes a feed. Everything from "stream" on is about this shard.
func feedInfo(tx *engine.Tx, c *command.Call, r command.Reply) {
	s, f, err := find(tx.State, c.Args[2])
	if err != nil {
		r.Error(err.Error())
		return
	}
	st, status := s.stream(f), s.status(f, tx.Clock)
	prefixes, onFull, scanned := make([]string, len(f.Prefixes)), "drop", int64(0)
	for i, prefix := range f.Prefixes {
		prefixes[i] = string(prefix)
	}
	ordered := make([]string, len(f.Ordered))
	for i, group := range f.Ordered {
		ordered[i] = string(group)
	}
	if f.Refuses {
		onFull = "refuse"
	}
	if f.Scan != nil {
		scanned = f.Scan.Keys
	}
	shard := "" // Unlike the name of the stream, it stays when the other shards have gone.
	if tx.State.Slots != nil {
		shard = tx.State.Slots.Shard
	}
	pairs := []any{
		"name", f.Name, "prefixes", prefixes, "db", int64(f.DB), "values", !f.NoValues, "old", f.Old, "whole", f.Whole,
		"maxbytes", f.MaxBytes, "maxage", f.MaxAge, "onfull", onFull, "scanrate", f.ScanRate,
		"streams", s.streamNames(tx.State, f), "stream", f.kept.place.key, "shard", shard,
		"epoch", int64(epochOf(tx.State.Slots)), "length", status.Records, "bytes", status.Bytes,
		"records-added", status.Added, "dropped-id", f.Horizon, "last-id", st.Last,
		"history-seconds", status.HistoryMillis / 1000, "scanning", status.Scanning, "scanned-keys", scanned,
		"refusing", status.Refusing, "groups", status.Groups,
	}
	if tx.HasLevel(release.LevelFeedPositions) {
		pairs = append(pairs, "identity", f.Identity, "ordered", ordered)
	}
	if tx.HasLevel(release.LevelFeedGroupBytes) {
		pairs = append(pairs, "calls", f.Calls, "groupbytes", status.MaxGroupBytes, "groups-bytes", status.GroupBytes)
	}
	if f.FormerShard != "" {
		pairs = append(pairs, "former-shard", f.FormerShard)
	}
	replyMap(r, pairs...)
}

// replyMap replies with names and values. Flags are integers in both protocols, as in XINFO.
func replyMap(r command.Reply, pairs ...any) {
	r.Map(len(pairs) / 2)
	for _, v := range pairs {
		switch v := v.(type) {
		case string:
			r.BulkString(v)
		case int64:
			r.Int(v)
		case bool:
			r.Int(engine.BoolInt(v))
		case stream.ID:
			r.BulkString(v.String())
		case []string:
			engine.ReplyNames(v, r)
		case []changefeed.GroupStatus:
			r.Array(len(v))
			for _, g := range v {
				replyMap(r, "name", g.Name, "unread", g.Unread, "pending", g.Pending, "behind-bytes", g.BehindBytes,
					"behind-ms", g.BehindMillis, "gap", g.Gap)
			}
		}
	}
}
