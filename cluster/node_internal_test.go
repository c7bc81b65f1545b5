package cluster

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// MemoryStorage is a storage in memory whose stable store can fail.
type MemoryStorage struct {
	logs, stable *raft.InmemStore
	snaps        *raft.InmemSnapshotStore
	clusterID    atomic.Value
	failed       error
}

func NewMemoryStorage() *MemoryStorage {
	return &MemoryStorage{logs: raft.NewInmemStore(), stable: raft.NewInmemStore(), snaps: raft.NewInmemSnapshotStore()}
}

func (s *MemoryStorage) Log() raft.LogStore                     { return s.logs }
func (s *MemoryStorage) Stable() raft.StableStore               { return failingStable{s.stable, s.failed} }
func (s *MemoryStorage) Snapshots() raft.SnapshotStore          { return s.snaps }
func (s *MemoryStorage) Instance() string                       { return "i" }
func (s *MemoryStorage) SetClusterID(id string) error           { s.clusterID.Store(id); return nil }
func (s *MemoryStorage) ClusterID() string                      { id, _ := s.clusterID.Load().(string); return id }
func (s *MemoryStorage) SetLevel(uint32) error                  { return nil }
func (s *MemoryStorage) Level() uint32                          { return 0 }
func (s *MemoryStorage) Stalled() (string, time.Duration, bool) { return "", 0, false }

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

type noPeers struct{ Peers }

// openExpectingError returns the error from starting a node on s.
func openExpectingError(t *testing.T, s *MemoryStorage) error {
	t.Helper()
	_, tr := raft.NewInmemTransport("n1")
	n, err := Open(Config{
		NodeID: "n1", RaftAddr: "n1", RespAddr: "n1", Profile: Profile{
			Heartbeat: 10 * time.Millisecond, Election: 10 * time.Millisecond, LeaderLease: 10 * time.Millisecond, Commit: time.Millisecond, RPC: time.Second,
		},
		Transport: tr, Peers: noPeers{}, Storage: s,
	})
	if err == nil {
		_ = n.Close()
		t.Fatal("it started")
	}
	if !errors.Is(err, command.ErrFailed) {
		t.Errorf("%v", err)
	}
	return err
}

// A write error at startup must not advise discarding the data.
func TestFailedTermAtStart(t *testing.T) {
	s := NewMemoryStorage()
	s.failed = errors.New("stable write: stable.db: " + syscall.EIO.Error())
	text := openExpectingError(t, s).Error()
	if !strings.Contains(text, "save current term: "+s.failed.Error()) || strings.Contains(text, "--rejoin") {
		t.Error(text)
	}
}

// A gap between the snapshot and the log does advise rejoining.
func TestGapAtStart(t *testing.T) {
	s := NewMemoryStorage()
	for index := uint64(5); index < 8; index++ {
		testenv.Must(t, s.logs.StoreLog(&raft.Log{Index: index, Term: 1, Type: raft.LogNoop}))
	}
	if text := openExpectingError(t, s).Error(); !strings.Contains(text, "--rejoin") {
		t.Error(text)
	}
}

// A cluster that lost its first entry in a power failure keeps its ID.
func TestGenesisKeepsStoredClusterID(t *testing.T) {
	s := NewMemoryStorage()
	n := &Node{cfg: Config{Storage: s, Databases: 16, Entropy: systemEntropy}}
	if a, b := n.genesis().ClusterID, n.genesis().ClusterID; a == b || len(a) != 32 {
		t.Errorf("two clusters are called %q and %q", a, b)
	}
	s.clusterID.Store("known")
	if got := n.genesis(); got.ClusterID != "known" || got.Databases != 16 || got.HashKey0 == got.HashKey1 {
		t.Errorf("%+v", got)
	}
}
