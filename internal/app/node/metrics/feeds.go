package metrics

import "github.com/redoubtdb/redoubt/internal/base/contract/changefeed"

// ofFeed defines a metric of each change feed.
func ofFeed(name string, t Type, help string, value func(changefeed.Status) float64) family {
	write := func(p *snapshot, put func(float64, ...string)) {
		for _, f := range p.feeds {
			put(value(f), f.Name)
		}
	}
	return family{Name: name, Type: t, Help: help, Labels: []string{"feed"}, write: write}
}

// ofGroup defines a gauge of each group of each feed. The state machine limits the numbers of both.
func ofGroup(name, help string, value func(changefeed.GroupStatus) float64) family {
	write := func(p *snapshot, put func(float64, ...string)) {
		for _, f := range p.feeds {
			for _, g := range f.Groups {
				put(value(g), f.Name, g.Name)
			}
		}
	}
	return family{Name: name, Type: Gauge, Help: help, Labels: []string{"feed", "group"}, write: write}
}

var feedFamilies = []family{
	ofFeed("redoubt_feed_records_total", Counter, "records that the change feed has been given",
		func(f changefeed.Status) float64 { return float64(f.Added) }),
	ofFeed("redoubt_feed_bytes", Gauge, "size of those that it holds",
		func(f changefeed.Status) float64 { return float64(f.Bytes) }),
	ofFeed("redoubt_feed_max_bytes", Gauge, "its MAXBYTES",
		func(f changefeed.Status) float64 { return float64(f.MaxBytes) }),
	ofFeed("redoubt_feed_history_seconds", Gauge, "how long it keeps a record at the recent rate of writes; 0 if unknown",
		func(f changefeed.Status) float64 { return float64(f.HistoryMillis) / 1000 }),
	ofFeed("redoubt_feed_scanning", Gauge, "1 during a scan",
		func(f changefeed.Status) float64 { return boolValue(f.Scanning) }),
	ofFeed("redoubt_feed_refusing", Gauge, "1 while writes to its keys get FEEDFULL",
		func(f changefeed.Status) float64 { return boolValue(f.Refusing) }),
	ofFeed("redoubt_feed_denied_users", Gauge, "users whom this node has lately refused a read of it",
		func(f changefeed.Status) float64 { return float64(len(f.Denied)) }),

	ofGroup("redoubt_feed_group_unread", "records that the group has not read",
		func(g changefeed.GroupStatus) float64 { return float64(g.Unread) }),
	ofGroup("redoubt_feed_group_pending", "records that it has read and not acknowledged",
		func(g changefeed.GroupStatus) float64 { return float64(g.Pending) }),
	ofGroup("redoubt_feed_group_behind_bytes", "size of the feed from the group's oldest unacknowledged record on",
		func(g changefeed.GroupStatus) float64 { return float64(g.BehindBytes) }),
	ofGroup("redoubt_feed_group_behind_seconds", "age of that record",
		func(g changefeed.GroupStatus) float64 { return float64(g.BehindMillis) / 1000 }),
	ofGroup("redoubt_feed_group_slow", "1 while the group is more than half of MAXBYTES or MAXAGE behind",
		func(g changefeed.GroupStatus) float64 { return boolValue(g.Slow) }),
	ofGroup("redoubt_feed_group_gap", "1 if it has missed records, and gets FEEDGAP",
		func(g changefeed.GroupStatus) float64 { return boolValue(g.Gap) }),
	ofGroup("redoubt_feed_group_full", "1 while it has no room for pending entries, and gets FEEDPENDING",
		func(g changefeed.GroupStatus) float64 { return boolValue(g.Full) }),
}
