package election

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
)

// node is a voter with its Raft and its host. Its failure detector runs only when a test calls check.
type node struct {
	*Voter
	parttest.Raft
	lastContact time.Time
	inactive    bool
	ranks       map[string]int
	delay       time.Duration
	// listen tests the leader's host. preVote is another voter's answer.
	listen  func() error
	preVote func(voter raft.ServerID) (granted bool, err error)
	// beforeCampaign stands for the messages that Raft handles first.
	beforeCampaign func()
	campaigns      int
	reloads        []time.Duration // the election timeouts that Raft was given

	mu    sync.Mutex
	asked []raft.ServerID // for a pre-vote
}

var errNobodyListens = errors.New("connection refused")

// newNode returns n2, which follows n3 in term 5 and whose log ends with entry 10 of that term. Nothing listens at the
// leader's address, and the other voters would elect this node.
func newNode(t *testing.T) *node {
	n := &node{
		Raft:           parttest.Raft{Leader: "n3", Term: 5, Last: 10, LastTerm: 5, Servers: parttest.Voters("n2", "n3", "n4")},
		listen:         func() error { return errNobodyListens },
		preVote:        func(raft.ServerID) (bool, error) { return true, nil },
		beforeCampaign: func() {},
	}
	life := parttest.Life(t)
	n.Voter = New(Config{
		ID: "n2", Profile: parttest.Profile, Header: func() raft.RPCHeader { return raft.RPCHeader{} }, Reload: n.reload,
		Stopping: life.Closing(), Raft: &raftview.View{Raft: n}, RPC: n.Client("n2", nil), Life: life, Logger: parttest.Logger,
		WriteTimeout: func() time.Duration { return time.Hour },
	}, n)
	return n
}

func (n *node) LastContact() time.Time                     { return n.lastContact }
func (n *node) Active() bool                               { return !n.inactive }
func (n *node) LeaderRank(id string) int                   { return n.ranks[id] }
func (n *node) CampaignDelay() time.Duration               { return n.delay }
func (n *node) CheckListening(string, time.Duration) error { return n.listen() }
func (n *node) AwaitVerified(id string) bool               { return id != "copy" }

func (n *node) RequestPreVote(
	id raft.ServerID, _ raft.ServerAddress, _ *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) (err error) {
	n.mu.Lock()
	n.asked = append(n.asked, id)
	slices.Sort(n.asked)
	n.mu.Unlock()
	resp.Granted, err = n.preVote(id)
	return err
}

func (n *node) Campaign(wanted func() bool) {
	n.beforeCampaign()
	if wanted() {
		n.campaigns++
	}
}

func (n *node) reload(change func(*raft.ReloadableConfig)) error {
	var c raft.ReloadableConfig
	change(&c)
	n.reloads = append(n.reloads, c.ElectionTimeout)
	return nil
}

// addServer adds a voter or a non-voter to the configuration.
func (n *node) addServer(id raft.ServerID, suffrage raft.ServerSuffrage) {
	n.Servers = append(n.Servers, raft.Server{ID: id, Suffrage: suffrage})
}

// findLeaderGone gives the failure detector its verdict.
func (n *node) findLeaderGone() { n.detector.gone.Store(new(n.cfg.Raft.Leadership())) }
