package clusterclient

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/resp/resptest"
)

// fakeRaftNode answers INFO with the given texts in turn, repeating the last, and DBSIZE with read.
func fakeRaftNode(t *testing.T, read string, infos ...string) string {
	var asked atomic.Int32
	return resptest.Fake(t, func(words []string) string {
		switch words[0] {
		case "INFO":
			info := infos[min(int(asked.Add(1)), len(infos))-1]
			return fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
		case "DBSIZE":
			return read + "\r\n"
		}
		return "+OK\r\n"
	})
}

func raftInfo(cluster, state string, term, applied int, leader string) string {
	return fmt.Sprintf("raft_cluster_id:%s\r\nraft_state:%s\r\nraft_term:%d\r\nraft_applied_index:%d\r\nraft_leader_addr:%s\r\n",
		cluster, state, term, applied, leader)
}

func TestCurrentNeedsProof(t *testing.T) {
	leads := raftInfo("c", "leader", 2, 9, "")
	leader, deposed := fakeRaftNode(t, ":1", leads), fakeRaftNode(t, "-CLUSTERDOWN the read was not served", leads)
	node := func(cluster, state string, applied int, leader string) string {
		return fakeRaftNode(t, ":1", raftInfo(cluster, state, 2, applied, leader))
	}
	for name, c := range map[string]struct{ addr, want string }{
		"a leader":                       {leader, ""},
		"a follower":                     {node("c", "follower", 9, leader), ""},
		"a deposed leader":               {deposed, "has not confirmed a read"},
		"a follower of a deposed leader": {node("c", "follower", 9, deposed), "has not confirmed a read"},
		"a follower of a follower":       {node("c", "follower", 9, node("c", "follower", 9, leader)), "no longer leads"},
		"a leader that was elected anew": {fakeRaftNode(t, ":1", leads, leads, raftInfo("c", "leader", 4, 9, "")), "no longer leads"},
		"behind":                         {node("c", "follower", 8, leader), "at log index 8, and its leader at 9"},
		"cut off":                        {node("c", "candidate", 9, ""), "no leader"},
		"removed":                        {node("c", "removed", 9, leader), "removed"},
		"of another cluster":             {node("d", "follower", 9, leader), "another cluster"},
	} {
		err := new(Admin).ConfirmCurrent(t.Context(), c.addr, 0)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := new(Admin).ConfirmCurrent(t.Context(), fakeRaftNode(t, "-NOPERM no", leads), time.Hour); !IsUnavailable(err) {
		t.Errorf("without the permission: %v", err)
	}
}

// The follower has to reach the index of the first read, and not that of a later one.
func TestCurrentWaitsForElectionAndFollower(t *testing.T) {
	leader := fakeRaftNode(t, ":1", raftInfo("c", "leader", 2, 9, ""), raftInfo("c", "leader", 2, 9, ""), raftInfo("c", "leader", 2, 99, ""))
	follower := fakeRaftNode(t, ":1",
		raftInfo("c", "candidate", 1, 7, ""), raftInfo("c", "follower", 2, 8, leader), raftInfo("c", "follower", 2, 9, leader))
	if err := new(Admin).ConfirmCurrent(t.Context(), follower, time.Minute); err != nil {
		t.Error(err)
	}
}
