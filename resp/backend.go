package resp

import (
	"context"
	"io"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/commands/backupcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/configcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/peercmd"
	"github.com/redoubtdb/redoubt/resp/internal/replication/imports"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Backend is what the server needs from a Raft node. All methods may be called from any goroutine. The backend of a
// node that runs under the name redis-server is a replication.StandIn too.
type Backend interface {
	// Propose submits writes. Each proposal finishes exactly once; see command.Proposal.
	Propose(p ...*command.Proposal)
	// Unblock asks for a blocked proposal to stop waiting. The caller must still wait for it to finish.
	Unblock(p *command.Proposal, how command.UnblockReason)
	// PutBack has the elements of pops put back, which must have reached no client. It never blocks. The result gets nil
	// once the log has decided on them, or an error if the node gives up.
	PutBack(pops ...receipt.Receipt) <-chan error
	// SettledPops is that of fsm.Machine.
	SettledPops(from link.Step) (pops []receipt.Receipt, ran, lost int)
	// Relay sends a proposal to the leader and waits until this node has applied it. The proposal finishes as with
	// Propose, but nothing is written to its Reply. ctx limits only the retries.
	Relay(ctx context.Context, p *command.Proposal)
	// OnEvents registers the listener for messages and key events; see fsm.Machine.OnEvents.
	OnEvents(classes command.EventClass, listen func(index uint64, happened []command.Event))
	// EventTime and BetweenEntries tell where in the log the listener of OnEvents is; see fsm.Machine.
	EventTime() int64
	BetweenEntries(f func(index uint64, logTime int64, failed bool))
	// OnKeyspaceEvents follows the log's value of notify-keyspace-events; see fsm.Machine.OnKeyspaceEvents.
	OnKeyspaceEvents(listen func(command.KeyspaceEvents) command.EventClass)
	// OnUsers calls listen with the cluster's users, now and after every change; see fsm.Machine.OnUsers.
	OnUsers(listen func(users *acl.Users))
	// Leading reports whether this node serves as the leader.
	Leading() bool
	// ConfirmRead, ConfirmLease and ConfirmFollowerRead wait until a linearizable read may be served. They use a
	// read-index round, the leader's lease, and an index from the leader respectively. After an error the read must not
	// be served.
	ConfirmRead() error
	ConfirmLease() error
	// ConfirmReadAsync passes the result of ConfirmRead to done without blocking. done may run on any goroutine,
	// including the caller's. It may call View, but must be quick.
	ConfirmReadAsync(done func(error))
	// LeaseHolds reports that ConfirmLease would return nil at once.
	LeaseHolds() bool
	ConfirmFollowerRead(ctx context.Context) error
	// View and ViewTxn execute reads on the applied state. They return false if log time must advance first.
	View(calls []command.Call, o command.ReadOptions, r command.Reply) bool
	ViewTxn(watches []command.Watch, calls []command.Call, o command.ReadOptions, r command.Reply) bool
	// ViewBlocking executes a blocking read. If it has to wait, answered is closed once the reply has been written.
	// leave cancels the wait, and returns false if the reply was written first.
	ViewBlocking(
		c *command.Call, o command.ReadOptions, r command.Reply,
	) (answered <-chan struct{}, leave func() bool, ok bool)
	// EstimateRead tells what a read would cost; see fsm.Machine.EstimateRead.
	EstimateRead(c *command.Call, noWait bool) (cost pipelined.Cost, ok bool)
	// MayBeNoOp, AreNoOps and ViewNoOps serve writes that change nothing without the log; see fsm.Machine.ViewNoOps.
	MayBeNoOp(c *command.Call) bool
	AreNoOps(calls []command.Call, batch link.Step, o command.ReadOptions) bool
	ViewNoOps(calls []command.Call, batch link.Step, o command.ReadOptions, r command.Reply) bool
	// AppliedIndex returns the index of the last entry that the node has applied. It never waits.
	AppliedIndex() uint64
	// Watch returns the current versions of keys, and WatchesHold reports whether they are unchanged. WatchGroups makes
	// fresh watches cover the consumer groups of streams too.
	Watch(db int, keys [][]byte) []command.Watch
	WatchGroups(watches []command.Watch)
	WatchesHold(watches []command.Watch) bool
	// Time returns the cluster's time, which may differ from the local clock. On the leader it is the timestamp of the
	// next entry, and AdvanceTime moves log time up to it.
	Time() time.Time
	AdvanceTime() error
	// EstimatedLogTime returns what log time has probably become; see cluster.Node.EstimatedLogTime.
	EstimatedLogTime() int64
	// KnownCorrections returns command.ReadOptions.Corrections. It must be called before Time and EstimatedLogTime.
	KnownCorrections() uint8
	// OutOfMemory reports that commands which need memory are to be refused. MemoryIsFull reports, on a follower too,
	// that this node's copy of the data is above maxmemory with nothing to evict. Both must be cheap.
	OutOfMemory() bool
	MemoryIsFull() bool
	// WriteError returns why the log refuses writes for lack of space, or nil. It must be cheap.
	WriteError() error
	// Level returns the cluster's feature level (command.Spec.Level). It must be cheap.
	Level() uint32
	// Databases is the number of databases of the cluster.
	Databases() int
	// ReportedVersion is the Redis version that the cluster reports.
	ReportedVersion() string

	Roles
	Peers
	Operations
	Reports
	Settings
	Feeds
	Shards
	Imports
	replication.Source
	Backups
}

// Roles describes the node's role in the cluster, for INFO, ROLE, WAIT and processCommand.
type Roles interface {
	// NodeInfo returns the node's current status. It is too slow to call for every command.
	NodeInfo() info.Node
	// Replicas lists the other members. A follower knows their liveness and offsets only after ProbeReplicas.
	Replicas() []Replica
	// ProbeReplicas starts to poll the other members, as a leader does on its own. It does not wait.
	ProbeReplicas()
	// LeaderAddr returns the leader's RESP address, or "" if it is unknown.
	LeaderAddr() string
	// Loading reports that this node does not have the cluster's data yet, as after its start. It must be cheap.
	Loading() bool
	// Removed reports whether this node was removed from its cluster, so that its data can only get staler.
	Removed() bool
	// LinkUp reports whether a follower is in contact with a leader, and the time since the last contact.
	LinkUp() (up bool, ago time.Duration)
	// WaitReplicas waits until want followers have the entry at index or ctx ends, and returns how many have it. Index
	// 0 stands for no entry: the followers that are connected count.
	WaitReplicas(ctx context.Context, index uint64, want int) int
	// Leadership tells who leads, and ClusterID in which cluster. Neither takes the state machine's lock.
	Leadership() (self, leader string, term uint64)
	ClusterID() string
	// Rival is as in link.Hello.
	Rival() string
	// SyncState tells whether a follower is in sync with its leader. It must not block.
	SyncState() loading.Sync
	// MissingMajority returns a clause such as "no majority: ..." while the node has no leader and has seen for some
	// seconds that too few voters answer to elect one. Otherwise it returns "". It must be cheap.
	MissingMajority() string
	// JoinFailure returns why the node is in no cluster, or serves no data for one, in one line, or "". It must not
	// block.
	JoinFailure() string
	// Lagging returns why the node does not apply the cluster's entries as they are committed, or "". It must not block.
	Lagging() string
	// Withdrawn returns why the node refuses all commands on data until an operator acts, or nil. It must not block.
	Withdrawn() error
}

// Peers is what the node knows of the other members, and says to them.
type Peers interface {
	peercmd.Verifier
	// FindMember finds a member by any address at which it serves clients, and returns the one that it announces. It may
	// ask the other members. TransferLeadershipTo must accept the same addresses.
	FindMember(ctx context.Context, addr string) (id, respAddr string, ok bool)
	// HasEnded reports whether another member's machine refuses a connection to it. It returns within a second.
	HasEnded(ctx context.Context, id string) bool
	// Drained reports whether an operator has drained a member, which then may not lead.
	Drained(id string) bool
	// EachMember talks to the other members; see rollcall.Caller.Each.
	EachMember(ctx context.Context, talk func(ask func(question []byte) ([]byte, error)))
	// AskLeader returns the leader's answers to the questions of a script, or nil if this node leads.
	AskLeader(ctx context.Context, questions []byte) ([]byte, error)
	// QuorumMember returns the node's part in the reads that a proxy confirms.
	QuorumMember() link.QuorumMember
}

var (
	// ErrNoProof is the error of AnswerProof and CheckCall for a caller that has not proved the cluster's secret.
	ErrNoProof = peercmd.ErrNoProof
	// ErrNoSecret is the error of CheckCall at a node that has no secret to prove.
	ErrNoSecret = peercmd.ErrNoSecret
)

// Operations are administrative actions and queries. Those that change the cluster return once the change is committed.
type Operations interface {
	leadership.Owner
	// AcquireLeadership makes this node the leader. TransferLeadershipTo transfers leadership to the member at
	// respAddr, or to any member if that is empty.
	AcquireLeadership(ctx context.Context) error
	TransferLeadershipTo(ctx context.Context, respAddr string) error
	// TransferInProgress reports whether a leadership transfer is in progress. RecentlyTransferred reports whether one
	// has just completed; the node then still forwards proposals that have ForwardAfterTransfer set to the new leader.
	TransferInProgress() bool
	RecentlyTransferred() bool
	// WritesInFlight reports whether this node has unfinished proposals.
	WritesInFlight() bool
	// Member reports whether a RESP address is a member's.
	Member(respAddr string) bool
	// JoinCluster makes this node, which must be in no cluster, a member of the cluster of the node at respAddr.
	JoinCluster(ctx context.Context, respAddr string) error
	// Admin runs an operation of REDOUBT ADMIN.
	Admin(ctx context.Context, op string, args []string) error
	// ClusterStatus returns the status of all nodes as JSON. With detail it includes each node's Dashboard.
	ClusterStatus(ctx context.Context, detail bool) ([]byte, error)
	// Snapshot takes a Raft snapshot; LastSnapshot is when the newest one was finished.
	Snapshot() error
	LastSnapshot() time.Time
	// Digest returns the applied index and a fingerprint of the state at that index.
	Digest() (index uint64, sum string)
	// Reload verifies that a snapshot of the state loads back unchanged, for DEBUG RELOAD.
	Reload() error
	// HoldExpiry suspends the leader's removal of expired keys, for CLIENT PAUSE.
	HoldExpiry(until time.Time)
	// SetActiveExpire is DEBUG SET-ACTIVE-EXPIRE.
	SetActiveExpire(on bool)
	// SetClockOffset shifts the wall clock, for tests. Options.Now must read the same clock.
	SetClockOffset(d time.Duration) error
	// Shutdown starts a graceful exit of the process.
	Shutdown()
}

// Reports are the figures of INFO.
type Reports interface {
	// KeyspaceInfo counts each database's keys and those that expire.
	KeyspaceInfo() []info.Keyspace
	// MemoryInfo returns the size of the dataset. It must not take the state machine's lock.
	MemoryInfo() info.Dataset
	// KeyCounters are what the state machine of this node has counted since the process started.
	KeyCounters() stats.KeyCounters
	// ScriptStats describes the loaded scripts and functions. It never waits for the state machine.
	ScriptStats() info.Scripts
	// BlockingKeys, LinkStats, IndexStats and FeedStatus are those of fsm.Machine.
	BlockingKeys() (keys, onDelete int)
	LinkStats() link.Stats
	IndexStats(clock int64) command.IndexStats
	FeedStatus(clock int64) []changefeed.Status
	// LoadingProgress tells how far a start has come. ok is set until the node has caught up.
	LoadingProgress() (p loading.Progress, ok bool)
	// WriteTimes tells where the time of writes goes. It must be cheap.
	WriteTimes() *writetime.Tracker
}

// Settings serves CONFIG. A log can keep settings; see internal/app/node/settingsync.
type Settings = configcmd.Keeper

// Feeds is what the server must know of change feeds (docs/adr/0059).
type Feeds interface {
	// FeedStream returns the name of a feed's stream in this shard, or "" if there is no such feed. It must be cheap.
	FeedStream(feed string) string
	// FeedDenial says whether a feed would now refuse a call to a user.
	FeedDenial(user *acl.Permissions, c *command.Call) acl.Denial
	// FeedsAdmitToBatch reports whether a write may join a batch that has that many, since a small write can give a feed
	// much to do while all clients wait. It must be cheap.
	FeedsAdmitToBatch(writes int, c command.Call) bool
}

// Replica is another member of the cluster.
type Replica = role.Replica

// Imports copies the data of an external Redis. During an import the leader presents itself as that server's replica.
type Imports interface {
	// Importing reports whether an import is in progress, so that clients must not write. It must be cheap.
	Importing() bool
	// ImportInfo describes the current import, if there is one. Only the leader knows the state of the link.
	ImportInfo() (info.Import, bool)
	// ImportedBytes counts the bytes received from sources since the process started.
	ImportedBytes() int64
	// StartImport starts an import on the leader. It fails if the source is unsuitable, or if the cluster has data and
	// replace is not set.
	StartImport(ctx context.Context, from ImportSource, replace bool) error
	// CheckImport returns why StartImport would fail.
	CheckImport(ctx context.Context, from ImportSource, replace bool) error
	// EndImportWithLoss ends the import and keeps the data, even if they are known to be incomplete.
	EndImportWithLoss(ctx context.Context) error
	// EndImport ends the import. The data received so far are kept unless abandon is set.
	EndImport(ctx context.Context, abandon bool) error
	// SourcePromoted reports that a Redis Sentinel has failed the source over to this address.
	SourcePromoted(host string, port int)
}

// ImportSource is where the data come from.
type ImportSource = imports.Source

// Backups exports and restores the dataset.
type Backups interface {
	// WriteBackup writes the data of this node, whatever its role, as a backup.
	WriteBackup(w io.Writer) error
	// Restore runs one step of a restore on the leader: begin, part, end or drop. n is the file's length or the part's
	// offset. Steps are idempotent.
	Restore(step string, id uint64, n int64, part []byte) (command.Outcome, error)
	// Restoring returns the progress of the current restore.
	Restoring() RestoreInfo
	// CheckRestoreMemory returns why a backup whose keys take the given memory cannot be restored.
	CheckRestoreMemory(memory int64, dropFirst bool) error
	// RestoredAt returns the index of the entry with which a restore has replaced the data, or 0.
	RestoredAt(id uint64) uint64
}

// RestoreInfo is the JSON reply of REDOUBT RESTORE STATUS.
type RestoreInfo = backupcmd.RestoreInfo
