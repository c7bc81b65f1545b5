package checks

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/features/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/routing"
	"github.com/redoubtdb/redoubt/resp/wire"
)

type node struct {
	role.Backend
	leading, full, loading bool
}

func (n *node) Leading() bool           { return n.leading }
func (n *node) OutOfMemory() bool       { return n.full }
func (n *node) Loading() bool           { return n.loading }
func (*node) Level() uint32             { return 0 }
func (*node) Sharded() bool             { return false }
func (*node) Throttled(int) bool        { return false }
func (*node) Removed() bool             { return false }
func (*node) Importing() bool           { return false }
func (*node) MissingMajority() string   { return "" }
func (*node) JoinFailure() string       { return "" }
func (*node) Withdrawn() error          { return nil }
func (*node) FormerSlots() *slots.State { return nil }
func (*node) FeedStream(string) string  { return "" }
func (*node) RecentlyTransferred() bool { return false }
func (*node) NodeInfo() info.Node       { return info.Node{ID: "2", LeaderID: "1"} }

// A command that fails every check meets them one by one, as each obstacle is removed.
func TestOrderOfChecks(t *testing.T) {
	flags := command.Write | command.DenyOOM | command.NoMulti
	spec, table := &command.Spec{Name: "put", Arity: 2, Flags: flags, Level: 1, Impl: true}, command.NewTable()
	table.Add(spec)
	cfg, n := config.New(), &node{full: true}
	testenv.Must(t, cfg.Set([][2]string{{"requirepass", "secret"}}, true))
	k := &Checker{Backend: n, Settings: cfg, Scripts: new(scripts.Node)}
	k.Roles = role.NewView(n, cfg, time.Now)
	k.Users = users.New(users.Config{Settings: cfg, Table: table})
	k.Router = routing.New(n, k.Roles, cfg)

	s, args := new(session.Session), [][]byte{[]byte("put")}
	k.Users.Logout(s)
	s.Rights = k.Users.Commands.Compile(acl.New("nobody", acl.Defaults{}))
	s.Txn.Open, k.Roles.Witness, s.Subs.Hub = true, true, new(pubsub.Hub)
	s.Subs.Add(pubsub.Channel, "news")
	s.Shared.Monitoring.Store(true)
	for _, step := range []struct {
		want   string
		remove func()
	}{
		{"wrong number of arguments", func() { args = append(args, []byte("x")) }},
		{"upgraded", func() { n.loading = true }},
		{"NOAUTH", func() { s.SetAuthenticated(true) }},
		{"inside a transaction", func() { s.Txn.Open = false }},
		{"NOPERM", func() { s.Rights = nil }},
		{"witness", func() { k.Roles.Witness = false }},
		{"READONLY", func() { n.leading = true }},
		{"OOM", func() { n.full = false }},
		{"LOADING", func() { n.loading, spec.Level = false, 0 }},
		{"SUBSCRIBE", s.Subs.Clear},
		{"keyspace", func() { s.Shared.Monitoring.Store(false) }},
	} {
		_, text := k.Check(s, wire.RESP2, spec, args)
		testenv.Contains(t, text, step.want)
		step.remove()
	}
	if _, text := k.Check(s, wire.RESP2, spec, args); text != "" {
		t.Error(text)
	}
}

// Whatever its flags, no command passes before its level, and none is blamed on an upgrade while the log is replayed.
func TestLevelIsUnknownWhileLoading(t *testing.T) {
	cfg, n := config.New(), &node{loading: true}
	k := &Checker{Backend: n, Settings: cfg, Scripts: new(scripts.Node)}
	k.Roles = role.NewView(n, cfg, time.Now)
	k.Users = users.New(users.Config{Settings: cfg, Table: command.NewTable()})
	k.Router = routing.New(n, k.Roles, cfg)
	s := new(session.Session)
	k.Users.Logout(s)
	for flags, want := range map[command.Flags]string{
		command.ReadOnly: "LOADING", command.Write: "READONLY", command.Stale | command.Loading: "LOADING",
	} {
		spec := &command.Spec{Name: "new", Arity: 1, Flags: flags, Level: 1, Impl: true}
		_, text := k.Check(s, wire.RESP2, spec, [][]byte{[]byte("new")})
		testenv.Contains(t, text, want)
	}
}
