package clienttest

import (
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestClientsReadFeeds runs a loop of XREADGROUP and XACK in each library. A program takes the streams from FEED INFO,
// makes its group, and reads each stream until a counter has gone from 1 to 20. With shards it must follow ASK.
func TestClientsReadFeeds(t *testing.T) {
	testenv.FullOnly(t, "TestFeedsPage of package integration")
	prepare(t)
	testenv.Must(t, installNodeModules("glide"))
	for shards, way := range map[int]string{1: "plain", 2: "shards"} {
		t.Run(way, func(t *testing.T) {
			s := testcluster.StartShards(t, shards, testcluster.Options{Nodes: 1})
			s.All[0].Do("FEED", "CREATE", "f")
			goTest := map[string]string{"plain": "TestGoRedisFeed", "shards": "TestGoRedisFeedOnShards"}[way]
			var all []*running
			for _, p := range []program{
				goProgram(goTest), pythonProgram("redis_py_feed").by(way), nodeProgram("ioredis-feed").by(way),
				nodeProgram("node-redis-feed").by(way), program{"glide", "glide", []string{"node", "feed.js"}}.by(way),
			} {
				all = append(all, p.start(t, s.Addrs()))
			}
			for _, r := range all {
				r.awaitReady(t)
			}
			for _, key := range slices.Repeat([]string{"b", "a"}[:shards], 20) { // one key in each shard
				s.Owner(key).Do("INCR", key)
			}
			for _, r := range all {
				r.awaitSuccess(t)
			}
			for _, shard := range s.All {
				groups := shard.Do("XINFO", "GROUPS", shard.Do("FEED", "INFO", "f").Fields()["stream"]).Elems
				for _, g := range groups {
					if f := g.Fields(); len(groups) != len(all) || f["pending"] != "0" || f["lag"] != "0" {
						t.Errorf("%d groups, with %v", len(groups), f)
					}
				}
			}
		})
	}
}
