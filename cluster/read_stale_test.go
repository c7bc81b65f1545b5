package cluster_test

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// confirmations are all the ways in which a node is asked whether it may serve a linearizable read.
var confirmations = map[string]func(context.Context, *cluster.Node) error{
	"ConfirmRead":         func(_ context.Context, n *cluster.Node) error { return n.ConfirmRead() },
	"ConfirmLease":        func(_ context.Context, n *cluster.Node) error { return n.ConfirmLease() },
	"ConfirmFollowerRead": func(ctx context.Context, n *cluster.Node) error { return n.ConfirmFollowerRead(ctx) },
	"ConfirmReadAsync": func(_ context.Context, n *cluster.Node) error {
		result := make(chan error, 1)
		n.ConfirmReadAsync(func(err error) { result <- err })
		return <-result
	},
}

// confirmAll asks the members in all ways at once, and calls confirmed for each success.
func confirmAll(s *simtest.Sim, confirmed func(m *simtest.Member, how string), members ...*simtest.Member) {
	var reads sync.WaitGroup
	ctx := within(s, 5*time.Second)
	for _, m := range members {
		for how, confirm := range confirmations {
			reads.Go(func() {
				if confirm(ctx, m.Node()) == nil {
					confirmed(m, how)
				}
			})
		}
	}
	reads.Wait()
}

func TestMinorityConfirmsNoRead(t *testing.T) {
	runCluster(t, 4, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		f := restOf(s, l)
		s.Net.Partition([]string{l.ID, f[0].ID}, []string{f[1].ID, f[2].ID})
		if l.Node().LeaseHolds() {
			t.Error("a lease holds that no majority has promised")
		}
		confirmAll(s, func(m *simtest.Member, how string) {
			t.Errorf("%s of %s confirms a read without a majority", how, m.ID)
		}, l, f[0])
		s.Net.Heal()
	})
}

func TestConfirmedReadSeesAcknowledgedWrites(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		f := restOf(s, l)
		stallApplier(s, l, 2*stallTime)
		time.Sleep(settleTime)
		f[0].Disk().Hang()
		time.AfterFunc(stallTime, func() { f[0].Disk().Unhang() })
		if got := f[1].Write("SET", "k", "v"); got.Outcome != command.Applied || hasApplied(s, l) || hasApplied(s, f[0]) {
			t.Fatalf("the write has not overtaken the other nodes: %+v", got)
		}
		var served atomic.Int64
		confirmAll(s, func(m *simtest.Member, how string) {
			served.Add(1)
			if !hasApplied(s, m) {
				t.Errorf("after %s, %s lacks an acknowledged write", how, m.ID)
			}
		}, l, f[0])
		if int(served.Load()) != len(confirmations)+1 {
			t.Errorf("%d reads are served, want all of the leader's and one of the follower's", served.Load())
		}
	})
}

func TestNewLeaderServesOnlyOnceItHasAppliedItsTerm(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		old := s.WaitLeader()
		for _, m := range restOf(s, old) {
			p := command.NewProposal(command.Discard)
			p.AddCall(0, simtest.Call("SET", "other", "v").Args)
			p.Forward, p.Ended = true, func() { time.Sleep(3 * time.Second) } // on the apply goroutine
			m.Node().Propose(p)
		}
		time.Sleep(settleTime)
		s.MustWrite("SET", "k", "v")
		old.Crash()
		if !hasApplied(s, s.WaitOtherLeader(old)) {
			t.Error("the new leader serves without a write that its predecessor has acknowledged")
		}
	})
}

// A leader counts the term in each answer toward the majority that confirms its reads.
func TestFailedNodeConfirmsNoLeader(t *testing.T) {
	runCluster(t, 3, simtest.Options{KeepFailed: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l, f := s.WaitLeader(), follower(s)
		f.Node().StorageFailed(io.ErrShortWrite)
		if _, err := f.Node().ContactAge(l.ID); err == nil || confirms(f, readQuorumOf(l)) {
			t.Error("a node that has failed confirms a leader")
		}
	})
}
