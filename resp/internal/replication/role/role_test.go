package role

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// node is the member at a:1.
type node struct {
	Backend
	leading, loading, transferred bool
	leader                        string
	replicas                      []Replica
	inFlightUntil                 time.Time
}

func (n *node) Leading() bool             { return n.leading }
func (n *node) Loading() bool             { return n.loading }
func (n *node) LeaderAddr() string        { return n.leader }
func (n *node) RecentlyTransferred() bool { return n.transferred }
func (n *node) WritesInFlight() bool      { return time.Now().Before(n.inFlightUntil) }
func (n *node) Replicas() []Replica       { return slices.Clone(n.replicas) }
func (*node) NodeInfo() info.Node         { return info.Node{RespAddr: "a:1"} }
func (*node) MissingMajority() string     { return "" }
func (*node) JoinFailure() string         { return "" }
func (*node) Withdrawn() error            { return nil }
func (*node) SyncState() loading.Sync     { return loading.Sync{} }
func (*node) Importing() bool             { return false }
func (*node) Sharded() bool               { return false }

func TestCheckWrite(t *testing.T) {
	needsReplica := [][2]string{{"min-replicas-to-write", "1"}}
	for name, c := range map[string]struct {
		node     node
		settings [][2]string
		code     string
	}{
		"leader":        {node: node{leading: true}},
		"restoring":     {node: node{leading: true, loading: true}, code: "LOADING"},
		"follower":      {node: node{leader: "b:1"}, code: "READONLY"},
		"elected":       {node: node{leader: "a:1"}, code: "CLUSTERDOWN"},
		"former leader": {node: node{transferred: true}},
		"forwarder":     {settings: [][2]string{{followerWrites, "forward"}}},
		"one replica":   {node{leading: true, replicas: []Replica{{Online: true}}}, needsReplica, ""},
		"one witness": {
			node{leading: true, replicas: []Replica{{Online: true, Witness: true}}}, needsReplica, "NOREPLICAS",
		},
	} {
		cfg := config.New()
		if c.settings != nil {
			testenv.Must(t, cfg.Set(c.settings, true))
		}
		text := NewView(&c.node, cfg, time.Now).CheckWrite()
		if code, _, _ := strings.Cut(text, " "); code != c.code {
			t.Errorf("%s: %q", name, text)
		}
	}
}

func TestDrainClosesFollowersOfTheLeaderBetweenWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{transferred: true, leader: "b:1", inFlightUntil: time.Now().Add(2 * quiesceTimeout)}
		v := NewView(n, config.New(), time.Now)
		var writer, late, sentinel session.Session
		writer.Shared.SawLeader.Store(true)
		sentinel.Shared.SawLeader.Store(true)
		sentinel.Port = session.SentinelPort
		v.Drain(t.Context(), func(which func(*session.Session) bool) {
			if n.WritesInFlight() || !v.HoldsWrites() {
				t.Error("a write may be in flight")
			}
			if !which(&writer) || which(&late) || which(&sentinel) {
				t.Error("the wrong clients are closed")
			}
			n.transferred = false
		})
		if v.HoldsWrites() {
			t.Error("writes are still held")
		}
	})
}

// reelected is a former leader that has won the next election. At a given time it begins to serve, or is deposed.
type reelected struct {
	node
	until  time.Time
	serves bool
}

func (n *reelected) Leading() bool { return n.serves && time.Now().After(n.until) }

func (n *reelected) LeaderAddr() string {
	if !n.serves && time.Now().After(n.until) {
		return "b:1"
	}
	return "a:1"
}

func TestDrainSparesClientsIfLeadershipComesBack(t *testing.T) {
	for name, c := range map[string]struct {
		after          time.Duration
		serves, closed bool
	}{
		"it serves":     {after: SettleTime, serves: true},
		"it is deposed": {after: SettleTime, closed: true},
		"it is stuck":   {after: time.Hour, serves: true, closed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &reelected{until: time.Now().Add(c.after), serves: c.serves}
			v := NewView(n, config.New(), time.Now)
			closed := false
			v.Drain(t.Context(), func(func(*session.Session) bool) { closed = true })
			if closed != c.closed {
				t.Errorf("%s: closed is %t", name, closed)
			}
		})
	}
}

// clients stands for the connections of a server.
type clients struct {
	mu   sync.Mutex
	open map[*session.Session]bool
}

func (c *clients) connect(v *View, writes bool) *session.Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := new(session.Session)
	s.Shared.SawLeader.Store(v.AppearsAsLeader())
	if writes {
		s.NoteWrite()
	}
	c.open[s] = true
	return s
}

func (c *clients) isOpen(s *session.Session) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open[s]
}

func (c *clients) close(which func(*session.Session) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.open, func(s *session.Session, _ bool) bool { return which(s) })
}

// formerLeader has handed its leadership over at a given time.
type formerLeader struct {
	node
	at time.Time
}

const forwardTime = leadership.ServeTime + 550*time.Millisecond

func (n *formerLeader) RecentlyTransferred() bool { return time.Since(n.at) < forwardTime }

// handOver returns the view of a node that has just handed its leadership over, and starts Drain.
func handOver(t *testing.T) (*View, *clients) {
	v := NewView(&formerLeader{node{leader: "b:1"}, time.Now()}, config.New(), time.Now)
	all := &clients{open: map[*session.Session]bool{}}
	v.NoteDemoted()
	go v.Drain(t.Context(), all.close)
	return v, all
}

func TestClientsThatComeBackAreServedForTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		v, all := handOver(t)
		first := all.connect(v, true)
		time.Sleep(SettleTime)
		if all.isOpen(first) || !v.HoldsWrites() {
			t.Error("the clients are not closed, or may write before the new leader is announced")
		}
		idle := all.connect(v, false)
		time.Sleep(2 * SettleTime)
		writer, reader := all.connect(v, true), all.connect(v, false)
		for ; time.Since(start) <= 2*time.Second; time.Sleep(time.Millisecond) {
			if v.HoldsWrites() || v.CheckWrite() != "" || !all.isOpen(writer) {
				t.Fatalf("after %s a write is not served", time.Since(start))
			}
		}
		for ; v.AcceptsWrites(); time.Sleep(time.Millisecond) {
			if !all.isOpen(writer) && !v.HoldsWrites() {
				t.Fatalf("after %s a write may begin, although its client is about to be closed", time.Since(start))
			}
		}
		if all.isOpen(writer) || all.isOpen(idle) || !all.isOpen(reader) {
			t.Error("the wrong clients are closed in the end")
		}
	})
}

func TestStopWaitsOnlyForClientsThatComeBack(t *testing.T) {
	for _, comesBack := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			v, all := handOver(t)
			time.AfterFunc(SettleTime, func() { all.connect(v, comesBack) })
			v.AwaitDrained(t.Context(), all.close)
			if took := time.Since(start); took < returnTime || comesBack != (took > 2*time.Second) {
				t.Errorf("comesBack is %t, and the node stops after %s", comesBack, took)
			}
		})
	}
}
