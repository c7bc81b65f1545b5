package cluster_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A second transfer to an unreachable node blocks all writes until the pending RPC to that node times out.
//
//test:workaround
func TestWorkaround696(t *testing.T) {
	const exchange = 30 * time.Second
	withAndWithout(t, func(t *testing.T) {
		simtest.Run(t, simtest.Options{RaftTimeout: exchange, AllowStuckTransfers: true}, func(s *simtest.Sim) {
			all := s.StartBare(simtest.BareConfig{}, 3, 0)
			l := bareLeader(s, all)
			target := others(all, l)[0]
			s.Net.Cut(l.ID, target.ID)
			time.Sleep(exchange + time.Second) // the pipeline has failed, and the next RPC is pending
			mustApply(s, l, "so that there is something to send")
			for range 2 {
				f := l.Raft.LeadershipTransferToServer(raft.ServerID(target.ID), raft.ServerAddress(target.ID))
				if err := l.Wait(f, 5*time.Second); err == nil {
					s.T.Error("leadership went to a node that can't be reached")
				}
				synctest.Wait() // Raft clears its flag after resolving the future
			}
			for end := time.Now().Add(exchange / 3); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				if err := l.Apply("x", time.Second); !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
					s.T.Fatalf("a write ended with %v: the bug did not reproduce", err)
				}
			}
		})
	}, TestTransferToDeadNode)
}

// Raft's transfer flag can stay set when a leader steps down. If reelected, that node would refuse every entry forever,
// so it must stop and let the cluster continue.
//
//test:workaround
func TestStuckTransferFlag(t *testing.T) {
	testenv.FullOnly(t, "TestWorkaround696")
	runs, stuck := 0, 0
	for ; runs < 16 && stuck < 2; runs++ {
		opts := simtest.Options{RaftTimeout: 3 * time.Second, Supervised: true, AllowStuckTransfers: true, Tune: shortTimeouts}
		runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
			s.WaitConverged()
			l := s.WaitLeader()
			r := l.Node().Raft()
			target := follower(s)
			s.Net.Cut(l.ID, target.ID)
			time.Sleep(opts.RaftTimeout + 500*time.Millisecond) // the next RPC is pending
			// Of two direct transfers to a node that lacks entries, the second gets stuck.
			r.Apply(tick(), 0)
			for range 2 {
				_ = r.LeadershipTransferToServer(raft.ServerID(target.ID), raft.ServerAddress(target.Self().RaftAddr)).Error()
				synctest.Wait() // Raft clears its flag after resolving the future
			}
			isolate(s, l)
			s.WaitFor("another leader", 15*time.Second, func() bool { o := s.Leader(); return o != nil && o != l })
			time.Sleep(4 * time.Second) // the RPC has timed out
			s.Net.Heal()
			s.WaitConverged()
			_ = l.Node().AcquireLeadership(within(s, 5*time.Second))
			if n := l.Node(); n == nil || l.Fatal() != nil || n.Raft().State() == raft.Leader && !n.Leading() {
				stuck++
			}
			s.MustWrite("SET", "k", "v")
			if l.Fatal() != nil && !errors.Is(l.Fatal(), command.ErrFailed) {
				t.Error(l.Fatal())
			}
		})
	}
	t.Logf("the flag was stuck in %d of %d runs", stuck, runs)
	if stuck == 0 {
		t.Error("the flag was never stuck: the bug did not reproduce")
	}
}

// A node that has campaigned after a TimeoutNow and lost ignores the next TimeoutNow, until its election timeout.
func TestTransferToTheLoserOfAnElection(t *testing.T) {
	run := func(t *testing.T, transfer func(winner, loser *simtest.Member) error) (err error) {
		runCluster(t, 3, simtest.Options{RaftTimeout: 200 * time.Millisecond}, func(t testing.TB, s *simtest.Sim) {
			s.WaitConverged()
			first, loser := s.WaitLeader(), follower(s)
			i := slices.IndexFunc(s.Members(), func(m *simtest.Member) bool { return m != first && m != loser })
			winner := s.Members()[i]
			s.Net.CutOneWay(loser.ID, first.ID)
			s.Net.CutOneWay(loser.ID, winner.ID)
			_ = transferByRaft(first, loser) // The reply is lost, like the requests for votes.
			synctest.Wait()
			testenv.Must(t, transferByRaft(first, winner))
			s.WaitOtherLeader(first)
			s.Net.Heal()
			s.WaitFor("the loser has the winner's log", time.Second, func() bool {
				return loser.Node().Raft().LastIndex() == winner.Node().Raft().LastIndex()
			})
			if state := loser.Node().State(); state != "candidate" {
				t.Fatalf("the loser is a %s", state)
			}
			err = transfer(winner, loser)
		})
		return err
	}
	withAndWithout(t, func(t *testing.T) {
		_ = run(t, func(winner, loser *simtest.Member) error {
			began := time.Now()
			err := transferByRaft(winner, loser) // It may succeed late, if the loser wins its next election.
			if time.Since(began) < 100*time.Millisecond {
				t.Errorf("the transfer has ended at once (%v): the bug did not reproduce", err)
			}
			return err
		})
	}, func(t *testing.T) {
		testenv.Must(t, run(t, func(winner, loser *simtest.Member) error {
			return winner.Node().TransferLeadership(context.Background(), loser.ID)
		}))
	})
}

func transferByRaft(from, to *simtest.Member) error {
	id, addr := cmp.Or(to.Self().ServerID, to.ID), to.Self().RaftAddr
	machine := from.Node().Transfers()
	machine.Send(context.Background(), from.Node().Raft().CurrentTerm()) // This gives the TimeoutNow its term.
	machine.End()
	return from.Node().Raft().LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(addr)).Error()
}
