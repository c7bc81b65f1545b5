package cluster

import (
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/logtail"
	"github.com/redoubtdb/redoubt/cluster/internal/rollback"
	"github.com/redoubtdb/redoubt/fsm/command"
)

func nodeWithFilter() *Node {
	n := &Node{logBroken: make(chan struct{}), life: lifecycle.New(), book: NewAddressBook()}
	n.closing = n.life.Closing()
	n.disk, n.rpcFilter, n.detector = diskspace.New(diskspace.Config{}), n.newRPCFilter(nil), newFailureDetector(n)
	n.logs = logtail.New(nil, logtail.Hooks{})
	alone := rollback.Log{Members: []string{""}}
	n.rollback.Store(&rollbackMonitor{n: n, guard: rollback.New(rollback.Config{Log: alone})})
	return n
}

// Raft receives no message after a failed write, not even one whose delivery had begun.
func TestNothingPassesABrokenLog(t *testing.T) {
	for range 3000 {
		n := nodeWithFilter()
		var streams sync.WaitGroup
		for range 4 {
			streams.Go(func() {
				for range 3 {
					answer := make(chan raft.RPCResponse, 1)
					n.rpcFilter.handle(raft.RPC{Command: &raft.AppendEntriesRequest{}, RespChan: answer})
				}
			})
		}
		ended := make(chan struct{})
		go func() { streams.Wait(); close(ended) }()
		<-n.rpcFilter.out // Raft takes a message, and the resulting write fails
		n.stopRPCs()
		select {
		case <-n.rpcFilter.out:
			t.Fatal("raft was given a message after a write had failed")
		case <-ended:
		}
	}
}

// A message that does not reach Raft gets an error, unless the node closes.
func TestUndeliveredRPCIsAnswered(t *testing.T) {
	n := nodeWithFilter()
	pass := func() (<-chan raft.RPCResponse, <-chan struct{}) {
		answer, passed := make(chan raft.RPCResponse, 1), make(chan struct{})
		go func() {
			n.rpcFilter.handle(raft.RPC{Command: &raft.AppendEntriesRequest{}, RespChan: answer})
			close(passed)
		}()
		return answer, passed
	}
	waiting, passed := pass()
	n.stopRPCs()
	<-passed
	late, passedToo := pass()
	<-passedToo
	for _, answer := range []<-chan raft.RPCResponse{waiting, late} {
		if a := <-answer; a.Error != command.ErrFailed {
			t.Error(a)
		}
	}
	n.logBroken = make(chan struct{})
	_, passed = pass()
	n.life.Close()
	<-passed
}
