package transport

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Entries arrive as soon as the peer is back, without going through raft's backoff.
func TestEntriesWaitForAPeerThatIsDown(t *testing.T) {
	t.Parallel()
	_, ra := raftNode(t, "a", nil)
	addr := stoppedNodeAddr(t)

	beat := &raft.AppendEntriesRequest{RPCHeader: ra.header(), Term: 1}
	if err := ra.AppendEntries("b", raft.ServerAddress(addr), beat, &raft.AppendEntriesResponse{}); !errors.Is(err, ErrDial) {
		t.Errorf("a heartbeat to a dead peer: %v", err)
	}
	sent := make(chan error, 1)
	entries := &raft.AppendEntriesRequest{RPCHeader: ra.header(), Term: 1, LeaderCommitIndex: 1}
	send := func() {
		sent <- ra.AppendEntries("b", raft.ServerAddress(addr), entries, &raft.AppendEntriesResponse{})
	}
	go send()
	select {
	case err := <-sent:
		t.Fatalf("entries to a dead peer: %v", err)
	case <-time.After(2 * retryInterval):
	}

	_, rb := raftNode(t, "b", nil, func(c *Config) { c.Listen = addr })
	for limit := time.After(testTimeout); ; {
		select {
		case rpc := <-rb.Consumer():
			rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
			if err := <-sent; err != nil {
				t.Error(err)
			}
			return
		case <-sent: // they arrived before rb was ready, and raft would resend them
			go send()
		case <-limit:
			t.Fatal("the entries did not arrive")
		}
	}
}

// Release must stop the retries, because raft's shutdown waits for its RPCs.
func TestReleaseEndsTheWait(t *testing.T) {
	_, ra := raftNode(t, "a", nil)
	addr := raft.ServerAddress(stoppedNodeAddr(t))
	sent := make(chan error, 1)
	go func() {
		sent <- ra.InstallSnapshot("b", addr, &raft.InstallSnapshotRequest{RPCHeader: ra.header(), Term: 1}, &raft.InstallSnapshotResponse{}, nil)
	}()
	ra.Release()
	ra.Release()
	if err := <-sent; !errors.Is(err, ErrDial) {
		t.Error(err)
	}
}

// stoppedNodeAddr returns an address that refuses connections and that a later node can listen on.
func stoppedNodeAddr(t *testing.T) string {
	n := startNode(t, "stopped", reusablePort(t))
	testenv.Must(t, n.Close())
	return n.Addr()
}

func (r *RaftTransport) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte(r.LocalAddr())}
}
