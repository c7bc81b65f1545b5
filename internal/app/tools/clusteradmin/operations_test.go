package clusteradmin

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/resp/resptest"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// fakeCluster simulates two nodes with a leader that the test controls.
type fakeCluster struct {
	mu      sync.Mutex
	leader  string
	term    uint64
	asked   int
	drained string
	admin   func(f *fakeCluster) string // called with mu held
	addrs   map[string]string
}

func newFakeCluster(t *testing.T, admin func(*fakeCluster) string) *fakeCluster {
	f := &fakeCluster{leader: "n1", term: 1, admin: admin, addrs: map[string]string{}}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range []string{"n1", "n2"} {
		f.addrs[id] = resptest.Fake(t, func(words []string) string { return f.answer(t, words) })
	}
	return f
}

func (f *fakeCluster) answer(t *testing.T, words []string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if words[1] == "ADMIN" {
		f.asked++
		return f.admin(f)
	}
	st := cluster.ClusterStatus{LeaderID: f.leader, Term: f.term}
	for _, id := range []string{"n1", "n2"} {
		m := cluster.MemberStatus{ID: id, RespAddr: f.addrs[id], State: "follower", Drained: id == f.drained}
		if id == f.leader {
			m.State = "leader"
		}
		st.Members = append(st.Members, m)
	}
	b, err := json.Marshal(st)
	if err != nil {
		t.Error(err)
	}
	w := wire.NewWriter()
	w.Bulk(b)
	return string(w.Bytes())
}

func (f *fakeCluster) transfer() (asked int, err error) {
	err = Perform(context.Background(), &clusterclient.Admin{Addr: f.addrs["n1"]}, cluster.OpTransfer, "")
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked, err
}

func TestOperationWhoseAnswerIsLost(t *testing.T) {
	move := func(f *fakeCluster) { f.leader, f.term = "n2", f.term+1 }
	handingOver := "-ERR " + command.ErrTransferInProgress.Error() + "\r\n"
	for _, tc := range []struct {
		name  string
		admin func(*fakeCluster) string
		asked int
		fails string
	}{
		{"it happened", func(f *fakeCluster) string { move(f); return "" }, 1, ""},
		{"refused while the leader changed", func(f *fakeCluster) string {
			if f.asked == 1 {
				f.term++
				return "-ERR not the leader\r\n"
			}
			move(f)
			return "+OK\r\n"
		}, 2, ""},
		{"it happened after its timeout", func(f *fakeCluster) string { move(f); return "-ERR no answer in time\r\n" }, 1, ""},
		{"another transfer succeeds", func(f *fakeCluster) string { move(f); return handingOver }, 1, ""},
		{"another transfer fails", func(f *fakeCluster) string {
			if f.asked == 1 {
				return handingOver
			}
			move(f)
			return "+OK\r\n"
		}, 2, ""},
		{"the node does not know the leader yet", func(f *fakeCluster) string {
			if f.asked == 1 {
				return "-ERR " + command.ErrLeaderUnknown.Error() + "\r\n"
			}
			move(f)
			return "+OK\r\n"
		}, 2, ""},
		{"refused for good", func(*fakeCluster) string { return "-ERR remote: refused: no\r\n" }, 1, "transfer-leader: refused: no"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			asked, err := newFakeCluster(t, tc.admin).transfer()
			if asked != tc.asked || (err == nil) != (tc.fails == "") || err != nil && err.Error() != tc.fails {
				t.Errorf("asked %d times, %v", asked, err)
			}
		})
	}
}

func TestRefusedDrainSaysWhatItLeaves(t *testing.T) {
	for _, marked := range []string{"n1", ""} {
		f := newFakeCluster(t, func(f *fakeCluster) string {
			f.drained = marked
			return "-ERR refused: no other voter can lead\r\n"
		})
		err := Perform(t.Context(), &clusterclient.Admin{Addr: f.addrs["n1"]}, cluster.OpDrain, "n1")
		if err == nil || strings.Contains(err.Error(), "marked as drained, but still leads") != (marked != "") {
			t.Errorf("with %q marked: %v", marked, err)
		}
	}
}

func TestTransferGoesByTheWinner(t *testing.T) {
	for _, tc := range []struct{ to, winner, want string }{
		{"", "n2", "n2"},
		{"n2", "n2", "n2"},
		{"", "n1", "n1 has given up leadership, but leads again"},
		{"n2", "n1", "leadership has moved, but n1 leads now, and not n2"},
	} {
		f := newFakeCluster(t, func(f *fakeCluster) string {
			f.leader = tc.winner
			f.term++
			return "+OK\r\n"
		})
		got, err := Transfer(t.Context(), &clusterclient.Admin{Addr: f.addrs["n1"]}, tc.to)
		if err != nil {
			got = strings.TrimPrefix(err.Error(), "transfer-leader: ")
		}
		if got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

// A leader that cannot confirm its leadership may still name itself in its status.
func TestRefusedTransferToTheLeaderFails(t *testing.T) {
	f := newFakeCluster(t, func(*fakeCluster) string { return "-ERR refused: no\r\n" })
	if leader, err := Transfer(t.Context(), &clusterclient.Admin{Addr: f.addrs["n1"]}, "n1"); err == nil {
		t.Errorf("it says that %s leads", leader)
	}
}
