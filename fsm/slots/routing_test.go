package slots

import "testing"

func TestRoutingTableFollowsAMove(t *testing.T) {
	moved, rest := Range(0, 9), Range(10, Count-1)
	before := &ShardInfo{Shard: "a", Owned: All(), Epoch: 1}
	released := &ShardInfo{Shard: "a", Owned: rest, Epoch: 1, Releases: []Release{{Move{Target: "b", Slots: moved}, ReleasePoint{Epoch: 1}}}}
	after := &ShardInfo{Shard: "a", Owned: rest, Epoch: 1}
	empty, owner := &ShardInfo{Shard: "b"}, &ShardInfo{Shard: "b", Owned: moved, Epoch: 2}
	var table *RoutingTable
	for _, step := range []struct {
		name  string
		infos []*ShardInfo
		want  string
	}{
		{"before the release", []*ShardInfo{before, empty}, "a"},
		{"a release counts for its target", []*ShardInfo{empty, released}, "b"},
		{"no info claims the slots", []*ShardInfo{after, empty, {Shard: "0"}}, "b"},
		{"the source's info is stale", []*ShardInfo{owner, before}, "b"},
		{"the slots have moved on", []*ShardInfo{released, owner, {Shard: "c", Owned: moved, Epoch: 3}}, "c"},
	} {
		table = NewRoutingTable("a", "a", step.infos, table)
		if got := table.Owner(9).Shard; got != step.want || table.Owner(10).Shard != "a" {
			t.Errorf("%s: routed to %s", step.name, got)
		}
	}
	if table = NewRoutingTable("a", "a", []*ShardInfo{after, {Shard: "c", Removed: true}}, table); table.Owner(0) != nil || table.Routes()[0] != rest {
		t.Errorf("routes after a removal: %v", table.Routes())
	}
}
