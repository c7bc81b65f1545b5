package cluster

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/outbound"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/indexer"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/compaction"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/members/rollback"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/base/defaults"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
	"github.com/redoubtdb/redoubt/transport"
)

// ProfileLAN is for nodes within a data centre; ProfileWAN for nodes with tens of milliseconds between them.
var (
	ProfileLAN = Profile{
		Heartbeat: 2 * time.Second, Election: 2 * time.Second, LeaderLease: 2 * time.Second,
		Suspicion: 250 * time.Millisecond, VotePromise: 200 * time.Millisecond, Commit: 10 * time.Millisecond,
		RPC: 3 * time.Second,
	}
	ProfileWAN = Profile{
		Heartbeat: 3 * time.Second, Election: 3 * time.Second, LeaderLease: 3 * time.Second, Suspicion: time.Second,
		VotePromise: 2 * time.Second, Commit: 50 * time.Millisecond, RPC: 10 * time.Second,
	}
)

// Peers carries calls between nodes. *transport.Transport implements it; simulations have their own.
type Peers interface {
	// Go sends a request and returns at once; done runs exactly once, on the transport's goroutine, and must not block.
	// Only the node that the target names gets the request.
	Go(to transport.Target, method byte, req []byte, deadline time.Time,
		done func(resp []byte, peer transport.Identity, err error))
	// Handle registers a handler that may block.
	Handle(method byte, h func(peer transport.Identity, req []byte) ([]byte, error))
	// HandleFast registers a handler that never blocks and appends its answer to dst.
	HandleFast(method byte, h func(peer transport.Identity, req, dst []byte) ([]byte, error))
	// CheckListening checks that a process listens at addr, even a busy or frozen one. It fails if none does, or if the
	// host does not respond within timeout. Time during which the local process was stalled does not count.
	CheckListening(addr string, timeout time.Duration) error
	// Drop closes the connections whose peer matches, and returns their number.
	Drop(match func(peer transport.Identity) bool) int
	// Process returns the id by which peers tell this process from another one on a copy of its directory.
	Process() string
}

// Transport carries Raft's messages. *transport.RaftTransport implements it; simulations have their own.
type Transport interface {
	outbound.Base
	// SetHandler passes inbound messages to a function, on the goroutines that read them.
	SetHandler(h func(raft.RPC))
	// SetRoster sends a message only to the data directory that a function names for its server, if it names one.
	SetRoster(lookup func(id raft.ServerID) (instance string, member bool))
	// SetPipelineDepth limits the requests with entries that are in flight to one follower.
	SetPipelineDepth(requests int)
	// OnDisconnect calls a function when a peer has closed its connections.
	OnDisconnect(f func(nodeID string))
	// Release aborts the requests that Raft's shutdown would wait for.
	Release()
}

// Storage is what a node keeps on disk. A real node has it from a *storage.Dir; simulations have their own.
type Storage interface {
	Log() raft.LogStore
	// Stable may end the calling goroutine when a write fails. FallibleStable is the same store for a caller that holds
	// a lock, and returns the error.
	Stable() raft.StableStore
	FallibleStable() raft.StableStore
	Snapshots() raft.SnapshotStore
	// Instance is the random id of the data directory.
	Instance() string
	// SetClusterID records which cluster the data belong to. ClusterID returns "" until then.
	SetClusterID(id string) error
	ClusterID() string
	// SetLevel records the cluster's level (fsm.Level), Level returns it.
	SetLevel(level uint32) error
	Level() uint32
	// Stalled reports a write that has not returned, and since when it has been waiting.
	Stalled() (op string, waiting time.Duration, ok bool)
	// LogBytes returns the size of the log on disk, and LogSync its fsync policy: "always", "everysec", "no" or "memory".
	LogBytes() int64
	LogSync() string
	// DropOldSnapshots removes all snapshots but the newest good one.
	DropOldSnapshots()
	// Probe writes and syncs a few bytes, so that the latency of an idle disk can be measured.
	Probe()
	// ApplyProgress returns the word in which the node notes the entry that it applies, or nil.
	ApplyProgress() ApplyProgress
	// CheckedFiles gives access to the files behind Raft's stores. It returns nil if there are none.
	CheckedFiles() datafiles.Files
	// Scratch creates a file that does not survive the process.
	Scratch() (fsm.ScratchFile, error)

	diskspace.FileSystem
	indexer.Cache
	rollback.Store
}

// ApplyDelayer is a Storage that can keep its node from applying entries. Only simulations have one.
type ApplyDelayer interface{ DelayApply() }

// Config configures a node. Zero values take the defaults named here or in package defaults.
type Config struct {
	// NodeID is the node's permanent name in the cluster. Required.
	NodeID string
	// RaftAddr and RespAddr are the addresses that other nodes and clients reach this node at. Required.
	RaftAddr, RespAddr string
	// TLSPort is the port for TLS clients if the node has one beside that of RespAddr.
	TLSPort int
	// Version is this build's version, shown to operators.
	Version string
	// Level is the highest cluster level that this node supports. It defaults to fsm.LevelNewest; tests set it to
	// imitate other builds.
	Level fsm.Level
	// AutoFinalize reports whether this node may raise the cluster's level while it leads, which rules out a rollback.
	// By default it may.
	AutoFinalize func() bool
	// RedisVersion returns the version, such as "7.2.4" or "default", that the cluster is to report to clients and
	// scripts. The node logs it while it leads. By default it returns "", which keeps what the log has.
	RedisVersion func() string
	// ScriptSteps returns the step limit of scripts, which the node logs while it leads. The default and minimum is 100
	// million.
	ScriptSteps func() int64
	// Bootstrap creates a single-node cluster if the storage is empty.
	Bootstrap bool
	// OldCopy says that the storage was put back from an older copy. The node then neither votes nor counts toward a
	// commit until it has caught up (docs/adr/0047).
	OldCopy bool
	// Directory has the id by which Raft knows the node, and more about its data directory.
	Directory Directory
	// Databases is used by Bootstrap, and to check the rule of Eviction. Default 16.
	Databases int
	// Witness makes this node a voter that serves no clients (docs/adr/0029).
	Witness bool
	// Placement has the node's zone and the like; see also Node.SetPlacement.
	Placement Placement
	// MemoryLimit is the memory that this node's process may use, in bytes. Zero means that no limit is known.
	MemoryLimit int64
	// MachineMemory is the memory of this node's machine with its swap space, in bytes, or 0 if that is unknown. It
	// bounds what a command may allocate, but not the data (docs/adr/0041).
	MachineMemory int64
	// PromoteAfter is how long a new node must have been caught up before it becomes a voter.
	PromoteAfter time.Duration
	// DeadAfter is how long a node may be unreachable before the leader removes it, provided that VotersMin voters
	// remain. Zero disables the removal.
	DeadAfter time.Duration
	VotersMin int

	// Profile defaults to ProfileLAN.
	Profile Profile
	// BatchBytesGoal is the size at which an entry takes no more proposals. EntryBytesMax is the hard limit, at most 32
	// MiB. Nodes should agree on both.
	BatchBytesGoal, EntryBytesMax int
	// BatchInflight is how many entries may be in flight.
	BatchInflight int
	// BatchDelayMax is how long a proposal waits for the entry in flight before it starts another one, if a slot is
	// free. Default 5 ms.
	BatchDelayMax time.Duration
	// QueueBytesMax limits the queued proposals. Further ones are refused.
	QueueBytesMax int
	// WriteTimeout is how long a proposal may take. After that its outcome is unknown, or refused if it was still
	// queued. It may change while the node runs.
	WriteTimeout func() time.Duration
	// StallLimit is how long one disk write may take before the node gives up. Default 10 s.
	StallLimit time.Duration
	// SnapshotThreshold is the number of entries that triggers a snapshot (staggered by node), checked every
	// SnapshotInterval. TrailingLogs entries are kept after a snapshot for slow followers.
	SnapshotThreshold, TrailingLogs uint64
	SnapshotInterval                time.Duration

	// DiskReserve is the free space, in bytes, below which the node refuses writes and transfers leadership
	// (docs/adr/0010). A negative value disables the monitor.
	DiskReserve int64

	// Eviction keeps the data within a limit; see Node.SetEviction. Default no limit.
	Eviction fsm.Eviction

	// Transport, Peers and Storage are required. Clock defaults to SystemClock.
	Transport Transport
	Peers     Peers
	Storage   Storage
	Clock     Clock
	// Book is shared with the transport so that it finds nodes that have moved. It defaults to an empty one. The
	// optional SaveBook persists it, and is called from one background goroutine.
	Book     *AddressBook
	SaveBook func(BookState) error
	// NotSuccessor is the ID of a recovered cluster that does not supersede this one, because this one still had a
	// quorum when they met. The optional SaveNotSuccessor persists it.
	NotSuccessor     string
	SaveNotSuccessor func(id string) error
	// Entropy supplies entry seeds and IDs. It defaults to crypto/rand; simulations make it repeatable.
	Entropy func() uint64

	Logger     *slog.Logger
	RaftLogger hclog.Logger

	// SourceAuth returns the credentials for an import source that requires a password when the import specifies none.
	SourceAuth func() (user, password string)
	// SourceTLS returns the TLS configuration for an import source. If it is nil, imports over TLS fail.
	SourceTLS func(addr string) (*tls.Config, error)

	// CompareInterval returns the current period of the consistency check. Nil or zero disables the check.
	CompareInterval func() time.Duration

	// Archive is where the log is archived while this node leads, or nil (docs/adr/0052).
	Archive *ArchiveConfig

	// AnswerScript answers, on the leader, the questions that a follower has passed to AskLeader. Optional.
	AnswerScript func(questions []byte) ([]byte, error)
	// Restrictions reports, on the leader, whether CLIENT PAUSE holds writes and whether min-replicas-to-write forbids
	// them. It is asked for each batch that a follower forwards. Optional.
	Restrictions func() (paused, lacksReplicas bool)
	// HasSubscribers reports, without blocking, whether this node's clients may be subscribed to a channel or pattern.
	// If it is nil they may, and every message is logged.
	HasSubscribers func() bool
	// HasProxySubscribers reports, without blocking, whether this node has subscribers that a proxy would carry to
	// another node, or has had any within link.LoggingTime. No message bypasses the log meanwhile. If it is nil, the
	// cluster has no such subscribers.
	HasProxySubscribers func() bool
	// OnSnapshotLoad is called before the node loads a snapshot, and thus skips the messages of the entries in it. No
	// entry is applied before it returns. Optional.
	OnSnapshotLoad func()
	// Endpoints returns the further ports of this node, whose client address it is given. Optional.
	Endpoints func(respAddr string) *Endpoints
	// Dashboard returns this node's dashboard data for ClusterDetail. Optional.
	Dashboard func() (json.RawMessage, error)
	// PeerTraffic, Certificates and IgnoredSettings fill the fields of NodeStatus of those names. All are optional.
	PeerTraffic     func() string
	Certificates    func() []Certificate
	IgnoredSettings func() []string
	// SharedSettings returns the settings whose differences between the members ClusterStatus lists. Optional.
	SharedSettings func() map[string]Setting
	// Findings fills the field of NodeStatus of that name. Optional.
	Findings func() []finding.Finding
	// Bootstraps fills the field of NodeStatus of that name.
	Bootstraps bool
	// fragmented replaces heaproom.Fragmented in a simulation, whose nodes share one heap.
	fragmented func() heaproom.Fragmentation

	// OnLeadership is called when this node starts or stops serving as the leader. It must return quickly.
	OnLeadership func(leading bool)
	// OnOutvoted is called when Node.Outvoted begins to return an error while the node runs. Optional.
	OnOutvoted func()
	// OnFatal is called once if the node cannot continue, for example after a storage error, a stalled disk or an
	// unknown entry. Proposals in flight have completed, and the process should exit. It must not call Close, which
	// waits for the calling goroutine.
	OnFatal func(error)
}

// StallLimitDefault is how long one disk write may take before a node gives up.
const StallLimitDefault = 10 * time.Second

const entryBytesLimit = 32 << 20

var errConfig = errors.New("cluster configuration")

func (c *Config) validate() error {
	switch {
	case c.NodeID == "":
		return fmt.Errorf("%w: node id is empty", errConfig)
	case c.serverID() != raft.ServerID(c.NodeID) && c.Storage != nil && c.serverID() != serverid.New(c.NodeID, c.Storage.Instance()):
		return fmt.Errorf("%w: the server id %q is not made of the node's id and instance", errConfig, c.serverID())
	case c.RaftAddr == "" || c.RespAddr == "":
		return fmt.Errorf("%w: node %s has no addresses", errConfig, c.NodeID)
	case c.Transport == nil || c.Peers == nil || c.Storage == nil:
		return fmt.Errorf("%w: transport, peers and storage are required", errConfig)
	case c.EntryBytesMax > entryBytesLimit || c.EntryBytesMax < 0:
		return fmt.Errorf("%w: an entry size of %d bytes exceeds the maximum of %d", errConfig, c.EntryBytesMax,
			entryBytesLimit)
	case c.Witness && c.Bootstrap:
		return fmt.Errorf("%w: a witness serves no clients, so it cannot create a cluster", errConfig)
	case c.Databases < 0 || c.Databases > fsm.DatabasesMax:
		return fmt.Errorf("%w: %d databases", errConfig, c.Databases)
	}
	orDefault(&c.Databases, fsm.DatabasesDefault)
	orDefault(&c.Level, fsm.LevelNewest)
	orDefault(&c.Profile, ProfileLAN)
	orDefault(&c.PromoteAfter, defaults.PromoteAfter)
	orDefault(&c.VotersMin, defaults.VotersMin)
	orDefault(&c.BatchBytesGoal, defaults.BatchBytesGoal)
	orDefault(&c.EntryBytesMax, defaults.EntryBytesMax)
	orDefault(&c.BatchInflight, defaults.BatchInflight)
	orDefault(&c.BatchDelayMax, 5*time.Millisecond)
	orDefault(&c.QueueBytesMax, defaults.QueueBytesMax)
	orDefault(&c.StallLimit, StallLimitDefault)
	orDefault(&c.SnapshotThreshold, defaults.SnapshotThreshold)
	orDefault(&c.TrailingLogs, defaults.TrailingLogs)
	orDefault(&c.SnapshotInterval, defaults.SnapshotInterval)
	orDefault(&c.DiskReserve, defaults.DiskReserve)
	orDefault[Clock](&c.Clock, new(SystemClock))
	orDefault(&c.Book, NewAddressBook())
	orDefault(&c.Logger, slog.New(slog.DiscardHandler))
	orDefault(&c.RaftLogger, hclog.NewNullLogger())
	if c.WriteTimeout == nil {
		c.WriteTimeout = func() time.Duration { return defaults.WriteTimeout }
	}
	if c.Entropy == nil {
		c.Entropy = systemEntropy
	}
	if c.OnLeadership == nil {
		c.OnLeadership = func(bool) {}
	}
	if c.AutoFinalize == nil {
		c.AutoFinalize = func() bool { return true }
	}
	if c.RedisVersion == nil {
		c.RedisVersion = func() string { return "" }
	}
	if c.OnOutvoted == nil {
		c.OnOutvoted = func() {}
	}
	if c.OnFatal == nil {
		c.OnFatal = func(error) {}
	}
	return nil
}

func orDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}

func (c *Config) raftConfig() *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = c.serverID()
	rc.HeartbeatTimeout = c.Profile.Heartbeat
	rc.ElectionTimeout = c.Profile.Election
	rc.LeaderLeaseTimeout = c.Profile.LeaderLease
	rc.CommitTimeout = c.Profile.Commit
	// A follower stores each message in one append, and heartbeats queue behind it (docs/adr/0003).
	rc.MaxAppendEntries = 32
	rc.SnapshotThreshold = compaction.Stagger(c.SnapshotThreshold, c.NodeID)
	rc.SnapshotInterval = c.SnapshotInterval
	rc.TrailingLogs = c.TrailingLogs
	rc.ShutdownOnRemove = false // a removed node stays up to report its state
	rc.Logger = c.RaftLogger
	rc.NoLegacyTelemetry = true // per-peer metrics use a label instead of a name suffix
	return rc
}

func (c *Config) serverID() raft.ServerID {
	return raft.ServerID(cmp.Or(c.Directory.ServerID, c.NodeID))
}

// member returns the record with which the node starts.
func (c *Config) member() fsm.Member {
	var offered string
	if !serverid.IsPlain(c.serverID()) {
		offered = string(c.serverID())
	}
	return c.Placement.Onto(fsm.Member{
		ServerID: offered,
		ID:       c.NodeID, RaftAddr: c.RaftAddr, RespAddr: c.RespAddr, TLSPort: c.TLSPort, Instance: c.Storage.Instance(),
		Version: c.Version, Level: c.Level, Witness: c.Witness, MemoryLimit: c.MemoryLimit,
		MachineMemory: c.MachineMemory,
		Archive:       upload.Announcement(c.Archive),
	})
}

// syncsLog reports whether entries are synced before they are acknowledged.
func (c *Config) syncsLog() bool {
	return !slices.Contains([]string{"everysec", "no"}, c.Storage.LogSync())
}
