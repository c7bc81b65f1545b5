package join

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWhyANodeIsInNoCluster(t *testing.T) {
	ours := answers(otherAddr, ledBy("n2", "ours"))
	advised := func(s *scene) { s.advice = "Open the port" }
	barred := func(s *scene) { s.approachErr = errors.New("no route") }
	self, twin := answers(ownAddr, waiting("n1")), answers(otherAddr, waiting("n1"))
	for name, c := range map[string]struct {
		given  []setup
		ending string
	}{
		"it has bootstrapped":     {given(bootstraps), ""},
		"it has joined":           {given(ours, advised, admits), ""},
		"it is refused":           {given(ours, refuses), "no majority"},
		"and there is advice":     {given(ours, refuses, advised), "no majority. Open the port"},
		"it cannot even ask":      {given(ours, barred), "no route"},
		"an address is silent":    {given(expects(2), silent(otherAddr)), "connection refused"},
		"two nodes have one id":   {given(expects(2), self, twin), "join one address of each"},
		"a node is missing":       {given(expects(2), self), "bootstrap-expect is 2"},
		"a node is named by both": {given(expects(1), forced, self, twin), ""},
	} {
		play(t, name, c.given, func(s *scene) {
			s.run(0)
			if got := s.why(); (got == "") != (c.ending == "") || !strings.HasSuffix(got, c.ending) {
				s.t.Errorf("the reason is %q", got)
			}
		})
	}
}

func TestSoleOldCopyDoesNotAnnounceAClosedPeerPort(t *testing.T) {
	const closed, opened, near, far = "127.0.0.1:7379", "192.0.2.1:7379", "127.0.0.1:7380", "192.0.2.2:7379"
	for name, c := range map[string]struct {
		voters          int
		own, peer, acts string
	}{
		"its port is closed":           {1, closed, far, ""},
		"its port is open":             {1, opened, far, "announce to " + far},
		"the member is on its machine": {1, closed, near, "announce to " + near},
		"it knows other members":       {2, closed, far, "announce to " + far},
	} {
		play(t, name, given(memberOf(c.voters), joins(otherAddr)), func(s *scene) {
			s.raftAddr = c.own
			st := leaderless("n2", "ours")
			st.Members[0].RaftAddr = c.peer
			s.others[otherAddr] = st
			s.run(rediscoverAfter)
			if first, _, _ := strings.Cut(strings.Join(s.acts, "; "), "; "); first != c.acts {
				s.t.Errorf("the node has done %q, want %q", s.acts, c.acts)
			}
		})
	}
}

func TestAcceptedNodeWarnsUnlessItIsReached(t *testing.T) {
	for name, c := range map[string]struct {
		leader           string
		voters, warnings int
	}{
		"nothing arrives":      {"", 0, 1},
		"a heartbeat does":     {"n2", 0, 0},
		"a configuration does": {"", 3, 0},
	} {
		play(t, name, given(answers(otherAddr, with(ledBy("n2", "ours"), lostSelf))), func(s *scene) {
			s.start()
			s.pass(time.Second)
			s.edit(func() { s.leader, s.voters = c.leader, c.voters })
			s.pass(time.Second)
			s.edit(func() { s.leader = "" })
			s.pass(10 * time.Second)
			s.Close()
			s.wantLogged("has not reached its peer port", c.warnings)
		})
	}
}

func TestClusterBeginsAtTheLevelOfItsOldestFounder(t *testing.T) {
	statesLevel := waiting("n2", "n1", "n2")
	statesLevel.SupportedLevel = 18
	play(t, "through a restart", given(expects(2), answers(otherAddr, statesLevel)), func(s *scene) {
		s.run(2 * time.Second)
		s.reopen()
		s.start()
		s.pass(time.Second)
		if s.LevelMax() != 18 {
			s.t.Errorf("beside a founder of 1.2.0, the limit is %d", s.LevelMax())
		}
		s.edit(func() { s.voters = 2 })
		s.pass(2 * time.Second)
		if s.LevelMax() != 0 {
			s.t.Error("the limit stays when all founders have joined")
		}
	})
}

func TestOperatorMayJoinANodeThatIsNotAboutToBootstrap(t *testing.T) {
	for state, setups := range map[life.State][]setup{
		life.Listening: given(expects(1)),
		life.Denied:    given(bootstraps, answers(thirdAddr, denies)),
	} {
		play(t, string(state), setups, func(s *scene) {
			s.others[otherAddr] = ledBy("n2", "ours")
			s.attach()
			s.Start()
			s.pass(time.Millisecond)
			s.wantState(state)
			testenv.Must(s.t, s.Join(s.t.Context(), otherAddr))
		})
	}
}

// The node that has accepted a join may be in another cluster by now.
func TestMemberAsksOnlyTheAddressesOfItsSettings(t *testing.T) {
	play(t, "", given(silent(otherAddr), admits), func(s *scene) {
		s.others[thirdAddr] = ledBy("n2", "ours")
		s.attach()
		testenv.Must(s.t, s.Join(s.t.Context(), thirdAddr))
		s.leader, s.asked = "", nil
		s.Start()
		s.pass(rediscoverAfter)
		s.wantAsked(otherAddr, true)
		s.wantAsked(thirdAddr, false)
	})
}

func TestTimeOutsideAClusterIsNoTimeWithoutALeader(t *testing.T) {
	play(t, "", given(silent(otherAddr)), func(s *scene) {
		s.start()
		s.pass(5 * time.Second)
		s.edit(func() { s.voters = 3 })
		s.pass(time.Second)
		s.wantState(life.Member)
	})
}

func TestJoinOutlastsTheLossOfItsAddresses(t *testing.T) {
	play(t, "", given(memberOf(3), inBook("n2", otherAddr, nil), startedOver), func(s *scene) {
		s.attach()
		testenv.Must(s.t, os.RemoveAll(s.formerPath()))
		s.Start()
		s.pass(time.Second)
		s.wantActs("")
	})
}

func TestWhatAnEmptyNodeSaysThatItHasFound(t *testing.T) {
	other := answers(otherAddr, waiting("n2"))
	for name, c := range map[string]struct {
		given          []setup
		atStart, later string
	}{
		"it only joins":    {given(other), "", ""},
		"it is a founder":  {given(other, expects(1)), "n1", "n1 n2"},
		"it has bootstrap": {given(other, bootstraps), "n1", "n1"},
	} {
		play(t, name, c.given, func(s *scene) {
			s.attach()
			atStart := s.discovered
			s.Start()
			s.pass(watchPause)
			if atStart != c.atStart || s.discovered != c.later {
				s.t.Errorf("it has found %q, and later %q", atStart, s.discovered)
			}
		})
	}
}

func TestWhatIsAddedToAStatus(t *testing.T) {
	play(t, "of an empty node", nil, func(s *scene) {
		s.NoteCall(peerOf("old"))
		s.run(0)
		st := waiting("n1")
		s.Complete(st)
		if st.CalledBy != "node n3 of cluster old" || st.JoinFailure == "" {
			s.t.Errorf("%+v", st)
		}
	})
	play(t, "of a member", given(memberOf(3)), func(s *scene) {
		s.committedAtStart = 7
		s.run(0)
		for want, st := range map[uint64]*cluster.ClusterStatus{7: leaderless("n1", "ours"), 0: ledBy("n1", "ours")} {
			s.Complete(st)
			if st.CommittedAtStart != want {
				s.t.Errorf("%+v", st)
			}
		}
	})
	play(t, "of a removed node", given(memberOf(3), func(s *scene) { s.removed = true }), func(s *scene) {
		s.run(0)
		st := leaderless("n1", "ours")
		s.Complete(st)
		if st.Life != string(life.Removed) || st.Withheld != "" {
			s.t.Errorf("%+v", st)
		}
	})
}

// An older leader would add the node, and then never reach it.
func TestNodeDoesNotAskALeaderOfAnOlderRelease(t *testing.T) {
	older := ledBy("n2", "ours")
	older.Members[0].Older = true
	play(t, "", given(answers(otherAddr, older)), func(s *scene) {
		s.run(time.Second)
		s.wantActs("")
		testenv.Contains(s.t, s.why(), "the leader n2 is refused")
	})
}
