package cluster

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/logtail"
)

// peerTransport is what a node requires of its Raft transport. Without WithPreVote, Raft would silently disable
// pre-votes; without WithClose, a failed node could not disconnect. In addition, a pipeline's AppendEntries and Close
// must not wait for Raft to consume responses, because Raft stops doing so at the first rejection.
type peerTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

func isPeerTransport(t raft.Transport) bool {
	_, ok := t.(peerTransport)
	return ok
}

// guardedTransport is the transport that Raft sees. Inbound messages come through rpcFilter. Outbound ones are adjusted
// here, in append_entries.go and in votes.go.
type guardedTransport struct {
	peerTransport
	logs      *logtail.Log
	pipelines *pipelines
	n         *Node
}

// InstallSnapshot implements raft.Transport.
func (t guardedTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	member, _ := t.n.machine.Member(string(id))
	if err := t.n.capacity.CheckMember(member, t.n.disk.Snapshots.NewestMemory()); err != nil {
		return err // Raft logs it, and tries again.
	}
	defer t.n.disk.Sending()()
	return t.peerTransport.InstallSnapshot(id, target, args, resp, data)
}

// Consumer implements raft.Transport.
func (t guardedTransport) Consumer() <-chan raft.RPC { return t.n.rpcFilter.out }

var errTransferTimeout = errors.New("the target of the leadership transfer did not answer in time")

// TimeoutNow implements raft.Transport with a timeout of Profile.Suspicion. Raft refuses all writes until this call
// returns, even after it has given up the transfer (leaderLoop waits for doneCh).
func (t guardedTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	var answer raft.TimeoutNowResponse
	done := make(chan error, 1)
	t.n.spawn(func() { done <- t.peerTransport.TimeoutNow(id, target, args, &answer) })
	limit := time.NewTimer(t.n.cfg.Profile.Suspicion)
	defer limit.Stop()
	select {
	case err := <-done:
		*resp = answer
		return err
	case <-limit.C:
		return errTransferTimeout
	}
}
