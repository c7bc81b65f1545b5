package majority

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
)

// state is what n1, one of three voters, sees.
type state struct {
	leader  string
	silence time.Duration
	removed bool
	others  [2]cluster.MemberStatus
}

type node struct {
	mu    sync.Mutex
	state state
}

func (n *node) get() state {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state
}

func (n *node) set(s state) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.state = s
}

func (n *node) Leadership() (string, string, uint64) { return "n1", n.get().leader, 1 }
func (n *node) LinkUp() (bool, time.Duration)        { return n.get().leader != "", n.get().silence }
func (n *node) Removed() bool                        { return n.get().removed }

func (n *node) ClusterStatus(context.Context) cluster.ClusterStatus {
	s := n.get()
	self := cluster.MemberStatus{ID: "n1", Voter: true, State: "follower"}
	return cluster.ClusterStatus{NodeID: "n1", LeaderID: s.leader, Quorum: 2, Members: append(s.others[:], self)}
}

func TestWatcher(t *testing.T) {
	up := cluster.MemberStatus{ID: "n3", Voter: true, State: "follower"}
	down := cluster.MemberStatus{ID: "n2", Voter: true, State: cluster.StateUnreachable}
	oldCopy := cluster.MemberStatus{ID: "n3", Voter: true, State: "follower", OldCopy: "it was put back"}
	nobody := [2]cluster.MemberStatus{down, down}
	const alone = "no majority: node n1 reaches 1 of 3 voters, and a leader needs 2"
	synctest.Test(t, func(t *testing.T) {
		var w Watcher
		n := new(node)
		go w.Run(t.Context(), n)
		for _, step := range []struct {
			name  string
			state state
			lasts time.Duration
			want  string
		}{
			{"an election among a majority", state{others: [2]cluster.MemberStatus{down, up}}, time.Minute, ""},
			{"a voter is briefly silent", state{others: nobody}, time.Second, ""},
			{"it stays silent", state{others: nobody}, 2 * time.Second, alone},
			{"a leader has just come", state{leader: "n2", others: nobody}, 0, ""},
			{"only the leader's messages arrive", state{leader: "n2", others: nobody}, time.Minute, ""},
			{"the leader is silent too", state{leader: "n2", silence: time.Minute, others: nobody}, time.Minute, alone},
			{"an old copy answers", state{others: [2]cluster.MemberStatus{down, oldCopy}}, time.Minute,
				"no majority: node n1 reaches 2 of 3 voters, of which 1 can vote, and a leader needs 2"},
			{"removed", state{removed: true, others: nobody}, time.Minute, ""},
		} {
			n.set(step.state)
			time.Sleep(step.lasts)
			if got := w.Missing(); got != step.want {
				t.Errorf("%s: got %q, want %q", step.name, got, step.want)
			}
		}
	})
}
