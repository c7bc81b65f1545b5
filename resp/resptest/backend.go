package resptest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Version is the version that a Backend reports.
const Version = "0.0.0-test"

// Backend is a cluster of one node in memory: a state machine without a log. It leads unless Follow is called.
type Backend struct {
	resp.Lone
	machine *fsm.Machine
	clock   func() time.Time
	routes  routes

	mu      sync.Mutex // one entry at a time; guards parked and served
	parked  map[uint64]*command.Proposal
	served  []*command.Proposal
	index   uint64
	stamp   int64
	entries atomic.Int64

	// FollowerReads counts the calls of ConfirmFollowerRead.
	FollowerReads atomic.Int64
	following     atomic.Bool
	snapshotting  atomic.Pointer[chan struct{}]
	shutdowns     atomic.Int64
	activeExpire  atomic.Bool
}

var _ resp.Backend = (*Backend)(nil)

// NewBackend returns a Backend with empty databases. It panics if the state machine refuses its first entry.
func NewBackend() *Backend {
	b := &Backend{machine: fsm.New(), clock: time.Now, parked: make(map[uint64]*command.Proposal)}
	b.machine.SetBlockedClients(waiting{b})
	b.routes.changed = make(chan struct{})
	b.machine.OnSlots(b.routes.notify)
	b.machine.SetRouter(b.ownerAddr)
	b.activeExpire.Store(true)
	genesis, err := json.Marshal(fsm.Genesis{ClusterID: "test", HashKey0: 1, HashKey1: 2, Databases: fsm.DatabasesDefault, Level: fsm.LevelNewest})
	if err == nil {
		_, err = b.apply(fsm.EntryInit, genesis, nil)
	}
	if err != nil {
		panic(fmt.Sprintf("resptest: %v", err))
	}
	return b
}

func (b *Backend) apply(kind fsm.EntryKind, body []byte, targets []fsm.Target) (uint64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.index++
	b.stamp = max(b.stamp+1, b.clock().UnixMilli())
	data := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kind, Time: b.stamp, Seed: b.index})
	b.entries.Add(1)
	err := b.machine.Apply(b.index, append(data, body...), targets)
	for _, p := range b.served {
		p.Finish(command.Applied, b.index, nil)
	}
	b.served = nil
	return b.index, err
}

// waiting is engine.BlockedClients, called by apply.
type waiting struct{ b *Backend }

func (w waiting) OnRemoteBlocked(_, _ uint64) {}
func (w waiting) Orphaned(uint64) bool        { return false }

func (w waiting) Reply(id uint64) command.Reply {
	if p := w.b.parked[id]; p != nil {
		return p.Reply
	}
	return nil
}

func (w waiting) Served(id uint64) {
	if p := w.b.parked[id]; p != nil {
		delete(w.b.parked, id)
		p.Served.Store(true)
		w.b.served = append(w.b.served, p)
	}
}

// Blocked counts the calls that wait in the state machine. INFO counts those on their way there, too.
func (b *Backend) Blocked() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.parked)
}

// Follow makes the node a follower, which refuses writes, or a leader again.
func (b *Backend) Follow(on bool) { b.following.Store(on) }

// HoldSnapshots makes Snapshot block until release is called.
func (b *Backend) HoldSnapshots() (release func()) {
	gate := make(chan struct{})
	b.snapshotting.Store(&gate)
	return sync.OnceFunc(func() {
		b.snapshotting.Store(nil)
		close(gate)
	})
}

// Entries counts log entries and Shutdowns the calls of Shutdown. ActiveExpire returns the last value of
// SetActiveExpire.
func (b *Backend) Entries() int64     { return b.entries.Load() }
func (b *Backend) Shutdowns() int64   { return b.shutdowns.Load() }
func (b *Backend) ActiveExpire() bool { return b.activeExpire.Load() }

// Propose implements resp.Backend, as do all methods below.
func (b *Backend) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		b.propose(p)
	}
}

func (b *Backend) propose(p *command.Proposal) {
	if b.following.Load() {
		p.Finish(command.Refused, 0, command.ErrNotLeader)
		return
	}
	waits := false
	index, err := b.apply(fsm.EntryCalls, p.Body, []fsm.Target{{Units: p.Units, Reply: p.Reply, Reads: &p.Reads, OnBlocked: func(id uint64) {
		waits, p.Waiter, b.parked[id] = true, id, p
	}}})
	if err != nil {
		p.Finish(command.Unknown, 0, fmt.Errorf("%w: %w", command.ErrFailed, err))
		return
	}
	if !waits {
		p.Finish(command.Applied, index, nil)
	}
}

// Unblock affects only a call that is already blocked.
func (b *Backend) Unblock(p *command.Proposal, how command.UnblockReason) {
	b.mu.Lock()
	waiter := p.Waiter
	b.mu.Unlock()
	// This does nothing if it was served meanwhile.
	_, _ = b.apply(fsm.EntryUnblock, fsm.AppendUnblock(nil, waiter, how), nil)
}

// PutBack applies the put-backs before it returns.
func (b *Backend) PutBack(pops ...receipt.Receipt) <-chan error {
	var body []byte
	for _, pop := range slices.Backward(pops) {
		body = command.AppendCall(body, pop.DB, pop.Call())
	}
	done := make(chan error, 1)
	_, err := b.apply(fsm.EntryCalls, body, nil)
	done <- err
	return done
}

func (b *Backend) SettledPops(from link.Step) (pops []receipt.Receipt, ran, lost int) {
	return b.machine.SettledPops(from)
}

// Relay applies what another node would put into the log.
func (b *Backend) Relay(_ context.Context, p *command.Proposal) {
	index, err := b.apply(fsm.EntryCalls, p.Body, nil)
	if err != nil {
		p.Finish(command.Unknown, 0, fmt.Errorf("%w: %w", command.ErrFailed, err))
		return
	}
	p.Finish(command.Applied, index, nil)
}

func (b *Backend) OnEvents(classes command.EventClass, listen func(uint64, []command.Event)) {
	b.machine.OnEvents(classes, listen)
}

func (b *Backend) OnKeyspaceEvents(listen func(command.KeyspaceEvents) command.EventClass) {
	b.machine.OnKeyspaceEvents(listen)
}

func (b *Backend) OnUsers(listen func(*acl.Users)) { b.machine.OnUsers(listen) }

func (b *Backend) Leading() bool                     { return !b.following.Load() }
func (b *Backend) ConfirmRead() error                { return nil }
func (b *Backend) ConfirmReadAsync(done func(error)) { done(nil) }
func (b *Backend) ConfirmLease() error               { return nil }
func (b *Backend) LeaseHolds() bool                  { return true }

func (b *Backend) ConfirmFollowerRead(context.Context) error {
	b.FollowerReads.Add(1)
	return nil
}

func (b *Backend) View(calls []command.Call, o command.ReadOptions, r command.Reply) bool {
	return b.machine.View(calls, o, r)
}

func (b *Backend) EstimateRead(c *command.Call, noWait bool) (pipelined.Cost, bool) {
	return b.machine.EstimateRead(c, noWait)
}

func (b *Backend) AreNoOps(calls []command.Call, batch link.Step, o command.ReadOptions) bool {
	return b.machine.AreNoOps(calls, batch, o)
}

func (b *Backend) ViewNoOps(calls []command.Call, batch link.Step, o command.ReadOptions, r command.Reply) bool {
	return b.machine.ViewNoOps(calls, batch, o, r)
}

func (b *Backend) MayBeNoOp(c *command.Call) bool { return b.machine.MayBeNoOp(c) }
func (b *Backend) AppliedIndex() uint64           { return b.machine.Index() }

func (b *Backend) ViewTxn(w []command.Watch, calls []command.Call, o command.ReadOptions, r command.Reply) bool {
	return b.machine.ViewTxn(w, calls, o, r)
}

func (b *Backend) ViewBlocking(c *command.Call, o command.ReadOptions, r command.Reply) (<-chan struct{}, func() bool, bool) {
	return b.machine.ViewBlocking(c, o, r)
}

func (b *Backend) WatchesHold(watches []command.Watch) bool { return b.machine.WatchesHold(watches) }

func (b *Backend) Watch(db int, keys [][]byte) []command.Watch { return b.machine.Watch(db, keys, 0) }

func (b *Backend) WatchGroups(ws []command.Watch) { b.machine.WatchGroups(ws) }
func (b *Backend) Time() time.Time                { return b.clock() }

func (b *Backend) AdvanceTime() error {
	_, err := b.apply(fsm.EntryTick, nil, nil)
	return err
}

func (b *Backend) Databases() int { return b.machine.Databases() }
func (b *Backend) Level() uint32  { return uint32(b.machine.Level()) }

func (b *Backend) NodeInfo() info.Node {
	state := "leader"
	if b.following.Load() {
		state = "follower"
	}
	index := b.machine.Index()
	return info.Node{ID: "n1", ClusterID: "test", Version: Version, State: state, Term: 1, LeaderID: "n1",
		CommitIndex: index, AppliedIndex: index, LastIndex: index, Voters: 1, LogTimeMillis: b.machine.Now()}
}

func (b *Backend) ClusterID() string                                     { return "test" }
func (b *Backend) Leadership() (_, _ string, term uint64)                { return "n1", "n1", 1 }
func (b *Backend) SyncState() loading.Sync                               { return loading.Sync{} }
func (b *Backend) Loading() bool                                         { return false }
func (b *Backend) LinkUp() (bool, time.Duration)                         { return b.following.Load(), 0 }
func (b *Backend) AcquireLeadership(context.Context) error               { return errAlone }
func (b *Backend) TransferLeadershipTo(context.Context, string) error    { return errAlone }
func (b *Backend) MoveLeadership(context.Context, string) error          { return errAlone }
func (b *Backend) JoinCluster(context.Context, string) error             { return errAlone }
func (b *Backend) Admin(context.Context, string, []string) error         { return errAlone }
func (b *Backend) ClusterStatus(context.Context, bool) ([]byte, error)   { return []byte("{}"), nil }
func (b *Backend) WaitReplicas(ctx context.Context, _ uint64, n int) int { return waitAlone(ctx, n) }

var errAlone = errors.New("resptest: this cluster has one node")

func waitAlone(ctx context.Context, want int) int {
	if want > 0 {
		<-ctx.Done()
	}
	return 0
}

func (b *Backend) Snapshot() error {
	if gate := b.snapshotting.Load(); gate != nil {
		<-*gate
	}
	return nil
}

func (b *Backend) Digest() (uint64, string) { return b.machine.DigestAt() }
func (b *Backend) Reload() error            { return b.machine.Reload() }
func (b *Backend) SetActiveExpire(on bool)  { b.activeExpire.Store(on) }
func (b *Backend) Shutdown()                { b.shutdowns.Add(1) }

func (b *Backend) KeyspaceInfo() []info.Keyspace {
	in := b.machine.Keyspaces()
	out := make([]info.Keyspace, len(in))
	for i, k := range in {
		out[i] = info.Keyspace{DB: k.DB, Keys: k.Keys, Expires: k.Expires, AvgTTLMillis: k.AvgTTLMillis}
	}
	return out
}

func (b *Backend) KeyCounters() stats.KeyCounters {
	return stats.KeyCounters(b.machine.Counters())
}

// OutOfMemory implements resp.Backend. Nothing is evicted here.
func (b *Backend) OutOfMemory() bool {
	over, evictable := b.machine.OverMaxmemory()
	return over && !evictable
}

// SetEviction sets maxmemory and its policy.
func (b *Backend) SetEviction(e fsm.Eviction) { b.machine.SetEviction(e) }

func (b *Backend) MemoryInfo() info.Dataset {
	return info.Dataset{Used: b.machine.Memory(), Empty: fsm.MemoryBase}
}

func (b *Backend) ScriptStats() info.Scripts {
	return info.Scripts(b.machine.ScriptStats())
}

func (b *Backend) BlockingKeys() (keys, onDelete int)         { return b.machine.BlockingKeys() }
func (b *Backend) LinkStats() link.Stats                      { return b.machine.LinkStats() }
func (b *Backend) IndexStats(clock int64) command.IndexStats  { return b.machine.IndexStats(clock) }
func (b *Backend) FeedStatus(clock int64) []changefeed.Status { return b.machine.FeedStatus(clock) }
func (b *Backend) OwnSettingsChanged()                        {}
func (b *Backend) KeptSettings() *keptsettings.State          { return nil }

var errNoImports = errors.New("a cluster in memory imports nothing")

func (b *Backend) StartImport(context.Context, resp.ImportSource, bool) error { return errNoImports }
func (b *Backend) CheckImport(context.Context, resp.ImportSource, bool) error { return errNoImports }
func (b *Backend) EndImportWithLoss(context.Context) error                    { return errNoImports }
func (b *Backend) EndImport(context.Context, bool) error                      { return errNoImports }

func (b *Backend) WriteBackup(w io.Writer) error {
	return b.machine.Snapshot().WriteBackup(w, fsm.BackupMeta{NodeID: "test"})
}

var errNoRestores = errors.New("a cluster in memory restores nothing")

func (b *Backend) Restore(string, uint64, int64, []byte) (command.Outcome, error) {
	return command.Refused, errNoRestores
}

func (b *Backend) Export() (replication.Export, error) { return b.machine.Snapshot(), nil }

func (b *Backend) SetReplicaModules(takes func() bool) { b.machine.SetReplicaModules(takes) }

func (b *Backend) HasFieldTTLs() bool           { return b.machine.HasFieldTTLs() }
func (b *Backend) HasStreamsWithOwnState() bool { return b.machine.HasStreamsWithOwnState() }

func (b *Backend) SetReplicaLosses(fieldTTLs, streamState func() bool) {
	b.machine.SetReplicaLosses(fieldTTLs, streamState)
}

func (b *Backend) OnPropagate(listen func(index uint64, stream []byte)) {
	b.machine.OnPropagate(listen)
}

func (b *Backend) OnPropagateExact(listen func(index uint64, stream []byte)) {
	b.machine.OnPropagateExact(listen)
}

// ReportedVersion returns the Redis version that scripts see.
func (b *Backend) ReportedVersion() string {
	return redisversion.Version(b.machine.RedisVersion()).At(b.Level()).String()
}

// EventTime implements resp.Backend.
func (b *Backend) EventTime() int64 { return b.machine.EventTime() }

// BetweenEntries implements resp.Backend.
func (b *Backend) BetweenEntries(f func(index uint64, logTime int64, failed bool)) {
	b.machine.BetweenEntries(f)
}
