package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
)

// writeSteadily sends the leader a write every period until the test ends.
func writeSteadily(s *simtest.Sim, period time.Duration) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	s.OnClose(func() { close(stop); <-stopped })
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(period):
			}
			if l := s.Leader(); l != nil {
				l.Propose(simtest.Call("INCR", "k"))
			}
		}
	}()
}

// defaultWriteTimeout also decides how long a disk may stall.
var defaultWriteTimeout = simtest.Options{Tune: func(_ string, c *cluster.Config) { c.WriteTimeout = nil }}

func namedSlow(s *simtest.Sim, m *simtest.Member) bool {
	st := s.WaitLeader().Node().ClusterStatus(within(s, time.Second))
	row, _ := st.Member(m.ID)
	return row.DiskSlow && strings.Contains(strings.Join(row.Problems, "\n"), "disk is slow")
}

// A leader with a slow disk hands over within seconds, once, and is named until its disk has recovered.
//
//test:check
func TestSlowLeaderHandsOver(t *testing.T) {
	for _, tt := range []struct{ latency, writeEvery, within time.Duration }{
		{2 * time.Second, 400 * time.Millisecond, 6 * time.Second},
		{300 * time.Millisecond, 400 * time.Millisecond, 6 * time.Second},
		{300 * time.Millisecond, 2 * time.Second, 8 * time.Second},
		{2 * time.Second, time.Hour, 11 * time.Second},
		{300 * time.Millisecond, time.Hour, 11 * time.Second},
	} {
		t.Run(fmt.Sprint(tt.latency, " a sync, a write every ", tt.writeEvery), func(t *testing.T) {
			runCluster(t, 3, defaultWriteTimeout, func(t testing.TB, s *simtest.Sim) {
				old := s.WaitLeader()
				writeSteadily(s, tt.writeEvery)
				old.Disk().SetLatency(tt.latency)
				s.WaitFor("the hand-over", tt.within, func() bool { l := s.Leader(); return l != nil && l != old })
				s.RequireStableLeader()
				s.WaitFor("the step down", 300*time.Millisecond, func() bool { return !old.Node().Leading() })
				time.Sleep(40 * time.Second)
				if !namedSlow(s, old) || namedSlow(s, s.WaitLeader()) {
					t.Error("the status does not name the slow disk alone")
				}
				old.Disk().SetLatency(0)
				time.Sleep(35 * time.Second)
				if namedSlow(s, old) {
					t.Error("it has recovered, and is still named")
				}
			})
		})
	}
}

// A short stall is tolerated, but stalls that keep coming are not.
func TestLeaderWithStallsHandsOver(t *testing.T) {
	runCluster(t, 3, defaultWriteTimeout, func(t testing.TB, s *simtest.Sim) {
		old := s.WaitLeader()
		writeSteadily(s, 50*time.Millisecond)
		for stall := 1; stall <= 3; stall++ {
			old.Disk().Hang()
			time.Sleep(1150 * time.Millisecond)
			old.Disk().Unhang()
			time.Sleep(5 * time.Second)
			if moved := s.WaitLeader() != old; moved != (stall == 3) {
				t.Errorf("after stall %d, leadership has moved: %t", stall, moved)
			}
		}
	})
}

// A long stall ends a leadership before the proxy's timeout, but one of them does not make the node unhealthy.
func TestStalledLeaderIsReplacedInTime(t *testing.T) {
	for _, latency := range []time.Duration{900 * time.Millisecond, 2500 * time.Millisecond} {
		runCluster(t, 3, defaultWriteTimeout, func(t testing.TB, s *simtest.Sim) {
			old := s.WaitLeader()
			writeSteadily(s, 20*time.Millisecond)
			old.Disk().SetLatency(latency)
			s.WaitFor("the hand-over", 1750*time.Millisecond, func() bool { l := s.Leader(); return l != nil && l != old })
			old.Disk().SetLatency(0)
			s.RequireStableLeader()
			time.Sleep(5 * time.Second)
			if namedSlow(s, old) {
				t.Error("one stall has made the disk count as slow")
			}
		})
	}
}

// A slow leader stays if no other would do better.
func TestSlowLeaderWithoutASuccessor(t *testing.T) {
	const latency = 400 * time.Millisecond
	for name, spoil := range map[string]func(s *simtest.Sim, f []*simtest.Member){
		"all are slow": func(_ *simtest.Sim, f []*simtest.Member) {
			f[0].Disk().SetLatency(latency / 2)
			f[1].Disk().SetLatency(latency)
		},
		"the majority is slow": func(_ *simtest.Sim, f []*simtest.Member) { f[0].Disk().SetLatency(latency) },
		"a follower is down":   func(_ *simtest.Sim, f []*simtest.Member) { f[0].Crash() },
		"the others are drained": func(s *simtest.Sim, f []*simtest.Member) {
			s.Admin(op(cluster.OpDrain, f[0].ID))
			s.Admin(op(cluster.OpDrain, f[1].ID))
		},
	} {
		for _, writeEvery := range []time.Duration{time.Second, time.Hour} {
			t.Run(fmt.Sprint(name, ", a write every ", writeEvery), func(t *testing.T) {
				runCluster(t, 3, defaultWriteTimeout, func(t testing.TB, s *simtest.Sim) {
					l := s.WaitLeader()
					s.RequireStableLeader()
					writeSteadily(s, writeEvery)
					spoil(s, restOf(s, l))
					l.Disk().SetLatency(latency)
					time.Sleep(20 * time.Second)
					if !namedSlow(s, l) {
						t.Error("the slow disk is not named")
					}
					s.MustWrite("SET", "k", "1")
				})
			})
		}
	}
}

// A follower with a slow disk is passed over, by a transfer and by an election in which it would have the first turn.
func TestSlowFollowerDoesNotWin(t *testing.T) {
	for _, crash := range []bool{false, true} {
		t.Run(fmt.Sprint("crash ", crash), func(t *testing.T) {
			runCluster(t, 3, defaultWriteTimeout, func(t testing.TB, s *simtest.Sim) {
				l := s.WaitLeader()
				slow := restOf(s, l)[0]
				slow.Disk().SetLatency(200 * time.Millisecond)
				time.Sleep(15 * time.Second)
				if !namedSlow(s, slow) {
					t.Fatal("the slow disk is not named")
				}
				slow.Disk().SetLatency(0) // It would now win at once, but its past counts.
				if crash {
					l.Crash()
				} else if err := l.Node().TransferLeadership(within(s, 5*time.Second), ""); err != nil {
					t.Fatal(err)
				}
				if s.WaitOtherLeader(l) == slow {
					t.Error("it leads")
				}
			})
		})
	}
}

func TestWriteTimesShowWhoseDiskIsSlow(t *testing.T) {
	const latency = 30 * time.Millisecond
	runCluster(t, 3, defaultWriteTimeout, func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		s.RequireStableLeader()
		writeWithSlow := func(members ...*simtest.Member) writetime.Phases {
			for _, m := range members {
				m.Disk().SetLatency(latency)
				defer m.Disk().SetLatency(0)
			}
			before := leader.Node().WriteTimes().Sums()
			s.MustWrite("SET", "k", "1")
			return leader.Node().WriteTimes().Sums().MeanSince(before)
		}
		half := latency.Microseconds() / 2
		if mean := writeWithSlow(leader); mean.Sync < half || mean.Replication > half {
			t.Errorf("the leader's disk is slow: %+v", mean)
		}
		if mean := writeWithSlow(restOf(s, leader)...); mean.Sync > half || mean.Replication < half {
			t.Errorf("the followers' disks are slow: %+v", mean)
		}
	})
}
