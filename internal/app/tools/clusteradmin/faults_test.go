package clusteradmin

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestNodesAtFaultComeFirst(t *testing.T) {
	st := &cluster.ClusterStatus{Members: []cluster.MemberStatus{
		{ID: "n1", State: "candidate", Voter: true, Problems: []string{"a"}},
		{ID: "n2", State: cluster.StateUnreachable, Voter: true, Problems: []string{"b"}},
		{ID: "n3", State: cluster.StateUnreachable, Voter: true, Problems: []string{"c"}},
	}}
	const want = "n2 is not healthy (unreachable): b; n3 is not healthy (unreachable): c; n1 is not healthy (candidate): a"
	if got := unhealthyReason(st); got != want {
		t.Error(got)
	}
	st.Members[1].Refuses, st.Members[2].Refuses = true, true
	if got := unhealthyReason(st); !strings.HasPrefix(got, "n1 cannot authenticate with n2 and n3") {
		t.Error(got)
	}
}

func TestStrictReasons(t *testing.T) {
	o := &Overview{ClusterStatus: &cluster.ClusterStatus{
		LeaderID: "n1", Archive: &cluster.ArchiveStatus{Late: true},
		Members: []cluster.MemberStatus{{ID: "n1"}},
	}}
	got := o.strictReasons(nil)
	if len(got) != 1 || !strings.HasPrefix(got[0], "n1: the archive lacks") {
		t.Errorf("%q", got)
	}
	if got := o.strictReasons([]string{finding.Archive}); len(got) != 0 {
		t.Errorf("except the archive: %q", got)
	}
}

func TestCheckDuringAnImport(t *testing.T) {
	var addr atomic.Value
	addr.Store(resptest.Fake(t, func(words []string) string {
		text := []byte("role:slave\r\nmaster_host:redis\r\nmaster_port:6379\r\n")
		switch words[0] {
		case "DEL":
			return "-READONLY\r\n"
		case "REDOUBT":
			n1 := cluster.MemberStatus{ID: "n1", RespAddr: addr.Load().(string), State: "leader", Voter: true}
			text, _ = json.Marshal(cluster.ClusterStatus{LeaderID: "n1", Members: []cluster.MemberStatus{n1}})
		}
		return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
	}))
	_, err := Check{}.Run(t.Context(), &clusterclient.Admin{Addr: addr.Load().(string)})
	testenv.Contains(t, fmt.Sprint(err), "n1 leads", "importing from the Redis at redis:6379")
}
