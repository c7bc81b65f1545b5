package server

import (
	"runtime"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
)

// storageAdapter adapts the data directory to the storage interface of package cluster.
type storageAdapter struct {
	*storage.Dir
	tracker *loading.Tracker
}

func (s storageAdapter) Instance() string  { return s.Identity().Instance }
func (s storageAdapter) ClusterID() string { return s.Identity().ClusterID }

// Snapshots returns a snapshot store that shows the tracker how far Raft has loaded.
func (s storageAdapter) Snapshots() raft.SnapshotStore { return s.tracker.Watch(s.Dir.Snapshots()) }

// Stable returns a stable store that never returns a write error to raft.
func (s storageAdapter) Stable() raft.StableStore { return failStopStore{s.Dir.Stable()} }

// FallibleStable returns the same store, which does return its errors.
func (s storageAdapter) FallibleStable() raft.StableStore { return s.Dir.Stable() }

// ApplyProgress returns the word in which the node notes the entry that it applies, or nil.
func (s storageAdapter) ApplyProgress() cluster.ApplyProgress {
	if p := s.ApplyMark(); p != nil {
		return p
	}
	return nil
}

// LogBytes returns the log's size on disk, or 0 if unknown.
func (s storageAdapter) LogBytes() int64 {
	st, err := s.LogStats()
	if err != nil {
		return 0
	}
	return st.DiskBytes
}

// failStopStore ends the calling goroutine when a write fails. Given the error, raft would either panic
// (setCurrentTerm) before the node has logged the cause and answered its clients, or continue without its own vote. The
// directory has already reported the failure to the server, which stops.
type failStopStore struct{ raft.StableStore }

func (s failStopStore) Set(key, val []byte) error { return goexitOnError(s.StableStore.Set(key, val)) }

func (s failStopStore) SetUint64(key []byte, val uint64) error {
	return goexitOnError(s.StableStore.SetUint64(key, val))
}

func goexitOnError(err error) error {
	if err != nil {
		runtime.Goexit()
	}
	return nil
}
