package configcmd

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/request/catchup"
)

type node struct {
	sharded  bool
	resets   int
	level    uint32
	loading  bool
	outcome  command.Outcome // of every proposal
	keyspace events.Keyspace
	index    uint64
}

func (n *node) Sharded() bool { return n.sharded }
func (n *node) ResetStats()   { n.resets++ }

func (n *node) Loading() bool { return n.loading }
func (n *node) Level() uint32 { return n.level }

func (*node) ConfirmFollowerRead(context.Context) error { return nil }
func (*node) LinkUp() (bool, time.Duration)             { return true, 0 }

func (*node) Leading() bool            { return true }
func (*node) MemoryInfo() info.Dataset { return info.Dataset{} }

func (n *node) NodeInfo() info.Node { return info.Node{} }

func (*node) EachMember(context.Context, func(func([]byte) ([]byte, error))) {}

func (n *node) Failure(text string) string { return text }

func (n *node) Propose(p *command.Proposal) {
	if n.outcome != command.Applied {
		p.Finish(n.outcome, 0, command.ErrLeaderUnknown)
		return
	}
	var r command.UnitReader
	r.Reset(p.Body)
	n.index++
	n.keyspace.FollowCluster(command.KeyspaceEvents{Letters: string(r.Next().Calls[0].Args[1]), Index: n.index})
	p.Finish(command.Applied, n.index, nil)
}

// backend is a node as a Backend, whose Propose differs from that of a Client.
type backend struct{ *node }

func (backend) Propose(...*command.Proposal) { panic("only the client proposes") }

func newEnv(t *testing.T, n *node) Env {
	settings := config.New()
	return Env{
		Session: cmdtest.Session(t, 1), Config: settings, Log: slog.New(slog.DiscardHandler), Backend: backend{n}, Stats: n,
		Keyspace: &n.keyspace, Client: n, Keeper: keeper{},
		Users: users.New(users.Config{Settings: settings, Table: command.NewTable(), Barrier: catchup.New(t.Context(), n)}),
	}
}

func TestFieldEventsWaitForTheUpgrade(t *testing.T) {
	n := &node{outcome: command.Applied, level: uint32(release.LevelFieldEvents) - 1}
	e := newEnv(t, n)
	cmdtest.Run(t, Commands, e, `CONFIG SET notify-keyspace-events hS => -ERR the letters STIV...`)
	n.level++
	cmdtest.Run(t, Commands, e, `CONFIG SET notify-keyspace-events hS => +OK`)
}

func TestKeyspaceEventsOfTheCluster(t *testing.T) {
	n := &node{outcome: command.Applied}
	e := newEnv(t, n)
	e.Session.Port = session.StandalonePort
	cmdtest.Run(t, Commands, e, `
		CONFIG SET notify-keyspace-events E notify-keyspace-events K => -ERR CONFIG SET failed...
		CONFIG SET Notify-Keyspace-Events KEAn timeout 5 => +OK
		CONFIG GET notify-* => *2 $22 notify-keyspace-events $3 AKE`)
	if letters, _ := n.keyspace.OfCluster(); letters != "AKEn" {
		t.Errorf("the cluster has %q", letters)
	}

	n.outcome = command.Refused
	cmdtest.Run(t, Commands, e, `
		CONFIG SET timeout 6 notify-keyspace-events Ex => -READONLY...
		CONFIG GET timeout => *2 $7 timeout $1 5`)

	n.outcome = command.Applied
	e.Session.Port = session.DataPort
	cmdtest.Run(t, Commands, e, `CONFIG SET notify-keyspace-events Kl => +OK`)
	n.keyspace.FollowCluster(command.KeyspaceEvents{Letters: "AKEn", Index: n.index}) // as a snapshot does
	cmdtest.Run(t, Commands, e, `CONFIG GET notify-* => *2 $22 notify-keyspace-events $2 lK`)
}

func TestSettings(t *testing.T) {
	n := &node{}
	e := newEnv(t, n)
	cmdtest.Run(t, Commands, e, `
		CONFIG SET TIMEOUT 6 Maxmemory-Policy noeviction => +OK
		CONFIG SET timeout 7 => +OK
		CONFIG SET timeout 8 maxclients x => -ERR CONFIG SET failed...
		CONFIG SET timeout 9 maxclients => -ERR syntax error
		CONFIG GET timeout => *2 $7 timeout $1 7
		CONFIG GET cluster-enabled => *2 $15 cluster-enabled $2 no
		CONFIG RESETSTAT => +OK`)
	if n.resets != 1 {
		t.Errorf("%d resets", n.resets)
	}
	n.sharded = true
	cmdtest.Run(t, Commands, e, `CONFIG GET cluster-enabled => *2 $15 cluster-enabled $3 yes`)
}

func TestDoubtfulRuleIsRefused(t *testing.T) {
	cmdtest.Run(t, Commands, newEnv(t, &node{}), `
		CONFIG SET maxmemory-evict-keys db15 => +OK
		CONFIG SET timeout 5 Maxmemory-Evict-Keys !lock:* => -ERR CONFIG SET failed...
		CONFIG SET maxmemory-evict-keys db16 => -ERR CONFIG SET failed...
		CONFIG SET maxmemory-evict-keys except(lock:*) => -ERR CONFIG SET failed...
		CONFIG GET maxmemory-evict-keys timeout => *4 $20 maxmemory-evict-keys $4 db15 $7 timeout $1 0`)
}
