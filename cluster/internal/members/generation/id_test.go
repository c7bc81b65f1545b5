package generation

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestIDThatNoRecoveryMakesIsAnOrigin(t *testing.T) {
	const overflow = "c1.99999999999999999999.5"
	for _, id := range []string{"c1.x.5", "c1.2.x", "c1.1.5", "c1.0.5", "c1.2", "c1.2.5.5", overflow} {
		next := Next(id, time.UnixMilli(7), 0, 0)
		if Supersedes(id, "c1") || Supersedes("c1.3.5", id) || next != id+".2.7" {
			t.Errorf("%s counts as a generation of c1, and is followed by %s", id, next)
		}
	}
	if Supersedes(".2.5", "") {
		t.Error("a node without a cluster is superseded")
	}
}

func TestRecoveryLeavesTheSurvivorAsTheOnlyVoter(t *testing.T) {
	survivor := serverid.New("n2", strings.Repeat("a", 32))
	if serverid.IsPlain(survivor) {
		t.Fatal("the survivor does not differ from its former self")
	}
	want := parttest.Voters("n1", "n2", "n3")
	want[0].Suffrage, want[1].ID, want[2].Suffrage = raft.Nonvoter, survivor, raft.Nonvoter
	for _, voters := range [][]string{nil, {"n2"}, {"n2", "n3"}} {
		logs, err := SiteRecoveryEntries(10, 4, 5000, "c1.2.5000", survivor, parttest.Voters("n1", "n2", "n3"), voters)
		testenv.Must(t, err)
		for i, l := range logs {
			if l.Index != uint64(11+i) || l.Term != 4 {
				t.Errorf("entry %d of term %d does not continue the log", l.Index, l.Term)
			}
		}
		checkRecovery(t, logs[0], voters)
		if got := raft.DecodeConfiguration(logs[1].Data).Servers; !slices.Equal(got, want) {
			t.Errorf("the servers are %v", got)
		}
	}
}

func checkRecovery(t *testing.T, l *raft.Log, voters []string) {
	h, body, err := fsm.DecodeEntry(l.Data)
	testenv.Must(t, err)
	var got fsm.Recovery
	testenv.Must(t, json.Unmarshal(body, &got))
	want := fsm.Recovery{ClusterID: "c1.2.5000", Incarnation: slots.NewIncarnation(2, 5000)}
	if voters != nil {
		want.Voters = &voters
	}
	if h.Kind != fsm.EntryRecover || h.Time != 5000 || !reflect.DeepEqual(got, want) {
		t.Errorf("the entry is %+v %s", h, body)
	}
}

// An empty list would make standbys of all members.
func TestRecoveryWithoutVotersNamesNone(t *testing.T) {
	servers := parttest.Voters("n1")
	logs, err := SiteRecoveryEntries(10, 4, 5000, "c1.2.5000", "n1", servers, []string{})
	testenv.Must(t, err)
	checkRecovery(t, logs[0], nil)
}
