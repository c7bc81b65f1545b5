package join

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWhenAStartWaits(t *testing.T) {
	play(t, "a node with bootstrap begins before it serves clients", given(bootstraps, silent(ownAddr)), func(s *scene) {
		began := time.Now()
		s.attach()
		testenv.Must(s.t, s.Settle(false))
		s.wantActs("bootstrap")
		s.wantAsked(ownAddr, false) // Nothing answers there yet.
		if took := time.Since(began); took != listenAlone {
			s.t.Errorf("the start has taken %s of virtual time", took)
		}
	})
	play(t, "the time before Raft has started counts", given(bootstraps), func(s *scene) {
		s.attach()
		s.pass(listenAlone)
		began := time.Now()
		testenv.Must(s.t, s.Settle(false))
		if took := time.Since(began); took > 0 {
			s.t.Errorf("the node has listened for another %s of virtual time", took)
		}
	})
	play(t, "but not if calls come at the client port", given(bootstraps, func(s *scene) { s.atClientPort = true }), func(s *scene) {
		s.attach()
		s.pass(time.Minute)
		time.AfterFunc(listenAmongOthers-1, func() { s.NoteCall(peerOf("old")) })
		testenv.Must(s.t, s.Settle(true))
		s.wantActs("")
	})
	play(t, "a held node asks only when it can answer too", given(memberOf(1), silent(otherAddr)), func(s *scene) {
		s.attach()
		for _, servesClients := range []bool{false, true} {
			testenv.Must(s.t, s.Settle(servesClients))
			s.wantAsked(otherAddr, servesClients)
		}
	})
	play(t, "a join is left for later", given(bootstraps, answers(otherAddr, ledBy("n2", "ours"))), func(s *scene) {
		s.attach()
		testenv.Must(s.t, s.Settle(false))
		s.wantState(life.Found)
		s.wantActs("")
	})
}

func TestMemberStartsWithoutQuestions(t *testing.T) {
	play(t, "", given(memberOf(3), silent(thirdAddr), inBook("n2", otherAddr, nil)), func(s *scene) {
		s.run(time.Second)
		s.wantAsked(otherAddr, false)
		s.wantAsked(thirdAddr, false)
	})
}

func TestEmptyNodeDialsNobodyInAStaleBook(t *testing.T) {
	play(t, "", given(inBook("n2", otherAddr, nil)), func(s *scene) {
		s.run(0)
		if len(s.dialed) > 0 {
			s.t.Errorf("it has dialed %q", s.dialed)
		}
	})
}

func TestRaftIsToldOnceThatTheHoldHasEnded(t *testing.T) {
	play(t, "", given(memberOf(1), silent(otherAddr)), func(s *scene) {
		s.run(2 * watchPause)
		if s.reviews != 1 {
			s.t.Errorf("Raft was told %d times", s.reviews)
		}
	})
}

func TestQuestionThatAStopCutsShortIsNoSilence(t *testing.T) {
	play(t, "", given(bootstraps, forced, silent(otherAddr)), func(s *scene) {
		s.whileAsked = func(ctx context.Context) { <-ctx.Done() }
		s.attach()
		s.Start()
		s.pass(time.Second)
		s.Close()
		s.wantActs("")
	})
}

func TestNodeStopsIfAVerdictCannotBeCarriedOut(t *testing.T) {
	for name, c := range map[string]struct {
		given []setup
		want  error
	}{
		"it cannot begin":             {given(bootstraps, func(s *scene) { s.bootstrapErr = io.EOF }), io.EOF},
		"a cluster has just added it": {given(bootstraps, func(s *scene) { s.bootstrapErr = cluster.ErrRefusedOp }), nil},
		"it cannot be released":       {given(memberOf(1), silent(otherAddr), func(s *scene) { s.reviewErr = io.EOF }), io.EOF},
	} {
		play(t, name, c.given, func(s *scene) {
			s.run(0)
			if !errors.Is(s.stopped, c.want) {
				s.t.Errorf("it stops with %v", s.stopped)
			}
		})
	}
	play(t, "it cannot store its new server id", given(memberOf(3)), func(s *scene) {
		s.start()
		s.pass(0)
		testenv.Must(s.t, os.RemoveAll(s.cfg.Dir))
		s.edit(func() { s.configuredID = "n1/other" })
		s.pass(time.Second)
		if s.stopped == nil || Restarts(s.stopped) {
			s.t.Errorf("it stops with %v", s.stopped)
		}
	})
	play(t, "it cannot store its removal", given(memberOf(3)), func(s *scene) {
		s.start()
		s.pass(0)
		s.closed()
		s.pass(5 * time.Second)
		wantError(s.t, s.stopped, "") // A node that has nothing new to remember does not write.
		s.edit(func() { s.removed = true })
		s.pass(time.Second)
		wantError(s.t, s.stopped, "must remember")
	})
}
