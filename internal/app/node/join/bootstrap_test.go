package join

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

func peerOf(clusterID string) transport.Identity {
	return transport.Identity{ClusterID: clusterID, NodeID: "n3"}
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

// wantWaitsFor requires that the node has begun no cluster and says why, or has begun one if text is empty.
func (s *scene) wantWaitsFor(text string) {
	s.t.Helper()
	s.pass(2 * time.Second)
	if got := s.Verdict().Text(); (len(s.acts) > 0) != (text == "") || !strings.Contains(got, text) {
		s.t.Errorf("the node has done %q, and says %q, want %q", s.acts, got, text)
	}
}

func TestCallOutlastsRestart(t *testing.T) {
	play(t, "of an empty node", given(bootstraps), func(s *scene) {
		s.NoteCall(peerOf(""))
		s.start()
		s.wantWaitsFor("")
	})
	play(t, "of a member", given(bootstraps), func(s *scene) {
		s.NoteCall(peerOf("old"))
		s.reopen()
		s.start()
		s.wantWaitsFor(`"redoubt cluster abandon old" at node n1`)
		forced(s)
		s.reopen()
		s.start()
		s.wantWaitsFor("")
	})
}

func TestClusterAtJoinAddressIsRemembered(t *testing.T) {
	for name, force := range map[string]setup{"after a restart": nil, "a failed join is not forced": forced} {
		play(t, name, given(bootstraps, answers(otherAddr, ledBy("n2", "old")), refuses), func(s *scene) {
			if force != nil {
				force(s)
				s.reopen()
			}
			s.start()
			s.pass(0)
			s.edit(func() { clear(s.others); s.acts = nil })
			if force == nil {
				s.reopen()
				s.start()
			}
			s.wantWaitsFor("node n2 of cluster old")
		})
	}
}

func TestAbandonEndsTheWaitForOneCluster(t *testing.T) {
	play(t, "", given(bootstraps), func(s *scene) {
		s.NoteCall(peerOf("old"))
		s.NoteCall(peerOf("other"))
		wantError(s.t, s.StopWaiting("typo"), "does not wait for cluster typo")
		testenv.Must(s.t, s.StopWaiting("old"))
		s.reopen()
		s.NoteCall(peerOf("old"))
		s.NoteCall(peerOf("old.2.5000"))
		s.start()
		s.wantWaitsFor("cluster other")
		testenv.Must(s.t, s.StopWaiting("other"))
		s.wantWaitsFor("")
	})
}

func TestCallToAnotherEmptyNode(t *testing.T) {
	called := &cluster.ClusterStatus{NodeID: "n2", CalledBy: caller{Cluster: "old", Node: "n3"}.String()}
	play(t, "", given(bootstraps, answers(otherAddr, called)), func(s *scene) {
		s.start()
		s.wantWaitsFor(`"redoubt cluster abandon old" at node n2`)
		s.NoteCall(peerOf("old"))
		testenv.Must(s.t, s.StopWaiting("old"))
		s.wantWaitsFor("")
	})
}

func TestRefusedLoginIsRemembered(t *testing.T) {
	play(t, "", given(bootstraps, answers(otherAddr, denies)), func(s *scene) {
		s.start()
		s.wantWaitsFor("has refused this node's login")
		s.edit(func() { clear(s.others) })
		s.reopen()
		s.start()
		s.wantWaitsFor("has refused this node's login")
		s.edit(func() { s.others[otherAddr] = waiting("n2") })
		s.wantWaitsFor("")
	})
	play(t, "unless it is forced", given(bootstraps, forced, answers(otherAddr, denies)), func(s *scene) {
		s.start()
		s.wantWaitsFor("")
	})
}

func TestRemovalOfShardEndsTheWait(t *testing.T) {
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
		play(t, name, given(bootstraps), func(s *scene) {
			s.NoteShardCall(peerOf("a"))
			s.NoteVacancy(peerOf("a"), shard.Vacancy{Shard: "lost"})
			s.NoteShardCall(peerOf("a"))
			c.call(s.Member)
			s.reopen()
			s.start()
			s.wantWaitsFor(c.want)
		})
	}
}

func TestNodeThatIsCalledAtItsClientPortBootstrapsLate(t *testing.T) {
	for name, c := range map[string]struct {
		given       []setup
		then        setup
		early, late string
	}{
		"nobody calls":      {nil, func(*scene) {}, "", "bootstrap"},
		"a cluster calls":   {nil, func(s *scene) { s.NoteCall(peerOf("old")) }, "", ""},
		"a cluster adds it": {nil, func(s *scene) { s.edit(func() { s.voters = 3 }) }, "", ""},
		"it is forced":      {given(forced), func(*scene) {}, "bootstrap", "bootstrap"},
	} {
		play(t, name, append(c.given, bootstraps, func(s *scene) { s.atClientPort = true }), func(s *scene) {
			s.attach()
			testenv.Must(s.t, s.Settle(false))
			s.wantActs(c.early)
			if c.early == "" {
				s.wantState(life.Listening)
				wantError(s.t, s.Join(s.t.Context(), otherAddr), "about to create a cluster")
				time.AfterFunc(listenAmongOthers-1, func() { c.then(s) })
			}
			testenv.Must(s.t, s.Settle(true))
			s.wantActs(c.late)
		})
	}
}

func TestUnusedNodeRemembersCallsOnlyWhileItIsHeld(t *testing.T) {
	play(t, "it is held", given(ranOnce, silent(otherAddr)), func(s *scene) {
		s.run(0)
		for _, clusterID := range []string{"", "ours", "theirs"} {
			s.NoteCall(peerOf(clusterID))
		}
		if got := s.CalledBy(); got != "node n3 of cluster theirs" {
			s.t.Errorf("it is called by %q", got)
		}
	})
	play(t, "it serves", given(ranOnce, bootstraps, silent(otherAddr)), func(s *scene) {
		s.run(0)
		s.NoteCall(peerOf("theirs"))
		if got := s.CalledBy(); got != "" {
			s.t.Errorf("it is called by %q", got)
		}
	})
}

func TestOnlyANodeThatMayBeginRemembersAClusterThatAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		given     []setup
		remembers bool
	}{
		"it expects itself": {given(expects(1)), true},
		"it only joins":     {nil, false},
	} {
		play(t, name, append(c.given, answers(otherAddr, ledBy("n2", "theirs"))), func(s *scene) {
			s.run(watchPause)
			s.wantAsked(otherAddr, true)
			if (s.CalledBy() != "") != c.remembers {
				s.t.Errorf("it is called by %q", s.CalledBy())
			}
		})
	}
}

func TestWhoInheritsTheCallersOfFormerData(t *testing.T) {
	stored := func(callers string) setup {
		return func(s *scene) { testenv.Must(s.t, s.dir.Stable().Set(callersKey, []byte(callers))) }
	}
	unused, called := memberOf(1, configuration("n1")), stored(`[{"cluster":"old"}]`)
	for name, c := range map[string]struct {
		given   []setup
		waits   bool
		failure string
	}{
		"a founder":               {given: given(expects(2), unused, called, startedOver), waits: true},
		"nobody had called":       {given: given(expects(2), unused, startedOver)},
		"the list is damaged":     {given: given(expects(2), unused, stored("["), startedOver), failure: "before it started over"},
		"it has a list already":   {given: given(expects(2), unused, called, startedOver, stored(`[{"cluster":"old","abandoned":true}]`))},
		"it has joined since":     {given: given(expects(2), unused, called, startedOver, memberOf(3))},
		"the data keep it anyway": {given: given(expects(2), memberOf(3), stored("["), startedOver)},
		"as without others":       {given: given(expects(1), unused, called, startedOver)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, c.given)
			err := s.open()
			wantError(t, err, c.failure)
			if err == nil && (s.CalledBy() != "") != c.waits {
				t.Errorf("it is called by %q", s.CalledBy())
			}
		})
	}
}
