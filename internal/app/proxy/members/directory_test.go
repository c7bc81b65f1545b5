package members

import (
	"cmp"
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

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// fakeCluster is a network of nodes that answer INFO and MEMBERS. A node's address is its id and the port 1.
type fakeCluster struct {
	network.Network
	mu     sync.Mutex
	views  map[string]link.Info // A node that has none is dead.
	frozen map[string]bool
	probes int
	// Each connection has a number, and those up to silenced get no replies.
	dials, silenced int
	// clusters has the cluster of each node that is not in "ours". old nodes are of 1.1.0, and logins has those with
	// AUTH. The cluster x-1 is a shard whose first shard is x.
	clusters    map[string]string
	old, logins string
	// removed nodes list no members, and are listed by none.
	removed string
	// fenced has the nodes that say so, and rival is what all say.
	fenced, rival string
	// redis has the error with which a server of another kind answers everything but AUTH.
	redis map[string]string
	// processes has the run id at each address whose id does not serve as that. locked nodes answer only HELLO.
	processes map[string]string
	locked    bool
	// The nodes hang up when a proxy introduces itself with this text.
	fatalAbout string
	// distances has the round trip to each node that is not next to the proxy.
	distances map[string]time.Duration
}

// set gives the nodes, whose ids are letters, a view.
func (f *fakeCluster) set(ids, leader string, term uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id := range strings.SplitSeq(ids, "") {
		f.views[id] = link.Info{ID: id, Leader: leader, Term: term, Links: true}
	}
}

func (f *fakeCluster) clusterOf(id string) string {
	if cluster, listed := f.clusters[id]; listed {
		return cluster
	}
	return "ours"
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
	f.dials++
	number := f.dials
	go func() {
		defer far.Close()
		for commands := respclient.NewConn(far); ; {
			command, err := commands.Receive()
			if err != nil {
				return
			}
			reply, alive := f.answer(addr[:1], command.Elems[len(command.Elems)-1].Str)
			if !alive {
				return
			}
			var distance time.Duration
			f.change(func() {
				distance = f.distances[addr[:1]]
				if number <= f.silenced {
					reply = nil
				}
			})
			time.Sleep(distance)
			if err, failed := reply.(error); failed {
				fmt.Fprintf(far, "-%v\r\n", err)
			} else if b, _ := json.Marshal(reply); reply != nil {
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
	case f.fatalAbout != "" && word == f.fatalAbout:
		return nil, false
	case f.redis[id] != "" && word != "secret":
		return errors.New(f.redis[id]), alive
	case word == "secret\n":
		f.logins += "!"
		return errors.New("WRONGPASS invalid"), alive
	case word == "HELLO":
		hello := link.Hello{Cluster: f.clusterOf(id), Led: view.Leader != ""}
		if first, _, isShard := strings.Cut(hello.Cluster, "-"); isShard {
			hello.FirstShard = first
		}
		hello.Fenced = strings.Contains(f.fenced, id)
		hello.Rival = f.rival
		if !strings.Contains(f.old, id) {
			hello.Node, hello.Process, hello.Leads = view.ID, cmp.Or(f.processes[id], id), view.Leader == view.ID
		}
		return hello, alive
	case f.locked:
		return errors.New("NOAUTH Authentication required."), alive
	case word == "MEMBERS" && f.processes != nil: // A process announces the address that its run id begins with.
		return []link.Member{{ID: view.ID, Addr: f.processes[id][:1] + ":1"}}, alive
	case word == "SHARDS":
		return link.Table{}, alive
	case word == "sharded", strings.HasPrefix(word, "{"): // These end ROUTES and ABOUT.
		return "OK", alive
	case word == "secret":
		f.logins += id
		return "OK", alive
	case word == "INFO":
		view.Fenced = strings.Contains(f.fenced, id)
		f.probes++
		return view, alive
	case word == "MEMBERS":
		var members []link.Member
		for other := range f.views {
			if f.clusterOf(other) == f.clusterOf(id) && !strings.ContainsAny(f.removed, id+other) {
				members = append(members, link.Member{ID: other, Addr: other + ":1"})
			}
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
	log    string // fakeCluster.mu guards it
}

func newScene(t *testing.T) *scene {
	f := &fakeCluster{views: map[string]link.Info{}, frozen: map[string]bool{}, clusters: map[string]string{}}
	return &scene{t: t, fakeCluster: f}
}

func (s *scene) start(cfg Config) {
	cfg.Dial = clusterclient.Options{Network: s.fakeCluster, Password: cmp.Or(cfg.Dial.Password, "secret")}
	cfg.SilenceMax = 10 * time.Second
	if cfg.NoteLinks == nil {
		cfg.NoteLinks = func() {}
	}
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	s.dir = Start(cfg)
	s.t.Cleanup(s.dir.Close)
}

func inScene(t *testing.T, play func(s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.set("abc", "a", 1)
		s.start(Config{Seeds: []string{"c:1"}})
		s.leader = s.expectPick("a")
		s.leader.Attach(&s.user)
		time.Sleep(time.Second)
		play(s)
	})
}

// expectPick checks that a new connection goes to one of the nodes.
func (s *scene) expectPick(ids string) *Node {
	s.t.Helper()
	n, err := s.dir.Pick(s.t.Context(), relay.Route{})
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

func TestNodeThatWasCutOffDismissesOnlyNewerConnections(t *testing.T) {
	inScene(t, func(s *scene) {
		time.Sleep(time.Minute)
		s.change(func() {
			view := s.views["a"]
			view.CutOffMillis = 2000
			s.views["a"] = view
		})
		for age, want := range map[time.Duration]relay.Loss{time.Second: relay.Dismissed, 3 * time.Second: relay.Closed} {
			if loss := s.leader.Explain(s.t.Context(), time.Now().Add(-age)); loss != want {
				s.t.Errorf("a connection of the age %s: %v, want %v", age, loss, want)
			}
		}
	})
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
		if !s.dir.Misplaced(s.leader, relay.AtLeader) {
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

func TestListenersStayTogether(t *testing.T) {
	inScene(t, func(s *scene) {
		s.leader.SetListening(&s.user, true)
		s.set("abc", "b", 2)
		s.expectAbandoned(time.Second, false)
		if s.dir.Misplaced(s.leader, relay.WithListeners) || !s.dir.Misplaced(s.expectPick("b"), relay.WithListeners) {
			s.t.Error("publishers leave the subscriber")
		}
		s.leader.Blame()
		s.expectAbandoned(time.Millisecond, true)
		if s.dir.Misplaced(s.expectPick("b"), relay.WithListeners) {
			s.t.Error("publishers stay with a node that fails them")
		}
	})
}

func TestSilentProbeDoesNotBlameItsNode(t *testing.T) {
	inScene(t, func(s *scene) {
		s.change(func() { s.silenced = s.dials })
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			s.expectPick("a")
		}
		s.expectAbandoned(0, false)
	})
}
