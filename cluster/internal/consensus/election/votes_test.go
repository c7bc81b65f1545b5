package election

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func from(id string) raft.RPCHeader { return raft.RPCHeader{ID: []byte(id)} }

func TestPromiseOnlyGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		n := newNode(t)
		for _, c := range []struct{ asked, want time.Duration }{{0, 0}, {50 * ms, 50 * ms}, {20 * ms, 50 * ms}, {90 * ms, 90 * ms}} {
			if short := n.GivePromise(probe.Request(c.asked)); short != 0 || n.promise.remaining() != c.want {
				t.Errorf("asked for %v, it promises %v and falls short by %v", c.asked, n.promise.remaining(), short)
			}
		}
	})
}

func TestWhatRaftSeesOfAVoteRequest(t *testing.T) {
	for name, c := range map[string]struct {
		req                 raft.RequestVoteRequest
		leaderGone          bool
		transfer, anonymous bool
	}{
		"the leader lives":          {req: raft.RequestVoteRequest{RPCHeader: from("n4"), LastLogTerm: 6}},
		"the leader is gone":        {req: raft.RequestVoteRequest{RPCHeader: from("n4")}, leaderGone: true, transfer: true},
		"a transfer":                {req: raft.RequestVoteRequest{RPCHeader: from("n4"), LeadershipTransfer: true}, transfer: true},
		"a stranger with more log":  {req: raft.RequestVoteRequest{RPCHeader: from("n9"), LastLogTerm: 5, LastLogIndex: 11}, anonymous: true},
		"a stranger of a new term":  {req: raft.RequestVoteRequest{RPCHeader: from("n9"), LastLogTerm: 6, LastLogIndex: 9}, anonymous: true},
		"a stranger with the same":  {req: raft.RequestVoteRequest{RPCHeader: from("n9"), LastLogTerm: 5, LastLogIndex: 10}},
		"a stranger of an old term": {req: raft.RequestVoteRequest{RPCHeader: from("n9"), LastLogTerm: 4, LastLogIndex: 99}},
	} {
		n := newNode(t)
		if c.leaderGone {
			n.findLeaderGone()
		}
		got := n.InterceptVote(raft.RPC{Command: &c.req}, &c.req).Command.(*raft.RequestVoteRequest)
		if got.LeadershipTransfer != c.transfer || (got.ID == nil) != c.anonymous {
			t.Errorf("%s: Raft would misjudge the candidate by %+v", name, got)
		}
	}
}

func TestOnlyAGrantedVoteWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.GivePromise(nil)
		answers := make(chan raft.RPCResponse, 3)
		for _, resp := range []any{&raft.RequestVoteResponse{Granted: true}, &raft.RequestVoteResponse{}, nil} {
			req := &raft.RequestVoteRequest{RPCHeader: from("n4")}
			rpc := n.InterceptVote(raft.RPC{Command: req, RespChan: answers}, req)
			rpc.Respond(resp, nil)
		}
		synctest.Wait()
		n.cfg.Life.Wait() // The promise outlasts the node.
		if len(answers) != 2 {
			t.Errorf("%d answers were sent, want the refusal and the failure", len(answers))
		}
	})
}

func TestWhoAnswersAPreVote(t *testing.T) {
	const byRaft, granted, refused = "by Raft", "granted", "refused"
	gone := (*node).findLeaderGone
	leaderless := func(n *node) { n.Leader = "" }
	for name, c := range map[string]struct {
		prepare    func(*node)
		candidate  string
		term, last uint64
		want       string
		yields     bool
	}{
		"the leader lives":          {func(*node) {}, "n4", 6, 10, byRaft, false},
		"there is no leader":        {leaderless, "n4", 6, 10, byRaft, false},
		"the leader is gone":        {gone, "n4", 5, 10, granted, false},
		"an earlier term":           {gone, "n4", 4, 10, refused, false},
		"a shorter log":             {gone, "n4", 6, 9, refused, false},
		"a promise":                 {func(n *node) { gone(n); n.GivePromise(nil) }, "n4", 6, 10, refused, false},
		"a stranger":                {gone, "n1", 6, 10, refused, false},
		"a promoted one":            {leaderless, "n1", 5, 11, granted, true},
		"one of an earlier term":    {leaderless, "n1", 4, 11, byRaft, false},
		"one while a leader is met": {func(*node) {}, "n9", 6, 11, byRaft, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t)
			c.prepare(n)
			answers := make(chan raft.RPCResponse, 1)
			req := &raft.RequestPreVoteRequest{RPCHeader: from(c.candidate), Term: c.term, LastLogTerm: 5, LastLogIndex: c.last}
			got := byRaft
			if n.AnswerPreVote(raft.RPC{RespChan: answers}, req) {
				got = refused
				if (<-answers).Response.(*raft.RequestPreVoteResponse).Granted {
					got = granted
				}
			}
			if yields := n.detector.yieldUntil.Load() > 0; got != c.want || yields != c.yields {
				t.Errorf("%s: %s, and yields is %t", name, got, yields)
			}
		})
	}
}

func TestNoTransferWithoutALeader(t *testing.T) {
	n := newNode(t)
	n.Leader = ""
	if n.CheckTransfer(NameTerm(new(raft.TimeoutNowRequest), n.Term)) == nil {
		t.Error("a request without a sender passes for the leader's")
	}
}

func TestOnlyATransferOverridesTheCandidatesPromise(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		testenv.Must(t, n.CheckTransfer(NameTerm(&raft.TimeoutNowRequest{RPCHeader: from("n3")}, n.Term)))
		for transfer, want := range map[bool]time.Duration{true: 0, false: parttest.Profile.VotePromise} {
			n.GivePromise(nil)
			began := time.Now()
			_, err := n.PrepareRequest(&raft.RequestVoteRequest{Term: 6, LeadershipTransfer: transfer})
			if err != nil || time.Since(began) != want {
				t.Errorf("transfer is %t: it waited for %v: %v", transfer, time.Since(began), err)
			}
		}
		n.GivePromise(nil)
		n.cfg.Life.Close()
		if _, err := n.PrepareRequest(new(raft.RequestVoteRequest)); !errors.Is(err, command.ErrClosed) {
			t.Errorf("a node that closes breaks its promise: %v", err)
		}
	})
}

func TestTransferCountsOnlyInItsOwnTerm(t *testing.T) {
	n := newNode(t)
	unnamed := &raft.TimeoutNowRequest{RPCHeader: from("n3")}
	if n.CheckTransfer(unnamed) == nil {
		t.Error("a TimeoutNow without a term is believed")
	}
	for _, term := range []uint64{n.Term - 1, n.Term, n.Term + 1} {
		if err := n.CheckTransfer(NameTerm(unnamed, term)); (err == nil) != (term == n.Term) {
			t.Errorf("a TimeoutNow of term %d in term %d: %v", term, n.Term, err)
		}
	}
}
