package metrics

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// shardSources describes a shard that has released slots to b. Shard c is down, and nothing is known about d.
func shardSources() Sources {
	s := &slots.State{Garbage: slots.Range(200, 202), Migrations: []slots.Migration{
		{Phase: slots.Failed, Attempts: 100, UpdatedAt: 5000},
		{Phase: slots.Queued, Attempts: 4, UpdatedAt: 6000, Progress: slots.Progress{Keys: 90, TotalKeys: 99}},
		{Phase: slots.Copying, Attempts: 1, UpdatedAt: 7000, Progress: slots.Progress{Keys: 10, TotalKeys: 40, Bytes: 512}},
	}}
	s.Shard, s.Owned = "0123456789abcdef", slots.Range(0, 99)
	s.Peers = map[string]slots.Peer{"b": {}, "c": {}, "d": {}, "e": {Removed: true}}
	s.Releases = []slots.Release{{Move: slots.Move{Target: "b", Slots: slots.Range(100, 109)}}}
	table := slots.NewRoutingTable(s.Shard, s.Shard, []*slots.ShardInfo{
		{Shard: s.Shard, Owned: s.Owned, Releases: s.Releases},
		{Shard: "b", Owned: slots.Range(110, 14999)},
		{Shard: "c", Owned: slots.Range(15000, 15999), Unreachable: true},
	}, nil)
	from := testSources()
	from.Shard, from.RoutingTable = func() *slots.State { return s }, func() *slots.RoutingTable { return table }
	return from
}

func TestScrapeOfShard(t *testing.T) {
	got := scrape(t, shardSources())
	for _, line := range []string{
		"raft_leader{} 1", `raft_follower_up{peer="n2",} 1`, `command_seconds_count{command="get",} 7`,
		"shards{} 4", "shards_unreachable{} 2", "shard_fenced{} 0",
		"slots_owned{} 100", "slots_unrouted{} 384", "slots_unserved{} 1394", "slots_in_doubt{} 10", "slots_garbage{} 3",
		`migrations{phase="copying",} 1`, `migrations{phase="done",} 0`, "migration_attempts{} 4",
		"migration_keys{} 40", "migration_copied_keys{} 10", "migration_received_bytes{} 512",
		"migration_updated_timestamp_seconds{} 7", "migration_failed_timestamp_seconds{} 5",
	} {
		if line = "redoubt_" + strings.Replace(line, "}", `shard="01234567"}`, 1); !strings.Contains(got, "\n"+line+"\n") {
			t.Errorf("missing: %s", line)
		}
	}
}

func TestShardMetricsOnlyInShards(t *testing.T) {
	if strings.Contains(scrape(t, testSources()), "shard") {
		t.Error("a cluster without other shards mentions shards")
	}
	from := shardSources()
	from.Shard().Removed = true
	if got := scrape(t, from); strings.Contains(got, "redoubt_slots") || !strings.Contains(got, `redoubt_raft_leader{shard=`) {
		t.Error("a removed shard must keep its label and report nothing about slots")
	}
}
