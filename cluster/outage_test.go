package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/defaults"
)

// incrOnce proposes an INCR with a timeout of its own, as the standalone port does.
func incrOnce(m *simtest.Member, timeout time.Duration) *command.Proposal {
	p := command.NewProposal(command.Discard)
	p.AddCall(0, simtest.Call("INCR", "k").Args)
	p.Forward = true
	p.Timeout = timeout
	m.Node().Propose(p)
	<-p.Done
	return p
}

// With default settings, a write that was sent to a lost leader comes back as refused in time for another attempt.
func TestLeaderIsReplacedWithinTheStandaloneTimeout(t *testing.T) {
	profiles := map[string]cluster.Profile{"lan": cluster.ProfileLAN, "wan": cluster.ProfileWAN}
	faults := map[string]func(*simtest.Sim, *simtest.Member){
		"cut off": isolate,
		"hung":    func(_ *simtest.Sim, l *simtest.Member) { l.Node().StorageFailed(errors.New("no disk")) },
	}
	for name, profile := range profiles {
		for fault, lose := range faults {
			t.Run(name+" "+fault, func(t *testing.T) {
				opts := simtest.Options{KeepFailed: true, Tune: func(_ string, c *cluster.Config) {
					c.Profile = profile
					c.WriteTimeout = func() time.Duration { return defaults.WriteTimeout }
				}}
				runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
					s.WaitConverged()
					f := follower(s)
					lose(s, s.WaitLeader())
					end := time.Now().Add(config.New().StandaloneWriteTimeout() * 7 / 8)
					p := incrOnce(f, time.Until(end))
					for p.Outcome == command.Refused && time.Until(end) > 50*time.Millisecond {
						time.Sleep(50 * time.Millisecond)
						p = incrOnce(f, time.Until(end)+time.Millisecond)
					}
					if v := value(s, s.WaitLeader(), simtest.Strong); p.Outcome != command.Applied || v != "$1" {
						t.Errorf("outcome %d (%v), and the value is %s", p.Outcome, p.Err, v)
					}
					s.Net.Heal()
				})
			})
		}
	}
}

// The submitter of a proposal with a timeout of its own knows whether the client still waits, so the node does not send
// it to the next leader.
func TestOutdatedProposalGoesBackToItsSubmitter(t *testing.T) {
	runCluster(t, 3, simtest.Options{Forward: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		f := follower(s)
		isolate(s, s.WaitLeader())
		other := f.Propose(simtest.Call("INCR", "k"))
		if p := incrOnce(f, time.Minute); p.Outcome != command.Refused {
			t.Errorf("outcome %d (%v)", p.Outcome, p.Err)
		}
		if w := other.Wait(); w.Outcome != command.Applied {
			t.Errorf("the write without a timeout of its own: %+v", w)
		}
		s.Net.Heal()
		s.WaitConverged()
		if v := value(s, s.WaitLeader(), simtest.Strong); v != "$1" {
			t.Errorf("the value is %s", v)
		}
	})
}

// A follower that takes no entries could not answer its clients, so they neither write nor take jobs.
func TestFullFollowerSparesItsClients(t *testing.T) {
	runCluster(t, 3, simtest.Options{Forward: true}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		f, l := follower(s), s.WaitLeader()
		f.ProposeBlocking("BLPOP", "jobs", "0")
		time.Sleep(time.Second)
		f.Disk().SetFree(spaceCritical)
		time.Sleep(time.Second)
		if p := incrOnce(f, time.Second); p.Outcome != command.Refused {
			t.Errorf("outcome %d (%v)", p.Outcome, p.Err)
		}
		s.MustWrite("RPUSH", "jobs", "job")
		if got, err := l.Read(simtest.Strong, "LLEN", "jobs"); err != nil || got[0] != ":1" {
			t.Errorf("the queue holds %v: %v", got, err)
		}
		f.Disk().SetFree(spaceEnough)
	})
}

// A node that comes back from afar takes no write that its snapshot would leave unknown.
func TestReturningFollowerCatchesUpBeforeItForwards(t *testing.T) {
	opts := simtest.Options{Tune: func(_ string, c *cluster.Config) { c.TrailingLogs = 1 }}
	runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		f := follower(s)
		isolate(s, f)
		fill(s, "other", 10)
		if err := s.WaitLeader().Node().Snapshot(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		f.Disk().Hang() // The node hears from the leader long before it has the snapshot.
		time.AfterFunc(8*time.Second, f.Disk().Unhang)
		s.Net.Heal()
		var p *command.Proposal
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			if p = incrOnce(f, time.Minute); p.Outcome != command.Refused {
				break
			}
		}
		if p.Outcome != command.Applied {
			t.Errorf("outcome %d (%v)", p.Outcome, p.Err)
		}
	})
}
