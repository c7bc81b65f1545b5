package clients

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestSentinelFields compares the SENTINEL replies with those of real Sentinels in a deployment of the same size.
func TestSentinelFields(t *testing.T) {
	t.Parallel()
	master := oracle.StartRedis(t)
	host, port := talk.SplitAddr(t, master)
	for range 2 {
		oracle.StartRedis(t, "--replicaof", host, port)
	}
	sentinels := []string{oracle.StartSentinel(t, master), oracle.StartSentinel(t, master), oracle.StartSentinel(t, master)}
	for _, addr := range sentinels {
		talk.SendAll(t, talk.Dial(t, addr), []string{"SENTINEL", "DEBUG", "INFO-PERIOD", "200", "PUBLISH-PERIOD", "200"})
	}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	of := func(addr string) (all []string) {
		return slices.Concat(oracle.Instances(t, addr, "MASTERS"), oracle.Instances(t, addr, "REPLICAS", "mymaster"), oracle.Instances(t, addr, "SENTINELS", "mymaster"))
	}
	var want []string
	c.Await("Redis's Sentinels know of all", func() bool {
		want = of(sentinels[0])
		return len(want) == 5 && !strings.Contains(strings.Join(want, " "), "status=err") && !strings.Contains(strings.Join(want, " "), "disconnected")
	})
	for _, n := range c.Nodes {
		var got []string
		c.Await(n.ID+" knows of all", func() bool {
			got = of(n.RespAddr)
			return len(got) == 5 && !strings.Contains(strings.Join(got, " "), "s_down")
		})
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("%s:\n%s\nRedis's Sentinel:\n%s", n.ID, got[i], want[i])
			}
		}
	}
}

// TestSentinelClient checks that the Sentinel client of go-redis follows the leader, through the data port and the
// Sentinel port.
func TestSentinelClient(t *testing.T) {
	t.Parallel()
	for _, own := range testenv.Size([]bool{true}, []bool{false, true}) { // TestRoll uses the data port
		t.Run("own port "+strconv.FormatBool(own), func(t *testing.T) {
			c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, SentinelPorts: own})
			sentinels := c.Addrs()
			if own {
				sentinels = c.SentinelAddrs()
			}
			checkFollowsLeader(t, c, redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels}))
		})
	}
}
