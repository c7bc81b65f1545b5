package outbound

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logtail"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
)

// Raft may consider an entry committed while the leader's disk is still writing it (see package logtail). This file
// keeps such a commit index from reaching followers, and sends them the true one as early as possible.

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if transport.IsHeartbeat(args) {
		return t.heartbeat(id, target, args, resp)
	}
	if err := limitAppend(args, t.cfg.Log); err != nil {
		return err
	}
	if err := t.cfg.Guard.Rewrite(args); err != nil {
		return err
	}
	return t.pipelines.offerEntries(args, func() error {
		return t.pipelines.paced(id, args, func() error { return t.Base.AppendEntries(id, target, args, resp) })
	})
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.Base.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return t.pipelines.open(id, p.(transport.Pipeline), t.cfg.Log), nil
}

// MessageBytesMax limits the entries of one message, unless a single entry is larger. Raft only limits their number,
// and 32 entries of the maximum size would exceed any timeout.
const MessageBytesMax = 8 << 20

// limitAppend caps an outgoing message's commit index at what is durable here, and its entries at MessageBytesMax,
// whose data it fills in. Raft resumes after the last entry that was actually sent.
func limitAppend(req *raft.AppendEntriesRequest, logs *logtail.Log) (err error) {
	if req.LeaderCommitIndex != 0 { // a heartbeat must not wait for the log's lock
		req.LeaderCommitIndex = logs.Durable(req.LeaderCommitIndex)
	}
	req.Entries, err = logs.Fill(req.Entries, MessageBytesMax)
	return err
}

// pipelines tracks Raft's open pipelines, so that followers can be sent the commit index while Raft has nothing to
// replicate. Raft itself only sends it with the next entry or after the commit timeout (docs/adr/0032).
type pipelines struct {
	spawn func(f func()) // starts a goroutine that the node's Close waits for
	// idleSleep is how long an idle pipeline sleeps. It must be shorter than Profile.Suspicion.
	idleSleep func() time.Duration
	leads     func(term uint64) bool // reports whether Raft is the leader of that term
	stopping  <-chan struct{}
	guard     *poison.Guard // replaces void entries
	// awake suspends the sleep during a leadership transfer, in which Raft waits for the replication goroutine.
	awake        atomic.Bool
	awakeChanges atomic.Uint64
	thrift       thriftyGroup
	catchUps     catchUps

	mu   sync.Mutex
	byID map[raft.ServerID]*pipeline
}

// commitPoint is a commit index and the term of the leader that reports it.
type commitPoint struct{ term, index uint64 }

func (ps *pipelines) open(id raft.ServerID, inner transport.Pipeline, logs *logtail.Log) *pipeline {
	p := &pipeline{Pipeline: inner, id: id, all: ps, logs: logs, sendLock: make(chan struct{}, 1)}
	p.appended = make(chan struct{}, 1)
	p.follower = ps.thrift.Add(serverid.Name(id), inner)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.byID == nil {
		ps.byID = make(map[raft.ServerID]*pipeline)
	}
	ps.byID[id] = p
	return p
}

// get returns the pipeline to a follower, or nil if none is open.
func (ps *pipelines) get(id raft.ServerID) *pipeline {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.byID[id]
}

// wake signals sleeping pipelines that the log has grown.
func (ps *pipelines) wake() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.byID {
		lifecycle.TrySignal(p.appended)
	}
}

// notifyCommit sends c to one follower, or to all if id is empty. It does not block.
func (ps *pipelines) notifyCommit(id string, c commitPoint) {
	if id != "" { // Its clients are waiting.
		ps.thrift.Hurry(id)
	}
	var idle []*pipeline
	ps.mu.Lock()
	for to, p := range ps.byID {
		if id != "" && id != serverid.Name(to) {
			continue
		}
		if p.pendingCommit == (commitPoint{}) {
			idle = append(idle, p)
		}
		p.pendingCommit = c
	}
	ps.mu.Unlock()
	for _, p := range idle {
		ps.spawn(p.sendCommit)
	}
}

// pipeline wraps Raft's pipeline to one follower and inserts commit notifications. Raft receives their responses too,
// which is harmless because it sends empty AppendEntries of the same form.
type pipeline struct {
	transport.Pipeline
	id            raft.ServerID
	all           *pipelines
	logs          *logtail.Log
	follower      *thriftyFollower            // nil if the transport does not measure its latency
	pendingCommit commitPoint                 // set while a goroutine is about to send it; guarded by all.mu
	vouched       atomic.Pointer[commitPoint] // the last one, or nil; see vouch.go

	appended    chan struct{} // signals that the log has grown
	idle        atomic.Bool   // the follower has been sent the whole log, and that it is committed
	heartbeatOK atomic.Bool   // the last heartbeat since the pipeline was opened has succeeded
	emptyInARow int           // Raft's messages since the last one with entries; only AppendEntries uses it

	sendLock chan struct{}             // a lock that orders sends and guards last
	last     raft.AppendEntriesRequest // last is an empty message that follows on from the last one sent.
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if err := limitAppend(req, p.logs); err != nil {
		return nil, err
	}
	if err := p.all.guard.Rewrite(req); err != nil {
		return nil, err
	}
	var f raft.AppendFuture
	err := p.all.paced(p.id, req, func() (err error) {
		f, err = p.send(req, resp)
		return err
	})
	p.idle.Store(err == nil && len(req.Entries) == 0 && req.LeaderCommitIndex >= req.PrevLogEntry)
	p.emptyInARow++
	if len(req.Entries) > 0 {
		p.emptyInARow = 0
	}
	switch {
	case err != nil:
	case p.idle.Load() && !p.all.awake.Load():
		p.keepaliveWhileIdle(req.Term, req.PrevLogEntry)
	case p.emptyInARow > emptyUnpacedMax:
		time.Sleep(emptyPause)
	case p.mayRest(req.Entries):
		p.follower.Rest(p.all.stopping)
	}
	return f, err
}

// During a leadership transfer Raft sends message after message, without a pause, until the target has acknowledged
// the last entry (v1.7.3, leadershipTransfer). Those messages are empty, and an empty one waits for no response. The
// loop would take a core for a round trip, or until the transfer times out, so it is paced here. Ordinary replication
// sends so many empty messages in a row only while a commit is overdue.
const (
	emptyUnpacedMax = 3
	emptyPause      = time.Millisecond
)

// restBytesMax is the size of a message beyond which its bytes cost more than its sync, so that batching gains little.
const restBytesMax = 256 << 10

// mayRest reports whether entries that were just sent are few and the last in the log.
func (p *pipeline) mayRest(sent []*raft.Log) bool {
	if len(sent) == 0 || p.all.awake.Load() {
		return false
	}
	bytes := 0
	for _, e := range sent {
		bytes += len(e.Data)
	}
	last, err := p.logs.LastIndex()
	return err == nil && last == sent[len(sent)-1].Index && bytes <= restBytesMax
}

func (p *pipeline) send(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.sendLock <- struct{}{}
	defer func() { <-p.sendLock }()
	// Raft may have read its commit index before the last notification was sent.
	req.LeaderCommitIndex = max(req.LeaderCommitIndex, p.last.LeaderCommitIndex)
	p.last = *req
	p.last.Entries = nil
	if n := len(req.Entries); n > 0 {
		p.last.PrevLogEntry, p.last.PrevLogTerm = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	f, err := p.Pipeline.AppendEntries(req, resp)
	if err == nil {
		p.sendVouchLocked()
	}
	return f, err
}

// sendCommit sends the pending commit index, unless the follower already has it or will get it with the entries that it
// still lacks.
func (p *pipeline) sendCommit() {
	p.sendLock <- struct{}{}
	defer func() { <-p.sendLock }()
	p.all.mu.Lock()
	c := p.pendingCommit
	p.pendingCommit = commitPoint{}
	p.all.mu.Unlock()
	p.announceLocked(c)
}

// announceLocked has the follower apply the entries up to c, as far as they have been sent.
func (p *pipeline) announceLocked(c commitPoint) {
	// Entries committed in another term may conflict with those that this pipeline has sent.
	if index := min(c.index, p.last.PrevLogEntry); c.term == p.last.Term && index > p.last.LeaderCommitIndex {
		p.last.LeaderCommitIndex = index
		_ = p.sendEmptyLocked() // Raft notices a failure on its next send.
	}
}

func (p *pipeline) sendEmptyLocked() error {
	req := p.last
	_, err := p.Pipeline.AppendEntries(&req, &raft.AppendEntriesResponse{})
	return err
}

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.all.mu.Lock()
	if p.all.byID[p.id] == p { // otherwise Raft has already opened a new one
		delete(p.all.byID, p.id)
	}
	p.all.mu.Unlock()
	p.follower.Remove()
	return p.Pipeline.Close()
}
