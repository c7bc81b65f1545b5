package clusterconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// misleadingCluster returns an Admin at the follower n1 of cluster c. The given node answers at the address of the
// leader n2. Without one, n2 announces the address of n1. Any change fails the test.
func misleadingCluster(t *testing.T, answerer, itsCluster string) *clusterclient.Admin {
	var mu sync.Mutex
	var members []cluster.MemberStatus
	serve := func(id, clusterID string) string {
		return resptest.Fake(t, func(words []string) string {
			mu.Lock()
			defer mu.Unlock()
			switch words[min(1, len(words)-1)] {
			case "STATUS":
				text, _ := json.Marshal(cluster.ClusterStatus{NodeID: id, ClusterID: clusterID, LeaderID: "n2", Members: members})
				return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
			case "GET":
				return "*0\r\n"
			case "SET", "ADMIN":
				t.Errorf("%s got %q", id, words)
			}
			return "-NOPERM no\r\n"
		})
	}
	mu.Lock()
	defer mu.Unlock()
	own := serve("n1", "c")
	members = []cluster.MemberStatus{
		{ID: "n1", RespAddr: own, State: "follower", Voter: true},
		{ID: "n2", RespAddr: own, State: "leader", Voter: true},
	}
	if answerer != "" {
		members[1].RespAddr = serve(answerer, itsCluster)
	}
	return &clusterclient.Admin{Addr: serve("n1", "c")}
}

func TestToolsRefuseAnAddressThatLeadsToAnotherNode(t *testing.T) {
	for _, c := range []struct{ answerer, itsCluster, cause string }{
		{"", "", "and so does n1"}, {"n1", "c", "but n1 answers there"}, {"n2", "d", "a node of cluster d answers"},
	} {
		a, ctx, ui := misleadingCluster(t, c.answerer, c.itsCluster), t.Context(), terminal.Discard()
		pairs := []string{"masterauth", "new"}
		_, leaderErr := a.LeaderAddr(ctx)
		for tool, err := range map[string]error{
			"set":         (&Change{UI: ui, Pairs: pairs}).Run(ctx, a),
			"set --force": (&Change{UI: ui, Pairs: pairs, Force: true}).Run(ctx, a),
			"roll":        (&clusteradmin.Restart{UI: ui, Command: "true {host}", AllowPause: true}).Run(ctx, a),
			"leader":      leaderErr,
		} {
			if !errors.Is(err, clusterclient.ErrOtherNode) {
				t.Errorf("%s, %s: %v", c.cause, tool, err)
			}
		}
		r, err := Differences(ctx, a)
		testenv.Must(t, err)
		testenv.Contains(t, fmt.Sprint(r.Failures), c.cause, "resp-advertise", "CONFIG SET")
	}
}
