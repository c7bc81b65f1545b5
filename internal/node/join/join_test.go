package join

import (
	"errors"
	"strings"
	"testing"
	"time"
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
	play(t, "", given(expects(2), answers(otherAddr, waiting("n2", "n1", "n2"))), func(s *scene) {
		s.run(2 * time.Second)
		s.reopen()
		s.start()
		s.pass(time.Second)
		if s.LevelMax() != 16 {
			s.t.Errorf("beside a founder of 1.0.0, the limit is %d", s.LevelMax())
		}
		s.edit(func() { s.voters = 2 })
		s.pass(2 * time.Second)
		if s.LevelMax() != 0 {
			s.t.Error("the limit stays when all founders have joined")
		}
	})
}
