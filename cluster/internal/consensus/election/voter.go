// Package election is what a node adds to Raft's elections.
//
// The vote promise (votes.go) lets a leader read by lease. A follower that the leader has asked for it helps to elect
// nobody else for some hundred milliseconds, so the leader knows that it is still the leader for that long.
//
// The failure detector (failure_detector.go) replaces a dead leader sooner than Raft's timeouts would. A follower is
// either watching its leader, or has found it gone. In the second state it waits for its turn among the voters, asks
// for pre-votes, and only then has Raft campaign. It also grants votes that Raft would refuse for still having a
// leader. A wrong verdict costs an election at most, because Raft's own rules decide each vote.
//
// The Brake (brake.go) keeps a node from electing itself while its configuration is known to be out of date.
//
// For example, the leader n1 is killed. Its connections close, and n2 finds that nothing listens at its address. n2
// comes first among the voters, so it waits only for its promise to run out, gets n3's pre-vote, and campaigns. n3 has
// also found n1 gone, so it lets the request through to Raft, and holds back the granted vote until its own promise has
// ended.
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
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
)

// Host is the node that votes.
type Host interface {
	// Active is false until the node is admitted, and once it was removed or has failed.
	Active() bool
	// LeaderRank orders the members as leaders. Lower is better.
	LeaderRank(id string) int
	// CampaignDelay is how long the node should let others go first, because it would be a poor leader.
	CampaignDelay() time.Duration
	// CheckListening is that of cluster.Peers.
	CheckListening(addr string, timeout time.Duration) error
	// RequestPreVote sends a pre-vote to a member, given by its name, the way Raft's own are sent.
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
	// WriteTimeout is that of cluster.Config. It decides how long a leader may hang.
	WriteTimeout func() time.Duration
	// Header returns the header of this node's Raft messages.
	Header func() raft.RPCHeader
	// Reload changes Raft's settings.
	Reload func(change func(*raft.ReloadableConfig)) error
	// Stopping is closed when Raft's shutdown begins.
	Stopping <-chan struct{}

	Raft   *raftview.View
	RPC    *peerrpc.Client
	Life   *lifecycle.Group
	Logger *slog.Logger
}

// Voter is one node's part in elections.
type Voter struct {
	Brake Brake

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
	v.Brake.cfg = &v.cfg
	v.detector = failureDetector{
		brake: &v.Brake,
		cfg:   &v.cfg, host: host, promise: &v.promise, start: time.Now(), wake: make(chan struct{}, 1),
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

// LeaderGone reports whether the leader that Raft still follows has been found dead.
func (v *Voter) LeaderGone() bool { return v.detector.leaderGone() }

// AssumeLeaderGone makes the failure detector take the current leader for dead. Tests use it to show that a wrong
// verdict does no harm.
func (v *Voter) AssumeLeaderGone() {
	l := v.cfg.Raft.Leadership()
	v.detector.gone.Store(&l)
	v.detector.wake <- struct{}{}
}
