package election

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
)

// host is a healthy node whose peers grant every pre-vote.
type host struct {
	listening error          // the result of checking the leader's host
	campaigns chan time.Time // when Raft was made to campaign
}

func (host) Active() bool                                 { return true }
func (host) LeaderRank(string) int                        { return 0 }
func (host) CampaignDelay() time.Duration                 { return 0 }
func (h host) CheckListening(string, time.Duration) error { return h.listening }
func (host) AwaitVerified(id string) bool                 { return id != "copy" }

func (host) RequestPreVote(
	_ raft.ServerID, _ raft.ServerAddress, _ *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	resp.Granted = true
	return nil
}

func (h host) Campaign(wanted func() bool) {
	if wanted() && len(h.campaigns) == 0 {
		h.campaigns <- time.Now()
	}
}

// follower returns the voter of a node that follows n3 in term 5.
func follower(t *testing.T, id string, h host) *Voter {
	r := &parttest.Raft{Leader: "n3", Term: 5, Servers: parttest.Voters("n1", "n2", "n3")}
	life := parttest.Life(t)
	return New(Config{
		ID: id, Profile: parttest.Profile, Header: func() raft.RPCHeader { return raft.RPCHeader{} },
		Stopping: life.Closing(), Raft: r.View(), RPC: r.Client(id, nil), Life: life, Logger: parttest.Logger,
		WriteTimeout: func() time.Duration { return time.Hour },
	}, h)
}

func TestWhenAFollowerCampaigns(t *testing.T) {
	p, refused := parttest.Profile, errors.New("connection refused")
	for name, c := range map[string]struct {
		id                  string
		listening           error
		disconnect, promise bool
		want                time.Duration
	}{
		"the leader has died":    {id: "n1", listening: refused, disconnect: true},
		"the second in rank":     {id: "n2", listening: refused, disconnect: true, want: p.Suspicion / rankDivisor},
		"bound by a promise":     {id: "n1", listening: refused, disconnect: true, promise: true, want: p.VotePromise},
		"its host has gone away": {id: "n1", listening: refused, want: p.Suspicion},
		"it hangs":               {id: "n1", want: p.Heartbeat - p.Suspicion/rankDivisor - p.Suspicion/retryDivisor},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, began := host{c.listening, make(chan time.Time, 1)}, time.Now()
			v := follower(t, c.id, h)
			if c.promise {
				v.GivePromise(nil)
			}
			if c.disconnect {
				v.Disconnected("n3")
			}
			v.cfg.Life.Go(v.Run)
			if after := (<-h.campaigns).Sub(began); after != c.want {
				t.Errorf("%s: it campaigned after %v of virtual time, want %v", name, after, c.want)
			}
		})
	}
}

func TestGrantedVoteWaitsForThePromise(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := follower(t, "n1", host{})
		if short := v.GivePromise(probe.Request(time.Second)); short != time.Second-parttest.Profile.VotePromise {
			t.Errorf("the promise falls short by %v", short)
		}
		answers := make(chan raft.RPCResponse, 2)
		for _, candidate := range []string{"n2", "copy"} {
			req := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(candidate)}, Term: 6}
			rpc := v.InterceptVote(raft.RPC{Command: req, RespChan: answers}, req)
			rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
		}
		for want, wait := range []time.Duration{parttest.Profile.VotePromise - 1, 1} {
			time.Sleep(wait)
			synctest.Wait()
			if len(answers) != want {
				t.Errorf("%d votes were sent around the end of the promise, want %d", len(answers), want)
			}
		}
	})
}

// Only a TimeoutNow from the leader lets a candidate tell the voters to disregard that leader.
func TestTransferNeedsTheLeader(t *testing.T) {
	v := follower(t, "n1", host{})
	for _, from := range []string{"n2", "n3"} {
		refusal := v.CheckTransfer(NameTerm(&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ID: []byte(from)}}, 5))
		req, err := v.PrepareRequest(&raft.RequestVoteRequest{Term: 6, LeadershipTransfer: true})
		if want := from == "n3"; err != nil || (refusal == nil) != want || req.LeadershipTransfer != want {
			t.Errorf("from %s: refused with %v; sends %+v, %v", from, refusal, req, err)
		}
	}
}
