package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/transport"
)

// settle is longer than it takes members to hear of each other's progress and to save it.
const settle = 3 * time.Second

func requireKeys(s *simtest.Sim, prefix string, want int) {
	s.T.Helper()
	got, err := s.WaitLeader().Read(simtest.Strong, "KEYS", prefix+"*")
	if n := strings.Count(strings.Join(got, " "), prefix); err != nil || n != want {
		s.T.Fatalf("%d keys %s*, want %d (%v)", n, prefix, want, err)
	}
}

func requireNoLeader(s *simtest.Sim) {
	s.T.Helper()
	time.Sleep(20 * time.Second)
	if l := s.Leader(); l != nil {
		s.T.Fatalf("%s was elected with the vote of an old copy", l.ID)
	}
}

func waitRecovered(s *simtest.Sim, m *simtest.Member) {
	s.T.Helper()
	s.WaitFor(m.ID+" to vote again", 30*time.Second, func() bool { return m.Node().Status().OldCopy == "" })
}

// loseMajority leaves 20 acknowledged writes only on the leader, which is down. between runs after the copy is taken,
// while all nodes are up.
func loseMajority(s *simtest.Sim, between func(old *simtest.Member)) (leader, behind, old *simtest.Member) {
	leader = s.WaitLeader()
	behind, old = restOf(s, leader)[0], restOf(s, leader)[1]
	time.Sleep(settle)
	snapshot := old.CopyDisk()
	between(old)
	time.Sleep(settle)
	behind.Crash()
	fill(s, "late", 20)
	time.Sleep(time.Second)
	leader.Crash()
	old.PutBack(snapshot)
	return leader, behind, old
}

func TestOldCopyDoesNotVote(t *testing.T) {
	for name, between := range map[string]func(s *simtest.Sim, old *simtest.Member){
		"the third node saw it go further": func(s *simtest.Sim, _ *simtest.Member) { fill(s, "early", 3) },
		"the third node saw it restart":    func(_ *simtest.Sim, old *simtest.Member) { old.Restart(0) },
		"the operator says so":             func(_ *simtest.Sim, old *simtest.Member) { old.OldCopy = true },
	} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				leader, behind, old := loseMajority(s, func(old *simtest.Member) { between(s, old) })
				old.Start()
				behind.Start()
				requireNoLeader(s)
				st := behind.Node().ClusterStatus(within(s, time.Second))
				if m, _ := st.Member(old.ID); m.OldCopy == "" || !strings.Contains(strings.Join(m.Problems, ""), "old copy") {
					t.Errorf("the status hides it: %+v", m)
				}

				// The verdict outlives both the process and the evidence.
				behind.Crash()
				behind.ForgetProgress()
				behind.Start()
				old.OldCopy = false
				old.Restart(0)
				requireNoLeader(s)

				leader.Start()
				requireKeys(s, "late", 20)
				waitRecovered(s, old)
				leader.Crash()
				requireKeys(s, "late", 20)
			})
		})
	}
}

// A deposed leader and a node that has forgotten its successor are a majority, but must neither write nor read.
func TestOldCopyDoesNotCount(t *testing.T) {
	patient := func(_ string, c *cluster.Config) {
		c.Profile = cluster.ProfileLAN
		c.Profile.Heartbeat, c.Profile.Election, c.Profile.LeaderLease = time.Minute, time.Minute, time.Minute
	}
	runCluster(t, 3, simtest.Options{Tune: patient}, func(t testing.TB, s *simtest.Sim) {
		deposed := s.WaitLeader()
		third, old := restOf(s, deposed)[0], restOf(s, deposed)[1]
		snapshot := old.CopyDisk()
		isolate(s, deposed)
		s.WaitOtherLeader(deposed)
		fill(s, "late", 3)
		old.PutBack(snapshot)
		old.OldCopy = true
		s.Net.Heal()
		isolate(s, third)
		old.Start()
		time.Sleep(settle)
		if !deposed.Node().Leading() {
			t.Fatal("the deposed leader has noticed too early")
		}
		if got := old.Node().QuorumMember().Term(); got.Term != 0 {
			t.Errorf("an old copy names a term to a proxy: %+v", got)
		}
		if got, err := deposed.Read(simtest.Strong, "DBSIZE"); err == nil {
			t.Errorf("a read was confirmed: %v", got)
		}
		if term := old.Node().OwnConfirmation(); term != nil {
			t.Errorf("an old copy confirms its own read: %x", term)
		}
		if w := deposed.Write("SET", "k", "v"); w.Err == nil {
			t.Error("a write was acknowledged")
		}
	})
}

// With a voter away there is no roll call, but a leader that the others confirm.
func TestOldCopyCatchesUpWithoutAllVoters(t *testing.T) {
	runCluster(t, 5, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		rest := restOf(s, leader)
		old, snapshot := rest[0], rest[0].CopyDisk()
		fill(s, "late", 200)
		time.Sleep(settle)
		rest[1].Crash()
		old.PutBack(snapshot)
		old.Start()
		s.WaitFor("the verdict", time.Second, func() bool { return old.Node().Status().OldCopy != "" })
		waitRecovered(s, old)
		leader.Crash()
		requireKeys(s, "late", 200)
	})
}

func TestRestoreOfEverything(t *testing.T) {
	for _, told := range []bool{false, true} {
		t.Run(fmt.Sprint("told ", told), func(t *testing.T) {
			runCluster(t, 3, simtest.Options{Expected: twoHistories}, func(t testing.TB, s *simtest.Sim) {
				var copies []simtest.Copy
				for i, m := range s.Members() {
					fill(s, fmt.Sprint("before", i), 5)
					time.Sleep(settle)
					copies = append(copies, m.CopyDisk())
				}
				s.CrashAll()
				for i, m := range s.Members() {
					m.PutBack(copies[i])
					m.OldCopy = told
				}
				newest := s.Members()[2]
				for _, m := range restOf(s, newest) {
					m.Start()
				}
				if told {
					requireNoLeader(s)
				} else {
					time.Sleep(cluster.ProfileLAN.Suspicion) // as when all are started together
				}
				newest.Start()
				requireKeys(s, "before", 15)
				for _, m := range s.Members() {
					waitRecovered(s, m)
				}
				st := newest.Node().ClusterStatus(within(s, time.Second))
				if !strings.Contains(strings.Join(st.Problems, ""), "voters started from old copies") {
					t.Errorf("the status hides it: %q", st.Problems)
				}
				s.WaitConverged()
			})
		})
	}
}

// If nobody could know, the cluster goes on without the writes. The node that has them must not follow.
func TestCommittedEntriesAreNeverReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		writes    int  // on the new side of the fork
		snapshots bool // both sides compact their logs
		laterTerm bool // the old side has seen an election that the new side has not
	}{
		"a shorter log":        {writes: 1},
		"a longer log":         {writes: 50},
		"a snapshot":           {writes: 300, snapshots: true},
		"a term reused":        {writes: 1, laterTerm: true},
		"reused and long":      {writes: 50, laterTerm: true},
		"reused and compacted": {writes: 300, laterTerm: true, snapshots: true},
	} {
		t.Run(name, func(t *testing.T) {
			opts := simtest.Options{Expected: slices.Concat(twoHistories, []string{"has voted twice"})}
			if c.snapshots {
				opts.Tune = smallLogs
			}
			runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
				leader := s.WaitLeader()
				behind, old := restOf(s, leader)[0], restOf(s, leader)[1]
				time.Sleep(settle)
				behind.Crash()
				snapshot := old.CopyDisk()
				if c.laterTerm {
					leader.Restart(0)
				}
				fill(s, "late", 20)
				time.Sleep(time.Second)
				if c.snapshots {
					_ = leader.Node().Snapshot()
				}
				leader.Crash()
				before := logOf(leader)
				old.PutBack(snapshot)
				old.Start()
				behind.Start()
				fill(s, "other", c.writes)
				if c.snapshots {
					time.Sleep(time.Second)
					_, _ = old.Node().Snapshot(), behind.Node().Snapshot() // Now no log shows the fork.
				}

				leader.Start()
				s.WaitFor("the node to stop", 30*time.Second, func() bool { return leader.Fatal() != nil })
				if _, ok := errors.AsType[*cluster.ForkError](leader.Fatal()); !ok {
					t.Fatal(leader.Fatal())
				}
				if after := logOf(leader); !slices.Equal(before, after) {
					t.Errorf("its log has changed from %d entries to %d", len(before), len(after))
				}
				waitWrite(s)
				requireKeys(s, "other", c.writes)
			})
		})
	}
}

// reportDropper fails the members' reports of their progress while lost is set.
type reportDropper struct {
	cluster.Peers
	lost *atomic.Bool
}

func (p reportDropper) Go(
	to transport.Target, method byte, req []byte, deadline time.Time, done func([]byte, transport.Identity, error),
) {
	if method == peerrpc.MethodProgress && p.lost.Load() {
		done(nil, transport.Identity{}, transport.ErrTimeout)
		return
	}
	p.Peers.Go(to, method, req, deadline, done)
}

// A partition heals, and the requests for votes arrive ahead of the reports that would show the fork. A node that voted
// then would have to stop as soon as its candidate leads.
func TestNoVoteCrossesAForkAheadOfTheReports(t *testing.T) {
	for name, writes := range map[string]int{"a shorter log": 1, "a longer log": 50} {
		t.Run(name, func(t *testing.T) {
			var reportsLost atomic.Bool
			tune := func(_ string, c *cluster.Config) { c.Peers = reportDropper{c.Peers, &reportsLost} }
			runCluster(t, 3, simtest.Options{Tune: tune, Expected: twoHistories}, func(t testing.TB, s *simtest.Sim) {
				leader := s.WaitLeader()
				behind, old := restOf(s, leader)[0], restOf(s, leader)[1]
				time.Sleep(settle)
				behind.Crash()
				snapshot := old.CopyDisk()
				fill(s, "late", 20)
				time.Sleep(time.Second)
				isolate(s, leader)
				old.PutBack(snapshot)
				s.WaitFor("the leader to step down", 30*time.Second, func() bool { return !leader.Node().Leading() })
				old.Start()
				behind.Start()
				fill(s, "other", writes)
				time.Sleep(time.Second)
				old.Crash()
				s.WaitFor("the other side to lose its leader", 30*time.Second, func() bool { return s.Leader() == nil })
				// Raft backs off for up to ten seconds, and then sends once more in the name of a leader that has
				// resigned. Those entries would stop the node without any vote.
				time.Sleep(30 * time.Second)

				reportsLost.Store(true)
				s.Net.Heal()
				time.Sleep(20 * time.Second)
				if err := leader.Fatal(); err != nil {
					t.Fatalf("the node has helped the other side to take over: %v", err)
				}
			})
		})
	}
}

func logOf(m *simtest.Member) (entries []string) {
	log := m.Disk().Log()
	first, _ := log.FirstIndex()
	for l := new(raft.Log); log.GetLog(first, l) == nil; first++ {
		entries = append(entries, fmt.Sprint(l.Index, l.Term, l.Data))
	}
	return entries
}

// Copies that are taken a moment apart remember nothing against each other, but the newest knows what was committed.
func TestRestoreOfCopiesTakenTogether(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		newest := s.Member("n3") // It campaigns last.
		s.Admin(op(cluster.OpTransfer, newest.ID))
		time.Sleep(settle)
		older := restOf(s, newest)
		copies := []simtest.Copy{older[0].CopyDisk(), older[1].CopyDisk()}
		fill(s, "late", 5)
		time.Sleep(50 * time.Millisecond)
		s.CrashAll()
		newest.ForgetProgress()
		for i, m := range older {
			m.PutBack(copies[i])
		}
		startAll(s)
		requireKeys(s, "late", 5)
		s.WaitConverged()
	})
}
