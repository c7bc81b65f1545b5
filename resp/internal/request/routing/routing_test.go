package routing

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// node is a member of shard "a", whose leader is at a:1.
type node struct {
	role.Backend
	leading, throttled bool
	state              *slots.State
	routes             *slots.RoutingTable
}

func (n *node) Leading() bool                     { return n.leading }
func (n *node) Sharded() bool                     { return n.state != nil }
func (n *node) Slots() *slots.State               { return n.state }
func (n *node) RoutingTable() *slots.RoutingTable { return n.routes }
func (n *node) Throttled(int) bool                { return n.throttled }
func (*node) Level() uint32                       { return 0 }
func (*node) Loading() bool                       { return false }
func (*node) MissingMajority() string             { return "" }
func (*node) JoinFailure() string                 { return "" }
func (*node) Withdrawn() error                    { return nil }
func (*node) FormerSlots() *slots.State           { return nil }
func (*node) RecentlyTransferred() bool           { return false }
func (*node) LeaderAddr() string                  { return "a:1" }
func (*node) NodeInfo() info.Node {
	return info.Node{ID: "2", LeaderID: "1", State: "follower", RespAddr: "a:2"}
}

var (
	allKeys = []command.KeySpec{{Index: 1, Last: -1, Step: 1}}
	specs   = map[string]*command.Spec{
		"del":  {Name: "del", Flags: command.Write, Keys: allKeys},
		"mget": {Name: "mget", Flags: command.ReadOnly, Keys: allKeys},
		"exec": {Name: "exec"},

		"xack":  {Name: "xack", Flags: command.Write, Keys: allKeys, ReadsFeeds: true},
		"xread": {Name: "xread", Flags: command.ReadOnly, Keys: allKeys, ReadsFeeds: true},
	}
)

func parse(line string) (*command.Spec, [][]byte) {
	args := bytes.Fields([]byte(line))
	return specs[string(args[0])], args
}

func check(n *node, s *session.Session, line string) (Route, string) {
	cfg := config.New()
	spec, args := parse(line)
	return New(n, role.NewView(n, cfg, time.Now), cfg).Check(s, spec, args)
}

// shard owns the slot of key b (3300). Shard "z" owns that of key a (15495), and none that of key c (7365).
func shard(leading bool) *node {
	n := &node{leading: leading, state: new(slots.State)}
	n.state.Owned = slots.Range(0, 4000)
	other := &slots.ShardInfo{Shard: "z", Owned: slots.Range(15000, 16000)}
	other.Nodes = []slots.Node{{RespAddr: "z:1", Leader: true}}
	n.routes = slots.NewRoutingTable("c", "a", []*slots.ShardInfo{{Shard: "a", Owned: n.state.Owned}, other}, nil)
	return n
}

func TestRedirections(t *testing.T) {
	for i, c := range []struct {
		node       *node
		client     session.State
		line, want string
	}{
		{node: &node{leading: true}, line: "del a b"},
		{node: &node{}, line: "del a", want: command.ErrReadOnly},
		{node: &node{}, line: "mget a"},
		{&node{}, session.State{Capa: session.Capabilities{Redirect: true}}, "mget a", "REDIRECT a:1"},
		{&node{}, session.State{Capa: session.Capabilities{Redirect: true}, ReadOnly: true}, "mget a", ""},
		{node: shard(true), line: "del b"},
		{node: shard(true), line: "del a", want: "MOVED 15495 z:1"},
		{node: shard(true), line: "del a b", want: command.ErrCrossSlot},
		{node: shard(true), line: "del c", want: ErrSlotInDoubt},
		{node: shard(false), line: "del c", want: "MOVED 7365 a:1"},
		{node: shard(false), line: "mget b", want: "MOVED 3300 a:1"},
		{shard(false), session.State{ReadOnly: true}, "mget b", ""},
	} {
		s := &session.Session{State: c.client, Addr: &net.TCPAddr{}}
		if _, text := check(c.node, s, c.line); text != c.want {
			t.Errorf("case %d, %s: got %q, want %q", i, c.line, text, c.want)
		}
	}
}

func TestExecIsRoutedByItsQueue(t *testing.T) {
	n, s := shard(true), new(session.Session)
	n.throttled = true
	s.Txn.Add(parse("del b"))
	if route, text := check(n, s, "exec"); text != "" || route != (Route{n.state, true}) {
		t.Errorf("%q, throttled %v", text, route.Throttled)
	}
	s.Txn.Add(parse("del a"))
	if _, text := check(n, s, "exec"); text != command.ErrCrossSlot {
		t.Errorf("two slots: %q", text)
	}
}

func TestDoubtsAboutOtherShards(t *testing.T) {
	starting := func(n *node) { n.routes.Starting = true }
	lost := func(n *node) {
		other := n.routes.Shard("z")
		other.Nodes, other.Foreign = nil, []string{"z:1"}
	}
	for i, c := range []struct {
		leading    bool
		doubt      func(*node)
		line, want string
	}{
		{true, starting, "del b", ErrSlotInDoubt},
		{true, starting, "del a", ErrSlotInDoubt},
		{false, starting, "del a", "MOVED 15495 a:1"},
		{true, lost, "del a", errShardLost},
		{true, lost, "del b", ""},
		{false, lost, "del a", "MOVED 15495 a:1"},
	} {
		n := shard(c.leading)
		c.doubt(n)
		if _, text := check(n, &session.Session{Addr: &net.TCPAddr{}}, c.line); text != c.want {
			t.Errorf("case %d, %s: got %q, want %q", i, c.line, text, c.want)
		}
	}
}
