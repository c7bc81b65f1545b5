// Package capability names what a node uses of its storage and its network if they offer it.
//
// The interfaces that package cluster requires cannot grow, because programs implement them. So a node looks for each
// further method with a type assertion, and does without it if the assertion fails. That would also happen in silence
// if a method were renamed, or if the simulation lacked it. Therefore every such method has an interface here and is
// part of Storage, Transport, Pipeline or Peers, and both the real and the simulated implementation assert those at
// compile time:
//
//	var _ capability.Transport = (*RaftTransport)(nil)
//
// Type parameters stand for types of the packages above this one.
package capability

import (
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// Storage is all that a data directory offers beyond cluster.Storage. Mark is cluster.ApplyProgress.
type Storage[Mark any] interface {
	ApplyMarker[Mark]
	Cacher
	CommitKeeper
	FileChecker
	LogSizer
	LogSyncer
	Prober
	Scratcher
	SnapshotPruner
	// DiskSpace returns the free and total bytes of the file system.
	DiskSpace() (free, total uint64, err error)
	// LoadProgress, SaveProgress and SaveCommitted keep the hints by which a node notices that it is an old copy.
	LoadProgress(v any) error
	SaveProgress(v any) error
	SaveCommitted(index uint64) error
}

// ApplyMarker has a word of memory that outlives the process, in which a node notes the entry that it applies.
type ApplyMarker[Mark any] interface{ ApplyProgress() Mark }

// ApplyDelayer can keep a node from applying entries, which no real storage does. Simulations stall a node with it.
type ApplyDelayer interface{ DelayApply() }

// FailStopStore is a stable store that ends the calling goroutine when a write fails. A caller that holds a lock writes
// to the store that Unwrap returns, and gets the error.
type FailStopStore interface{ Unwrap() raft.StableStore }

// CommitKeeper knows an index that was committed before the process started.
type CommitKeeper interface{ Committed() uint64 }

// LogSizer knows the size of the log on disk.
type LogSizer interface{ LogBytes() int64 }

// LogSyncer names its fsync policy: "always", "everysec", "no" or "memory".
type LogSyncer interface{ LogSync() string }

// Prober writes and syncs a few bytes, so that the latency of an idle disk can be measured.
type Prober interface{ Probe() }

// Cacher keeps files that only save time. One may be lost or damaged at any moment, and no error fails the directory.
type Cacher interface {
	// WriteCache replaces a file with what write produces. It keeps the old one if that fails.
	WriteCache(name string, write func(io.Writer) error) error
	OpenCache(name string) (io.ReadCloser, error)
	// PruneCache removes all files but those named.
	PruneCache(keep []string)
}

// Scratcher creates files that do not survive the process.
type Scratcher interface {
	Scratch() (ScratchFile, error)
}

// ScratchFile is the same type as fsm.ScratchFile.
type ScratchFile = interface {
	io.ReaderAt
	io.WriterAt
}

// SnapshotPruner removes all snapshots but the newest good one.
type SnapshotPruner interface{ DropOldSnapshots() }

// Transport is all that Raft's transport offers beyond raft.Transport.
type Transport interface {
	raft.WithPreVote
	raft.WithClose
	DepthSetter
	DisconnectNotifier
	HandlerSetter
	Releaser
	RosterSetter
}

// DepthSetter limits the requests with entries that are in flight to one follower.
type DepthSetter interface{ SetPipelineDepth(requests int) }

// DisconnectNotifier calls a function when a peer has closed its connections.
type DisconnectNotifier interface{ OnDisconnect(f func(nodeID string)) }

// HandlerSetter passes inbound messages to a function, on the goroutines that read them.
type HandlerSetter interface{ SetHandler(h func(raft.RPC)) }

// Releaser aborts the requests that Raft's shutdown would wait for.
type Releaser interface{ Release() }

// RosterSetter sends a message only to the data directory that a function names for its server, if it names one.
type RosterSetter interface {
	SetRoster(lookup func(id raft.ServerID) (instance string, member bool))
}

// Pipeline is all that a stream of entries offers beyond raft.AppendPipeline.
type Pipeline interface {
	ResponseTimer
	// Latency returns how long the follower takes to accept entries, or 0 while that is not known.
	Latency() time.Duration
}

// ResponseTimer knows when the follower last accepted a request.
type ResponseTimer interface{ LastResponse() time.Time }

// Peers is all that the calls between nodes offer beyond cluster.Peers. Peer is transport.Identity.
type Peers[Peer any] interface {
	Dropper[Peer]
	ProcessNamer
}

// Dropper closes the connections whose peer matches, and returns their number.
type Dropper[Peer any] interface {
	Drop(match func(peer Peer) bool) int
}

// ProcessNamer returns the id by which peers tell this process from another one on a copy of its directory.
type ProcessNamer interface{ Process() string }
