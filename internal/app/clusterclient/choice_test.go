package clusterclient

import (
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func bulk(text string) string {
	return strings.TrimPrefix(string(respclient.AppendCommand(nil, text)), "*1\r\n")
}

// member returns the status of a follower in a healthy cluster of three, after the changes.
func member(clusterID string, changes ...func(*cluster.ClusterStatus)) *cluster.ClusterStatus {
	st := &cluster.ClusterStatus{NodeID: "n1", ClusterID: clusterID, LeaderID: "n2", Quorum: 2, Members: []cluster.MemberStatus{
		{ID: "n1", State: "follower", Voter: true}, {ID: "n2", State: "leader", Voter: true}, {ID: "n3", State: "follower", Voter: true},
	}}
	for _, change := range changes {
		change(st)
	}
	return st
}

func cutOff(st *cluster.ClusterStatus) {
	st.Members[1].State, st.Members[2].State = cluster.StateUnreachable, cluster.StateUnreachable
}

func stillLeads(st *cluster.ClusterStatus) { st.LeaderID, st.Members[0].State = "n1", "leader" }
func electing(st *cluster.ClusterStatus)   { st.LeaderID = "" }
func removed(st *cluster.ClusterStatus)    { st.Members = st.Members[1:] }
func witness(st *cluster.ClusterStatus)    { st.Members[0].Witness = true }
func behind(st *cluster.ClusterStatus)     { st.Members[0].Loading = true }
func sharded(st *cluster.ClusterStatus)    { st.Sharded = true }

// startedAt gives one member's process a time of its start.
func startedAt(member int, millis int64) func(*cluster.ClusterStatus) {
	return func(st *cluster.ClusterStatus) { st.Members[member].StartedMillis = millis }
}

func movedLeader(st *cluster.ClusterStatus)    { st.Members[1].RaftAddr = "elsewhere:1" }
func replacedLeader(st *cluster.ClusterStatus) { st.Members[1].Instance = "new" }

func ledByThird(st *cluster.ClusterStatus) {
	st.LeaderID, st.Members[1].State, st.Members[2].State = "n3", "follower", "leader"
}

// fakeNode answers with one status after another, and stays with the last. Shards a and b are one cluster, from which
// shard r was removed.
func fakeNode(t *testing.T, statuses ...*cluster.ClusterStatus) string {
	var asked atomic.Int64
	return resptest.Fake(t, func(words []string) string {
		var reply any
		switch {
		case words[0] == "INFO" && statuses[0].ClusterID == "r":
			return bulk("shard_removed:1\r\n")
		case words[0] != "REDOUBT":
			return "+OK\r\n"
		case words[1] == "SHARDS":
			reply = slots.Status{Cluster: "ab", Shards: []slots.ShardStatus{
				{ShardInfo: slots.ShardInfo{Shard: "a"}}, {ShardInfo: slots.ShardInfo{Shard: "b"}},
			}}
		default:
			reply = statuses[min(int(asked.Add(1)), len(statuses))-1]
		}
		text, _ := json.Marshal(reply)
		return bulk(string(text))
	})
}

func TestChoiceAmongAddresses(t *testing.T) {
	always := func(reply string) string { return resptest.Fake(t, func([]string) string { return reply }) }
	onlyInfo := func(leader string) string {
		return resptest.Fake(t, func(words []string) string {
			if words[0] != "INFO" {
				return "-NOPERM no\r\n"
			}
			return bulk("raft_cluster_id:a\r\nraft_state:follower\r\nraft_leader_id:" + leader + "\r\n")
		})
	}
	leaderByInfo := func(runID string) string {
		return resptest.Fake(t, func(words []string) string {
			if words[0] != "INFO" {
				return "-NOPERM no\r\n"
			}
			return bulk("run_id:" + runID + "\r\nraft_cluster_id:a\r\nraft_state:leader\r\nraft_node_id:n2\r\nraft_leader_id:n2\r\n")
		})
	}
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	t.Cleanup(func() { _ = frozen.Close() })
	nodes := map[string]string{
		"a": fakeNode(t, member("a")), "a2": fakeNode(t, member("a")), "other": fakeNode(t, member("x")),
		"cut-off": fakeNode(t, member("a", cutOff)), "cut-off-leader": fakeNode(t, member("a", cutOff, stillLeads)),
		"removed": fakeNode(t, member("a", removed)), "witness": fakeNode(t, member("a", witness)),
		"behind": fakeNode(t, member("a", behind)), "empty": fakeNode(t, &cluster.ClusterStatus{NodeID: "n1"}),
		"elects":    fakeNode(t, member("a", electing), member("a", electing), member("a")),
		"electing":  fakeNode(t, member("a", electing)),
		"recovered": fakeNode(t, member("a.2.1")), "recovered-cut-off": fakeNode(t, member("a.2.1", cutOff)),
		"shard-a": fakeNode(t, member("a", sharded)), "shard-b": fakeNode(t, member("b", sharded)),
		"shard-a-cut-off": fakeNode(t, member("a", sharded, cutOff)), "shard-x": fakeNode(t, member("x", sharded)),
		"shard-b-recovered": fakeNode(t, member("b.2.1", sharded)), "retired": fakeNode(t, member("r", sharded)),
		"loading": always("-LOADING soon\r\n"), "frozen": frozen.Addr().String(),
		"redis": always("-ERR unknown command 'REDOUBT'\r\n"), "redis2": always("-ERR unknown command 'REDOUBT'\r\n"),
		"info-led": onlyInfo("n2"), "info-cut-off": onlyInfo(""),
		"twin": fakeNode(t, member("a", startedAt(1, 7))), "twin-elsewhere": fakeNode(t, member("a", movedLeader)),
		"twins-with-other-leader": fakeNode(t, member("a", startedAt(1, 7), startedAt(2, 7), ledByThird)),
		"idle-twin":               fakeNode(t, member("a", startedAt(1, 7), electing)),
		"before-restart":          fakeNode(t, member("a", startedAt(1, 7)), member("a")),
		"successor":               fakeNode(t, member("a", ledByThird)),
		"replacement":             fakeNode(t, member("a", startedAt(1, 7), replacedLeader)),
		"info-leader":             leaderByInfo("1"), "info-alias": leaderByInfo("1"), "info-twin": leaderByInfo("2"),
	}
	read, look, change := Purpose{}, Purpose{NoWait: true}, Purpose{Changes: true}
	const refused = ""
	for _, tc := range []struct {
		list    string
		purpose Purpose
		want    string
		warns   bool
	}{
		{"a a2", change, "a", false},
		{"cut-off cut-off-leader removed witness behind empty loading redis a", change, "a", false},
		{"frozen a", change, "a", false},
		{"a frozen", change, "a", false},
		{"removed elects", read, "elects", false},
		{"cut-off witness", read, "witness", false},
		{"info-cut-off info-led", read, "info-led", false},
		{"removed cut-off", look, "removed", false},
		{"redis redis2", read, "redis", false},
		{"cut-off", change, "cut-off", false},
		{"cut-off a other", Purpose{FirstNode: true}, "cut-off", false},
		{"cut-off a", Purpose{FirstNode: true, Changes: true}, "cut-off", false},
		{"other a", Purpose{FirstNode: true, Changes: true}, refused, false},
		{"other a", change, refused, false},
		{"other a", read, "other", true},
		{"other electing", change, refused, false},
		{"other cut-off", change, "other", false},
		{"removed other", change, refused, false},
		{"cut-off other", look, "cut-off", true},
		{"empty removed other", read, "removed", true},
		{"cut-off other", Purpose{FirstNode: true, Changes: true}, "cut-off", false},
		{"cut-off other", Purpose{NoWait: true, OneCluster: true}, refused, false},
		{"a other", Purpose{OneCluster: true}, refused, false},
		{"shard-a shard-b", Purpose{OneCluster: true}, "shard-a", false},
		{"a other", Purpose{Changes: true, Joining: []string{nodes["other"]}}, "a", false},
		{"a twin", change, refused, false},
		{"a a2 twin-elsewhere", Purpose{OneCluster: true}, refused, false},
		{"a twins-with-other-leader", change, refused, false},
		{"twin a", read, "twin", true},
		{"a twin", Purpose{FirstNode: true, Surveys: true}, "a", true},
		{"a idle-twin", change, "a", false},
		{"a before-restart", change, "a", false},
		{"a successor", change, "a", false},
		{"a replacement", change, "a", false},
		{"info-leader info-twin", change, refused, false},
		{"info-leader info-alias a", change, "info-leader", false},
		{"a recovered", change, refused, false},
		{"cut-off recovered", change, "recovered", false},
		{"recovered-cut-off a", Purpose{Changes: true, NoWait: true}, refused, false},
		{"shard-a shard-b retired", change, "shard-a", false},
		{"retired shard-b", change, "shard-b", false},
		{"shard-a shard-x", change, refused, false},
		{"shard-a shard-b shard-b-recovered", change, refused, false},
		{"shard-a-cut-off shard-b", change, "shard-b", false},
		{"shard-a-cut-off shard-b shard-a", Purpose{Changes: true, OneShard: true}, "shard-a", false},
		{"shard-a-cut-off shard-b", Purpose{NoWait: true, OneShard: true}, "shard-a-cut-off", false},
	} {
		t.Run(tc.list, func(t *testing.T) {
			t.Parallel()
			var addrs []string
			for name := range strings.FieldsSeq(tc.list) {
				addrs = append(addrs, nodes[name])
			}
			warned := false
			a := &Admin{Addr: strings.Join(addrs, ","), Purpose: tc.purpose, Warn: func(string) { warned = true }}
			err := a.ChooseAddr()
			if tc.want == refused {
				if !errors.Is(err, ErrTwoClusters) {
					t.Errorf("took position %d: %v", slices.Index(addrs, a.Addr), err)
				}
			} else if err != nil || a.Addr != nodes[tc.want] || warned != tc.warns {
				t.Errorf("took position %d, warned %v: %v", slices.Index(addrs, a.Addr), warned, err)
			}
		})
	}
}

func TestNoFallbackOnAnUnrelatedCluster(t *testing.T) {
	own := fakeNode(t, member("a"))
	for _, other := range []string{fakeNode(t, member("x", cutOff)), fakeNode(t, member("a", movedLeader))} {
		a := &Admin{Addr: own + "," + other}
		testenv.Must(t, a.ChooseAddr())
		if slices.Contains(a.Given(), other) {
			t.Errorf("%s is still among %v", other, a.Given())
		}
	}
}

// A node that does not answer cannot name its cluster, so the one that is taken in its place has to know it.
func TestSilentAddressOfNoMember(t *testing.T) {
	const dead = "127.0.0.1:1"
	for second, warns := range map[string]bool{dead: false, "127.0.0.1:2": true} {
		var status atomic.Pointer[cluster.ClusterStatus]
		addr := resptest.Fake(t, func([]string) string {
			text, _ := json.Marshal(status.Load())
			return bulk(string(text))
		})
		status.Store(member("a", func(st *cluster.ClusterStatus) {
			st.Members[0].RespAddr, st.Members[1].RespAddr = addr, second
		}))
		warned := false
		a := &Admin{Addr: dead + "," + addr, Purpose: Purpose{Changes: true}, Warn: func(string) { warned = true }}
		if err := a.ChooseAddr(); err != nil || a.Addr != addr || warned != warns {
			t.Errorf("with a member at %s: took %s, warned %v: %v", second, a.Addr, warned, err)
		}
	}
}
