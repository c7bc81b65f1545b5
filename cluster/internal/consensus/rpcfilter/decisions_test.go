package rpcfilter

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var errRefused = errors.New("the host refuses")

// follower is a filter's whole surroundings: a node that follows n1 in term 3, and has applied 5 of its 9 entries.
type follower struct {
	filter   *Filter
	raft     parttest.Raft
	log      brittleLog
	stopping chan struct{}
	snapshot io.Reader

	screen, flush, space, transfer      error
	forked, joining, broken, ownPreVote bool
	replay                              *raft.AppendEntriesRequest
	contact                             string
}

// brittleLog adds an error to the results of its reads.
type brittleLog struct {
	raft.LogStore
	err error
}

func (l *brittleLog) FirstIndex() (uint64, error) {
	first, _ := l.LogStore.FirstIndex()
	return first, l.err
}

func (l *brittleLog) GetLog(index uint64, out *raft.Log) error {
	return cmp.Or(l.LogStore.GetLog(index, out), l.err)
}

func (n *follower) Screen(any) error                            { return n.screen }
func (n *follower) Forked(string) bool                          { return n.forked }
func (n *follower) Admitted() bool                              { return !n.joining }
func (n *follower) Flush() error                                { return n.flush }
func (n *follower) CheckSpace(raft.RPC) error                   { return n.space }
func (n *follower) Receive(r io.Reader, _ int64) io.Reader      { return r }
func (n *follower) StateIndex() (uint64, bool)                  { return 5, !n.broken }
func (n *follower) RecordContact(id string)                     { n.contact = id }
func (n *follower) CheckTransfer(*raft.TimeoutNowRequest) error { return n.transfer }

func (n *follower) Replay(*raft.InstallSnapshotRequest) *raft.AppendEntriesRequest { return n.replay }

func (n *follower) AnswerPreVote(raft.RPC, *raft.RequestPreVoteRequest) bool { return n.ownPreVote }

type interceptedVote struct{ *raft.RequestVoteRequest }

func (n *follower) InterceptVote(rpc raft.RPC, req *raft.RequestVoteRequest) raft.RPC {
	rpc.Command = interceptedVote{req}
	return rpc
}

func withFollower(t *testing.T, test func(t *testing.T, n *follower)) {
	synctest.Test(t, func(t *testing.T) {
		n := &follower{
			raft: parttest.Raft{Leader: "n1", Term: 3, Last: 9, Snapshot: 5, SnapshotTerm: 2},
			log:  brittleLog{LogStore: raft.NewInmemStore()}, stopping: make(chan struct{}), snapshot: strings.NewReader("data"),
		}
		testenv.Must(t, n.log.StoreLogs(appendAfter(5, 2, 9, 0).Entries))
		n.filter = New(Config{
			Header: func() raft.RPCHeader { return raft.RPCHeader{} }, Stopping: n.stopping, Votes: n,
			Raft: n.raft.View(), Log: &n.log, Book: addrbook.New(), Life: parttest.Life(t), Logger: parttest.Logger,
		}, n)
		n.filter.Start(func(func(raft.RPC)) {})
		defer n.filter.Break()
		test(t, n)
	})
}

// runRaft takes and answers messages until no more come.
func (n *follower) runRaft() (got []any) {
	for {
		synctest.Wait()
		select {
		case rpc := <-n.filter.Consumer():
			got = append(got, rpc.Command)
			rpc.Respond("Raft's", nil)
		default:
			return got
		}
	}
}

// receive returns what Raft gets on account of a message, and describes the answers that its sender gets.
func (n *follower) receive(message any) (got []any, answer string) {
	answers := make(chan raft.RPCResponse, 3)
	go n.filter.handle(raft.RPC{Command: message, Reader: n.snapshot, RespChan: answers})
	got = n.runRaft()
	for len(answers) > 0 {
		a := <-answers
		switch r := a.Response.(type) {
		case string:
			answer += r
		case *raft.AppendEntriesResponse:
			answer += fmt.Sprint(r.Success, " in term ", r.Term)
		case *raft.InstallSnapshotResponse:
			answer += fmt.Sprint(r.Success, " in term ", r.Term)
		}
		if a.Error != nil {
			answer += " error"
		}
	}
	return got, strings.TrimSpace(answer)
}

func from(id string) raft.RPCHeader { return raft.RPCHeader{ID: []byte(id), Addr: []byte("address")} }

func heartbeat(id string, term uint64) any {
	return &raft.AppendEntriesRequest{RPCHeader: from(id), Term: term}
}

func entriesAfter(prev uint64) *raft.AppendEntriesRequest {
	req := appendAfter(prev, 2, 10, 0)
	req.RPCHeader, req.Term = from("n1"), 3
	return req
}

func snapshotAt(index, term uint64) any {
	return &raft.InstallSnapshotRequest{RPCHeader: from("n1"), Term: 3, LastLogIndex: index, LastLogTerm: term}
}

func TestWhatReachesRaft(t *testing.T) {
	const byRaft, byFilter, refused = "Raft's", "true in term 3", "error"
	var (
		usual      = func(*follower) {}
		oldCopy    = func(n *follower) { n.screen = errRefused }
		forked     = func(n *follower) { n.screen, n.forked = errRefused, true }
		unflushed  = func(n *follower) { n.flush = errRefused }
		full       = func(n *follower) { n.space = errRefused }
		replaying  = func(n *follower) { n.space, n.replay = errRefused, entriesAfter(9) }
		joining    = func(n *follower) { n.joining = true }
		unreadable = func(n *follower) { n.log.err = errRefused }
		emptyLog   = func(n *follower) { n.log.LogStore = raft.NewInmemStore() }
		cutShort   = func(n *follower) { n.snapshot = iotest.ErrReader(errRefused) }
	)
	for _, c := range []struct {
		name    string
		prepare func(*follower)
		message any
		reach   int // A message that is checked against the snapshot follows another, which waits until Raft is idle.
		answer  string
	}{
		{"entries", usual, entriesAfter(9), 1, byRaft},
		{"entries for an old copy", oldCopy, entriesAfter(9), 0, refused},
		{"entries before the node's own are durable", unflushed, entriesAfter(9), 0, refused},
		{"entries for a full disk", replaying, entriesAfter(9), 0, refused},
		{"entries after the log's first", usual, entriesAfter(6), 1, byRaft},
		{"entries after the snapshot", usual, entriesAfter(5), 2, byRaft},
		{"entries for a log that cannot be read", unreadable, entriesAfter(5), 1, byRaft},
		{"entries before the end of an empty log", emptyLog, entriesAfter(8), 2, byRaft},
		{"entries at the end of an empty log", emptyLog, entriesAfter(9), 1, byRaft},

		{"a heartbeat", unflushed, heartbeat("n1", 3), 1, byFilter},
		{"a heartbeat of an earlier term", usual, heartbeat("n1", 2), 1, byRaft},
		{"a heartbeat of a later term", usual, heartbeat("n1", 4), 1, byRaft},
		{"a heartbeat of another node", usual, heartbeat("n2", 3), 1, byRaft},
		{"a heartbeat without a leader", func(n *follower) { n.raft.Leader = "" }, heartbeat("", 3), 1, byRaft},
		{"a heartbeat for a candidate", func(n *follower) { n.raft.Role = raft.Candidate }, heartbeat("n1", 3), 1, byRaft},
		{"a heartbeat at the shutdown", func(n *follower) { close(n.stopping) }, heartbeat("n1", 3), 1, byRaft},
		{"a heartbeat after a failed write", func(n *follower) { n.filter.Break() }, heartbeat("n1", 3), 0, refused},
		{"a heartbeat for an old copy", oldCopy, heartbeat("n1", 3), 1, refused},
		{"a heartbeat from across a fork", forked, heartbeat("n1", 3), 0, refused},

		{"a new snapshot", usual, snapshotAt(10, 2), 1, byRaft},
		{"a snapshot of applied entries", usual, snapshotAt(5, 2), 0, byFilter},
		{"a snapshot of acknowledged entries", usual, snapshotAt(8, 2), 0, byFilter},
		{"a snapshot that conflicts with the log", usual, snapshotAt(6, 3), 1, byRaft},
		{"a snapshot of entries that cannot be read", unreadable, snapshotAt(8, 2), 1, byRaft},
		{"a snapshot for a broken state", func(n *follower) { n.broken = true }, snapshotAt(5, 2), 1, byRaft},
		{"a snapshot of a deposed leader", func(n *follower) { n.raft.Term = 4 }, snapshotAt(5, 2), 1, byRaft},
		{"a snapshot that is cut short", cutShort, snapshotAt(5, 2), 0, "false in term 3 error"},
		{"a snapshot for a full disk", full, snapshotAt(10, 2), 0, refused},
		{"a snapshot for a disk that a replay may free", replaying, snapshotAt(10, 2), 1, refused},

		{"a vote", usual, &raft.RequestVoteRequest{}, 1, byRaft},
		{"a vote of an old copy", oldCopy, &raft.RequestVoteRequest{}, 0, refused},
		{"a vote of a node that is no member yet", joining, &raft.RequestVoteRequest{}, 0, refused},
		{"a pre-vote", usual, &raft.RequestPreVoteRequest{}, 1, byRaft},
		{"a pre-vote of a node that is no member yet", joining, &raft.RequestPreVoteRequest{}, 0, refused},
		{"a pre-vote that the voter answers", func(n *follower) { n.ownPreVote = true }, &raft.RequestPreVoteRequest{}, 0, ""},
		{"a transfer", usual, &raft.TimeoutNowRequest{}, 1, byRaft},
		{"a deposed leader's transfer", func(n *follower) { n.transfer = errRefused }, &raft.TimeoutNowRequest{}, 0, refused},
	} {
		withFollower(t, func(t *testing.T, n *follower) {
			c.prepare(n)
			if got, answer := n.receive(c.message); len(got) != c.reach || answer != c.answer {
				t.Errorf("%s: %d messages reach Raft, and the answer is %q; want %d and %q",
					c.name, len(got), answer, c.reach, c.answer)
			}
		})
	}
}

func TestRaftKnowsSendersByTheirIDs(t *testing.T) {
	withFollower(t, func(t *testing.T, n *follower) {
		for want, messages := range map[string][]any{
			"node a":  {&raft.RequestVoteRequest{RPCHeader: from("a")}, &raft.RequestPreVoteRequest{RPCHeader: from("a")}},
			"node n1": {entriesAfter(9), snapshotAt(10, 2)},
			"address": {heartbeat("", 4)},
		} {
			for _, message := range messages {
				got, _ := n.receive(message)
				if name := got[0].(raft.WithRPCHeader).GetRPCHeader().Addr; string(name) != want {
					t.Errorf("Raft knows the sender of a %T as %q, want %q", message, name, want)
				}
				if _, plain := got[0].(*raft.RequestVoteRequest); plain {
					t.Error("a vote has bypassed the promise of a lease")
				}
			}
		}
	})
}

func TestHeartbeatTellsWhereTheLeaderIs(t *testing.T) {
	withFollower(t, func(t *testing.T, n *follower) {
		n.receive(entriesAfter(0))
		n.receive(entriesAfter(10))
		n.receive(heartbeat("n2", 4))
		book := n.filter.cfg.Book
		if book.Addr("n1") != "" || book.Addr("n2") != "address" || n.contact != "n2" {
			t.Errorf("the book has %+v, and the last contact is %q", book.State(), n.contact)
		}
	})
}

func TestEmptyMessageCommitsOnlyWhatItVerifies(t *testing.T) {
	withFollower(t, func(t *testing.T, n *follower) {
		got, _ := n.receive(appendAfter(7, 2, 7, 9))
		if commit := got[0].(*raft.AppendEntriesRequest).LeaderCommitIndex; commit != 7 {
			t.Errorf("Raft commits entry %d, but the leader has vouched only for 7", commit)
		}
	})
}

func TestCampaignIsDecidedWhenRaftIsIdle(t *testing.T) {
	withFollower(t, func(t *testing.T, n *follower) {
		for wanted, messages := range map[bool]int{false: 1, true: 2} {
			go n.filter.Campaign(func() bool { return wanted })
			if got := n.runRaft(); len(got) != messages {
				t.Errorf("wanted is %t, and Raft gets %v", wanted, got)
			}
		}
	})
}
