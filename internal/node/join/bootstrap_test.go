package join

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

func peerOf(clusterID string) transport.Identity {
	return transport.Identity{ClusterID: clusterID, NodeID: "n3"}
}

func TestCallOutlastsRestart(t *testing.T) {
	t.Parallel()
	m := openMember(t, Config{Bootstrap: true}, nil)
	m.NoteCall(peerOf(""))
	if !m.checkBootstrap() {
		t.Error("the call of another empty node prevents a bootstrap")
	}
	m.NoteCall(peerOf("old"))
	m = mustRestart(t, m)
	if m.hadState || m.checkBootstrap() || !m.waitsToBootstrap {
		t.Errorf("the node does not wait (it has state: %v)", m.hadState)
	}
	wantError(t, m.checkNotExpected(discovery{}), `"redoubt cluster abandon old" at node n1`)
	m.cfg.Force = true
	if !m.checkBootstrap() {
		t.Error("bootstrap-force has no effect")
	}
}

func TestClusterAtJoinAddressIsRemembered(t *testing.T) {
	t.Parallel()
	others := otherNodes{otherAddr: ledBy("n2", "old")}
	m := openMember(t, Config{Bootstrap: true, Addrs: []string{otherAddr}}, others)
	if m.checkBootstrap() {
		t.Error("the node begins a cluster beside the one that join names")
	}
	clear(others)
	wantError(t, mustRestart(t, m).checkNotExpected(discovery{}), "node n2 of cluster old")
}

func TestAbandonEndsTheWaitForOneCluster(t *testing.T) {
	t.Parallel()
	m := openMember(t, Config{}, nil)
	m.NoteCall(peerOf("old"))
	m.NoteCall(peerOf("other"))
	wantError(t, m.StopWaiting("typo"), "does not wait for cluster typo")
	testenv.Must(t, m.StopWaiting("old"))
	wantError(t, m.checkNotExpected(discovery{}), "cluster other")
	testenv.Must(t, m.StopWaiting("other"))

	m = mustRestart(t, m)
	m.NoteCall(peerOf("old"))
	m.NoteCall(peerOf("old.2.5000"))
	wantError(t, m.checkNotExpected(discovery{}), "")
	m.NoteCall(peerOf("third"))
	wantError(t, m.checkNotExpected(discovery{}), "cluster third")
}

func TestCallToAnotherEmptyNode(t *testing.T) {
	t.Parallel()
	called := &cluster.ClusterStatus{NodeID: "n2", CalledBy: caller{Cluster: "old", Node: "n3"}.String()}
	m := openMember(t, Config{}, otherNodes{otherAddr: called})
	found := m.discoverOnce(t.Context(), []string{otherAddr})
	wantError(t, m.checkNotExpected(found), `"redoubt cluster abandon old" at node n2`)
	m.NoteCall(peerOf("old"))
	testenv.Must(t, m.StopWaiting("old"))
	wantError(t, m.checkNotExpected(found), "")
}

func TestMemberRemembersNoCall(t *testing.T) {
	t.Parallel()
	m := openMember(t, Config{}, nil)
	m.NoteCall(peerOf("ours"))
	testenv.Must(t, m.dir.SetClusterID("ours"))
	m.NoteCall(peerOf("other"))
	if _, known := m.callers.find("other"); known {
		t.Error("a member has noted a call")
	}
	wantError(t, m.StopWaiting("ours"), "is in a cluster")
}

// A caller beyond the limit is noted once there is room, so the node never stops waiting while it calls.
func TestCallersAreLimited(t *testing.T) {
	t.Parallel()
	m := openMember(t, Config{}, nil)
	for i := range callersMax + 1 {
		m.NoteCall(peerOf(fmt.Sprint("c", i)))
	}
	if n := len(m.callers.awaited()); n != callersMax {
		t.Errorf("%d callers", n)
	}
	testenv.Must(t, m.StopWaiting("c0"))
	m.NoteCall(peerOf("late"))
	testenv.Must(t, m.StopWaiting("late"))
}

type removedShard string

func (r removedShard) Removed(_ context.Context, v shard.Vacancy) bool { return v.Shard == string(r) }

func TestRemovalOfShardEndsTheWait(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		call func(*Member)
		want string
	}{
		"a shard that named no vacancy": {func(m *Member) { m.NoteShardCall(peerOf("b")) }, ""},
		"a shard that named the same":   {func(m *Member) { m.NoteVacancy(peerOf("b"), shard.Vacancy{Shard: "lost"}) }, ""},
		"a member of the lost shard":    {func(m *Member) { m.NoteCall(peerOf("lost.2.5000")) }, ""},
		"a shard that named another":    {func(m *Member) { m.NoteVacancy(peerOf("b"), shard.Vacancy{Shard: "x"}) }, "cluster b"},
		"a member of another cluster":   {func(m *Member) { m.NoteCall(peerOf("b")) }, "cluster b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := openMember(t, Config{}, nil)
			m.NoteShardCall(peerOf("a"))
			m.NoteVacancy(peerOf("a"), shard.Vacancy{Shard: "lost"})
			m.NoteShardCall(peerOf("a"))
			c.call(m)
			m = mustRestart(t, m)
			m.checkVacancies(t.Context(), removedShard("unrelated"))
			wantError(t, m.checkNotExpected(discovery{}), "cluster a")
			m.checkVacancies(t.Context(), removedShard("lost"))
			wantError(t, m.checkNotExpected(discovery{}), c.want)
		})
	}
}

func TestNodeThatIsCalledAtItsClientPortBootstrapsLate(t *testing.T) {
	nothing := func(*scene) {}
	called := func(s *scene) { s.NoteCall(peerOf("old")) }
	added := func(s *scene) { s.edit(func() { s.voters = 1 }) }
	for name, c := range map[string]struct {
		given           []setup
		first, then     func(*scene)
		atOnce, putsOff bool
		acts            string
	}{
		"nobody calls":         {nil, nothing, nothing, false, true, "bootstrap"},
		"a cluster calls":      {nil, nothing, called, false, true, ""},
		"a cluster adds it":    {nil, nothing, added, false, true, ""},
		"a cluster has called": {nil, called, nothing, false, false, ""},
		"it is forced":         {given(forced), nothing, nothing, true, false, ""},
	} {
		play(t, name, append(c.given, bootstraps), func(s *scene) {
			s.ExpectCallsAtClientPort()
			c.first(s)
			if atOnce := s.checkBootstrap(); atOnce != c.atOnce || s.bootstrapsLate.Load() != c.putsOff {
				s.t.Errorf("it bootstraps at once: %t, and late: %t", atOnce, s.bootstrapsLate.Load())
			}
			if c.putsOff {
				wantError(s.t, s.Join(s.t.Context(), otherAddr), "about to create a cluster")
				time.AfterFunc(listenAmongOthers-1, func() { c.then(s) })
			}
			testenv.Must(s.t, s.BootstrapUnlessCalled())
			s.wantActs(c.acts)
		})
	}
}
