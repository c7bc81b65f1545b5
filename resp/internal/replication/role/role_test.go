package role

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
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
