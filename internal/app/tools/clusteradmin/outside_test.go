package clusteradmin

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestShardsThatShareAnAddress(t *testing.T) {
	shard := func(id, addr string) ShardOverview {
		members := []cluster.MemberStatus{{ID: "n1", RespAddr: addr}}
		return ShardOverview{Shard: id, Status: &cluster.ClusterStatus{Members: members}}
	}
	o := &Overview{
		ClusterStatus: &cluster.ClusterStatus{Sharded: true},
		Shards:        []ShardOverview{shard("a", "h:1"), shard("b", "H:1"), shard("c", "h:2")},
	}
	o.Inspect(t.Context(), nil)
	got := o.Findings()
	if len(got) != 2 || !strings.HasPrefix(got[0], "a/n1: it shares the client address h:1 with b/n1,") {
		t.Errorf("%q", got)
	}
	if got := o.Findings(finding.Addresses); got != nil {
		t.Errorf("except the addresses: %q", got)
	}
	o.Shards[1].Status.Members[0].State = cluster.StateUnreachable
	if got := o.wrongAddresses(); got != nil {
		t.Errorf("beside a node that is gone: %+v", got)
	}
}

func TestWritesFromTheFuture(t *testing.T) {
	now := time.Now()
	for ahead, want := range map[time.Duration]int{-1000 * time.Hour: 0, 10 * time.Minute: 0, 2 * time.Hour: 1} {
		leader := cluster.MemberStatus{ID: "n1", State: "leader", Log: &cluster.LogEnd{TimeMillis: now.Add(ahead).UnixMilli()}}
		o := &Overview{ClusterStatus: &cluster.ClusterStatus{LeaderID: "n1", Members: []cluster.MemberStatus{leader}}}
		got := o.futureWrites(now)
		if len(got) != want {
			t.Errorf("%s ahead: %+v", ahead, got)
		}
		for _, f := range got {
			testenv.Contains(t, f.Text, "n1: its log time is 2h0m0s ahead", finding.LogTimePage)
		}
	}
}

func TestAddressesThatLeadElsewhere(t *testing.T) {
	ask := func(addr string) (*cluster.ClusterStatus, error) {
		if id, answers := strings.CutSuffix(addr, ":1"); answers {
			return &cluster.ClusterStatus{NodeID: id}, nil
		}
		return nil, &net.OpError{Op: "dial"}
	}
	for addrs, want := range map[[2]string]string{
		{"a:1", "b:1"}: "", {"a:2", "b:2"}: "", {"a:1", "127.0.0.1:2"}: "",
		{"a:1", "b:2"}:             "b: it announces b:2 to clients, but nothing answers there from this machine",
		{"given:2", "127.0.0.1:2"}: "a: it announces given:2 to clients, but nothing answers there from this machine",
		{"a:1", "c:1"}:             "b: it announces c:1 to clients, but another node answers there",
	} {
		members := []cluster.MemberStatus{{ID: "a", RespAddr: addrs[0]}, {ID: "b", RespAddr: addrs[1]}}
		o, got := &Overview{ClusterStatus: &cluster.ClusterStatus{Members: members}}, ""
		for _, f := range o.missedAddresses("given:1", ask) {
			got += f.Text
		}
		if warns := len(o.Unreached) > 0; got != want || warns != (addrs[0] == "a:2" || addrs[1] == "127.0.0.1:2") {
			t.Errorf("%s: %q, with the warnings %q", addrs, got, o.Unreached)
		}
	}
	members := []cluster.MemberStatus{{ID: "127.0.0.1", RespAddr: "127.0.0.1:1"}, {ID: "b", RespAddr: "127.0.0.1:2"}}
	if o := (&Overview{ClusterStatus: &cluster.ClusterStatus{Members: members}}); len(o.missedAddresses("localhost:1", ask)) != 1 {
		t.Error("a wrong port passes on the nodes' own machine")
	}
}
