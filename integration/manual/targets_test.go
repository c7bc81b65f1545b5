package manual

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// httpPorts has the HTTP port of each node, as host:port.
type httpPorts map[*testcluster.Node]string

// giver returns a function for Options.Prepare, which gives each node an HTTP port.
func (ports httpPorts) giver(t *testing.T) func(*testcluster.Node) {
	return func(n *testcluster.Node) {
		ports[n] = testcluster.FreeAddr(t)
		_, port := talk.SplitAddr(t, ports[n])
		n.Flags = append(n.Flags, "--http-port", port)
	}
}

// get returns the status 0 if there is no response.
func get(addr, path string) (status int, body string) {
	response, err := (&http.Client{Timeout: testcluster.AwaitTimeout}).Get("http://" + addr + path)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	b, _ := io.ReadAll(response.Body) // A body that is cut short fails the comparison.
	return response.StatusCode, string(b)
}

// awaitTargets waits until the HTTP port at source lists exactly the given nodes.
func (ports httpPorts) awaitTargets(t *testing.T, what, source string, nodes ...*testcluster.Node) {
	t.Helper()
	var want []string
	for _, n := range nodes {
		want = append(want, ports[n])
	}
	slices.Sort(want)
	var body string
	testcluster.Await(t, what, func() bool {
		_, body = get(source, "/targets")
		var groups []link.TargetGroup
		err := json.Unmarshal([]byte(body), &groups)
		var got []string
		for _, g := range groups {
			got = append(got, g.Targets...)
		}
		slices.Sort(got)
		return err == nil && slices.Equal(got, want)
	}, func() string { return body })
}

func TestTargetsFollowTheMembers(t *testing.T) {
	t.Parallel()
	ports := httpPorts{}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, Unchecked: true, Prepare: ports.giver(t)})
	proxy := c.StartProxy()
	ports.awaitTargets(t, "the proxy lists the first nodes", proxy.HTTPAddr, c.Nodes...)
	leader, dead, retired := c.Leader(), c.Followers()[0], c.Followers()[1]
	ports.awaitTargets(t, "a follower lists them too", ports[retired], c.Nodes...)

	operator.MustRun(t, "cluster", "drain", dead.ID, "--addr", leader.RespAddr)
	c.Await("the drain shows in the metrics", func() bool {
		_, body := get(ports[dead], "/metrics")
		return strings.Contains(body, "\nredoubt_drained 1\n")
	})
	dead.Kill9()
	ports.awaitTargets(t, "a node that is down stays", ports[leader], c.Nodes...)

	fresh := []*testcluster.Node{c.Join(leader), c.Join(leader)}
	c.Await("the new nodes vote", func() bool { return leader.InfoInt("raft", "raft_voters") == 5 })
	proxy.AwaitNodes(4) // The proxy learns of new members only every few seconds, and only from a node that it knows.
	for _, n := range []*testcluster.Node{dead, retired, leader} {
		operator.MustRun(t, "cluster", "remove", n.ID, "--addr", fresh[0].RespAddr)
	}
	ports.awaitTargets(t, "a removed node takes its list back", ports[retired])
	testcluster.Kill9(retired, leader)
	ports.awaitTargets(t, "the proxy lists only the new nodes", proxy.HTTPAddr, fresh...)

	fresh[0].Kill9()
	c.Await("a node without a leader lists nothing", func() bool {
		status, _ := get(ports[fresh[1]], "/targets")
		return status == http.StatusServiceUnavailable
	})
	ports.awaitTargets(t, "the proxy keeps its list", proxy.HTTPAddr, fresh...)
}

func TestTargetsCoverAllShards(t *testing.T) {
	t.Parallel()
	ports := httpPorts{}
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1, Unchecked: true, Prepare: ports.giver(t)})
	here, there := s.All[0].Nodes[0], s.All[1].Nodes[0]
	ports.awaitTargets(t, "both shards are listed", ports[here], here, there)
	there.Kill9()
	ports.awaitTargets(t, "a shard that is down stays", ports[here], here, there)
}
