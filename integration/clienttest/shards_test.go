package clienttest

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestClientsOnShards runs cluster clients while their slots move and then each shard loses its leader. They must lose
// no acknowledged write and keep getting messages, and a move must not fail any call.
func TestClientsOnShards(t *testing.T) {
	testenv.FullOnly(t, "TestClusterToolsOnShards of integration/shards")
	prepare(t)
	s := testcluster.StartShards(t, 3, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	var all []*running
	for _, p := range []program{
		goProgram("TestGoRedisOnShards"), nodeProgram("ioredis-shards"), nodeProgram("node-redis-shards"),
		pythonProgram("redis_py_follow").by("shards"),
	} {
		all = append(all, p.start(t, s.Addrs()))
	}
	report(t, all, "start")
	for round := range 2 {
		for i, tag := range []string{"b", "c", "a"} { // The programs' hash tags, in the order of their first shards.
			slot := slots.Of([]byte(tag))
			s.Move(s.All[(i+round)%3], s.All[(i+round+1)%3], slots.Range(slot-100, slot+100))
		}
		report(t, all, "moves")
	}
	for i, shard := range s.All {
		killed := shard.Leader()
		killed.Kill9()
		report(t, all, fmt.Sprint("kill -9 in shard ", i))
		killed.Restart()
		shard.AwaitVoters(len(shard.Nodes))
	}
	endAll(t, all)
	for _, r := range all {
		if line := failedInMove.Find(r.out.buf.Bytes()); line != nil {
			t.Errorf("%s: %s", r.name, line)
		}
	}
}

var failedInMove = regexp.MustCompile(`moves: .*, [1-9]\d* calls failed.*`)
