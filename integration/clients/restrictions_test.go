package clients

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/standalone"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// CLIENT PAUSE and min-replicas-to-write at the leader apply to the writes that followers forward.
func TestLeaderRestrictsForwardedWrites(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, StandalonePorts: true, Flags: []string{"--follower-writes", "forward"},
	})
	t.Run("pause", func(t *testing.T) { testPauseHoldsForwardedWrites(t, c) })
	t.Run("replicas", func(t *testing.T) { testForwardedWritesNeedReplicas(t, c) })
}

func testPauseHoldsForwardedWrites(t *testing.T, c *testcluster.Cluster) {
	operator, follower := dialMain(t, c.Leader()), c.Followers()[0]
	operator.Expect("RPUSH jobs a a", "2")
	operator.Expect("CLIENT PAUSE 600000 WRITE", "OK")
	type held struct {
		standalone.Client
		replies []string
	}
	var all []held
	for _, dial := range []func(*testing.T, *testcluster.Node) standalone.Client{standalone.Dial, dialMain} {
		for lines, replies := range map[string][]string{
			"INCR n;GET absent;INCR n":                {"...", "...", "..."},
			"MULTI;INCR n;PING;EXEC":                  {"OK", "QUEUED", "QUEUED", "..."},
			"EVAL return(redis.call('incr','n')) 0":   {"..."},
			"BLPOP jobs 0":                            {"jobs a"},
			"PUBLISH news m":                          {"0"},
			"SET large " + strings.Repeat("x", 5<<20): {"OK"},
		} {
			client := dial(t, follower)
			for line := range strings.SplitSeq(lines, ";") {
				client.SendLine(line)
			}
			all = append(all, held{client, replies})
		}
	}
	c.Await("all writers wait", func() bool { return int(follower.InfoInt("clients", "blocked_clients")) >= len(all) })
	other := standalone.Dial(t, follower)
	other.Expect("SCRIPT LOAD return", "63143b6f8007b98c53ca2149822777b3566f9241")
	other.Expect("ACL SETUSER app on", "OK")
	other.Expect("EXISTS n large", "0")
	other.Expect("LLEN jobs", "2")

	operator.Expect("CLIENT UNPAUSE", "OK")
	for _, h := range all {
		for _, reply := range h.replies {
			h.Next(reply)
		}
	}
	other.Expect("GET n", "8")
}

func testForwardedWritesNeedReplicas(t *testing.T, c *testcluster.Cluster) {
	leader, followers := c.Leader(), c.Followers()
	writer, atMain := standalone.Dial(t, followers[0]), dialMain(t, followers[0])
	writer.Expect("CONFIG SET min-replicas-to-write 2", "OK")
	followers[1].Term()
	c.Await("the leader misses its follower", func() bool { return leader.Info("replication", "connected_slaves") == "1" })
	for _, client := range []standalone.Client{writer, atMain} {
		for _, line := range []string{"SET refused v", "BLPOP jobs 0", "EVAL return(redis.call('set','refused','v')) 0"} {
			client.Expect(line, "NOREPLICAS Not enough good replicas to write.")
		}
		client.Expect("PUBLISH news m", "0")
		client.Expect("EXISTS refused", "0")
	}
	writer.Expect("CONFIG SET min-replicas-to-write 1", "OK")
	writer.Expect("SET k v", "OK")
}
