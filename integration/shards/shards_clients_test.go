package shards

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// All clients share their host with a cluster client, which must excuse none of them.
func TestAddShardNamesWhatWillBreak(t *testing.T) {
	t.Parallel()
	options := testcluster.Options{Nodes: 1, StandalonePorts: true, HTTPAPIPorts: true, Flags: []string{"--cluster-enabled", "yes"}}
	c := testcluster.Start(t, options)
	node, added := c.Nodes[0], testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
	operate := func(line string) string {
		args := strings.Fields("cluster " + line + " --addr " + node.RespAddr)
		out, _ := exec.Command(testcluster.Binary(t), args...).CombinedOutput() // The output tells a refusal.
		return string(out)
	}
	add := "add-shard --yes " + added.RespAddr
	c.Do("CLUSTER", "SLOTS")
	testenv.Contains(t, operate(add+" --protect-clients --dry-run"), "This was a dry run")

	talk.MustDo(t, talk.Dial(t, node.StandaloneAddr), "SUBSCRIBE", "news")
	c.Do("CONFIG", "RESETSTAT") // That hides no client that is still connected.
	web := talk.DialHTTP(t, node.HTTPAPIAddr, "any")
	_, err := web.Do("GET", "k")
	testenv.Must(t, err)
	web.Close()
	talk.MustDo(t, talk.Dial(t, node.StandaloneAddr), "REDOUBT", "LINK", "INFO") // An idle proxy of 0.6.0 does no more.
	router := talk.Dial(t, node.StandaloneAddr)
	talk.MustDo(t, router, "REDOUBT", "LINK", "ROUTES", "plain", "SPLITS")
	talk.MustDo(t, router, "MGET", "a", "b")
	talk.MustDo(t, router, "SUNION", "a", "b")
	testenv.Contains(t, operate(add+" --protect-clients"), "nothing was changed", "Proxies that cannot route",
		"Clients of the standalone port", "Clients of the nodes' HTTP API", "their applications get CROSSSLOT",
		"CROSSSLOT: SUNION (1)\n", "has no standalone-port")
	testenv.Contains(t, operate(add), "WHAT WILL BREAK", "has 2 shards")
	_, _ = testcluster.Ask(node.StandaloneAddr, "GET", "k") // It is refused.
	testenv.Contains(t, operate("check --strict"), "the shards have refused a standalone client")
	testenv.Contains(t, operate("remove-shard --dry-run "+node.RespAddr), "could find no other shard")
}
