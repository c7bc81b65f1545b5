package join

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	fsmcommand "github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func ranOnce(s *scene) {
	memberOf(1, configuration("n1"))(s)
	s.unused = true
}

func ledByItself(s *scene) { s.leader = "n1" }

func isOldCopy(s *scene) { s.cfg.Settings.OldCopy = true }

func standsIn(s *scene) { s.cfg.Settings.StandsIn = true }

func replica(s *scene) { s.cfg.Settings.Replica = true }

// cloneAt starts a new process on the node's directory, at another peer address and with further settings.
func (s *scene) cloneAt(addr string, setups ...setup) {
	s.Close()
	s.raftAddr, s.acts = addr, nil
	for _, prepare := range setups {
		prepare(s)
	}
	s.reopen()
	s.start()
	s.pass(5 * time.Second)
}

func (s *scene) wantHeld(state life.State, held bool) {
	s.t.Helper()
	s.wantState(state)
	if s.Held() != held {
		s.t.Errorf("the node is held: %t", !held)
	}
}

func TestUnusedDirectoryCountsAsEmpty(t *testing.T) {
	calledBy := func(id string) *cluster.ClusterStatus {
		return &cluster.ClusterStatus{NodeID: "n2", CalledBy: caller{Cluster: id, Node: "n1"}.String(), Discovered: []string{"n0", "n2"}}
	}
	const serves, waits, leaves = "serves", "waits", "leaves"
	for name, c := range map[string]struct {
		given []setup
		want  string
	}{
		"it names nobody":                 {nil, serves},
		"it names only itself":            {given(silent(ownAddr)), serves},
		"the others are silent":           {given(silent(otherAddr)), waits},
		"but it has bootstrap":            {given(silent(otherAddr), bootstraps), serves},
		"or stands in for redis-server":   {given(silent(otherAddr), configured(func(c *Config) { c.Settings.StandsIn = true })), serves},
		"they are in a cluster":           {given(answers(otherAddr, ledBy("n2", "theirs"))), leaves},
		"a twin leads":                    {given(answers(otherAddr, ledBy("n1", "ours"))), leaves},
		"they only join":                  {given(answers(otherAddr, waiting("n2"))), serves},
		"but it is meant as a replica":    {given(answers(otherAddr, waiting("n2")), replica), waits},
		"or one more is silent":           {given(answers(otherAddr, waiting("n2")), silent(thirdAddr)), waits},
		"or another cluster wants them":   {given(answers(otherAddr, calledBy("theirs"))), waits},
		"they found one, and it is first": {given(answers(otherAddr, waiting("n2", "n1", "n2"))), serves},
		"another is first":                {given(answers(otherAddr, waiting("n0", "n0", "n1"))), waits},
		"they are dormant copies":         {given(answers(otherAddr, waiting("n1", "n1"))), waits},
		"and all are founders":            {given(answers(otherAddr, waiting("n1", "n1")), expects(2)), leaves},
		"the founders have heard of it":   {given(answers(otherAddr, calledBy("ours")), expects(2)), serves},
	} {
		play(t, name, append(given(ranOnce), c.given...), func(s *scene) {
			s.run(5 * time.Second)
			st := ledBy("n1", "ours")
			s.Complete(st)
			got := serves
			if s.stopped == ErrLeavesUnused {
				got = leaves
			} else if s.Held() && len(st.Members) == 0 && st.ClusterID == "" {
				got = waits
			}
			if got != c.want || got == serves && (s.Held() || len(st.Members) == 0) {
				s.t.Errorf("it %s, as %s, and answers %+v", got, s.Verdict().State, st)
			}
		})
	}
}

func TestDormantNodeLeavesWhenItsClusterComes(t *testing.T) {
	play(t, "", given(ranOnce, silent(otherAddr)), func(s *scene) {
		s.start()
		s.pass(time.Minute)
		wantError(s.t, s.Join(s.t.Context(), thirdAddr), "no answer from")
		s.edit(func() { s.others[otherAddr] = ledBy("n2", "theirs") })
		s.pass(2 * time.Second)
		s.Close()
		testenv.Must(s.t, s.closed().Conclude(s.stopped))
		s.wantStartedOver(true)
		if id, err := StoredNodeID(s.cfg.Dir); id != "" || err != nil {
			s.t.Errorf("the node keeps the id %q, which its copies have too: %v", id, err)
		}
	})
}

func TestFounderThatStartsOverRemembersItsCallers(t *testing.T) {
	play(t, "", given(ranOnce, expects(2), answers(otherAddr, ledBy("n2", "theirs"))), func(s *scene) {
		s.run(0)
		testenv.Must(s.t, s.closed().Conclude(s.stopped))
		s.voters, s.unused, s.others[otherAddr] = 0, false, waiting("n2", "n1", "n2")
		s.openAndPin()
		testenv.Must(s.t, s.open())
		s.start()
		s.wantWaitsFor("cluster theirs")
		testenv.Must(s.t, s.StopWaiting("theirs"))
		s.wantWaitsFor("")
	})
}

func TestClusterThatHasTakenAWriteIsNotLeft(t *testing.T) {
	s := newScene(t, given(memberOf(1, configuration("n1"), command(fsm.EntryCalls))))
	testenv.Must(t, s.closed().Conclude(ErrLeavesUnused))
	s.wantStartedOver(false)
}

func TestCloneOfASoleVoter(t *testing.T) {
	twin := answers(otherAddr, ledBy("n1", "ours"))
	play(t, "at a new address", given(memberOf(1)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", twin)
		s.wantHeld(life.Clone, true)
		s.cloneAt("new", func(s *scene) { clear(s.others) })
		s.wantHeld(life.Clone, true)
		s.cloneAt("new", joins())
		s.wantHeld(life.Member, false)
	})
	gaveWay := leaderless("n1", "ours")
	gaveWay.Life = string(life.Clone)
	for name, then := range map[string]*cluster.ClusterStatus{"is stopped": nil, "gives way": gaveWay} {
		play(t, "a twin that is starting too "+name, given(memberOf(1), silent(otherAddr)), func(s *scene) {
			s.run(0)
			s.cloneAt("new", answers(otherAddr, leaderless("n1", "ours")))
			s.wantHeld(life.Contested, true)
			s.edit(func() { s.others[otherAddr] = then })
			s.pass(time.Second)
			s.edit(func() { ledByItself(s) })
			s.pass(time.Second)
			if then == nil {
				s.wantHeld(life.Watching, false)
			} else {
				s.wantHeld(life.Original, false)
			}
		})
	}
	play(t, "a twin that is starting too is cut off", given(memberOf(1)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", answers(otherAddr, leaderless("n1", "ours")))
		s.edit(func() { s.others[otherAddr], s.silence = nil, syscall.EHOSTUNREACH })
		s.pass(time.Minute)
		s.wantHeld(life.Contested, true)
		s.cloneAt("new", silent(otherAddr))
		s.wantHeld(life.Contested, true)
		s.cloneAt("new", joins())
		s.wantHeld(life.Member, false)
	})
	play(t, "the original", given(memberOf(1)), func(s *scene) {
		s.run(0)
		s.cloneAt("own", twin)
		s.wantHeld(life.Cloned, false)
		s.wantLogged("CLONE", 0)
	})
	play(t, "a master that has moved", given(memberOf(1)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", answers(otherAddr, waiting("n2")), ledByItself)
		s.wantHeld(life.Watching, false)
		s.cloneAt("new", twin)
		s.wantHeld(life.Cloned, false)
	})
	play(t, "of an earlier release", given(memberOf(1), inBook("n2", thirdAddr, nil)), func(s *scene) {
		s.cloneAt("new", twin)
		s.wantHeld(life.Clone, true)
	})
}

func TestOldCopyOfASoleVoter(t *testing.T) {
	wentOn := with(ledBy("n2", "ours"), lostSelf)
	play(t, "its cluster answers", given(memberOf(1)), func(s *scene) {
		s.cloneAt("own", answers(otherAddr, wentOn))
		s.wantHeld(life.Outgrown, true)
		s.cloneAt("own", func(s *scene) { clear(s.others) })
		s.wantHeld(life.Outgrown, true)
		s.edit(func() { s.voters, s.leader = 3, "n2" })
		s.pass(time.Second)
		s.wantHeld(life.Member, false)
	})
	play(t, "it answers later", given(memberOf(1), silent(otherAddr)), func(s *scene) {
		s.start()
		s.pass(0)
		s.edit(func() { s.leader, s.others[otherAddr] = "n1", wentOn })
		s.pass(4 * time.Second)
		s.Close()
		if len(s.acts) == 0 || s.acts[0] != "stop serving" {
			s.t.Errorf("the node has done %q", s.acts)
		}
	})
	play(t, "a member that has just restarted answers", given(memberOf(1)), func(s *scene) {
		restarted := with(leaderless("n2", "ours"), lostSelf)
		restarted.CommittedAtStart = 1000
		s.cloneAt("own", answers(otherAddr, restarted))
		s.wantHeld(life.Outgrown, true)
	})
	play(t, "the cluster shrinks while an answer is on its way", given(memberOf(3), answers(otherAddr, wentOn)), func(s *scene) {
		s.whileAsked = func(context.Context) { s.voters, s.leader = 1, "n1" }
		s.run(rediscoverAfter)
		s.wantAsked(otherAddr, true)
		if slices.Contains(s.acts, "stop serving") {
			s.t.Error("the node has stopped serving")
		}
	})
	play(t, "a node has missed its removal", given(memberOf(1)), func(s *scene) {
		s.cloneAt("own", answers(otherAddr, with(leaderless("n2", "ours"), lostSelf)), ledByItself)
		s.wantHeld(life.Watching, false)
	})
}

func TestClonesOfMembersStayAmongThemselves(t *testing.T) {
	const former, unknown = "peer of n2", "127.0.0.1:4"
	reaches := with(ledBy("n3", "ours"), cluster.MemberStatus{ID: "n2", State: "follower", RaftAddr: former})
	otherClone := *reaches
	otherClone.Life = string(life.Shunning)
	for name, c := range map[string]struct {
		addr  string
		given []setup
		shuns bool
	}{
		"a clone":                         {"new", given(joins(thirdAddr)), true},
		"its join is only out of date":    {"new", nil, false},
		"its join names a member":         {"new", given(joins(thirdAddr, otherAddr)), false},
		"its join names only itself":      {"new", given(joins(ownAddr)), true},
		"its join is deleted":             {"new", given(joins()), false},
		"it has not moved":                {"own", given(joins(thirdAddr)), false},
		"its join leads to a clone":       {"new", given(joins(), answers(thirdAddr, &otherClone)), true},
		"its join leads to the originals": {"new", given(joins(), answers(thirdAddr, reaches)), false},
	} {
		play(t, name, given(memberOf(3), inBook("n2", otherAddr, nil), joins(unknown)), func(s *scene) {
			s.run(0)
			for _, setups := range [][]setup{c.given, nil} { // The second start finds no edit.
				s.cloneAt(c.addr, setups...)
				if s.Shuns(former) != c.shuns || s.Shuns(thirdAddr) {
					s.t.Errorf("it shuns the former address: %t", !c.shuns)
				}
			}
			s.cloneAt(c.addr, joins(otherAddr, unknown))
			if s.Shuns(former) {
				s.t.Error("it still shuns a member that join names")
			}
		})
	}
	play(t, "without a leader", given(memberOf(3), inBook("n2", otherAddr, nil), joins(unknown)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", joins(thirdAddr))
		s.pass(time.Minute)
		st := cluster.ClusterStatus{Members: []cluster.MemberStatus{{RespAddr: otherAddr}, {RespAddr: thirdAddr}}}
		s.Complete(&st)
		if st.Members[0].RespAddr != "" || st.Members[1].RespAddr != thirdAddr {
			s.t.Errorf("the status leads tools to %+v", st.Members)
		}
		if v := s.Verdict(); v.State != life.Shunning {
			s.t.Errorf("the node is %s, and no longer says why it has no leader", v.State)
		}
	})
	play(t, "at a member's former address", given(memberOf(3), inBook("n2", ownAddr, nil), joins(unknown)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", joins(thirdAddr))
		st := cluster.ClusterStatus{Members: []cluster.MemberStatus{{RespAddr: ownAddr}}}
		s.Complete(&st)
		if !s.Shuns(ownAddr) || st.Members[0].RespAddr != ownAddr {
			s.t.Errorf("the node shuns its own address: %t, and the status leads tools to %+v", s.Shuns(ownAddr), st.Members)
		}
	})
	play(t, "until all have moved", given(memberOf(3), inBook("n2", otherAddr, nil), joins(unknown)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", joins(thirdAddr))
		s.Member.book.Set("n1", "new")
		s.Member.book.SyncWithLog("n1", []fsm.Member{{ID: "n1", RaftAddr: "new"}, {ID: "n2", RaftAddr: "new too"}}, 2)
		s.pass(2 * watchPause)
		if !s.Shuns(former) {
			s.t.Error("it calls an address that its state may still name")
		}
		s.Member.book.Load("n1", cluster.BookState{}) // The state has now come as far as the book.
		s.pass(2 * watchPause)
		if s.Shuns(former) {
			s.t.Error("it still shuns an address that no member has")
		}
		s.Member.book.SyncWithLog("n1", []fsm.Member{{ID: "n1", RaftAddr: "new"}}, 3)
		s.pass(2 * watchPause)
		if s.Shuns(former) {
			s.t.Error("it shuns that address again when the book is ahead of the state for a moment")
		}
	})
	play(t, "after an upgrade", given(memberOf(3), inBook("n2", otherAddr, nil)), func(s *scene) {
		s.cloneAt("new", joins(thirdAddr))
		if s.Shuns(former) {
			s.t.Error("a directory without a record of its join is taken for a clone")
		}
	})
}

func TestNodeThatWasRefusedAsACopy(t *testing.T) {
	for addr, returns := range map[string]bool{"own": true, "new": false} {
		play(t, addr, given(memberOf(3), func(s *scene) { s.leader = "n2" }), func(s *scene) {
			s.run(0)
			s.RecordFailure(&cluster.CopyError{Why: "it runs elsewhere"})
			s.raftAddr, s.status.OldCopy = addr, "it is behind"
			s.reopen()
			if oldCopy, err := s.Check(fakeNode{s}, s.book()); oldCopy != returns || (err == nil) != returns {
				s.t.Fatalf("it starts as an old copy: %t, %v", oldCopy, err)
			}
			s.start()
			for _, behind := range []string{"it is behind", ""} {
				s.edit(func() { s.status.OldCopy = behind })
				s.pass(2 * time.Second)
				if (s.dir.Identity().CopyOf == "") != (returns && behind == "") {
					s.t.Errorf("while %q, the mark is %q", behind, s.dir.Identity().CopyOf)
				}
			}
		})
	}
}

func TestRemovalOutlastsARestart(t *testing.T) {
	play(t, "", given(memberOf(3), func(s *scene) { s.removed = true }), func(s *scene) {
		s.run(0)
		s.cloneAt("own", func(s *scene) { s.removed = false })
		s.wantState(life.RemovedEarlier)
		s.edit(func() { s.leader = "n2" })
		s.pass(time.Second)
		s.cloneAt("own", func(s *scene) { s.leader = "" })
		s.wantState(life.Member)
	})
}

func TestRemovalIsStoredBeforeTheNextLook(t *testing.T) {
	play(t, "the node is stopped", given(memberOf(3)), func(s *scene) {
		s.start()
		s.pass(0)
		s.edit(func() { s.removed = true })
		s.cloneAt("own", func(s *scene) { s.removed = false })
		s.wantState(life.RemovedEarlier)
	})
	play(t, "somebody has seen it", given(memberOf(3)), func(s *scene) {
		s.start()
		s.pass(0)
		s.edit(func() { s.removed = true })
		s.Verdict()
		synctest.Wait()
		if !s.published.Load().Memory.Removed {
			s.t.Error("the node would forget its removal in a crash")
		}
	})
}

// An old copy leads once its master has answered as an empty node. That master may begin a cluster later.
func TestReleasedReplicaLeavesUnlessItsClusterWasUsed(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile setup
		stays     bool
	}{
		"nothing has happened": {func(*scene) {}, false},
		"it has taken a write": {hasAKey, true},
		"it has had a member":  {func(s *scene) { s.voters = 2 }, true},
	} {
		play(t, name, given(ranOnce, isOldCopy, replica, answers(otherAddr, waiting("n2"))), func(s *scene) {
			s.start()
			s.edit(func() { ledByItself(s) })
			s.pass(time.Second)
			s.wantHeld(life.Watching, false)
			s.edit(func() { c.meanwhile(s) })
			s.pass(time.Second)
			s.edit(func() { s.voters, s.others[otherAddr] = 1, ledBy("n2", "theirs") })
			s.pass(4 * time.Second)
			s.Close()
			if (s.stopped == nil) != c.stays || c.stays && s.Verdict().State != life.Apart {
				s.t.Errorf("it is %s, and stops with %v", s.Verdict().State, s.stopped)
			}
		})
	}
}

func hasAKey(s *scene) {
	p := fsmcommand.NewProposal(fsmcommand.Discard)
	p.AddCall(0, [][]byte{[]byte("SET"), []byte("k"), []byte("v")})
	testenv.Must(s.t, s.machine.Apply(1, append(command(fsm.EntryCalls).Data, p.Body...), nil))
}

func TestSoleVoterAsksItsFormerAddress(t *testing.T) {
	play(t, "its original runs there", given(memberOf(1)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", movedFrom(ledBy("n1", "ours")))
		s.wantHeld(life.Clone, true)
		st := ledBy("n1", "ours")
		s.Complete(st)
		testenv.Contains(s.t, st.Withheld, "a join that names only itself, "+newAddr)
		s.cloneAt("new", movedFrom(nil))
		s.wantHeld(life.Clone, true)
		s.cloneAt("new", movedFrom(ledBy("n1", "ours")), joins(newAddr))
		if s.Held() {
			s.t.Error("the node is held, although it has followed the advice")
		}
	})
	play(t, "it has moved", given(memberOf(1)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", movedFrom(nil))
		s.wantHeld(life.Member, false)
	})
	play(t, "its join still has its former address", given(memberOf(1), joins(ownAddr), ledByItself), func(s *scene) {
		s.run(0)
		s.cloneAt("new", movedFrom(nil))
		s.wantHeld(life.Watching, false)
	})
	play(t, "a stranger has got that address", given(memberOf(1)), func(s *scene) {
		s.run(0)
		s.cloneAt("new", movedFrom(ledBy("n1", "theirs")))
		s.wantHeld(life.Member, false)
		s.wantAsked(ownAddr, false) // The node would show its password.
	})
}

func TestSoleVoterWaitsForNodesThatWereNeverItsMembers(t *testing.T) {
	play(t, "it is put back", given(memberOf(1), ledByItself), func(s *scene) {
		s.run(0)
		s.cloneAt("own", silent(otherAddr), func(s *scene) { s.leader = "" })
		s.wantHeld(life.AwaitsOthers, true)
		testenv.Contains(s.t, s.why(), "no answer from "+otherAddr)
		s.edit(func() { s.others[otherAddr] = waiting("n2") })
		s.pass(2 * time.Second)
		s.edit(func() { ledByItself(s) })
		s.pass(time.Second)
		s.wantHeld(life.Watching, false)
	})
	play(t, "its cluster is recovered", given(memberOf(1), ledByItself), func(s *scene) {
		s.run(0)
		testenv.Must(s.t, s.store(life.Memory{KeepsKnown: true, ClusterID: "before"}))
		s.cloneAt("own", silent(otherAddr))
		s.wantHeld(life.Watching, false)
	})
	play(t, "it has shrunk under release 1.2.0", given(memberOf(1), silent(otherAddr), ledByItself), func(s *scene) {
		s.cloneAt("own")
		s.wantHeld(life.Watching, false)
	})
	for name, member := range map[string]setup{
		"join has named the member": silent(otherAddr), "the book has had the member": inBook("n2", otherAddr, nil),
	} {
		play(t, "it has shrunk, and "+name, given(memberOf(1), ledByItself), func(s *scene) {
			s.run(0)
			s.cloneAt("own", member, func(s *scene) { s.voters = 2 })
			testenv.Must(s.t, s.dir.SaveBook(cluster.BookState{}))
			s.cloneAt("own", joins(otherAddr), func(s *scene) { s.voters = 1 })
			s.wantHeld(life.Watching, false)
		})
	}
	play(t, "a new cluster begins on a package's directory", given(ranOnce, bootstraps, ledByItself), func(s *scene) {
		s.run(0)
		s.cloneAt("own", silent(otherAddr))
		s.wantHeld(life.Watching, false)
		s.cloneAt("own")
		s.wantHeld(life.AwaitsOthers, true)
	})
}

func TestNodeThatJoinsClonesShunsTheOriginals(t *testing.T) {
	const original = "peer of n2"
	clones := ledBy("n2", "ours")
	clones.Shunned = []uint32{uint32(life.DigestOf(original)), uint32(life.DigestOf(ownAddr)), uint32(life.DigestOf("own"))}
	play(t, "", given(answers(otherAddr, clones), func(s *scene) { s.loading = true }), func(s *scene) {
		s.run(time.Second)
		s.cloneAt("own", func(s *scene) { s.others[otherAddr], s.voters = nil, 3 })
		if !s.Shuns(original) || s.Shuns(ownAddr) {
			s.t.Errorf("while it copies the log, it shuns the original: %t", s.Shuns(original))
		}
		s.edit(func() { s.leader, s.loading = "n2", false })
		s.pass(2 * watchPause)
		st := ledBy("n2", "ours")
		s.Complete(st)
		if s.Shuns(original) || !slices.Equal(st.Shunned, clones.Shunned[:1]) {
			s.t.Errorf("once it has caught up, it shuns the original: %t, and passes on %v", s.Shuns(original), st.Shunned)
		}
	})
}

func TestCloneForgetsTheOtherShards(t *testing.T) {
	const table = `{"cluster":"a","pages":[{"shard":"b","term":2,"serial":7,"nodes":[{"raft_addr":"production"}]}]}`
	for name, c := range map[string]struct {
		given   []setup
		forgets bool
	}{
		"a clone":                      {given(joins(thirdAddr)), true},
		"its join is deleted":          {given(joins()), true},
		"its join is only out of date": {nil, false},
		"its join names a member":      {given(joins(otherAddr)), false},
	} {
		play(t, name, given(memberOf(3), inBook("n2", otherAddr, nil), joins("127.0.0.1:4")), func(s *scene) {
			s.run(0)
			testenv.Must(s.t, s.dir.SaveShards([]byte(table)))
			s.cloneAt("new", c.given...)
			testenv.Must(s.t, s.stopped)
			if saved, err := s.dir.LoadShards(); err != nil || strings.Contains(string(saved), "production") == c.forgets {
				s.t.Errorf("the routing table is %s: %v", saved, err)
			}
		})
	}
	member := given(memberOf(3), inBook("n2", otherAddr, nil), joins(otherAddr))
	play(t, "it is no shard", member, func(s *scene) {
		s.run(0)
		s.cloneAt("new", joins(thirdAddr))
		s.wantLogged("forgets where the other shards are", 0)
	})
	play(t, "it cannot store that", member, func(s *scene) {
		s.run(0)
		testenv.Must(s.t, s.dir.SaveShards([]byte(table)))
		s.raftAddr, s.cfg.Addrs = "new", nil
		s.reopen()
		testenv.Must(s.t, os.Mkdir(filepath.Join(s.cfg.Dir, "shards.tmp"), 0o700)) // The new table is written there first.
		s.attach()
		wantError(s.t, s.stopped, "forget the addresses")
	})
}
