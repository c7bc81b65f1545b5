// Package outbound is the transport that Raft sees. It adjusts what Raft sends: followers learn of a commit as soon
// as it is durable here and no sooner (append_entries.go), an idle leader sends few messages (keepalive.go), and votes
// and snapshots are asked for or sent only if the node allows it. Inbound messages come through package rpcfilter.
//
// Raft calls a Transport from its own goroutines, even before raft.NewRaft returns. All methods are safe for concurrent
// use.
package outbound

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logtail"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
)

// Base is what a node requires of its Raft transport. Without WithPreVote, Raft would silently disable
// pre-votes; without WithClose, a failed node could not disconnect. Each pipeline must be a transport.Pipeline, whose
// AppendEntries and Close do not wait for Raft to consume responses, since Raft stops doing so at the first rejection.
type Base interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// Host is the node that sends.
type Host interface {
	// Consumer returns the inbound messages that Raft may see.
	Consumer() <-chan raft.RPC
	// Leads reports whether Raft is the leader of a term.
	Leads(term uint64) bool
	// IdleSleep is how long an idle pipeline sleeps. It must be shorter than Profile.Suspicion.
	IdleSleep() time.Duration
	// CheckPreVote returns an error if the node may not ask a voter.
	CheckPreVote(voter raft.ServerID, req *raft.RequestPreVoteRequest) error
	// PrepareVote returns the request to send in place of Raft's. It may block.
	PrepareVote(voter raft.ServerID, req *raft.RequestVoteRequest) (*raft.RequestVoteRequest, error)
	// PrepareTransfer returns the request to send in place of Raft's.
	PrepareTransfer(req *raft.TimeoutNowRequest) *raft.TimeoutNowRequest
	// SendSnapshot calls send, unless the member could not hold the snapshot.
	SendSnapshot(to raft.ServerID, send func() error) error
	// LacksRoom reports whether a member is known to lack the memory or the disk space for the newest snapshot.
	LacksRoom(member raft.ServerID, snapshotBytes int64) bool
	// ShrinkSnapshot asks for a new snapshot if the data have shrunk so far that the member may have room for that.
	ShrinkSnapshot(member raft.ServerID)
	// NewestSnapshot returns the index of the newest snapshot.
	NewestSnapshot() uint64
}

// Config configures a Transport. All fields are required.
type Config struct {
	Profile api.Profile
	// Stopping is closed when Raft's shutdown begins.
	Stopping <-chan struct{}

	Log   *logtail.Log
	Guard *poison.Guard // replaces void entries
	Life  *lifecycle.Group
	Pacer pacer.Host // paces what is sent to a follower that is far behind
}

// Transport implements Base on top of another.
type Transport struct {
	Base
	cfg          Config
	host         Host
	pipelines    *pipelines
	failedOffers failedOffers
}

// New wraps a transport.
func New(base Base, cfg Config, host Host) *Transport {
	return &Transport{Base: base, cfg: cfg, host: host, pipelines: &pipelines{
		spawn: cfg.Life.Go, idleSleep: host.IdleSleep, leads: host.Leads, stopping: cfg.Stopping, guard: cfg.Guard,
		catchUps: catchUps{host: cfg.Pacer},
	}}
}

// LogGrew must be called when the leader has appended entries. It does not block.
func (t *Transport) LogGrew() { t.pipelines.wake() }

// KeepAwake keeps idle pipelines from sleeping, for the time of a leadership transfer.
func (t *Transport) KeepAwake(on bool) { t.pipelines.keepAwake(on) }

// SetVoters names the other voters in the order in which they campaign, and says how many of them a commit needs. The
// rest get their entries in batches; see thrifty.go.
func (t *Transport) SetVoters(ids []string, need int) { t.pipelines.thrift.SetVoters(ids, need) }

// Hurry sends each entry to all followers at once for a while, because a client waits for them.
func (t *Transport) Hurry() { t.pipelines.thrift.Hurry("") }

// NotifyCommit sends the commit index of a term's leader to one follower, or to all if id is empty. It does not block.
func (t *Transport) NotifyCommit(id string, term, index uint64) {
	t.pipelines.notifyCommit(id, commitPoint{term, index})
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.host.Consumer() }

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if err := t.host.CheckPreVote(id, args); err != nil {
		return err
	}
	return t.Base.RequestPreVote(id, target, args, resp)
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	req, err := t.host.PrepareVote(id, args)
	if err != nil {
		return err
	}
	return t.Base.RequestVote(id, target, req, resp)
}

// InstallSnapshot implements raft.Transport. Raft logs a refusal, and tries again.
func (t *Transport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	return t.offerSnapshot(id, args, func() error {
		return t.Base.InstallSnapshot(id, target, args, resp, pacer.NewReader(data, t.cfg.Pacer))
	})
}

var errTransferTimeout = errors.New("the target of the leadership transfer did not answer in time")

// TimeoutNow implements raft.Transport with a timeout of Profile.Suspicion. Raft refuses all writes until this call
// returns, even after it has given up the transfer (leaderLoop waits for doneCh).
func (t *Transport) TimeoutNow(
	id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	req := t.host.PrepareTransfer(args)
	var answer raft.TimeoutNowResponse
	done := make(chan error, 1)
	t.cfg.Life.Go(func() { done <- t.Base.TimeoutNow(id, target, req, &answer) })
	limit := time.NewTimer(t.cfg.Profile.Suspicion)
	defer limit.Stop()
	select {
	case err := <-done:
		*resp = answer
		return err
	case <-limit.C:
		return errTransferTimeout
	}
}
