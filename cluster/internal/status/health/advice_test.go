package health

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
)

func TestNoRemovalIsAdvisedWithoutAMajority(t *testing.T) {
	st := &api.ClusterStatus{LeaderID: "n1", Quorum: 2, Members: []api.MemberStatus{
		{ID: "n1", Voter: true, State: "leader"},
		{ID: "n2", Voter: true, State: api.StateUnreachable},
		{ID: "n3", Voter: true, State: api.StateUnreachable},
	}}
	if advice := adviceForSilent(st, &st.Members[2]); strings.Contains(advice, "remove") {
		t.Error(advice)
	}
}

func TestArchiveNamesTheFollowersThatHaveNotLooked(t *testing.T) {
	st := &api.ClusterStatus{LeaderID: "n1", Members: []api.MemberStatus{{ID: "n1"}, {ID: "n2"}, {ID: "n3", Witness: true}}}
	looking := &upload.Status{Evidence: upload.Evidence{Looking: true}}
	evaluateArchive(st, []*api.NodeStatus{
		{ID: "n1", Archive: new(upload.Status)}, {ID: "n2", Archive: looking}, {ID: "n3", Archive: looking},
	})
	if got := st.Archive.Evidence.Unconfirmed; got != "n2" {
		t.Errorf("%q have not looked", got)
	}
}
