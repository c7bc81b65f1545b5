// Package ability names what the RESP server uses of its backend beyond resp.Backend. That interface cannot grow,
// because programs implement it, so the server finds the abilities with Of when it is created, and does without a
// missing one. A real node must have them all: it asserts Backend, so that a renamed method fails the build.
//
// A new ability needs an interface, and a line each in Backend, Set and Of.
//
// Any goroutine may call the methods.
package ability

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
	"github.com/redoubtdb/redoubt/internal/leadership"
)

// Backend has every ability of a backend.
type Backend interface {
	leadership.Owner
	link.ClusterNamer
	AllDictionaries
	AllShards
	BlockingReporter
	ClockShifter
	ConfigReviewer
	DeathReporter
	DrainReporter
	FeedGuard
	FeedLocator
	FeedPacer
	FeedReporter
	ExactSource
	FormerShard
	ImportGuard
	Indexed
	IndexReporter
	JoinReporter
	KeyspaceNotifier
	Lagger
	LeaderAsker
	LeadershipSource
	LinkReporter
	LogTimeEstimator
	MajorityWatcher
	MemberFinder
	MemoryGauge
	ModuleSource
	NoOpViewer
	PeerVerifier
	PopReverser
	ProxyGuide
	QuorumReader
	ReadEstimator
	RestoreChecker
	RestoreLocator
	RollCaller
	SettingsKeeper
	StartReporter
	SyncReporter
	Versioned
	Withdrawer
	WriteTimer
}

// AllDictionaries is resp.AllDictionaries. The server uses it only together with AllShards.
type AllDictionaries interface {
	ChangeDictionary(ctx context.Context, db int, args [][]byte) (count int64, refusal string)
}

// AllShards is resp.AllShards.
type AllShards interface {
	SearchShards(ctx context.Context, args [][]byte) (shares []command.SearchShare, refusal string)
	ChangeIndexes(ctx context.Context, db int, args [][]byte) (refusal string)
}

// BlockingReporter counts the keys that clients wait for; see fsm.Machine.BlockingKeys.
type BlockingReporter interface{ BlockingKeys() (keys, onDelete int) }

// ClockShifter has a wall clock that tests can shift. resp.Options.Now must read the same clock.
type ClockShifter interface{ SetClockOffset(d time.Duration) error }

// ConfigReviewer returns a config.Review as JSON. It reads files, and so may block.
type ConfigReviewer interface{ ReviewConfig() ([]byte, error) }

// DeathReporter reports whether another member's machine refuses a connection to it. It returns within a second.
type DeathReporter interface {
	HasEnded(ctx context.Context, id string) bool
}

// DrainReporter reports whether an operator has drained a member, which then may not lead.
type DrainReporter interface{ Drained(id string) bool }

// FeedGuard says whether a feed would now refuse a call to a user.
type FeedGuard interface {
	FeedDenial(user *acl.Permissions, c *command.Call) acl.Denial
}

// FeedLocator returns the name of a feed's stream in this shard, or "" if there is no such feed. It must be cheap.
type FeedLocator interface{ FeedStream(feed string) string }

// FeedPacer reports whether a write may join a batch that has that many, since a small write can give a change feed
// much to do while all clients wait. It must be cheap.
type FeedPacer interface {
	FeedsAdmitToBatch(writes int, c command.Call) bool
}

// FeedReporter describes the feeds; see fsm.Machine.FeedStatus. It takes the same lock as KeyspaceInfo and NodeInfo.
type FeedReporter interface {
	FeedStatus(clock int64) []changefeed.Status
}

// FormerShard returns the last slot state of a cluster that is no longer a shard, or nil.
type FormerShard interface{ FormerSlots() *slots.State }

// ImportGuard can check an import without starting it, and end one that is incomplete; see cluster.Node.
type ImportGuard interface {
	CheckImport(ctx context.Context, from ImportSource, replace bool) error
	EndImportWithLoss(ctx context.Context) error
}

// ImportSource is where the data of an import come from.
type ImportSource struct {
	Host           string
	Port           int
	User, Password string
	TLS            bool
	// SkipUnsupported skips keys of unsupported types.
	SkipUnsupported bool
}

// Indexed returns the index of the last entry that the node has applied. It never waits.
type Indexed interface{ AppliedIndex() uint64 }

// IndexReporter describes the search indexes; see fsm.Machine.IndexStats.
type IndexReporter interface {
	IndexStats(clock int64) command.IndexStats
}

// JoinReporter returns why the node is in no cluster, or serves no data for one, in one line, or "". It must not block.
type JoinReporter interface{ JoinFailure() string }

// KeyspaceNotifier has a log that can hold the setting notify-keyspace-events.
type KeyspaceNotifier interface {
	OnKeyspaceEvents(listen func(command.KeyspaceEvents) command.EventClass)
}

// Lagger returns why the node does not apply the cluster's entries as they are committed, or "". It must not block.
type Lagger interface{ Lagging() string }

// Withdrawer returns why the node refuses all commands on data until an operator acts, or nil. It must not block.
type Withdrawer interface{ Withdrawn() error }

// LeaderAsker returns the leader's answers to the questions of a script, or nil if this node leads.
type LeaderAsker interface {
	AskLeader(ctx context.Context, questions []byte) ([]byte, error)
}

// LeadershipSource tells who leads without the state machine's lock.
type LeadershipSource interface {
	Leadership() (self, leader string, term uint64)
}

// LinkReporter describes the links of proxies; see fsm.Machine.LinkStats.
type LinkReporter interface{ LinkStats() link.Stats }

// LogTimeEstimator returns what log time has probably become; see cluster.Node.EstimatedLogTime.
type LogTimeEstimator interface{ EstimatedLogTime() int64 }

// MajorityWatcher returns a clause such as "no majority: ..." while the node has no leader and has seen for some
// seconds that too few voters answer to elect one. Otherwise it returns "". It must be cheap.
type MajorityWatcher interface{ MissingMajority() string }

// MemberFinder finds a member by any address at which it serves clients, and returns the one that it announces. It may
// ask the other members. resp.Backend.TransferLeadershipTo must accept the same addresses.
type MemberFinder interface {
	FindMember(ctx context.Context, addr string) (id, respAddr string, ok bool)
}

// MemoryGauge reports whether this node's copy of the data is above maxmemory with nothing to evict. Unlike
// OutOfMemory, it does so on a follower too. It must be cheap.
type MemoryGauge interface{ MemoryIsFull() bool }

// ModuleSource can keep the values of modules out of the stream for replicas; see fsm.Machine.SetReplicaModules.
type ModuleSource interface{ SetReplicaModules(takes func() bool) }

// NoOpViewer serves writes that change nothing without the log; see fsm.Machine.ViewNoOps. WriteError returns why the
// log refuses writes for lack of space, or nil, and must be cheap.
type NoOpViewer interface {
	Indexed
	MayBeNoOp(c *command.Call) bool
	AreNoOps(calls []command.Call, batch link.Step, o command.ReadOptions) bool
	ViewNoOps(calls []command.Call, batch link.Step, o command.ReadOptions, r command.Reply) bool
	WriteError() error
}

// PeerVerifier answers other nodes that prove the cluster's secret at the client port.
type PeerVerifier interface {
	// MayBeCalled reports whether other machines may have no other way to this node.
	MayBeCalled() bool
	// Challenge returns a text that it has never returned before.
	Challenge(nonce string) string
	// AnswerProof acts on a message, or does nothing and returns ErrNoProof. The caller must pass only a challenge that
	// Challenge has returned, and each only once.
	AnswerProof(ctx context.Context, challenge, message, proof string) (answer string, err error)
}

// ErrNoProof refuses a caller that has not proved the cluster's secret.
var ErrNoProof = errors.New("the proof does not match the challenge and masterauth")

// PopReverser reverses the last pop of the client whose replies go to r with call, unless another client can have seen
// the pop.
type PopReverser interface {
	PutBack(r command.Reply, db int, call [][]byte) command.Outcome
}

// ProxyGuide serves a proxy that routes to shards; see shard.Manager.
type ProxyGuide interface {
	ShardMembers(ctx context.Context, shard string) ([]link.Member, error)
	PinSlots(ctx context.Context, pin link.Pin) (holds bool, err error)
}

// QuorumReader takes part in the reads that a proxy confirms.
type QuorumReader interface{ QuorumMember() link.QuorumMember }

// ReadEstimator tells what a read would cost; see fsm.Machine.EstimateRead. Such a backend applies
// proposals with that machine, so they may mix writes, reads and transactions.
type ReadEstimator interface {
	EstimateRead(c *command.Call, noWait bool) (cost pipelined.Cost, ok bool)
}

// RestoreChecker returns why a backup whose keys take the given memory cannot be restored.
type RestoreChecker interface {
	CheckRestoreMemory(memory int64, dropFirst bool) error
}

// RestoreLocator returns the index of the entry with which a restore has replaced the data, or 0.
type RestoreLocator interface{ RestoredAt(id uint64) uint64 }

// RollCaller talks to the other members; see rollcall.Caller.Each.
type RollCaller interface {
	EachMember(ctx context.Context, talk func(ask func(question []byte) ([]byte, error)))
}

// SettingsKeeper has a log that can keep settings; see internal/node/settingsync.
type SettingsKeeper interface {
	// KeptSettings returns nil unless the cluster keeps them. It must be cheap.
	KeptSettings() *keptsettings.State
	// SettingsUndecided reports whether the node has restarted in such a cluster, and has not applied them yet.
	SettingsUndecided() bool
	WaitingEdits() []string
	AwaitEviction()
	RewriteKept(ctx context.Context, portEvents *string) error
}

// StartReporter tells how far a start has come. ok is set until the node has caught up.
type StartReporter interface {
	LoadingProgress() (p loading.Progress, ok bool)
}

// SyncReporter tells whether a follower is in sync with its leader. It must not block.
type SyncReporter interface{ SyncState() loading.Sync }

// Versioned knows which Redis version its cluster reports.
type Versioned interface{ ReportedVersion() string }

// WriteTimer tells where the time of its writes goes. It must be cheap.
type WriteTimer interface{ WriteTimes() *writetime.Tracker }

// ModuleExport is an ability of a replication.Export, which tells whether Redis 7.0 could load it.
type ModuleExport interface{ HasModuleValues() bool }
