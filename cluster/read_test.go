package cluster_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// In these tests the leader applies the log later than its followers.

// stallApplier blocks a member's apply goroutine for d, by sleeping in a proposal's callback.
func stallApplier(s *simtest.Sim, m *simtest.Member, d time.Duration) {
	s.T.Helper()
	begun := make(chan struct{})
	p := command.NewProposal(command.Discard)
	p.AddCall(0, simtest.Call("SET", "other", "v").Args)
	p.Ended = func() { close(begun); time.Sleep(d) }
	m.Node().Propose(p)
	<-begun
}

// stallTime is long enough for a forwarded write and many reads.
const stallTime = 500 * time.Millisecond

// A read on the leader sees every write that a follower has acknowledged or shown, even if the leader had not applied
// it yet.
func TestReadOnLaggingLeader(t *testing.T) {
	for name, tell := range map[string]func(s *simtest.Sim, l, f *simtest.Member){
		"a write": func(s *simtest.Sim, _, f *simtest.Member) {
			if got := f.Write("SET", "k", "v"); got.Outcome != command.Applied {
				s.T.Errorf("%+v", got)
			}
		},
		"a read": func(s *simtest.Sim, l, f *simtest.Member) {
			l.Propose(simtest.Call("SET", "k", "v"))
			s.WaitFor("the follower to have it", stallTime, func() bool { return value(s, f, simtest.Follower) == "$v" })
		},
	} {
		for _, voters := range []int{1, 3} {
			for how, mode := range map[simtest.Consistency]string{simtest.Strong: "round", simtest.Lease: "lease"} {
				t.Run(name+", "+mode+", "+string(rune('0'+voters))+" voters", func(t *testing.T) {
					runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
						l := s.WaitLeader()
						if voters == 1 {
							for _, m := range restOf(s, l) {
								s.Admin(cluster.AdminRequest{Op: cluster.OpDemote, Node: m.ID})
							}
						}
						s.WaitConverged()
						testenv.Must(t, l.Node().ConfirmLease())
						stallApplier(s, l, stallTime)
						tell(s, l, restOf(s, l)[0])
						if hasApplied(s, l) {
							t.Fatal("the leader is not behind")
						}
						if l.Node().LeaseHolds() {
							t.Error("an event loop would read what the leader has applied")
						}
						if got := value(s, l, how); got != "$v" {
							t.Errorf("the leader says %q", got)
						}
					})
				})
			}
		}
	}
}

// Reads neither see nor wait for an entry that the leader is still writing.
func TestReadIgnoresPendingWrite(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		w := writeWithHungDisk(s, l, restOf(s, l)...)
		time.Sleep(settleTime)
		for _, how := range []simtest.Consistency{simtest.Strong, simtest.Lease} {
			if got := value(s, l, how); got != "_" {
				t.Errorf("it has %q", got)
			}
		}
		for _, f := range restOf(s, l) {
			if got := value(s, f, simtest.Follower); got != "_" {
				t.Errorf("%s has %q", f.ID, got)
			}
		}
		l.Disk().Unhang()
		w.Wait()
	})
}
