package shards

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// awaitReplyText repeats a command until its reply or its error has the wanted text.
func awaitReplyText(t *testing.T, n *testcluster.Node, line, want string) {
	t.Helper()
	var got string
	testcluster.Await(t, line+" gives "+want, func() bool {
		v, err := n.Try(strings.Fields(line)...)
		got = fmt.Sprint(v.Str, v.Strings(), err)
		return strings.Contains(got, want)
	}, func() string { return got })
}

func TestShardsLearnAnnouncedAddresses(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	first, second := s.All[0].Leader(), s.All[1].Leader()
	both := func(addr string) {
		t.Helper()
		awaitReplyText(t, first, "GET a", "MOVED 15495 "+addr)
		awaitReplyText(t, second, "CLUSTER NODES", " "+addr+"@")
	}
	second.Kill9()
	second.Flags = append(second.Flags, "--cluster-announce-ip", "192.0.2.1", "--cluster-announce-port", "7001",
		"--cluster-announce-hostname", "one.example")
	second.Restart()
	both("192.0.2.1:7001")

	second.Do("CONFIG", "SET", "cluster-announce-ip", "192.0.2.2", "cluster-announce-port", "7002")
	both("192.0.2.2:7002")
	second.Do("CONFIG", "SET", "cluster-preferred-endpoint-type", "hostname")
	both("one.example:7002")
	second.Do("CONFIG", "SET", "cluster-announce-hostname", "two.example", "cluster-announce-port", "0")
	_, port, _ := net.SplitHostPort(second.RespAddr)
	both("two.example:" + port)
	second.Do("CONFIG", "SET", "cluster-announce-hostname", "", "cluster-announce-ip", "")
	both(second.RespAddr)

	second.Do("CONFIG", "SET", "cluster-announce-bus-port", "17002")
	testenv.Contains(t, second.Log(), "the setting has no effect", "use raft-advertise instead")
}

func TestClusterToolsLeaveNoFunctionBehind(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	first, second := s.All[0].Leader(), s.All[1].Leader()
	define := func(n *testcluster.Node) {
		n.Do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	}
	define(first)
	refusal := fmt.Sprintf(`function library "lib"; "redoubt cluster copy-users-and-functions %.8s"`, s.All[0].ID)
	export := "CLUSTER MIGRATESLOTS SLOTSRANGE 0 0 NODE " + second.Do("CLUSTER", "MYID").Str
	awaitReplyText(t, first, export, refusal)
	awaitReplyText(t, second, "CLUSTER MIGRATION IMPORT 0 0", refusal)

	forced := strings.Repeat("1", 40)
	s.Admin(slots.Request{
		Action: slots.ActionMigrate, Migration: forced, Source: s.All[0].ID, Shard: s.All[1].ID, Slots: slots.Range(1, 1),
		IgnoreDifferences: true,
	})
	s.AwaitMigration(forced)
	define(second)
	first.Do(strings.Fields(export)...)
	awaitReplyText(t, first, "CLUSTER NODES", " connected 0-1 8192-16383")
}
