package members

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/base/network"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/proxy/relay"
)

// fakeCluster is a network of nodes that answer INFO and MEMBERS. A node's address is its id and the port 1.
type fakeCluster struct {
	network.Network
	mu     sync.Mutex
	views  map[string]link.Info // A node that has none is dead.
	frozen map[string]bool
	probes int
}

// set gives the nodes, whose ids are letters, a view.
func (f *fakeCluster) set(ids, leader string, term uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range strings.SplitSeq(ids, "") {
		f.views[id] = link.Info{ID: id, Leader: leader, Term: term, Links: true}
	}
}

func (f *fakeCluster) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fakeCluster) Dial(_ context.Context, addr string) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, alive := f.views[addr[:1]]; !alive {
		return nil, errors.New("refused")
	}
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		for lines := bufio.NewScanner(far); lines.Scan(); {
			reply, alive := f.answer(addr[:1], lines.Text())
			if !alive {
				return
			}
			if b, _ := json.Marshal(reply); reply != nil {
				fmt.Fprintf(far, "$%d\r\n%s\r\n", len(b), b)
			}
		}
	}()
	return near, nil
}

func (f *fakeCluster) answer(id, word string) (reply any, alive bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	view, alive := f.views[id]
	switch {
	case f.frozen[id]:
	case word == "INFO":
		f.probes++
		return view, alive
	case word == "MEMBERS":
		var members []link.Member
		for id := range f.views {
			members = append(members, link.Member{ID: id, Addr: id + ":1"})
		}
		return members, alive
	}
	return nil, alive
}

type user struct{ abandoned atomic.Bool }

func (u *user) Abandon() { u.abandoned.Store(true) }

// scene has three nodes, of which the Directory was told of the last. A user is attached to the first, which leads.
type scene struct {
	*fakeCluster
	t      *testing.T
	dir    *Directory
	leader *Node
	user   user
}

func inScene(t *testing.T, play func(s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{t: t, fakeCluster: &fakeCluster{views: map[string]link.Info{}, frozen: map[string]bool{}}}
		s.set("abc", "a", 1)
		s.dir = Start(Config{
			Seeds: []string{"c:1"}, Dial: clusterclient.Options{Network: s.fakeCluster}, SilenceMax: 10 * time.Second,
			NoteLinks: func(bool) {}, Log: slog.New(slog.DiscardHandler),
		})
		defer s.dir.Close()
		s.leader = s.expectPick("a")
		s.leader.Attach(&s.user)
		time.Sleep(time.Second)
		play(s)
	})
}

// expectPick checks that a new connection goes to one of the nodes.
func (s *scene) expectPick(ids string) *Node {
	s.t.Helper()
	n, err := s.dir.Pick(s.t.Context(), 0)
	if err != nil || !strings.Contains(ids, n.addr[:1]) {
		s.t.Fatalf("picked %v, %v; want one of %s", n.addr, err, ids)
	}
	return n
}

func (s *scene) expectAbandoned(after time.Duration, want bool) {
	s.t.Helper()
	time.Sleep(after)
	if s.user.abandoned.Load() != want {
		s.t.Fatalf("abandoned is not %v", want)
	}
}

func TestKilledLeader(t *testing.T) {
	inScene(t, func(s *scene) {
		opened := time.Now()
		if loss := s.leader.Explain(s.t.Context(), opened); loss != relay.Dismissed {
			s.t.Errorf("a healthy node: %v", loss)
		}
		s.change(func() { delete(s.views, "a") })
		if loss := s.leader.Explain(s.t.Context(), opened); loss != relay.Died {
			s.t.Errorf("a dead node: %v", loss)
		}
		const failover = 200 * time.Millisecond
		time.AfterFunc(failover, func() { s.set("bc", "b", 2) })
		s.expectPick("b")
		if late := time.Since(opened) - failover; late > 20*time.Millisecond { // The time is virtual.
			s.t.Errorf("the new leader was found %v late", late)
		}
	})
}

func TestSilentLeaderIsKeptUntilItIsReplaced(t *testing.T) {
	inScene(t, func(s *scene) {
		s.change(func() { s.frozen["a"] = true })
		s.expectAbandoned(1200*time.Millisecond, false)
		s.set("bc", "c", 2)
		s.expectAbandoned(100*time.Millisecond, true)
		s.expectPick("c")
	})
}

func TestLeaderThatOnlyTheProxyCannotReach(t *testing.T) {
	inScene(t, func(s *scene) {
		s.change(func() { s.frozen["a"] = true })
		s.expectAbandoned(2*time.Second, true)
		s.expectPick("bc")
	})
}

func TestCutOffLeader(t *testing.T) {
	inScene(t, func(s *scene) {
		s.set("bc", "b", 2)
		s.expectAbandoned(600*time.Millisecond, true)
		s.expectPick("b")
	})
}

func TestTransferToNewMemberAbandonsNobody(t *testing.T) {
	inScene(t, func(s *scene) {
		s.set("abcd", "d", 2)
		s.expectAbandoned(time.Second, false)
		s.expectPick("d")
		if !s.dir.Misplaced(s.leader) {
			s.t.Error("the former leader's connections stay")
		}
	})
}

func TestProbesSlowDownWithoutLeader(t *testing.T) {
	inScene(t, func(s *scene) {
		s.set("abc", "", 2)
		s.expectAbandoned(10*time.Second, false)
		s.change(func() { s.probes = 0 })
		time.Sleep(10 * time.Second)
		ready := s.dir.Status().Ready
		s.change(func() {
			if s.probes > 3*80 || ready {
				s.t.Errorf("%d probes in ten seconds, ready: %v", s.probes, ready)
			}
		})
	})
}
