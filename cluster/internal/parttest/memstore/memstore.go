// Package memstore has a cluster.Storage in memory, for tests that open a node without a simulation.
package memstore

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
)

// Storage keeps Raft's stores and the cluster's id, and has no files.
type Storage struct {
	// StableErr, if it is set before the first use, fails the writes of numbers to the stable store.
	StableErr error

	logs, stable *raft.InmemStore
	snaps        *raft.InmemSnapshotStore
	clusterID    atomic.Value
}

// New returns an empty Storage.
func New() *Storage {
	return &Storage{logs: raft.NewInmemStore(), stable: raft.NewInmemStore(), snaps: raft.NewInmemSnapshotStore()}
}

func (s *Storage) Log() raft.LogStore               { return s.logs }
func (s *Storage) Stable() raft.StableStore         { return failingStable{s.stable, s.StableErr} }
func (s *Storage) FallibleStable() raft.StableStore { return s.Stable() }
func (s *Storage) Snapshots() raft.SnapshotStore    { return s.snaps }
func (s *Storage) SetClusterID(id string) error     { s.clusterID.Store(id); return nil }
func (s *Storage) ClusterID() string                { id, _ := s.clusterID.Load().(string); return id }

var errNoFiles = errors.New("a storage in memory has no files")

func (*Storage) Instance() string                               { return "i" }
func (*Storage) SetLevel(uint32) error                          { return nil }
func (*Storage) Level() uint32                                  { return 0 }
func (*Storage) Stalled() (string, time.Duration, bool)         { return "", 0, false }
func (*Storage) LogBytes() int64                                { return 0 }
func (*Storage) LogSync() string                                { return "memory" }
func (*Storage) DropOldSnapshots()                              {}
func (*Storage) Probe()                                         {}
func (*Storage) ApplyProgress() poison.Progress                 { return nil }
func (*Storage) CheckedFiles() datafiles.Files                  { return nil }
func (*Storage) Scratch() (fsm.ScratchFile, error)              { return nil, errNoFiles }
func (*Storage) DiskSpace() (free, total uint64, err error)     { return 0, 0, errNoFiles }
func (*Storage) WriteCache(string, func(io.Writer) error) error { return errNoFiles }
func (*Storage) OpenCache(string) (io.ReadCloser, error)        { return nil, errNoFiles }
func (*Storage) PruneCache([]string)                            {}
func (*Storage) LoadProgress(any) error                         { return nil }
func (*Storage) SaveProgress(any) error                         { return nil }
func (*Storage) Committed() uint64                              { return 0 }
func (*Storage) SaveCommitted(uint64) error                     { return nil }

// failingStable fails writes if err is set.
type failingStable struct {
	*raft.InmemStore
	err error
}

func (s failingStable) SetUint64(key []byte, n uint64) error {
	if s.err != nil {
		return s.err
	}
	return s.InmemStore.SetUint64(key, n)
}
