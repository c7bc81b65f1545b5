package shard

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/allshards"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	proxylink "github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/transport"
)

// Config configures a Manager.
type Config struct {
	Node   *cluster.Node
	Peers  cluster.Peers
	Logger *slog.Logger
	// Saved is what Save was last given, or nil. Save persists the routing table, and is called from one background
	// goroutine.
	Saved []byte
	Save  func(table []byte) error
	// BatchBytes is the size of a move's batches. It defaults to 256 KiB.
	BatchBytes int
	// Users returns the lines of ACL LIST. If it is nil, a migration does not compare users.
	Users func() []string
	// WriteRefusal fills the field of slots.ShardStatus of that name. Optional.
	WriteRefusal func() string
	// Search runs this shard's part of a search, after a read has been confirmed. refusal is an error reply, and after
	// err the call may be repeated. If it is nil, searches of all shards fail.
	Search func(ctx context.Context, args [][]byte) (share command.SearchShare, refusal string, err error)
	// Members returns the standalone ports of this shard. If it is nil, proxies cannot learn them from other shards.
	Members func(ctx context.Context) []proxylink.Member
	// OnVacancy, if set, is told each time that another shard looks for a missing one at this node, while the node is in
	// no cluster. Calls may overlap.
	OnVacancy func(caller transport.Identity, v Vacancy)
	// Shuns, if set, reports whether the original of a cloned member may run at an address. Neither clients nor other
	// shards are told of such an address. It must not block.
	Shuns func(addr string) bool
}

// Manager runs a node's part in a cluster of shards.
type Manager struct {
	cfg     Config
	node    *cluster.Node
	machine *fsm.Machine
	log     *slog.Logger

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	dir      *directory
	mover    *mover
	backlog  mailBacklog
	farSite  farSite
	searches allshards.Running
	incoming allshards.Room
	indexes  *allshards.Definer
	access   accessSync
	// handlers lets this node answer its own requests while it leads.
	handlers map[byte]handler
	// removalRecorded is set once another shard has recorded that this one was removed.
	removalRecorded atomic.Bool
	// adding counts the additions of shards that this node is carrying out.
	adding atomic.Int32
}

// Start registers the handlers of calls between shards and starts the background work.
func Start(cfg Config) *Manager {
	m := &Manager{
		cfg: cfg, node: cfg.Node, machine: cfg.Node.Machine(), log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.dir = newDirectory(m.machine.Slots, m.selfNode)
	m.dir.former = m.machine.FormerSlots
	if err := m.dir.load(cfg.Saved); err != nil {
		m.log.Warn("ignoring the saved routing table", "err", err)
	}
	m.dir.awaitOthers(m.node.ShardID())
	m.machine.OnSlots(func() { m.dir.table() })
	m.machine.SetRouter(m.ownerAddr)
	m.mover = newMover(m)
	m.machine.OnMail(m.published)
	m.indexes = allshards.NewDefiner(leaders{m})
	m.searches.Outgoing.BytesMax, m.incoming.BytesMax = m.largeSharesMax, m.largeSharesMax
	m.access.turn = make(chan struct{}, 1)
	m.registerHandlers()
	m.wg.Go(m.run)
	m.wg.Go(m.remindLoop)
	if cfg.Save != nil {
		m.wg.Go(m.saveLoop)
	}
	return m
}

// Close stops the background work and waits for it. The node must be closed first.
func (m *Manager) Close() {
	m.cancel()
	m.wg.Wait()
}

// RoutingTable returns the current routing table, or nil in a cluster without other shards. It takes no lock, except at
// the moment of a change. The slots in this shard's own ShardInfo are always those of this node's applied state.
func (m *Manager) RoutingTable() *slots.RoutingTable { return m.dir.table() }

// OtherNodes returns the nodes of the other shards. complete is false while those of some shard are unknown.
func (m *Manager) OtherNodes() (nodes []transport.Target, complete bool) {
	state, table := m.machine.Slots(), m.RoutingTable()
	if state == nil || table == nil {
		return nil, state == nil
	}
	known := 0
	for _, info := range table.Shards {
		if info.Shard != table.Self && len(info.Nodes) > 0 {
			nodes, known = append(nodes, targetsOf(info)...), known+1
		}
	}
	return nodes, known >= len(state.Others())
}

// Changed returns a channel that is closed at the next change of RoutingTable or of fsm.Machine.Slots.
func (m *Manager) Changed() <-chan struct{} { return m.dir.view.Load().replaced }

// otherOwner returns the ShardInfo of the other shard to which the routing table routes a slot, or nil. The ShardInfo
// has a leader.
func (m *Manager) otherOwner(slot int) *slots.ShardInfo {
	if b := m.RoutingTable(); b != nil {
		if p := b.Owner(slot); p != nil && p.Shard != b.Self && p.Leader() != nil {
			return p
		}
	}
	return nil
}

// ownerAddr returns the address for a MOVED reply, or "" if the routing table routes the slot to no other shard.
func (m *Manager) ownerAddr(slot int) string {
	if p := m.otherOwner(slot); p != nil {
		return withoutBrackets.Replace(p.Leader().RespAddr)
	}
	return ""
}

// withoutBrackets writes an IPv6 address as Redis does. Clients split it at the last colon.
var withoutBrackets = strings.NewReplacer("[", "", "]", "")

// await waits until done reports true, and asks it after each change. It returns false if ctx ends or limit passes.
func (m *Manager) await(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for changed := m.Changed(); !done(); changed = m.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// trySignal sends on a channel unless that would block.
func trySignal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
