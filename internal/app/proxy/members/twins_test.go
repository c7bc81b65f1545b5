package members

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// runAt starts a process of a member at an address, and ends the connections to the process before it.
func (s *scene) runAt(addr, process, id, leader string, term uint64) {
	s.kill(addr)
	s.change(func() {
		s.processes[addr] = process
		s.views[addr] = link.Info{ID: id, Leader: leader, Term: term, Links: true}
	})
}

// expectOnly checks for a while that new connections go to one address. "" stands for none.
func (s *scene) expectOnly(addr string, length time.Duration) {
	s.t.Helper()
	at, cancel := context.WithCancel(s.t.Context())
	cancel()
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		got := ""
		if n, _ := s.dir.Pick(at, relay.Route{}); n != nil {
			got = n.addr[:1]
		}
		if got != addr {
			s.t.Fatalf("picked %q, want %q, with %v to go: %+v", got, addr, time.Until(end), s.dir.Status())
		}
	}
}

// withEachKindOfNode plays a scene for each way in which the proxy learns of processes. n1 leads alone at a.
func withEachKindOfNode(t *testing.T, play func(s *scene)) {
	for _, kind := range []string{"current", "without a login"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.processes = map[string]string{}
				s.locked = kind == "without a login"
				s.runAt("a", "a1", "n1", "n1", 2)
				play(s)
			})
		})
	}
}

func (s *scene) startAtAAndB(cluster string) {
	s.start(Config{Seeds: []string{"b:1", "a:1"}, Cluster: cluster})
}

func TestProxyStaysWithTheTwinThatItHasUsed(t *testing.T) {
	withEachKindOfNode(t, func(s *scene) {
		s.startAtAAndB("")
		s.expectPick("a").Attach(&s.user)
		s.runAt("b", "b1", "n1", "n1", 9)
		s.expectOnly("a", 20*time.Second)
		s.expectAbandoned(0, false)
		if status := s.dir.Status(); status.Trouble != "" || len(status.Strangers) != 1 {
			s.t.Errorf("%+v", status)
		}
		s.kill("a")
		s.expectOnly("", 20*time.Second)
		s.runAt("b", "b2", "n1", "n1", 10)
		s.expectOnly("", 20*time.Second)
		if status := s.dir.Status(); status.Trouble != troubleOnlyTwin || status.Ready {
			s.t.Errorf("%+v", status)
		}
		s.runAt("a", "a2", "n1", "n1", 3)
		time.Sleep(time.Second)
		s.expectOnly("a", 20*time.Second)
	})
}

func TestStartBesideTwinsServesNeither(t *testing.T) {
	for _, flag := range []string{"", "ours"} {
		withEachKindOfNode(t, func(s *scene) {
			s.runAt("b", "b1", "n1", "n1", 2)
			s.startAtAAndB(flag)
			s.expectOnly("", 20*time.Second)
			if status := s.dir.Status(); status.Trouble != troubleTwins || status.Ready {
				s.t.Errorf("%+v", status)
			}
			s.kill("a")
			s.expectOnly("", 8*time.Second) // It may be a restart.
			time.Sleep(2 * time.Second)
			s.expectOnly("b", time.Second)
			s.runAt("a", "a2", "n1", "n1", 3)
			s.expectOnly("b", 20*time.Second)
			s.kill("b")
			s.expectOnly("", 20*time.Second)
		})
	}
}

func TestRestartedLeaderIsNoTwin(t *testing.T) {
	withEachKindOfNode(t, func(s *scene) {
		s.startAtAAndB("")
		s.expectPick("a")
		s.runAt("a", "a2", "n1", "n1", 3)
		s.expectPick("a")
		s.change(func() { // The machine vanishes without closing its connections, and starts elsewhere.
			s.frozen["a"] = true
			s.processes["b"] = "b1"
			s.views["b"] = link.Info{ID: "n1", Leader: "n1", Term: 4}
		})
		time.Sleep(time.Second)
		s.expectOnly("b", 20*time.Second)
	})
}

func TestTwoAddressesOfOneLeaderAreNoTwins(t *testing.T) {
	withEachKindOfNode(t, func(s *scene) {
		s.runAt("b", "a1", "n1", "n1", 2)
		s.startAtAAndB("")
		if status := s.expectCluster(time.Second, "ours", true); status.Answering != 2 {
			s.t.Errorf("%+v", status)
		}
		s.kill("a")
		s.expectOnly("b", time.Second)
	})
}

// inClonedCluster has n1 and n2 at a and b, and a proxy that has used n1. c and d are for their clones.
func inClonedCluster(t *testing.T, play func(s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.processes = map[string]string{}
		s.runAt("a", "a1", "n1", "n1", 2)
		s.runAt("b", "b1", "n2", "n1", 2)
		s.start(Config{Seeds: []string{"a:1", "b:1", "c:1", "d:1"}})
		s.leader = s.expectPick("a")
		play(s)
	})
}

func (s *scene) elect(addrs, leader string, term uint64) {
	s.change(func() {
		for _, addr := range addrs {
			s.views[string(addr)] = link.Info{ID: s.views[string(addr)].ID, Leader: leader, Term: term}
		}
	})
}

func TestClonedClusterIsShunnedWhoeverLeadsIt(t *testing.T) {
	inClonedCluster(t, func(s *scene) {
		s.runAt("c", "c1", "n1", "", 2)
		s.runAt("d", "d1", "n2", "", 2)
		for term, leader := range []string{"n2", "n1"} {
			s.elect("cd", leader, uint64(5+term))
			time.Sleep(time.Second)
			s.expectOnly("a", 20*time.Second)
		}
		s.elect("ab", "n2", 3)
		time.Sleep(time.Second)
		s.expectOnly("b", 20*time.Second)
	})
}

func TestReplacedLeaderIsNoTwin(t *testing.T) {
	inClonedCluster(t, func(s *scene) {
		s.elect("b", "n2", 3) // n1 has not noticed.
		time.Sleep(time.Second)
		s.expectOnly("b", 20*time.Second)
	})
}

func TestTwinBehindTheSameAddressIsNotAdmitted(t *testing.T) {
	inClonedCluster(t, func(s *scene) {
		for process, want := range map[string]bool{"a1": true, "c1": false} {
			if s.leader.Admits(&link.Hello{Cluster: "ours", Node: "n1", Process: process, Leads: true}) != want {
				s.t.Errorf("the admission of %s is not %v", process, want)
			}
		}
	})
}

func TestEmptiedTwinIsUsedAgain(t *testing.T) {
	inClonedCluster(t, func(s *scene) {
		s.runAt("c", "c1", "n1", "n1", 9)
		s.expectOnly("a", time.Second)
		s.runAt("c", "c2", "n3", "n1", 2)
		time.Sleep(time.Second)
		s.elect("abc", "n3", 3)
		time.Sleep(time.Second)
		s.expectOnly("c", time.Second)
	})
}

func TestConnectionThatBreaksInTheMiddleOfAProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.processes = map[string]string{}
		s.fatalAbout = "fatal"
		s.runAt("a", "a1", "n1", "n1", 2)
		s.runAt("b", "a1", "n1", "n1", 2) // The proxy asks for the process of a node that has two addresses.
		var about atomic.Pointer[string]
		about.Store(new("first"))
		s.start(Config{Seeds: []string{"a:1", "b:1"}, About: &about})
		time.Sleep(time.Second)
		about.Store(new(s.fatalAbout))
		time.Sleep(time.Second)
		about.Store(new("last"))
		time.Sleep(time.Second)
		s.expectPick("ab")
	})
}
