package resp

import (
	"context"
	"io"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/commands/backupcmd"
	"github.com/redoubtdb/redoubt/resp/internal/replication/imports"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Backend is what the server needs from a Raft node. All methods may be called from any goroutine.
type Backend interface {
	// Propose submits writes. Each proposal finishes exactly once; see command.Proposal.
	Propose(p ...*command.Proposal)
	// Unblock asks for a blocked proposal to stop waiting. The caller must still wait for it to finish.
	Unblock(p *command.Proposal, how command.UnblockReason)
	// Relay sends a proposal to the leader and waits until this node has applied it. The proposal finishes as with
	// Propose, but nothing is written to its Reply. ctx limits only the retries.
	Relay(ctx context.Context, p *command.Proposal)
	// OnEvents registers the listener for messages and key events; see fsm.Machine.OnEvents.
	OnEvents(classes command.EventClass, listen func(index uint64, happened []command.Event))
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
	// Watch returns the current versions of keys, and Holds reports whether they are unchanged.
	Watch(db int, keys [][]byte) []command.Watch
	WatchesHold(watches []command.Watch) bool
	// Time returns the cluster's time, which may differ from the local clock. On the leader it is the timestamp of the
	// next entry, and AdvanceTime moves log time up to it.
	Time() time.Time
	AdvanceTime() error
	// OutOfMemory reports that commands which need memory are to be refused. It must be cheap.
	OutOfMemory() bool
	// Level returns the cluster's feature level (command.Spec.Level). It must be cheap.
	Level() uint32
	// Databases is the number of databases of the cluster.
	Databases() int

	Roles
	Operations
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
}

// Operations are administrative actions and queries. Those that change the cluster return once the change is committed.
type Operations interface {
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
	// KeyspaceInfo counts each database's keys and those that expire.
	KeyspaceInfo() []info.Keyspace
	// MemoryInfo returns the size of the dataset. It must not take the state machine's lock.
	MemoryInfo() info.Dataset
	// KeyCounters are what the state machine of this node has counted since the process started.
	KeyCounters() stats.KeyCounters
	// ScriptStats describes the loaded scripts and functions. It never waits for the state machine.
	ScriptStats() info.Scripts
	// Shutdown starts a graceful exit of the process.
	Shutdown()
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
}

// RestoreInfo is the JSON reply of REDOUBT RESTORE STATUS.
type RestoreInfo = backupcmd.RestoreInfo
