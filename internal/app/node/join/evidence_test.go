package join

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These tests are about the evidence that a node seeks outside its directory (docs/adr/0100).

const newAddr = "127.0.0.2:1"

// movedFrom gives the node a new client address, and puts a node, or none, at its former one.
func movedFrom(there *cluster.ClusterStatus) setup {
	return func(s *scene) { s.clientAddr, s.others[ownAddr] = newAddr, there }
}

func TestContestEndsOnlyOnceTheTwinIsKnownToBeGone(t *testing.T) {
	for name, c := range map[string]struct {
		there   *cluster.ClusterStatus
		silence error
		want    life.State
	}{
		"the connection is refused": {want: life.Member},
		"another server answers":    {there: ledBy("n1", "theirs"), want: life.Member},
		"the machine is silent":     {silence: os.ErrDeadlineExceeded, want: life.Contested},
	} {
		play(t, name, given(memberOf(1)), func(s *scene) {
			s.run(0)
			s.cloneAt("new", movedFrom(leaderless("n1", "ours")))
			s.wantHeld(life.Contested, true)
			s.edit(func() { s.others[ownAddr], s.silence = c.there, c.silence })
			s.pass(2 * watchPause)
			s.wantHeld(c.want, c.want == life.Contested)
		})
	}
}

func TestOnlyAHeldSoleVoterAsksItsFormerAddress(t *testing.T) {
	for name, role := range map[string]setup{
		"it has other voters": func(s *scene) { s.voters = 3 }, "it stands in for Redis": standsIn,
	} {
		play(t, name, given(memberOf(1), silent(otherAddr)), func(s *scene) {
			s.run(0)
			role(s)
			movedFrom(ledBy("n1", "ours"))(s)
			s.reopen()
			s.asked = nil
			s.attach()
			s.pass(rediscoverAfter)
			s.Start()
			s.pass(0)
			s.wantAsked(otherAddr, true)
			s.wantAsked(ownAddr, false)
		})
	}
}

// A loopback address that the node has taken along leads to itself. Any other may lead to its original.
func TestSingleCloneShunsItsFormerAddressesUnlessTheyLeadToItself(t *testing.T) {
	for name, c := range map[string]struct {
		host, newPort string
		shuns         bool
	}{
		"it keeps its loopback addresses":  {"127.0.0.1", "", false},
		"it has other ports now":           {"127.0.0.1", "0", true},
		"it announces the same public one": {"192.0.2.1", "", true},
	} {
		peer, client := c.host+":7", c.host+":6"
		alone := func(s *scene) {
			s.raftAddr, s.clientAddr, s.machineAddr = peer, client, "first"
			book := s.book()
			book.Set("n1", peer)
			book.SyncWithLog("n1", []fsm.Member{{ID: "n1", RaftAddr: peer, RespAddr: client}}, 1)
			testenv.Must(s.t, s.dir.SaveBook(book.State()))
		}
		play(t, name, given(memberOf(1), alone, ledByItself), func(s *scene) {
			s.run(0)
			s.clientAddr, s.machineAddr = client+c.newPort, "second"
			s.cloneAt(peer+c.newPort, joins(s.clientAddr))
			if s.Shuns(peer) != c.shuns || s.Shuns(client) != c.shuns {
				s.t.Errorf("it shuns its peer address: %t, and its client address: %t", s.Shuns(peer), s.Shuns(client))
			}
		})
	}
}

func TestNodeLearnsWhatToShunFromTheMemberThatAdmitsIt(t *testing.T) {
	const original = "peer of n2"
	clones := ledBy("n2", "ours")
	clones.Shunned = []uint32{uint32(life.DigestOf(original))}
	for name, atFirst := range map[string]*cluster.ClusterStatus{"it was down": nil, "it was empty": waiting("n2")} {
		play(t, name, nil, func(s *scene) {
			s.attach()
			s.others[otherAddr] = atFirst
			s.whileApproached = func() { s.others[otherAddr] = clones }
			testenv.Must(s.t, s.Join(s.t.Context(), otherAddr))
			if !s.Shuns(original) {
				s.t.Error("the node may call an original")
			}
		})
	}
	play(t, "an empty node cannot undo that", given(answers(otherAddr, clones), refuses), func(s *scene) {
		s.others[thirdAddr] = waiting("n3")
		s.attach()
		for _, addr := range []string{otherAddr, thirdAddr} {
			wantError(s.t, s.Join(s.t.Context(), addr), "no majority")
		}
		if !s.Shuns(original) {
			s.t.Error("the node may call an original")
		}
	})
	play(t, "it does not join unless that is stored", given(answers(otherAddr, clones)), func(s *scene) {
		s.attach()
		s.closed()
		wantError(s.t, s.Join(s.t.Context(), otherAddr), "must remember")
		s.wantActs("")
	})
}

// No other verdict is carried out in this test, so only the call of Review can have stopped the node.
func TestForgottenMemberStopsALeadingSoleVoterAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		given []setup
		acts  string
	}{
		"it leads":   {given(memberOf(1), ledByItself), "stop serving"},
		"it is held": {given(memberOf(1), silent(otherAddr)), ""},
	} {
		play(t, name, c.given, func(s *scene) {
			s.Review() // Raft may call before it is attached.
			s.attach()
			s.decide(s.t.Context(), time.Second)
			s.publish()
			s.wantActs("")
			s.forgotten = "n2"
			s.Review()
			s.wantActs(c.acts)
		})
	}
}

func TestHeldOldCopyCallsItsClusterInsteadOfStopping(t *testing.T) {
	wentOn := with(ledBy("n2", "ours"), lostSelf)
	wentOn.Members[0].RaftAddr = "peer of n2"
	play(t, "", given(memberOf(1), answers(otherAddr, wentOn)), func(s *scene) {
		s.run(time.Second)
		s.wantHeld(life.Outgrown, true)
		if acts := slices.Compact(s.acts); !slices.Equal(acts, []string{"announce to peer of n2"}) {
			s.t.Errorf("the node has done %q", acts)
		}
	})
}

func TestRecoveryDoesNotRefuseEveryStart(t *testing.T) {
	play(t, "the node has no state", nil, func(s *scene) {
		testenv.Must(s.t, s.dir.SetClusterID("ours"))
		s.NotePeer(peerOf(recoveredID))
		s.attach()
		testenv.Must(s.t, s.stopped)
	})
	// The former data keep the node from simply leaving its unused cluster.
	hinted := given(memberOf(3), startedOver, ranOnce, answers(otherAddr, ledBy("n2", recoveredID)))
	play(t, "without rejoin, an answer is only a hint", hinted, func(s *scene) {
		s.attach()
		s.wantAsked(otherAddr, true)
		testenv.Must(s.t, s.stopped)
	})
}
