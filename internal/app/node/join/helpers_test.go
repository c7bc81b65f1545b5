package join

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// otherNodes has the status of each client address that answers.
type otherNodes map[string]*cluster.ClusterStatus

func (o otherNodes) ask(_ context.Context, addr, _ string, _ ...string) (respclient.Value, error) {
	if o[addr] == nil {
		return respclient.Value{}, syscall.ECONNREFUSED
	}
	if o[addr] == denies {
		return respclient.Value{}, ErrDenied
	}
	encoded, err := json.Marshal(o[addr])
	return respclient.Value{Kind: '$', Str: string(encoded)}, err
}

// denies stands for the status of a node that refuses the login.
var denies = new(cluster.ClusterStatus)

// otherAddr is only ever given to otherNodes.
const otherAddr = "127.0.0.1:2"

// ledBy returns the status of a node that leads a cluster alone.
func ledBy(node, clusterID string) *cluster.ClusterStatus {
	members := []cluster.MemberStatus{{ID: node, State: "leader", Voter: true, RespAddr: otherAddr}}
	return &cluster.ClusterStatus{NodeID: node, ClusterID: clusterID, LeaderID: node, Members: members}
}

func storageOptions(path string) storage.Options {
	return storage.Options{
		Path: path, NodeID: "n1", LogStore: storage.LogWAL, Logger: slog.New(slog.DiscardHandler), SegmentBytes: 64 << 10,
	}
}

func openDir(t *testing.T, path string) *storage.Dir {
	t.Helper()
	dir, err := storage.Open(storageOptions(path))
	testenv.Must(t, err)
	t.Cleanup(func() { _ = dir.Close() })
	return dir
}

// openMember opens node n1 on a new directory. It has no Raft node.
func openMember(t *testing.T, cfg Config, others otherNodes) *Member {
	t.Helper()
	cfg.Settings.NodeID = "n1"
	cfg.Dir = t.TempDir()
	cfg.Size = func() int { return 0 }
	cfg.Ask = others.ask
	cfg.Logger = slog.New(slog.DiscardHandler)
	m, err := New(cfg).Open(openDir(t, cfg.Dir))
	testenv.Must(t, err)
	return m
}

// restart closes the member's directory, and opens it again.
func restart(t *testing.T, m *Member) (*Member, error) {
	t.Helper()
	testenv.Must(t, m.dir.Close())
	return New(m.cfg).Open(openDir(t, m.cfg.Dir))
}

func mustRestart(t *testing.T, m *Member) *Member {
	t.Helper()
	m, err := restart(t, m)
	testenv.Must(t, err)
	return m
}

// wantError requires an error with the given text in it, or none if that is empty.
func wantError(t *testing.T, err error, text string) {
	t.Helper()
	switch {
	case text == "" && err != nil:
		t.Errorf("unexpected error: %v", err)
	case text == "":
	case err == nil || !strings.Contains(err.Error(), text):
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}
