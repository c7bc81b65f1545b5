package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/majority"
	"github.com/redoubtdb/redoubt/internal/app/node/peerport"
	"github.com/redoubtdb/redoubt/internal/app/node/rollcall"
	"github.com/redoubtdb/redoubt/internal/app/node/targets"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/transport"
)

// commandTable is built once per process.
var commandTable = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })

// backend implements resp.Backend. Most methods are promoted from the node and its state machine. The ones here convert
// types that resp must not import, or resolve a name that both have. Node and Machine are set once the node is open,
// before any client is served.
type backend struct {
	*cluster.Node
	*fsm.Machine
	s *server
	// used is set once the cluster was seen to have held a key or to have been restored, which stays true.
	used       atomic.Bool
	rollCalls  *rollcall.Caller
	majority   majority.Watcher
	wasSharded bool // the data directory had a book of shards when it was opened
	targets    *targets.Lister
}

var _ resp.Backend = (*backend)(nil)

func (b *backend) Level() uint32                        { return uint32(b.Machine.Level()) }
func (b *backend) Digest() (uint64, string)             { return b.Machine.DigestAt() }
func (b *backend) SetClockOffset(d time.Duration) error { return b.s.clock.SetOffset(d) }
func (b *backend) Snapshot() error                      { return b.Node.Snapshot() }

// ReportedVersion returns the cluster's Redis version. Clients keep the first one that they see, so a node that has not
// yet applied the log up to its directory's level reports what it expects to find there.
func (b *backend) ReportedVersion() string {
	level := b.Level() // The machine publishes the level after the version.
	chosen := redisversion.Version(b.Machine.RedisVersion())
	if expected := cmp.Or(b.s.dir.Level(), level, uint32(fsm.LevelNewest)); level < expected {
		level, chosen = expected, redisversion.Choose(b.s.cfg.String("redis-version"), chosen)
	}
	return chosen.At(level).String()
}

func (b *backend) Watch(db int, keys [][]byte) []command.Watch {
	if b.Node.Leading() {
		return b.Machine.Watch(db, keys, b.Node.LogTime())
	}
	return b.Machine.Watch(db, keys, 0)
}

func (b *backend) LeaderAddr() string {
	_, addr := b.Node.Leader()
	return addr
}

func (b *backend) NodeInfo() info.Node {
	st, c := b.Node.Status(), b.Machine.Cluster()
	voters, nonVoters := b.Node.Suffrage()
	counters, compared := b.Node.Stats(), b.Node.CheckResult()
	return info.Node{
		ID: st.ID, ClusterID: c.ID, Version: st.Version, State: st.State, Term: st.Term, LeaderID: st.LeaderID,
		CommitIndex: st.CommitIndex, AppliedIndex: st.AppliedIndex, LastIndex: st.LastIndex, SnapshotIndex: st.SnapshotIndex,
		FirstIndex: st.FirstIndex, Voters: voters, NonVoters: nonVoters, ReplID: c.ReplID, ReplID2: c.ReplID2,
		ReplOffset2: c.ReplOffset2, RaftAddr: st.RaftAddr, RespAddr: st.RespAddr, LogStore: b.s.cfg.String("log-store"), LogSync: st.LogSync,
		TLSPort: b.Node.Self().TLSPort, LogBytes: b.s.diskUsage.log.Load(), SnapshotBytes: b.s.diskUsage.snapshots.Load(),
		PeerTraffic:  st.PeerTraffic,
		Certificates: infoCertificates(st.Certificates), DiskFreeBytes: st.DiskFreeBytes, DiskLow: st.DiskLow, DiskSlow: st.DiskSlow, DiskStallMillis: st.DiskStallMillis,
		LogTimeMillis: b.Machine.Now(), LogTimeAheadMillis: st.LogTimeAheadMillis, ClockSkewMillis: int64(counters.ClockSkewSeconds * 1000),
		QueuedWrites: counters.QueuedWrites, EntriesInFlight: counters.InFlight, Leaderships: counters.Leaderships, Snapshots: counters.Snapshots,
		Archive: infoArchive(st.Archive), ReadRounds: counters.ReadRounds,
		ComparedIndex: compared.Index, Diverged: compared.Diverged, LastSnapshot: time.Duration(counters.LastSnapshotSeconds * float64(time.Second)),
	}
}

func (b *backend) Replicas() []resp.Replica {
	in := b.Node.Replicas()
	out := make([]resp.Replica, len(in))
	for i, r := range in {
		out[i] = resp.Replica(r)
	}
	return out
}

func (b *backend) TransferLeadershipTo(ctx context.Context, respAddr string) error {
	id := ""
	if respAddr != "" {
		var ok bool
		if id, _, ok = b.FindMember(ctx, respAddr); !ok {
			return fmt.Errorf("%w: no member has the address %s", cluster.ErrNoSuchNode, respAddr)
		}
	}
	return b.Node.TransferLeadership(ctx, id)
}

func (b *backend) Member(respAddr string) bool {
	_, ok := b.Node.NodeIDAt(respAddr)
	return ok
}

func (b *backend) JoinCluster(ctx context.Context, respAddr string) error {
	return b.s.member.Join(ctx, respAddr)
}

// Admin runs an operation of REDOUBT ADMIN.
func (b *backend) Admin(ctx context.Context, op string, args []string) error {
	switch op {
	case cluster.OpJoin, peerport.OpCall:
		return b.serveNode(ctx, op, args)
	case cluster.OpRetryEntry:
		return b.Node.RetryEntry(ctx)
	case cluster.OpCorrectTime:
		err := b.Node.CorrectTime()
		if errors.Is(err, cluster.ErrRefusedOp) {
			return callnotes.Refusal(err)
		}
		return err
	case clusterclient.OpArchiveBase:
		return callnotes.Refusal(b.Node.RequestArchiveBase())
	case clusterclient.OpArchiveList:
		return callnotes.Refusal(b.Node.RequestArchiveListing())
	case clusterclient.OpDiscard:
		return b.s.member.Discard(args)
	case clusterclient.OpAbandon:
		return callnotes.Refusal(b.s.abandon(args))
	case clusterclient.OpLeaveUnused:
		if len(args) != 1 {
			return callnotes.Refusal(errors.New("leave-unused takes the client address of a member of another cluster"))
		}
		return callnotes.Refusal(b.s.member.LeaveUnused(ctx, args[0]))
	case cluster.OpVoidEntry:
		return voidEntry(ctx, b.Node, args)
	case clusterclient.OpPrepareTakeover, clusterclient.OpStageEntries, clusterclient.OpExpectTakeover,
		clusterclient.OpTakeOver:
		return callnotes.Refusal(b.s.takeoverOp(op, args))
	}
	req := cluster.AdminRequest{Op: op}
	if len(args) > 0 {
		req.Node = args[0]
	}
	err := markRefusal(b.Node.Admin(ctx, req))
	if err != nil && op == cluster.OpTransfer {
		return leadership.WithCode(err)
	}
	return err
}

// markRefusal marks the errors of a membership operation that has not reached the leader, or that the leader has
// refused. The leader's error arrives as text. After any other error, the operation may have had an effect.
func markRefusal(err error) error {
	refused := errors.Is(err, command.ErrLeaderUnknown) || transport.NeverSent(err)
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
		refused = strings.HasPrefix(remote.Text, cluster.ErrRefusedOp.Error()) ||
			strings.HasPrefix(remote.Text, cluster.ErrNoSuchNode.Error())
	}
	if refused {
		return callnotes.Refusal(err)
	}
	return err
}

func voidEntry(ctx context.Context, n *cluster.Node, args []string) error {
	if len(args) > 0 {
		if index, err := strconv.ParseUint(args[0], 10, 64); err == nil {
			return n.VoidEntry(ctx, index, args[1:])
		}
	}
	const usage = "void-entry takes the index of a log entry, and the ids of the nodes that may be retired"
	return callnotes.Refusal(errors.New(usage))
}

func (b *backend) ClusterStatus(ctx context.Context, detail bool) ([]byte, error) {
	collect := b.Node.ClusterStatus
	if detail {
		collect = b.Node.ClusterDetail
	}
	st := collect(ctx)
	b.s.member.Complete(&st)
	return json.Marshal(st)
}

func (b *backend) KeyspaceInfo() []info.Keyspace {
	in := b.Machine.Keyspaces()
	out := make([]info.Keyspace, len(in))
	for i, k := range in {
		out[i] = info.Keyspace(k)
	}
	return out
}

func (b *backend) KeyCounters() stats.KeyCounters {
	return stats.KeyCounters(b.Machine.Counters())
}

func (b *backend) Export() (replication.Export, error) { return b.Node.Export() }

// MemoryInfo may call only what takes no lock. The quota of replies calls it from inside the state machine.
func (b *backend) MemoryInfo() info.Dataset {
	used := b.Machine.Memory()
	return info.Dataset{
		Used: used, Empty: fsm.MemoryBase, Budget: b.Node.DataBudget(),
		Feeds: b.Machine.FeedMemory(), Unfilled: max(used-b.Machine.HeldMemory(), 0), Cache: b.Machine.CacheSize(),
		Limit: b.Node.MemoryLimit(),
	}
}

func (b *backend) Shutdown() {
	select {
	case b.s.stop <- struct{}{}:
	default:
	}
}

func (b *backend) ScriptStats() info.Scripts {
	return info.Scripts(b.Machine.ScriptStats())
}

// Loading is also true during the initial sync of an import and while the data are being replaced, so that clients
// never read a partial dataset.
func (b *backend) Loading() bool {
	im := b.Machine.Import()
	return im != nil && !im.Synced || b.Machine.Loading() || b.replaying()
}

// replaying reports that the node has not caught up with its cluster since it started.
func (b *backend) replaying() bool {
	withdrawn := func() bool { return errors.Is(b.Node.Failed(), cluster.ErrOldCopy) } // It has applied its whole log.
	return b.s.warmUp.loading.Load() && !b.Node.Leading() && !withdrawn()
}

// Withdrawn implements resp.Backend.
func (b *backend) Withdrawn() error {
	if err := b.Node.Failed(); errors.Is(err, cluster.ErrOldCopy) {
		return err
	}
	return b.Node.Outvoted()
}

// Lagging implements resp.Backend. A node that is still catching up would deliver messages that are older
// than their subscriptions, and one that has not joined yet none at all.
func (b *backend) Lagging() string {
	if b.replaying() {
		return "it has not caught up since its start"
	}
	return b.Node.Lagging()
}

func (b *backend) Importing() bool { return b.Machine.Import() != nil }

func (b *backend) ImportInfo() (info.Import, bool) {
	im, link := b.Node.Import()
	if im == nil {
		return info.Import{}, false
	}
	heard := time.Duration(-1)
	if !link.LastContact.IsZero() {
		heard = time.Since(link.LastContact)
	}
	return info.Import{
		Host: im.Host, Port: im.Port, Synced: im.Synced, LinkUp: link.Up, LastContact: heard, Problem: link.Problem, Blocked: link.Blocked,
		ReplID:   im.ReplID,
		Received: max(link.Received, im.Offset), Applied: im.Offset, Bytes: link.Bytes, Total: link.Total, Keys: link.Keys,
		Failed: im.Failed, Failure: im.Failure, FailedKeys: im.FailedKeys,
		Skipped: im.Skipped, FirstSkipped: im.FirstSkipped,
	}, true
}

func (b *backend) StartImport(ctx context.Context, from resp.ImportSource, replace bool) error {
	return b.Node.StartImport(ctx, fsm.ImportSource(from), replace)
}

func (b *backend) CheckImport(ctx context.Context, from resp.ImportSource, replace bool) error {
	return b.Node.CheckImport(ctx, fsm.ImportSource(from), replace)
}

func (b *backend) Restore(step string, id uint64, n int64, part []byte) (command.Outcome, error) {
	s := fsm.RestoreStep{Op: fsm.RestoreOp(step), ID: id}
	if s.Op == fsm.RestoreBegin {
		s.Bytes = n
	} else {
		s.Offset = n
	}
	return b.Node.Restore(s, part)
}

// RestoredAt returns the index of the entry with which a restore has replaced the data, or 0.
func (b *backend) RestoredAt(id uint64) uint64 {
	if _, last := b.Machine.Restoring(); last != nil && last.ID == id {
		return last.Index
	}
	return 0
}

func (b *backend) Restoring() resp.RestoreInfo {
	r := b.Node.Restoring()
	out := resp.RestoreInfo{ID: r.ID, Bytes: r.Bytes, Received: r.Received, Loaded: r.Loaded, Restored: r.Restored}
	out.MemoryLimit = b.Node.MemoryLimit()
	out.Awaited = b.awaitsRestore()
	if r.Problem != nil {
		out.Problem = r.Problem.Error()
	}
	return out
}

// Sharded goes by the saved routing table until the log has been replayed, because the last snapshot may predate the
// shards.
func (b *backend) Sharded() bool { return b.wasSharded && b.replaying() || b.Machine.Slots() != nil }

// FeedStream implements resp.Backend.
func (b *backend) FeedStream(feed string) string { return b.FeedDirectory().Stream(feed) }

// FeedDenial implements resp.Backend.
func (b *backend) FeedDenial(user *acl.Permissions, c *command.Call) acl.Denial {
	return b.FeedDirectory().Denial(user, uint32(b.Machine.Level()), c)
}

// FeedsAdmitToBatch implements resp.Backend.
func (b *backend) FeedsAdmitToBatch(writes int, c command.Call) bool {
	return b.FeedDirectory().MayJoinBatch(writes, c)
}

// MemoryIsFull implements resp.Backend.
func (b *backend) MemoryIsFull() bool {
	over, evictable := b.Machine.OverMaxmemory()
	return over && !evictable
}

func (b *backend) RoutingTable() *slots.RoutingTable { return b.s.shards.RoutingTable() }
func (b *backend) ShardsChanged() <-chan struct{}    { return b.s.shards.Changed() }
func (b *backend) Throttled(slot int) bool           { return b.s.shards.Throttled(slot) }
func (b *backend) WriteDelay(slot, bytes int) time.Duration {
	return b.s.shards.WriteDelay(slot, bytes)
}

func (b *backend) ShardsStatus(ctx context.Context) slots.Status {
	st := b.s.shards.Status(ctx)
	st.LogEnd = b.s.takeover.SlotsAtLogEnd(b.Node, b.Machine)
	return st
}

func (b *backend) ShardsAdmin(ctx context.Context, req slots.Request) (transient bool, err error) {
	err = b.s.shards.Admin(ctx, req)
	return errors.Is(err, shard.ErrTryAgain), err
}
