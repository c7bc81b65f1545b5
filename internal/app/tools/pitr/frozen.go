package pitr

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// frozen is a resp.Backend whose state and time never change. It presents itself as a follower, so that clients get
// the READONLY error that they know. The machine has the methods that read.
type frozen struct {
	*fsm.Machine
	resp.Lone
	moment           time.Time
	cluster, version string
	shutdown         func()
}

var errFrozen = errors.New("this server only shows a moment of an archive")

// PutBack has nothing to do, because nothing is popped here.
func (*frozen) PutBack(...receipt.Receipt) <-chan error {
	refused := make(chan error, 1)
	refused <- errFrozen
	return refused
}

// What the state and the clock say.

func (b *frozen) Time() time.Time                             { return b.moment }
func (b *frozen) Level() uint32                               { return uint32(b.Machine.Level()) }
func (b *frozen) Watch(db int, keys [][]byte) []command.Watch { return b.Machine.Watch(db, keys, 0) }
func (b *frozen) Digest() (uint64, string)                    { return b.DigestAt() }
func (b *frozen) KeyCounters() stats.KeyCounters              { return stats.KeyCounters(b.Counters()) }
func (b *frozen) ScriptStats() info.Scripts                   { return info.Scripts(b.Machine.ScriptStats()) }
func (b *frozen) Export() (replication.Export, error)         { return b.Machine.Snapshot(), nil }
func (b *frozen) AppliedIndex() uint64                        { return b.Index() }
func (b *frozen) ClusterID() string                           { return b.cluster }
func (b *frozen) Leadership() (_, _ string, term uint64)      { return "archive", "", 0 }
func (b *frozen) Shutdown()                                   { b.shutdown() }

func (b *frozen) MemoryInfo() info.Dataset {
	return info.Dataset{Used: b.Memory(), Empty: fsm.MemoryBase, Feeds: b.FeedMemory(), Unfilled: b.Memory() - b.HeldMemory()}
}

func (b *frozen) KeyspaceInfo() (out []info.Keyspace) {
	for _, k := range b.Keyspaces() {
		out = append(out, info.Keyspace{DB: k.DB, Keys: k.Keys, Expires: k.Expires, AvgTTLMillis: k.AvgTTLMillis})
	}
	return out
}

func (b *frozen) NodeInfo() info.Node {
	index := b.Index()
	return info.Node{
		ID: "archive", ClusterID: b.cluster, Version: b.version, State: "follower",
		CommitIndex: index, AppliedIndex: index, LastIndex: index, LogTimeMillis: b.Now(),
	}
}

func (b *frozen) SyncState() loading.Sync {
	empty := b.Index() == 0
	return loading.Sync{Behind: empty, Never: empty}
}

func (b *frozen) WriteBackup(w io.Writer) error {
	by := fsm.BackupMeta{NodeID: "archive", TimeMilli: b.Now(), Version: b.version}
	return b.Machine.Snapshot().WriteBackup(w, by)
}

// Every read may be served at once.

func (*frozen) ConfirmRead() error                        { return nil }
func (*frozen) ConfirmLease() error                       { return nil }
func (*frozen) ConfirmReadAsync(done func(error))         { done(nil) }
func (*frozen) ConfirmFollowerRead(context.Context) error { return nil }
func (*frozen) LeaseHolds() bool                          { return true }
func (*frozen) LinkUp() (bool, time.Duration)             { return true, 0 }

// Whatever would change something is refused.

func (*frozen) Propose(all ...*command.Proposal) {
	for _, p := range all {
		p.Finish(command.Refused, 0, command.ErrNotLeader)
	}
}

func (b *frozen) Relay(_ context.Context, p *command.Proposal)             { b.Propose(p) }
func (*frozen) AdvanceTime() error                                         { return errFrozen }
func (*frozen) AcquireLeadership(context.Context) error                    { return errFrozen }
func (*frozen) TransferLeadershipTo(context.Context, string) error         { return errFrozen }
func (*frozen) MoveLeadership(context.Context, string) error               { return errFrozen }
func (*frozen) JoinCluster(context.Context, string) error                  { return errFrozen }
func (*frozen) Admin(context.Context, string, []string) error              { return errFrozen }
func (*frozen) ClusterStatus(context.Context, bool) ([]byte, error)        { return nil, errFrozen }
func (*frozen) Snapshot() error                                            { return errFrozen }
func (*frozen) Reload() error                                              { return errFrozen }
func (*frozen) StartImport(context.Context, resp.ImportSource, bool) error { return errFrozen }
func (*frozen) CheckImport(context.Context, resp.ImportSource, bool) error { return errFrozen }
func (*frozen) EndImportWithLoss(context.Context) error                    { return errFrozen }
func (*frozen) EndImport(context.Context, bool) error                      { return errFrozen }
func (*frozen) ShardsAdmin(context.Context, slots.Request) (bool, error)   { return false, errFrozen }

func (*frozen) Restore(string, uint64, int64, []byte) (command.Outcome, error) {
	return command.Refused, errFrozen
}

// There are no other members, no shards and no work in progress.

func (*frozen) Unblock(*command.Proposal, command.UnblockReason) {}
func (*frozen) Leading() bool                                    { return false }
func (*frozen) OutOfMemory() bool                                { return false }
func (*frozen) WaitReplicas(context.Context, uint64, int) int    { return 0 }
func (*frozen) SetActiveExpire(bool)                             {}
func (*frozen) OwnSettingsChanged()                              {}
func (*frozen) KeptSettings() *keptsettings.State                { return nil }
func (*frozen) Member(string) bool                               { return false }
func (*frozen) Restoring() resp.RestoreInfo                      { return resp.RestoreInfo{} }
func (*frozen) Sharded() bool                                    { return false }
func (*frozen) RoutingTable() *slots.RoutingTable                { return nil }
func (*frozen) ShardsChanged() <-chan struct{}                   { return nil }

func (b *frozen) ShardsStatus(context.Context) slots.Status {
	self := slots.ShardInfo{Shard: b.cluster, Owned: slots.All()}
	return slots.Status{Self: b.cluster, Shards: []slots.ShardStatus{{ShardInfo: self}}}
}

// ReportedVersion returns the Redis version that scripts see.
func (b *frozen) ReportedVersion() string {
	return redisversion.Version(b.Machine.RedisVersion()).At(b.Level()).String()
}
