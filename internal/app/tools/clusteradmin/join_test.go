package clusteradmin

import (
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

// joinScene is the node n2, which is to join the cluster of n1.
type joinScene struct {
	mu          sync.Mutex
	own, target cluster.ClusterStatus
	// leaderless is the number of statuses in which the target will yet have no leader. If it is locked, it shows none.
	leaderless int
	locked     bool
	asked      int
	replicaOf  func(s *joinScene) string // called with mu held
}

func (s *joinScene) admit() string {
	s.target.Members = append(s.target.Members, cluster.MemberStatus{ID: "n2"})
	s.own = s.target
	s.own.NodeID = "n2"
	return "+OK\r\n"
}

func statusReply(t *testing.T, st cluster.ClusterStatus) string {
	text, err := json.Marshal(st)
	if err != nil {
		t.Error(err)
	}
	w := wire.NewWriter()
	w.Bulk(text)
	return string(w.Bytes())
}

func (s *joinScene) start(t *testing.T) *Join {
	s.mu.Lock()
	defer s.mu.Unlock()
	node := resptest.Fake(t, func(words []string) string {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch words[0] {
		case "INFO":
			return "$0\r\n\r\n"
		case "REPLICAOF":
			s.asked++
			return s.replicaOf(s)
		}
		return statusReply(t, s.own)
	})
	to := resptest.Fake(t, func([]string) string {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.locked {
			return "-NOAUTH Authentication required.\r\n"
		}
		st := s.target
		if s.leaderless > 0 {
			s.leaderless--
			st.LeaderID = ""
		}
		return statusReply(t, st)
	})
	s.own.NodeID = "n2"
	s.target = cluster.ClusterStatus{NodeID: "n1", ClusterID: "c", LeaderID: "n1", Term: 1,
		Members: []cluster.MemberStatus{{ID: "n1", RespAddr: to, State: "leader"}}}
	return &Join{Node: &clusterclient.Admin{Addr: node}, To: []string{to}}
}

func TestJoinOutlastsElectionsAndLostReplies(t *testing.T) {
	atFirst := func(first func(*joinScene) string) func(*joinScene) string {
		return func(s *joinScene) string {
			if s.asked == 1 {
				return first(s)
			}
			return s.admit()
		}
	}
	noLeader := func(*joinScene) string { return "-ERR " + command.ErrLeaderUnknown.Error() + "\r\n" }
	deposed := func(s *joinScene) string { s.target.Term++; return "-ERR connection reset\r\n" }
	for name, c := range map[string]struct {
		scene *joinScene
		asked int
		fails string
	}{
		"an election is running":     {&joinScene{leaderless: 2, replicaOf: (*joinScene).admit}, 1, ""},
		"only the node can see that": {&joinScene{locked: true, replicaOf: atFirst(noLeader)}, 2, ""},
		"the leader dies meanwhile":  {&joinScene{replicaOf: atFirst(deposed)}, 2, ""},
		"the request is lost":        {&joinScene{replicaOf: atFirst(func(*joinScene) string { return "" })}, 2, ""},
		// A second REPLICAOF would move leadership.
		"the reply is lost": {&joinScene{replicaOf: func(s *joinScene) string { s.admit(); return "" }}, 1, ""},
		"refused for good":  {&joinScene{replicaOf: func(*joinScene) string { return "-ERR refused: no\r\n" }}, 1, "refused: no"},
	} {
		t.Run(name, func(t *testing.T) {
			join := c.scene.start(t)
			joined, err := join.Run(t.Context())
			if c.fails != "" && (err == nil || !strings.Contains(err.Error(), c.fails)) {
				t.Errorf("got %v, want %q", err, c.fails)
			}
			if c.fails == "" {
				repeat := Join{Node: join.Node, To: join.To}
				again, errAgain := repeat.Run(t.Context())
				if err != nil || joined.ID != "n2" || joined.Already || errAgain != nil || !again.Already {
					t.Errorf("%+v, %v; when repeated: %+v, %v", joined, err, again, errAgain)
				}
			}
			c.scene.mu.Lock()
			defer c.scene.mu.Unlock()
			if c.scene.asked != c.asked {
				t.Errorf("the node was asked %d times, want %d", c.scene.asked, c.asked)
			}
		})
	}
}
