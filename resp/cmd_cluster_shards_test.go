package resp_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var withIDs = strings.NewReplacer(
	"$me", slots.NodeID("", "", "n1"), "$master", slots.NodeID("test", "other", "n1"), "$replica", slots.NodeID("test", "other", "n2"),
	"$nobody", strings.Repeat("a", 40),
).Replace

func TestClusterDescribesAllShards(t *testing.T) {
	s := startTwoShards(t)
	s.complete(s.release(only(0)))
	c, other := s.Dial(t), `["127.0.0.1", 21, "$master", []], ["127.0.0.1", 22, "$replica", []]`
	expectAll(t, c, withIDs(`
		CLUSTER MYID => "$me"
		CLUSTER MYSHARDID => "test"
		CLUSTER SLOTS => [[0, 0, `+other+`], [1, 8191, ["127.0.0.1", 11, "$me", []]], [8192, 16383, `+other+`]]
		CLUSTER REPLICAS $master => ["$replica 127.0.0.1:22@32 slave $master 0 ~ 3 connected"]`))
	testenv.Contains(t, text(t, c, "CLUSTER", "NODES"), "myself,master - 0 0 1 connected 1-8191\n", " 3 connected 0 8192-16383\n")
	testenv.Contains(t, rendered(t, c, "CLUSTER", "SHARDS"), `["slots", [1, 8191], `, `["slots", [0, 0, 8192, 16383], `)
	testenv.Contains(t, text(t, c, "CLUSTER", "INFO"), "slots_ok:16384", "known_nodes:3", "size:2", "current_epoch:3", "my_epoch:1")

	s.setRoutes(s.Backend.Slots(), true)
	testenv.Contains(t, text(t, c, "CLUSTER", "NODES"), "127.0.0.1:21@31 master,fail")
	testenv.Contains(t, text(t, c, "CLUSTER", "INFO"), "state:ok", "slots_ok:8191", "slots_fail:8193")
}

func TestKeysInSlotOfShard(t *testing.T) {
	s := startTwoShards(t)
	c := s.Dial(t)
	expectAll(t, c, `
		MSET b 1 {b}x 1 => OK
		CLUSTER COUNTKEYSINSLOT 3300 => (integer) 2
		SELECT 1 => OK
		SET {b}y 1 => OK
		CLUSTER GETKEYSINSLOT 3300 5 => ["{b}y"]
		CLUSTER SLOT-STATS ORDERBY key-count LIMIT 1 => [[3300, ["key-count", 3]]]`)
	s.release(only(slotB))
	expectAll(t, c, `
		CLUSTER COUNTKEYSINSLOT 3300 => (integer) 0
		CLUSTER SLOT-STATS SLOTSRANGE 3300 3301 => [[3301, ["key-count", 0]]]`)
}

// The replies are those of Valkey 9.1 and Redis 8.8.
func TestMigrationArguments(t *testing.T) {
	s := startTwoShards(t)
	expectAll(t, s.Dial(t), withIDs(`
		cluster migrateslots slotsrange 1 => (error) ERR No end slot for final slot range
		cluster migrateslots slotsrange 1 2 => (error) ERR syntax error
		cluster migrateslots slotsrange 1 2 node => (error) ERR syntax error
		cluster migrateslots slotsrange 1 2 node x => (error) ERR Invalid node name: x
		cluster migrateslots slotsrange 1 2 node $nobody => (error) ERR Unknown node name: $nobody
		cluster migrateslots slotsrange 1 2 node $me => (error) ERR Target node can not be this node.
		cluster migrateslots slotsrange 2 1 node $master => (error) ERR Start slot number 2 is greater than end slot number 1.
		cluster migrateslots slotsrange 1 node $master => (error) ERR Invalid or out of range slot
		cluster migrateslots slotsrange node $master => (error) ERR No slot ranges specified
		cluster migrateslots slotsrange 1 20000 node $master => (error) ERR Invalid or out of range slot
		cluster migrateslots slotsrange 1 9000 node $master => (error) ERR Requested slots span multiple shards
		cluster migrateslots slotsrange 9000 9000 node $master => (error) ERR Slots are not served by this node.
		cluster migrateslots slotsrange 1 5 3 6 node $master => (error) ERR Slot range 3-6 overlaps with previous range 1-5.
		cluster migrateslots x 1 2 node $master => (error) ERR syntax error
		cluster migrateslots slotsrange 1 2 node $master slotsrange 2 3 node $master => (error) ERR Slot ranges in migrations overlap
		cluster cancelslotmigrations => (error) ERR No migrations ongoing
		cluster migration import 1 => (error) ERR wrong number of arguments for 'cluster|migration' command
		cluster migration import 1 2 3 => (error) ERR wrong number of arguments for 'cluster|migration' command
		cluster migration import 2 1 => (error) ERR start slot number 2 is greater than end slot number 1
		cluster migration import 1 20000 => (error) ERR Invalid or out of range slot
		cluster migration import 1 9000 => (error) ERR slots belong to different source nodes
		cluster migration import 1 1 => (error) ERR this node is already the owner of the slot range
		cluster migration import 1 5 3 6 => (error) ERR Slot 3 specified multiple times
		cluster migration x y => (error) ERR unknown argument
		cluster migration status => (error) ERR wrong number of arguments for 'cluster|migration' command
		cluster migration status x => (error) ERR unknown argument
		cluster migration status id => (error) ERR wrong number of arguments for 'cluster|migration' command
		cluster migration status all x => (error) ERR wrong number of arguments for 'cluster|migration' command
		cluster migration status id x => []
		cluster migration cancel all => (integer) 0
		cluster migration cancel id x => (integer) 0
		cluster migration cancel x => (error) ERR unknown argument`))
	if len(s.backend.requests) > 0 {
		t.Errorf("an invalid command has made the request %+v", <-s.backend.requests)
	}
}

func TestMigrationCommands(t *testing.T) {
	s := startTwoShards(t)
	c := s.Dial(t)
	expectRequest := func(want slots.Request) {
		t.Helper()
		if len(s.backend.requests) != 1 {
			t.Fatalf("%d requests, want %+v", len(s.backend.requests), want)
		}
		got := <-s.backend.requests
		if want.Migration == "" && len(got.Migration) == 40 {
			want.Migration = got.Migration
		}
		if got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
	exported := must(slots.Parse("1,5-9"))
	expectAll(t, c, withIDs("CLUSTER MIGRATESLOTS SLOTSRANGE\x00 1 1 5 9 NODE $master => OK")) // as valkey-cli sends it
	expectRequest(slots.Request{Action: slots.ActionMigrate, Source: "test", Shard: "other", Slots: exported})
	id := text(t, c, "CLUSTER", "MIGRATION", "IMPORT", "9000", "9000")
	expectRequest(slots.Request{Action: slots.ActionMigrate, Migration: id, Source: "other", Shard: "test", Slots: only(9000)})

	s.backend.status.Store(&slots.Status{Self: "test", Shards: []slots.ShardStatus{{Migrations: []slots.Migration{
		{ID: "done", Source: "test", Target: "other", Slots: only(9001), Phase: slots.Done, Attempts: 2, CreatedAt: 1000, StartedAt: 1500, UpdatedAt: 2000},
		{ID: "out", Source: "test", Target: "other", Slots: exported, Phase: slots.Copying, CreatedAt: 3000},
		{ID: "in", Source: "other", Target: "test", Slots: only(9000), Phase: slots.Queued, CreatedAt: 2000},
		{ID: "foreign", Source: "third", Target: "other", Slots: only(9002), Phase: slots.Queued, CreatedAt: 4000},
	}}}})
	testenv.Contains(t, rendered(t, c, "CLUSTER", "GETSLOTMIGRATIONS"), `"in", "operation", "IMPORT"`, `"state", "success"`, withIDs(
		`[["name", "out", "operation", "EXPORT", "slot_ranges", "1-1 5-9", "target_node", "$master", "source_node", "$me", "create_time", 3, `))
	expectAll(t, c, withIDs(`
		CLUSTER MIGRATION STATUS ID done => [["id", "done", "slots", "9001-9001", "source", "$me", "dest", "$master", `+
		`"operation", "migrate", "state", "completed", "last_error", "", "retries", 1, `+
		`"create_time", 1000, "start_time", 1500, "end_time", 2000, "write_pause_ms", 0]]
		CLUSTER MIGRATESLOTS SLOTSRANGE 3 6 NODE $master => (error) ERR I am already migrating slot 5.
		CLUSTER MIGRATION IMPORT 9000 9000 => (error) ERR overlapping import exists for slot range: 9000-9000
		CLUSTER CANCELSLOTMIGRATIONS => OK`))
	expectRequest(slots.Request{Action: slots.ActionCancel, Shard: "other", Migration: "out"})
	expectAll(t, c, "CLUSTER MIGRATION CANCEL ID in => (integer) 1")
	expectRequest(slots.Request{Action: slots.ActionCancel, Shard: "test", Migration: "in"})
}
