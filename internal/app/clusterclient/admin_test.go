package clusterclient

import (
	"encoding/json"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestRefusalText(t *testing.T) {
	err := error(&Refusal{Text: "ERR remote: refused: node n1 is the last voter "})
	var r *Refusal
	if !errors.As(err, &r) || r.Error() != "refused: node n1 is the last voter" {
		t.Error(r)
	}
}

// fakeLeader returns the address of a node that reports a leader at leaderAddr.
func fakeLeader(t *testing.T, clusterID, leaderAddr string) string {
	st, _ := json.Marshal(cluster.ClusterStatus{ClusterID: clusterID, LeaderID: "n", Members: []cluster.MemberStatus{{ID: "n", State: "leader", RespAddr: leaderAddr}}})
	return resptest.Fake(t, func([]string) string { return "+" + string(st) + "\r\n" })
}

func TestAddressOfAnotherShardIsSkipped(t *testing.T) {
	nodes := []slots.Node{{RespAddr: fakeLeader(t, "b", "wrong")}, {RespAddr: fakeLeader(t, "a", "right")}}
	a := new(Admin).ForShard(&slots.ShardStatus{ShardInfo: slots.ShardInfo{Shard: slots.ShardID("a"), Nodes: nodes}})
	if addr, err := a.LeaderAddr(t.Context()); addr != "right" {
		t.Error(addr, err)
	}
}

func TestMemberThatWasRecoveredIsSkipped(t *testing.T) {
	a := &Admin{Addr: resptest.Fake(t, func([]string) string { return "-LOADING it has restarted\r\n" })}
	members := []cluster.MemberStatus{{RespAddr: fakeLeader(t, "a.2.5", "wrong")}, {RespAddr: fakeLeader(t, "a", "right")}}
	a.rememberMembers(&cluster.ClusterStatus{ClusterID: "a", Members: members})
	if addr, err := a.LeaderAddr(t.Context()); addr != "right" {
		t.Error(addr, err)
	}
}

func TestLeaderIsAwaitedAtANodeThatLoads(t *testing.T) {
	st, _ := json.Marshal(cluster.ClusterStatus{LeaderID: "n", Members: []cluster.MemberStatus{{ID: "n", State: "leader", RespAddr: "right"}}})
	for _, password := range []string{"", "secret"} {
		var loaded atomic.Bool
		a := &Admin{Options: Options{Password: password}, Addr: resptest.Fake(t, func([]string) string {
			if !loaded.Swap(true) {
				return "-LOADING Redis is loading the dataset in memory\r\n"
			}
			return "+" + string(st) + "\r\n"
		})}
		if addr, err := a.LeaderAddr(t.Context()); addr != "right" {
			t.Errorf("with the password %q: %q, %v", password, addr, err)
		}
	}
}

func TestLeaderIsFoundPastAFrozenNode(t *testing.T) {
	testenv.FullOnly(t, "it waits for a timeout")
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	a := &Admin{Addr: fakeLeader(t, "a", fakeLeader(t, "a", "next")), Options: Options{Password: "p"}}
	if _, err := a.LeaderAddr(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.Addr = frozen.Addr().String()
	if addr, err := a.LeaderAddr(t.Context()); addr != "next" {
		t.Error(addr, err)
	}
}

func TestSingleNodeThatAnnouncesLoopbackStaysAtTheGivenAddress(t *testing.T) {
	local := resptest.Fake(t, func(words []string) string {
		t.Errorf("another node on the tool's machine got %q", words)
		return "-ERR no\r\n"
	})
	status, _ := json.Marshal(cluster.ClusterStatus{
		NodeID: "n", LeaderID: "n", Members: []cluster.MemberStatus{{ID: "n", State: "leader", RespAddr: local}},
	})
	shards, _ := json.Marshal(slots.Status{
		Shards: []slots.ShardStatus{{ShardInfo: slots.ShardInfo{Shard: "s", Nodes: []slots.Node{{RespAddr: local, Leader: true}}}}},
	})
	_, port, _ := net.SplitHostPort(resptest.Fake(t, func(words []string) string {
		if words[1] == "SHARDS" {
			return "+" + string(shards) + "\r\n"
		}
		return "+" + string(status) + "\r\n"
	}))
	given := "0.0.0.0:" + port // This is no loopback address, but it leads to this machine.
	m, err := FetchSlotMap(t.Context(), &Admin{Addr: given})
	testenv.Must(t, err)
	if addr, err := m[0].Admin.LeaderAddr(t.Context()); addr != given {
		t.Errorf("the leader is at %q: %v", addr, err)
	}
}
