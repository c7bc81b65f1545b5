package rollback

import (
	"encoding/json"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

func TestOnlyProofWithdrawsASoleVoter(t *testing.T) {
	stranger := ForgottenMember{ClusterID: "cluster", NodeID: "x", Instance: "X"}
	for name, c := range map[string]struct {
		from                string
		committed           Position
		unsynced, withdraws bool
	}{
		"a stranger is further":         {from: "x", committed: Position{Term: 4, Index: 13}, withdraws: true},
		"a stranger has other entries":  {from: "x", committed: Position{Term: 5, Index: 9}, withdraws: true},
		"a join that was lost":          {from: "x", committed: Position{Term: 4, Index: 9}},
		"a removal that is half done":   {from: "x", committed: Position{Term: 4, Index: 12}},
		"a stranger has nothing":        {from: "x"},
		"a member or a removed node":    {from: "b", committed: Position{Term: 4, Index: 13}},
		"a power cut shortened the log": {from: "x", committed: Position{Term: 4, Index: 13}, unsynced: true},
	} {
		s := newServer(t, func(s *server, _ *MonitorConfig) { s.stranger, s.unsynced = stranger, c.unsynced })
		s.report()
		s.save(true)
		report, err := json.Marshal(Report{Committed: Mark{Position: c.committed}})
		testenv.Must(t, err)
		_, err = s.HandleReport(transport.Identity{ClusterID: "cluster", NodeID: c.from, Instance: "X"}, report)
		testenv.Must(t, err)
		restarted := newServer(t, func(next *server, _ *MonitorConfig) { next.stranger, next.progress = stranger, s.progress })
		restarted.ReviewDirectory()
		if s.withdrawn != c.withdraws || restarted.withdrawn != c.withdraws {
			t.Errorf("%s: withdrawn %t, and after a restart %t", name, s.withdrawn, restarted.withdrawn)
		}
	}
}

func TestProofHoldsOnlyWhileTheNodeLeadsAlone(t *testing.T) {
	stranger := ForgottenMember{ClusterID: "cluster", NodeID: "x", Instance: "X"}
	progress, err := json.Marshal(State{Forgotten: stranger})
	testenv.Must(t, err)
	for without, want := range map[ForgottenMember]string{stranger: "x", {}: ""} {
		s := newServer(t, func(s *server, _ *MonitorConfig) { s.stranger, s.progress = without, progress })
		if got := s.Forgotten(); got != want {
			t.Errorf("leading alone without %+v, it names %q", without, got)
		}
	}
}

// The members of the tests of forks know each other.
func (*member) LeadsAloneWithout(ForgottenMember) bool { return false }
