package rpcfilter

import (
	"errors"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// host admits everything, and has applied the log up to applied.
type host struct {
	Host
	Votes
	applied uint64
}

func (host) Screen(any) error                       { return nil }
func (host) Admitted() bool                         { return false }
func (host) Flush() error                           { return nil }
func (host) CheckSpace(raft.RPC) error              { return nil }
func (host) Receive(r io.Reader, _ int64) io.Reader { return r }
func (h host) StateIndex() (uint64, bool)           { return h.applied, true }
func (host) RecordContact(string)                   {}

func newFilter(r *parttest.Raft, h host) *Filter {
	return New(Config{
		Header: func() raft.RPCHeader { return raft.RPCHeader{} }, Votes: h, Raft: r.View(),
		Log: raft.NewInmemStore(), Book: addrbook.New(), Life: lifecycle.New(), Logger: parttest.Logger,
	}, h)
}

// Raft receives no message after a failed write, not even one whose delivery had begun.
func TestNothingPassesABrokenLog(t *testing.T) {
	for range 3000 {
		f := newFilter(new(parttest.Raft), host{})
		var streams sync.WaitGroup
		for range 4 {
			streams.Go(func() {
				for range 3 {
					answer := make(chan raft.RPCResponse, 1)
					f.handle(raft.RPC{Command: &raft.AppendEntriesRequest{}, RespChan: answer})
				}
			})
		}
		ended := make(chan struct{})
		go func() { streams.Wait(); close(ended) }()
		<-f.out // Raft takes a message, and the resulting write fails
		f.Break()
		select {
		case <-f.out:
			t.Fatal("raft was given a message after a write had failed")
		case <-ended:
		}
	}
}

// A message that does not reach Raft gets an error, unless the node closes.
func TestUndeliveredRPCIsAnswered(t *testing.T) {
	f := newFilter(new(parttest.Raft), host{})
	pass := func() (<-chan raft.RPCResponse, <-chan struct{}) {
		answer, passed := make(chan raft.RPCResponse, 1), make(chan struct{})
		go func() {
			f.handle(raft.RPC{Command: &raft.AppendEntriesRequest{}, RespChan: answer})
			close(passed)
		}()
		return answer, passed
	}
	waiting, passed := pass()
	f.Break()
	<-passed
	late, passedToo := pass()
	<-passedToo
	for _, answer := range []<-chan raft.RPCResponse{waiting, late} {
		if a := <-answer; a.Error != command.ErrFailed {
			t.Error(a)
		}
	}
	f.broken = lifecycle.NewLatch()
	_, passed = pass()
	f.cfg.Life.Close()
	<-passed
}

// pass hands a message to the filter, and returns what Raft receives or else the filter's own response.
func pass(f *Filter, message any) (delivered any, response raft.RPCResponse) {
	answer := make(chan raft.RPCResponse, 1)
	go f.handle(raft.RPC{Command: message, Reader: strings.NewReader("snapshot"), RespChan: answer})
	select {
	case rpc := <-f.Consumer():
		return rpc.Command, response
	case response = <-answer:
		return nil, response
	}
}

func TestCommitIndexEndsAtTheMessage(t *testing.T) {
	req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 4, Entries: []*raft.Log{{Index: 5}}, LeaderCommitIndex: 9}
	if delivered, _ := pass(newFilter(new(parttest.Raft), host{}), req); delivered != req ||
		req.LeaderCommitIndex != 5 {
		t.Errorf("Raft received %+v", delivered)
	}
}

func TestRedundantSnapshotIsSkipped(t *testing.T) {
	f := newFilter(new(parttest.Raft), host{applied: 7})
	delivered, response := pass(f, &raft.InstallSnapshotRequest{LastLogIndex: 7})
	if delivered != nil || !response.Response.(*raft.InstallSnapshotResponse).Success {
		t.Errorf("Raft received %v, and the leader %v", delivered, response)
	}
	if delivered, _ := pass(f, &raft.InstallSnapshotRequest{LastLogIndex: 8}); delivered == nil {
		t.Error("a newer snapshot was skipped")
	}
}

func TestNoVoteBeforeAdmission(t *testing.T) {
	f := newFilter(&parttest.Raft{Servers: parttest.Voters("n1")}, host{})
	if _, response := pass(f, &raft.RequestVoteRequest{}); !errors.Is(response.Error, errNoVote) {
		t.Error(response)
	}
}
