package transport

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A heartbeat is answered while the peer is still storing entries.
func TestHeartbeatsOvertakeEntries(t *testing.T) {
	_, ra := raftNode(t, "a", nil)
	_, rb := raftNode(t, "b", nil)
	working, done := make(chan struct{}), make(chan struct{})
	rb.SetHandler(func(rpc raft.RPC) {
		if !IsHeartbeat(rpc.Command.(*raft.AppendEntriesRequest)) {
			close(working)
			<-done
		}
		rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
	})
	send := func(req *raft.AppendEntriesRequest) error {
		req.RPCHeader, req.Term = ra.header(), 1
		return ra.AppendEntries("b", rb.LocalAddr(), req, &raft.AppendEntriesResponse{})
	}
	stored := make(chan error, 1)
	go func() {
		stored <- send(&raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1, Data: make([]byte, 1<<20)}}})
	}()
	<-working
	for range 3 {
		if err := send(&raft.AppendEntriesRequest{}); err != nil {
			t.Error(err)
		}
	}
	close(done)
	if err := <-stored; err != nil {
		t.Error(err)
	}
}

// A running peer is reachable. When it stops, the disconnect is reported and a probe fails without a timeout.
func TestReach(t *testing.T) {
	a, ra := raftNode(t, "a", nil)
	b, rb := raftNode(t, "b", nil, reusablePort(t))
	gone := make(chan string, 1)
	ra.OnDisconnect(func(id string) { gone <- id })
	ra.SetHandler(func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil) })
	beat := &raft.AppendEntriesRequest{RPCHeader: ra.header(), Term: 1}
	testenv.Must(t, rb.AppendEntries("a", ra.LocalAddr(), beat, &raft.AppendEntriesResponse{}))
	if err := a.CheckListening(b.Addr(), testTimeout); err != nil {
		t.Error(err)
	}
	_ = b.Close()
	select {
	case id := <-gone:
		if id != "b" {
			t.Error(id)
		}
	case <-time.After(testTimeout):
		t.Error("nobody was told that b has gone")
	}
	if err := a.CheckListening(b.Addr(), testTimeout); !errors.Is(err, ErrDial) || errors.Is(err, ErrTimeout) {
		t.Error(err)
	}
}
