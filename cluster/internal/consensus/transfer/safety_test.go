package transfer

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// beforeRaft calls f whenever a transfer reaches Raft.
func (l *leader) beforeRaft(f func()) {
	transferTo := l.cfg.TransferTo
	l.cfg.TransferTo = func(s raft.Server) error {
		f()
		return transferTo(s)
	}
}

func TestOnlyATargetThatHasEverythingReachesRaft(t *testing.T) {
	for name, start := range map[string]func(*leader){
		"a transfer":  func(l *leader) { _ = l.Transfer(context.Background(), "n2") },
		"a hand-over": func(l *leader) { l.HandOver("n2") },
	} {
		for answer, ready := range map[probe.Response]bool{
			{Term: 1, LastIndex: 9, Applied: 9}: true, {Term: 2, LastIndex: 9, Applied: 9}: false,
			{Term: 1, LastIndex: 8, Applied: 9}: false, {Term: 1, LastIndex: 9, Applied: 8}: false,
		} {
			synctest.Test(t, func(t *testing.T) {
				l := newLeader(t)
				l.answer = &answer
				start(l)
				if (len(l.tried) > 0) != ready {
					t.Errorf("%s to a node that answers %+v has tried %v", name, answer, l.tried)
				}
			})
		}
	}
}

func TestTargetGetsTimeToCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, last := newLeader(t), uint64(5)
		l.cfg.RPC = l.raft.Client("n1", parttest.Network(func(transport.Target, byte, []byte) ([]byte, error) {
			last++
			return probe.Response{Term: 1, LastIndex: last, Applied: 9}.Append(nil), nil
		}))
		testenv.Must(t, l.Transfer(t.Context(), "n2"))
	})
}

// The target is elected at once, whatever the voters have promised.
func TestLeaseAndWritesEndBeforeRaftIsAsked(t *testing.T) {
	l := newLeader(t)
	l.beforeRaft(func() {
		if !l.suspended || !l.paused || !l.InProgress() {
			t.Errorf("lease suspended %t, writes paused %t", l.suspended, l.paused)
		}
		if err := l.Transfer(t.Context(), "nobody"); !errors.Is(err, command.ErrTransferInProgress) || !l.paused {
			t.Errorf("a second transfer: %v", err)
		}
	})
	testenv.Must(t, l.Transfer(t.Context(), "n2"))
	if !l.suspended || l.paused || l.InProgress() || l.failed != nil {
		t.Errorf("afterwards: lease suspended %t, writes paused %t", l.suspended, l.paused)
	}
}

// deposingProbes ends the leader's term while it surveys the members.
type deposingProbes struct {
	Probes
	l *leader
}

func (p deposingProbes) All(context.Context, time.Duration) { p.l.term = api.Term{} }

func TestTransferWithNothingToDo(t *testing.T) {
	depose := func(l *leader) { l.cfg.Probes = deposingProbes{l.probes, l} }
	for name, c := range map[string]struct {
		change func(*leader)
		target string
		want   error
	}{
		"by a follower":          {func(l *leader) { l.term = api.Term{} }, "n2", command.ErrNotLeader},
		"deposed meanwhile":      {depose, "", command.ErrNotLeader},
		"deposed, with a target": {depose, "n2", command.ErrNotLeader},
	} {
		l := newLeader(t)
		c.change(l)
		if err := l.Transfer(t.Context(), c.target); !errors.Is(err, c.want) || l.tried != nil || l.suspended {
			t.Errorf("%s: tried %v, lease suspended %t, %v", name, l.tried, l.suspended, err)
		}
	}
}

func TestTargetIsAnotherVoter(t *testing.T) {
	l := newLeader(t)
	l.probes["n1"] = probe.Record{Response: probe.Response{LastIndex: 10}}
	l.members["n3"] = fsm.Member{Standby: true} // Its demotion was interrupted, so it still votes.
	if s, ok := l.BestTarget(); !ok || s.ID != "n3" {
		t.Errorf("the best target is %v", s)
	}
}

// Leadership may move although Raft has reported a failure, and perhaps to another node than the one that was named.
func TestTermEndsDuringAFailedAttempt(t *testing.T) {
	for _, target := range []string{"", "n3"} {
		l := newLeader(t)
		l.fails = []raft.ServerID{"n2", "n3"}
		l.beforeRaft(func() { l.term = api.Term{} })
		if err := l.Transfer(t.Context(), target); !errors.Is(err, leadership.ErrUnknown) || len(l.tried) != 1 {
			t.Errorf("to %q: tried %v, %v", target, l.tried, err)
		}
	}
}

// The successor may grant what this node no longer can, so the refusal must not blame the target.
func TestDeposedLeaderSendsTheAskerOn(t *testing.T) {
	l := newLeader(t)
	l.cfg.RPC = l.raft.Client("n1", parttest.Network(func(transport.Target, byte, []byte) ([]byte, error) {
		l.term = api.Term{}
		return l.answer.Append(nil), nil
	}))
	if err := l.Transfer(t.Context(), "n2"); leadership.AnswerOf(err) != leadership.Later {
		t.Error(err)
	}
}

func TestTransferSucceedsOnlyOnceTheTermEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		l.cfg.TransferTo = func(raft.Server) error { return nil }
		if err := l.Transfer(t.Context(), "n2"); err == nil || !l.suspended {
			t.Errorf("lease suspended %t, %v", l.suspended, err)
		}
	})
}

func TestCanceledTransferTriesNoOtherTarget(t *testing.T) {
	l := newLeader(t)
	ctx, cancel := context.WithCancel(t.Context())
	l.fails = []raft.ServerID{"n3"}
	l.beforeRaft(cancel)
	if err := l.Transfer(ctx, ""); !errors.Is(err, context.Canceled) || len(l.tried) != 1 {
		t.Errorf("tried %v, %v", l.tried, err)
	}
}

func TestWitnessTriesUntilItHasResignedOrCloses(t *testing.T) {
	for _, closes := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t)
			l.fails = []raft.ServerID{"n2", "n3"}
			l.beforeRaft(func() {
				if len(l.tried) == 4 && closes {
					l.cfg.Life.Close()
				} else if len(l.tried) == 4 || len(l.tried) > 10 {
					l.fails = nil
				}
			})
			l.ResignAsWitness(l.term, l.Transfer)
			if l.term.Serving() != closes || !slices.Equal(l.tried[:5], []raft.ServerID{"n3", "n2", "n3", "n2", "n3"}) {
				t.Errorf("closes %t: tried %v, and the term is %v", closes, l.tried, l.term)
			}
		})
	}
}

// staysStuck reports whether the node stops if Raft refuses entries for long.
func (l *leader) staysStuck() bool {
	for range 4 {
		l.CheckStuck(func() error { return raft.ErrLeadershipTransferInProgress })
		time.Sleep(parttest.Profile.Election)
	}
	return l.failed != nil
}

func TestOnlyALeaderWhoseTransferHasFailedIsStuck(t *testing.T) {
	fail := func(l *leader) { _ = l.Transfer(context.Background(), "nobody") }
	for name, given := range map[string]func(*leader){
		"has begun no transfer": func(*leader) {},
		"follows":               func(l *leader) { fail(l); l.term = api.Term{} },
		"tries again":           func(l *leader) { fail(l); l.Machine.Begin() },
		"has written since":     func(l *leader) { fail(l); l.CheckStuck(func() error { return nil }) },
		"is elected again": func(l *leader) {
			_ = l.Transfer(context.Background(), "")
			l.term = api.Term{Number: 3, Ended: make(chan struct{})}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t)
			given(l)
			if l.staysStuck() {
				t.Errorf("a node that %s stops", name)
			}
		})
	}
}

func TestOtherErrorsInterruptTheTimeOfBeingStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, since := newLeader(t), time.Time{}
		for _, err := range slices.Repeat([]error{raft.ErrLeadershipTransferInProgress, raft.ErrEnqueueTimeout}, 3) {
			if l.Stuck(err, &since) {
				t.Fatal(l.failed)
			}
			time.Sleep(2 * parttest.Profile.Election)
		}
	})
}

// The abort, or an election, comes at the last moment: while the target confirms that it is ready.
func TestNothingIsSentAfterAnAbortOrInALaterTerm(t *testing.T) {
	for _, interrupt := range []func(*leader){func(l *leader) { l.Machine.Abort() }, func(l *leader) { l.term.Number++ }} {
		for range 50 { // A call may or may not notice that its context has ended.
			l := newLeader(t)
			ctx, cancel := context.WithCancel(t.Context())
			l.Machine.Register(cancel)
			l.cfg.RPC = l.raft.Client("n1", parttest.Network(func(transport.Target, byte, []byte) ([]byte, error) {
				interrupt(l)
				return l.answer.Append(nil), nil
			}))
			if err := l.Transfer(ctx, "n2"); leadership.AnswerOf(err) == leadership.Sent || l.tried != nil || l.paused {
				t.Fatalf("tried %v, writes paused %t, %v", l.tried, l.paused, err)
			}
		}
	}
}
