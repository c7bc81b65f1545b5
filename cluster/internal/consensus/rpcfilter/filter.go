// Package rpcfilter sits between the transport and Raft's main loop, and intercepts messages that hashicorp/raft v1.7.3
// would mishandle.
//
// It skips snapshots whose last entry this node already has (Raft thesis, section 5.1), as with a late or repeated
// InstallSnapshot. Raft would install them and, with a monotonic log store, delete the whole log including acknowledged
// entries, which can lose a committed write. It would also keep a stale last index, and then panic with "log not found"
// or reject entries forever (hashicorp/raft #697).
//
// It lets a message begin inside this node's snapshot. Raft looks for the previous entry only in the log, so it would
// reject the message, and the leader would send a redundant snapshot and the same message forever.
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
// committed entries (package rollback).
//
// Finally, it answers routine heartbeats, since the main loop may be storing a large entry, and lets votes through when
// the leader is known to be dead (package election).
//
// All methods of Filter are safe for concurrent use. Only Consumer and Break may be called before Raft is running.
package rpcfilter

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node that receives the messages.
type Host interface {
	// Screen refuses what an old copy must not act on, and what comes from across a fork. It may block.
	Screen(message any) error
	// Forked reports whether a member has committed other entries than this node.
	Forked(id string) bool
	// Admitted reports whether the log has the entry that made this data directory a member.
	Admitted() bool
	// Flush waits until the entries that this node appended as the leader are durable.
	Flush() error
	// CheckSpace refuses a message that does not fit on the disk.
	CheckSpace(rpc raft.RPC) error
	// Receive returns the reader through which Raft is to read a snapshot that it installs.
	Receive(snapshot io.Reader, size int64) io.Reader
	// StateIndex returns the state machine's index. intact is false once an entry could not be applied.
	StateIndex() (index uint64, intact bool)
	// Replay returns a message that makes Raft apply what an earlier process had applied, or nil if there is nothing.
	// req is the leader's snapshot that did not fit.
	Replay(req *raft.InstallSnapshotRequest) *raft.AppendEntriesRequest
}

// Votes handles the messages of elections. *election.Voter implements it.
type Votes interface {
	RecordContact(id string)
	CheckTransfer(req *raft.TimeoutNowRequest) error
	AnswerPreVote(rpc raft.RPC, req *raft.RequestPreVoteRequest) bool
	InterceptVote(rpc raft.RPC, req *raft.RequestVoteRequest) raft.RPC
}

// Config configures a Filter. All fields are required.
type Config struct {
	// Header returns the header of this node's Raft messages.
	Header func() raft.RPCHeader
	// Stopping is closed when Raft's shutdown begins.
	Stopping <-chan struct{}

	Votes  Votes
	Raft   *raftview.View
	Log    raft.LogStore // the log on disk
	Book   *addrbook.Book
	Life   *lifecycle.Group
	Logger *slog.Logger
}

// Filter passes inbound messages to Raft.
type Filter struct {
	cfg  Config
	host Host
	out  chan raft.RPC
	// heartbeats carries heartbeats that were already answered, so that Raft still sees its leader.
	heartbeats chan raft.RPC
	broken     lifecycle.Latch // see Break
	// deliverLock is held from the check of broken until Raft has received the message.
	deliverLock chan struct{}
}

// New returns a filter that passes nothing before Start.
func New(cfg Config, host Host) *Filter {
	return &Filter{
		cfg: cfg, host: host, out: make(chan raft.RPC), heartbeats: make(chan raft.RPC),
		broken: lifecycle.NewLatch(), deliverLock: make(chan struct{}, 1),
	}
}

// Consumer returns the channel that Raft receives from.
func (f *Filter) Consumer() <-chan raft.RPC { return f.out }

// Start has a transport pass its messages to the filter, on its reading goroutines.
func (f *Filter) Start(setHandler func(func(raft.RPC))) {
	f.cfg.Life.Go(f.deliverHeartbeats)
	setHandler(f.handle)
}

// Break keeps all further messages from Raft, and waits for a delivery that had begun. It runs inside the first failed
// log write, so Raft receives no message after that write returns.
func (f *Filter) Break() {
	f.broken.SetThen(func() {
		f.deliverLock <- struct{}{}
		<-f.deliverLock
	})
}

// handle returns once the message is delivered or answered, or the node closes. It is safe for concurrent use.
func (f *Filter) handle(rpc raft.RPC) {
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		f.cfg.Votes.RecordContact(serverid.Name(req.ID))
	}
	if !f.screen(&rpc) {
		return
	}
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && f.answerHeartbeat(rpc, req) {
		return
	}
	if f.host.Flush() != nil {
		rpc.Respond(nil, command.ErrFailed)
		return
	}
	if err := f.identifySender(rpc.Command); err != nil {
		rpc.Respond(nil, err)
		return
	}
	if req, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok && f.hasSnapshot(req) {
		f.skipInstall(rpc, req)
		return
	}
	if why := f.host.CheckSpace(rpc); why != nil {
		if req, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
			f.replayApplied(req)
		}
		rpc.Respond(nil, why)
		return
	}
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		capCommitIndex(req)
	case *raft.InstallSnapshotRequest:
		rpc.Reader = f.host.Receive(rpc.Reader, req.Size)
	case *raft.TimeoutNowRequest:
		if err := f.cfg.Votes.CheckTransfer(req); err != nil {
			rpc.Respond(nil, err)
			return
		}
	case *raft.RequestPreVoteRequest:
		if f.cfg.Votes.AnswerPreVote(rpc, req) {
			return
		}
	case *raft.RequestVoteRequest:
		rpc = f.cfg.Votes.InterceptVote(rpc, req)
	}
	if !f.deliver(rpc) {
		rpc.Respond(nil, command.ErrFailed)
	}
}

// screen refuses what an old copy must not act on, and what comes from across a fork. It returns false if that ends
// the message.
func (f *Filter) screen(rpc *raft.RPC) bool {
	err := f.host.Screen(rpc.Command)
	if err == nil {
		return true
	}
	rpc.Respond(nil, err)
	// Raft still sees a refused heartbeat, because an old copy has to find the leader in order to catch up.
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	rpc.RespChan = make(chan raft.RPCResponse, 1)
	return ok && transport.IsHeartbeat(req) && !f.host.Forked(serverid.Name(req.ID))
}

// answerHeartbeat responds as Raft would to a heartbeat from the current leader, and returns false for any other
// message. The response only confirms the term. It says nothing about the disk, which the watchdog watches.
func (f *Filter) answerHeartbeat(rpc raft.RPC, req *raft.AppendEntriesRequest) bool {
	if !transport.IsHeartbeat(req) || f.broken.IsSet() || lifecycle.IsClosed(f.cfg.Stopping) {
		return false
	}
	r := f.cfg.Raft
	l := r.Leadership()
	if r.State() != raft.Follower || l.ID == "" || string(l.ID) != serverid.Name(req.ID) || l.Term != req.Term {
		return false
	}
	rpc.Respond(&raft.AppendEntriesResponse{
		RPCHeader: f.cfg.Header(), Term: req.Term, LastLog: r.LastIndex(), Success: true,
	}, nil)
	rpc.RespChan = make(chan raft.RPCResponse, 1) // Raft's own response is discarded
	select {
	case f.heartbeats <- rpc:
	case <-f.cfg.Stopping:
	}
	return true
}

// deliverHeartbeats passes the newest heartbeat to Raft whenever its main loop is free.
func (f *Filter) deliverHeartbeats() {
	var newest raft.RPC
	var out chan raft.RPC // nil while there is none
	for {
		select {
		case newest = <-f.heartbeats:
			out = f.out
		case out <- newest:
			out = nil
		case <-f.broken.Done():
			return
		case <-f.cfg.Stopping:
			return
		}
	}
}

// Campaign makes Raft start an election without a pre-vote, if wanted still returns true after the main loop has
// handled all earlier messages. It blocks other deliveries meanwhile, or Raft might campaign against a leader that has
// just been elected.
func (f *Filter) Campaign(wanted func() bool) {
	select {
	case f.deliverLock <- struct{}{}:
		defer func() { <-f.deliverLock }()
	case <-f.broken.Done():
		return
	case <-f.cfg.Stopping:
		return
	}
	if f.awaitIdle() && wanted() {
		f.inject(&raft.TimeoutNowRequest{RPCHeader: f.cfg.Header()})
	}
}

// awaitIdle waits until Raft has handled all earlier messages, and returns false if it never will. The caller holds
// deliverLock.
func (f *Filter) awaitIdle() bool {
	return f.inject(&raft.AppendEntriesRequest{RPCHeader: f.cfg.Header()}) // A message with term 0 changes nothing.
}

// inject delivers a locally made message to Raft and waits for the response. It returns false if none will come.
func (f *Filter) inject(request any) bool {
	answer := make(chan raft.RPCResponse, 1)
	select {
	case f.out <- raft.RPC{Command: request, RespChan: answer}:
	case <-f.broken.Done():
		return false
	case <-f.cfg.Stopping:
		return false
	}
	select {
	case <-answer:
		return true
	case <-f.broken.Done():
		return false
	case <-f.cfg.Stopping:
		return false
	}
}

// deliver passes a message to Raft. It returns false if the log store has failed.
func (f *Filter) deliver(rpc raft.RPC) bool {
	select {
	case f.deliverLock <- struct{}{}:
		defer func() { <-f.deliverLock }()
	case <-f.broken.Done():
		return false
	case <-f.cfg.Life.Closing():
		return true
	}
	// Raft must be idle, or it might replace the snapshot and the log before it gets to the trimmed message.
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && f.lacksPreviousEntry(req) && f.awaitIdle() {
		index, term := f.cfg.Raft.LastSnapshot()
		rpc.Command = trimToSnapshot(req, index, term)
	}
	if f.broken.IsSet() {
		return false
	}
	select {
	case f.out <- rpc:
	case <-f.broken.Done():
		return false
	case <-f.cfg.Life.Closing():
	}
	return true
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
func (f *Filter) hasSnapshot(req *raft.InstallSnapshotRequest) bool {
	if req.Term < f.cfg.Raft.CurrentTerm() {
		return false
	}
	if applied, intact := f.host.StateIndex(); applied >= req.LastLogIndex && intact {
		return true // applied entries are committed, so they must match
	}
	var l raft.Log
	err := f.cfg.Log.GetLog(req.LastLogIndex, &l)
	return err == nil && l.Term == req.LastLogTerm // log matching covers the earlier entries
}

// skipInstall discards a redundant snapshot and reports success to the leader.
func (f *Filter) skipInstall(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	applied, _ := f.host.StateIndex()
	f.cfg.Logger.Info("skipped a redundant snapshot", "index", req.LastLogIndex, "applied", applied)
	resp := &raft.InstallSnapshotResponse{RPCHeader: req.RPCHeader, Term: f.cfg.Raft.CurrentTerm(), Success: err == nil}
	if err != nil {
		err = fmt.Errorf("read the snapshot: %w", err)
	}
	rpc.Respond(resp, err)
}

// replayApplied makes Raft apply the entries that an earlier process had applied.
func (f *Filter) replayApplied(req *raft.InstallSnapshotRequest) {
	if replay := f.host.Replay(req); replay != nil {
		f.deliver(raft.RPC{Command: replay, RespChan: make(chan raft.RPCResponse, 1)}) // the response is discarded
	}
}
