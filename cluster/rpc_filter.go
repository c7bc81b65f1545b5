package cluster

import (
	"cmp"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/compaction"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// rpcFilter sits between the transport and Raft's main loop, and intercepts messages that hashicorp/raft v1.7.3 would
// mishandle.
//
// It skips snapshots whose last entry this node already has (Raft thesis, section 5.1), as with a late or repeated
// InstallSnapshot. Raft would install them and, with a monotonic log store, delete the whole log including acknowledged
// entries, which can lose a committed write. It would also keep a stale last index, and then panic with "log not found"
// or reject entries forever (hashicorp/raft #697).
//
// It caps a message's commit index at the message's last entry (Raft paper, figure 2). Raft caps it at the end of the
// local log instead, and would apply a deposed leader's uncommitted entries. Leaders do send such messages, because
// they choose the entries before they read the commit index.
//
// It delays messages until the entries that this node appended as the leader are durable, because Raft's response
// vouches for the whole log (see package logtail).
//
// It rejects entries and snapshots that do not fit on the disk, and all messages after a failed append, when Raft's
// view of the log may be wrong.
//
// It keeps an old copy of a data directory from voting and acknowledging, and stops the node before it would lose
// committed entries (rollback.go).
//
// Finally, it answers routine heartbeats, since the main loop may be storing a large entry, and lets votes through when
// the leader is known to be dead (votes.go).
type rpcFilter struct {
	n   *Node
	in  <-chan raft.RPC
	out chan raft.RPC
	// heartbeats carries heartbeats that were already answered, so that Raft still sees its leader.
	heartbeats chan raft.RPC
	// deliverLock is held from the check of n.logBroken until Raft has received the message.
	deliverLock chan struct{}
}

func (n *Node) newRPCFilter(in <-chan raft.RPC) *rpcFilter {
	return &rpcFilter{n: n, in: in, out: make(chan raft.RPC), heartbeats: make(chan raft.RPC), deliverLock: make(chan struct{}, 1)}
}

// handlerTransport is a transport that calls a handler directly on its reading goroutines.
type handlerTransport interface {
	SetHandler(h func(raft.RPC))
}

func (f *rpcFilter) start() {
	f.n.spawn(f.deliverHeartbeats)
	if t, ok := f.n.cfg.Transport.(handlerTransport); ok {
		t.SetHandler(f.handle)
		return
	}
	f.n.spawn(func() {
		for {
			select {
			case rpc := <-f.in:
				f.handle(rpc)
			case <-f.n.closing:
				return
			}
		}
	})
}

// handle returns once the message is delivered or answered, or the node closes. It is safe for concurrent use.
func (f *rpcFilter) handle(rpc raft.RPC) {
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		f.n.detector.recordContact(string(req.ID))
	}
	if !f.screen(&rpc) {
		return
	}
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && f.answerHeartbeat(rpc, req) {
		return
	}
	if f.n.logs.Flush() != nil {
		rpc.Respond(nil, command.ErrFailed)
		return
	}
	if err := f.n.identifySender(rpc.Command); err != nil {
		rpc.Respond(nil, err)
		return
	}
	if req, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok && f.n.hasSnapshot(req) {
		f.skipInstall(rpc, req)
		return
	}
	if why := f.n.disk.CheckRPC(rpc); why != nil {
		if req, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
			replay := compaction.ReplayRequest(f.n.cfg.Storage, req, f.n.raft.CurrentTerm(), f.n.raft.CommitIndex())
			if replay != nil {
				f.deliver(raft.RPC{Command: replay, RespChan: make(chan raft.RPCResponse, 1)}) // nobody reads it
			}
		}
		rpc.Respond(nil, why)
		return
	}
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		capCommitIndex(req)
	case *raft.TimeoutNowRequest:
		if err := f.n.checkTransfer(req); err != nil {
			rpc.Respond(nil, err)
			return
		}
	case *raft.RequestPreVoteRequest:
		if f.n.answerPreVote(rpc, req) {
			return
		}
	case *raft.RequestVoteRequest:
		rpc = f.n.interceptVote(rpc, req)
	}
	if !f.deliver(rpc) {
		rpc.Respond(nil, command.ErrFailed)
	}
}

// screen refuses what an old copy must not act on, and what comes from across a fork. It returns false if that ends
// the message.
func (f *rpcFilter) screen(rpc *raft.RPC) bool {
	r := f.n.rollback.Load()
	err := cmp.Or(r.admit(rpc.Command), r.checkFork(rpc.Command))
	if err == nil {
		return true
	}
	rpc.Respond(nil, err)
	// Raft still sees a refused heartbeat, because an old copy has to find the leader in order to catch up.
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	rpc.RespChan = make(chan raft.RPCResponse, 1)
	return ok && transport.IsHeartbeat(req) && !r.history.Forked(string(req.ID))
}

// answerHeartbeat responds as Raft would to a heartbeat from the current leader, and returns false for any other
// message. The response only confirms the term. It says nothing about the disk, which checkStall watches.
func (f *rpcFilter) answerHeartbeat(rpc raft.RPC, req *raft.AppendEntriesRequest) bool {
	if !transport.IsHeartbeat(req) || isClosed(f.n.logBroken) || f.n.isStopping() {
		return false
	}
	r := f.n.raft
	if l := f.n.leadership(); r.State() != raft.Follower || l.id == "" || string(l.id) != string(req.ID) || l.term != req.Term {
		return false
	}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: f.n.rpcHeader(), Term: req.Term, LastLog: r.LastIndex(), Success: true}, nil)
	rpc.RespChan = make(chan raft.RPCResponse, 1) // Raft's own response is discarded
	select {
	case f.heartbeats <- rpc:
	case <-f.n.stopping:
	}
	return true
}

// deliverHeartbeats passes the newest heartbeat to Raft whenever its main loop is free.
func (f *rpcFilter) deliverHeartbeats() {
	var newest raft.RPC
	var out chan raft.RPC // nil while there is none
	for {
		select {
		case newest = <-f.heartbeats:
			out = f.out
		case out <- newest:
			out = nil
		case <-f.n.logBroken:
			return
		case <-f.n.stopping:
			return
		}
	}
}

// campaign makes Raft start an election without a pre-vote, if wanted still returns true after the main loop has
// handled all earlier messages. It blocks other deliveries meanwhile, or Raft might campaign against a leader that has
// just been elected.
func (f *rpcFilter) campaign(wanted func() bool) {
	select {
	case f.deliverLock <- struct{}{}:
		defer func() { <-f.deliverLock }()
	case <-f.n.logBroken:
		return
	case <-f.n.stopping:
		return
	}
	// A message with term 0 changes nothing, and its response shows that the main loop is idle.
	if f.inject(&raft.AppendEntriesRequest{RPCHeader: f.n.rpcHeader()}) && wanted() {
		f.inject(&raft.TimeoutNowRequest{RPCHeader: f.n.rpcHeader()})
	}
}

// inject delivers a locally made message to Raft and waits for the response. It returns false if none will come.
func (f *rpcFilter) inject(request any) bool {
	answer := make(chan raft.RPCResponse, 1)
	select {
	case f.out <- raft.RPC{Command: request, RespChan: answer}:
	case <-f.n.logBroken:
		return false
	case <-f.n.stopping:
		return false
	}
	select {
	case <-answer:
		return true
	case <-f.n.logBroken:
		return false
	case <-f.n.stopping:
		return false
	}
}

// deliver passes a message to Raft. It returns false if the log store has failed.
func (f *rpcFilter) deliver(rpc raft.RPC) bool {
	select {
	case f.deliverLock <- struct{}{}:
		defer func() { <-f.deliverLock }()
	case <-f.n.logBroken:
		return false
	case <-f.n.closing:
		return true
	}
	if isClosed(f.n.logBroken) {
		return false
	}
	select {
	case f.out <- rpc:
	case <-f.n.logBroken:
		return false
	case <-f.n.closing:
	}
	return true
}

// awaitDeliveries waits for a delivery that checked n.logBroken before it was closed. It runs inside the failed write,
// so Raft receives no message after that write returns.
func (f *rpcFilter) awaitDeliveries() {
	f.deliverLock <- struct{}{}
	<-f.deliverLock
}

// capCommitIndex lowers a message's commit index to the last entry that the message verifies.
func capCommitIndex(req *raft.AppendEntriesRequest) {
	verified := req.PrevLogEntry
	if n := len(req.Entries); n > 0 {
		verified = req.Entries[n-1].Index
	}
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, verified)
}

// hasSnapshot reports whether this node already has everything in a snapshot. Requests from older terms are left for
// Raft to reject.
func (n *Node) hasSnapshot(req *raft.InstallSnapshotRequest) bool {
	if req.Term < n.raft.CurrentTerm() {
		return false
	}
	if n.machine.Index() >= req.LastLogIndex && n.applier.err() == nil {
		return true // applied entries are committed, so they must match
	}
	var l raft.Log
	err := n.cfg.Storage.Log().GetLog(req.LastLogIndex, &l)
	return err == nil && l.Term == req.LastLogTerm // log matching covers the earlier entries
}

// skipInstall discards a redundant snapshot and reports success to the leader.
func (f *rpcFilter) skipInstall(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	f.n.log.Info("skipped a redundant snapshot", "index", req.LastLogIndex, "applied", f.n.machine.Index())
	resp := &raft.InstallSnapshotResponse{RPCHeader: req.RPCHeader, Term: f.n.raft.CurrentTerm(), Success: err == nil}
	if err != nil {
		err = fmt.Errorf("read the snapshot: %w", err)
	}
	rpc.Respond(resp, err)
}
