package transport

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A different node at the target's address receives neither calls nor raft RPCs, whether the connection is new or
// pooled.
func TestOnlyTheTargetGetsTheMessage(t *testing.T) {
	a, ra := raftNode(t, "a", nil)
	b, rb := raftNode(t, "b", nil)
	rightly, wrongly := Target{NodeID: "b", Addr: b.Addr()}, Target{NodeID: "c", Addr: b.Addr()}
	for range 2 { // the first makes the connections that the second could use
		if _, peer, err := a.call(rightly, methodEcho, []byte("x")); err != nil || peer.NodeID != "b" {
			t.Fatalf("%+v, %v", peer, err)
		}
		_, _, err := a.call(wrongly, methodBlock, nil)
		wantErr(t, err, ErrRefused, "node b answers at "+b.Addr()+", where node c was expected")
		if !NeverSent(err) || len(b.entered) != 0 {
			t.Fatalf("%v, and %d calls were executed", err, len(b.entered))
		}
		a.resetBackoff(wrongly)
	}

	heard := make(chan any, 16) // more than are sent
	rb.SetHandler(func(rpc raft.RPC) {
		heard <- rpc.Command
		rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
	})
	vote, granted := &raft.RequestVoteRequest{RPCHeader: ra.header(), Term: 1}, raft.RequestVoteResponse{}
	at := raft.ServerAddress(b.Addr())
	for range 2 {
		if err := ra.RequestVote("b", at, vote, &granted); err != nil || !granted.Granted {
			t.Fatalf("%+v, %v", granted, err)
		}
		<-heard
		beat := &raft.AppendEntriesRequest{RPCHeader: ra.header(), Term: 1}
		_, pipeline := ra.AppendEntriesPipeline("c", at)
		for what, err := range map[string]error{
			"a vote":      ra.RequestVote("c", at, vote, &granted),
			"a pre-vote":  ra.RequestPreVote("c", at, &raft.RequestPreVoteRequest{RPCHeader: ra.header()}, &raft.RequestPreVoteResponse{}),
			"a heartbeat": ra.AppendEntries("c", at, beat, &raft.AppendEntriesResponse{}),
			"a transfer":  ra.TimeoutNow("c", at, &raft.TimeoutNowRequest{RPCHeader: ra.header()}, &raft.TimeoutNowResponse{}),
			"a pipeline":  pipeline,
		} {
			if !unreachable(err) || len(heard) != 0 {
				t.Errorf("%s: %v, and %d messages were heard", what, err, len(heard))
			}
		}
	}
}

// The first RPC after a peer's restart must not be lost on a stale pooled connection, or a leadership transfer to that
// peer would fail.
func TestRestartedPeerHearsTheFirstMessage(t *testing.T) {
	_, ra := raftNode(t, "a", nil)
	b := startNode(t, "b")
	for range 3 {
		rb := NewRaftTransport(b.Transport, RaftOptions{})
		rb.SetHandler(func(rpc raft.RPC) { rpc.Respond(&raft.TimeoutNowResponse{}, nil) })
		if err := ra.TimeoutNow("b", raft.ServerAddress(b.Addr()), &raft.TimeoutNowRequest{RPCHeader: ra.header()}, &raft.TimeoutNowResponse{}); err != nil {
			t.Error(err)
		}
		testenv.Must(t, rb.Close())
	}
}

func TestParseTarget(t *testing.T) {
	for _, to := range []Target{{NodeID: "n1", Addr: "10.0.0.1:7379"}, {NodeID: "", Addr: "10.0.0.1:7379"}, {NodeID: "a@b:1", Addr: "[::1]:7379"}} {
		if got := parseTarget(to.String()); got != to {
			t.Errorf("%v is read as %v", to, got)
		}
	}
}

func TestOnlyTheTargetsDirectoryGetsTheMessage(t *testing.T) {
	a, ra := raftNode(t, "a", nil)
	b, rb := raftNode(t, "b", nil)
	rb.SetHandler(func(rpc raft.RPC) { rpc.Respond(nil, errors.New("heard")) })
	_, peer, err := a.call(Target{NodeID: "b", Addr: b.Addr()}, methodEcho, nil)
	testenv.Must(t, err)
	_, _, err = a.call(Target{NodeID: "b", Instance: peer.Instance, Addr: b.Addr()}, methodEcho, nil)
	testenv.Must(t, err)

	former := Target{NodeID: "b", Instance: "0123456789abcdef0123456789abcdef", Addr: b.Addr()}
	id, at := serverid.New(former.NodeID, former.Instance), raft.ServerAddress(b.Addr())
	_, _, call := a.call(former, methodEcho, nil)
	_, pipeline := ra.AppendEntriesPipeline(id, at)
	for what, err := range map[string]error{
		"a call": call, "a pipeline": pipeline,
		"a vote": ra.RequestVote(id, at, &raft.RequestVoteRequest{RPCHeader: ra.header()}, &raft.RequestVoteResponse{}),
	} {
		if !unreachable(err) {
			t.Errorf("%s for a lost data directory reaches its successor: %v", what, err)
		}
	}
}
