// Package election is what a node adds to Raft's elections. It keeps the vote promises that lease reads depend on
// (votes.go), and replaces a dead leader sooner than Raft's timeouts would (failure_detector.go).
//
// A Voter sees every vote request, in both directions, before Raft or the network does. All its methods are safe for
// concurrent use. Only PrepareRequest may be called before Config.Raft is filled in.
package election

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/raftview"
)

// Host is the node that votes.
type Host interface {
	// Active is false once the node was removed or has failed.
	Active() bool
	// LeaderRank orders the members as leaders. Lower is better.
	LeaderRank(id string) int
	// CampaignDelay is how long the node should let others go first, because it would be a poor leader.
	CampaignDelay() time.Duration
	// CheckListening is that of cluster.Peers.
	CheckListening(addr string, timeout time.Duration) error
	// RequestPreVote sends a pre-vote the way Raft's own are sent.
	RequestPreVote(raft.ServerID, raft.ServerAddress, *raft.RequestPreVoteRequest, *raft.RequestPreVoteResponse) error
	// Campaign makes Raft start an election, if wanted returns true once Raft has handled all earlier messages.
	Campaign(wanted func() bool)
	// AwaitVerified waits until it is known whether a candidate's process is the original, and reports that.
	AwaitVerified(id string) bool
}

// Config configures a Voter. All fields are required.
type Config struct {
	ID      string
	Profile api.Profile
	// Header returns the header of this node's Raft messages.
	Header func() raft.RPCHeader
	// Stopping is closed when Raft's shutdown begins.
	Stopping <-chan struct{}

	Raft   *raftview.View
	RPC    *peerrpc.Client
	Life   *lifecycle.Group
	Logger *slog.Logger
}

// Voter is one node's part in elections.
type Voter struct {
	cfg      Config
	host     Host
	promise  promise
	detector failureDetector
	// transferTerm is the term in which this node may campaign as the target of a leadership transfer.
	transferTerm atomic.Uint64
}

// New returns a voter that has promised nothing. The caller must have waited out the promises of an earlier process
// before Raft starts.
func New(cfg Config, host Host) *Voter {
	v := &Voter{cfg: cfg, host: host, promise: promise{start: time.Now()}}
	v.detector = failureDetector{
		cfg: &v.cfg, host: host, promise: &v.promise, start: time.Now(), wake: make(chan struct{}, 1),
		preVoting: make(map[raft.ServerID]*atomic.Bool),
	}
	return v
}

// Run runs the failure detector until Raft stops.
func (v *Voter) Run() { v.detector.run() }

// RecordContact must be called for every AppendEntries, with its sender.
func (v *Voter) RecordContact(id string) { v.detector.recordContact(id) }

// Disconnected must be called when the last inbound connection from a node closes.
func (v *Voter) Disconnected(id string) { v.detector.disconnected(id) }

// AssumeLeaderGone makes the failure detector take the current leader for dead. Tests use it to show that a wrong
// verdict does no harm.
func (v *Voter) AssumeLeaderGone() {
	l := v.cfg.Raft.Leadership()
	v.detector.gone.Store(&l)
	v.detector.wake <- struct{}{}
}
