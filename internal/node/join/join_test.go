package join

import (
	"errors"
	"strings"
	"testing"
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
		"it has joined":           {given(ours, advised), ""},
		"it is refused":           {given(ours, refuses), "no majority"},
		"and there is advice":     {given(ours, refuses, advised), "no majority. Open the port"},
		"it cannot even ask":      {given(ours, barred), "no route"},
		"an address is silent":    {given(expects(2), silent(otherAddr)), "connection refused"},
		"two nodes have one id":   {given(expects(2), self, twin), "join one address of each"},
		"a node is missing":       {given(expects(2), self), "bootstrap-expect is 2"},
		"a node is named by both": {given(expects(1), self, twin), ""},
	} {
		play(t, name, c.given, func(s *scene) {
			s.run(0)
			if got := s.JoinFailure(); (got == "") != (c.ending == "") || !strings.HasSuffix(got, c.ending) {
				s.t.Errorf("the reason is %q", got)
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
		"a configuration does": {"", 1, 0},
	} {
		play(t, name, nil, func(s *scene) {
			s.leader = c.leader
			s.voters = c.voters
			s.awaitFirstContact(s.limit(2 * firstContactTimeout))
			s.wantLogged("has not reached its peer port", c.warnings)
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
		play(t, name, given(memberOf(c.voters)), func(s *scene) {
			s.raftAddr = c.own
			st := leaderless("n2", "ours")
			st.Members[0].RaftAddr = c.peer
			s.announceTo(statusResult{addr: otherAddr, st: st})
			s.wantActs(c.acts)
		})
	}
}
