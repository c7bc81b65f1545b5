package clusteradmin

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// lagging returns the status of an older build, which finds no fault with n3 although it lacks entries.
func lagging(applied, lag uint64) *cluster.ClusterStatus {
	return &cluster.ClusterStatus{LeaderID: "n1", CanLose: 1, Members: []cluster.MemberStatus{
		{ID: "n1", State: "leader", Voter: true, UptimeSeconds: 60, AppliedIndex: applied + lag},
		{ID: "n2", State: "follower", Voter: true, UptimeSeconds: 60, AppliedIndex: applied + lag},
		{ID: "n3", State: "follower", Voter: true, UptimeSeconds: 60, AppliedIndex: applied, Lag: lag},
	}}
}

func TestSlowMemberIsNoLaggard(t *testing.T) {
	if why := laggard(lagging(7, 1), lagging(8, 500)); why != "" {
		t.Error(why)
	}
}

func TestRollRestartsNothingBesideAMemberThatStandsStill(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(lagging(7, 1))
	testenv.Must(t, err)
	addr := resptest.Fake(t, func([]string) string {
		w := wire.NewWriter()
		w.Bulk(text)
		return string(w.Bytes())
	})
	r := Restart{UI: terminal.Discard(), Patience: 2 * time.Second}
	if err = r.Run(context.Background(), &clusterclient.Admin{Addr: addr}); err == nil {
		t.Fatalf("restarted %v", r.Done)
	}
	testenv.Contains(t, err.Error(), "stopped at n2", "n3 does not advance")
}
