package cluster

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/members/levels"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest/memstore"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// LoneTransport is the Transport of a node that has no peers.
type LoneTransport struct{ *raft.InmemTransport }

func (LoneTransport) SetHandler(func(raft.RPC))                    {}
func (LoneTransport) SetRoster(func(raft.ServerID) (string, bool)) {}
func (LoneTransport) SetPipelineDepth(int)                         {}
func (LoneTransport) OnDisconnect(func(string))                    {}
func (LoneTransport) Release()                                     {}

type noPeers struct{ Peers }

// openExpectingError returns the error from starting a node on s.
func openExpectingError(t *testing.T, s *memstore.Storage) error {
	t.Helper()
	_, tr := raft.NewInmemTransport("n1")
	n, err := Open(Config{
		NodeID: "n1", RaftAddr: "n1", RespAddr: "n1", Profile: Profile{
			Heartbeat: 10 * time.Millisecond, Election: 10 * time.Millisecond, LeaderLease: 10 * time.Millisecond, Commit: time.Millisecond, RPC: time.Second,
		},
		Transport: LoneTransport{tr}, Peers: noPeers{}, Storage: s,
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
	s := memstore.New()
	s.StableErr = errors.New("stable write: stable.db: " + syscall.EIO.Error())
	text := openExpectingError(t, s).Error()
	if !strings.Contains(text, "save current term: "+s.StableErr.Error()) || strings.Contains(text, "--rejoin") {
		t.Error(text)
	}
}

// A gap between the snapshot and the log does advise rejoining.
func TestGapAtStart(t *testing.T) {
	s := memstore.New()
	for index := uint64(5); index < 8; index++ {
		testenv.Must(t, s.Log().StoreLog(&raft.Log{Index: index, Term: 1, Type: raft.LogNoop}))
	}
	if text := openExpectingError(t, s).Error(); !strings.Contains(text, "--rejoin") {
		t.Error(text)
	}
}

// A cluster that lost its first entry in a power failure keeps its ID.
func TestGenesisKeepsStoredClusterID(t *testing.T) {
	s := memstore.New()
	n := &Node{cfg: Config{Storage: s, Databases: 16, Entropy: systemEntropy}}
	n.levels = levels.New(levels.Config{Machine: fsm.New(), RedisVersion: func() string { return "" }})
	if a, b := n.genesis().ClusterID, n.genesis().ClusterID; a == b || len(a) != 32 {
		t.Errorf("two clusters are called %q and %q", a, b)
	}
	testenv.Must(t, s.SetClusterID("known"))
	if got := n.genesis(); got.ClusterID != "known" || got.Databases != 16 || got.HashKey0 == got.HashKey1 {
		t.Errorf("%+v", got)
	}
}
