package cluster_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// logAhead returns how far the leader's log time is ahead of the true time.
func logAhead(s *simtest.Sim) time.Duration {
	return time.Until(s.WaitLeader().Node().Time())
}

func wantLogAhead(s *simtest.Sim, want time.Duration) {
	s.T.Helper()
	if got := logAhead(s); (got - want).Abs() > 100*time.Millisecond {
		s.T.Errorf("log time is %s ahead, want %s", got, want)
	}
}

// wantNoEarlyExpiry writes a key that expires in ten minutes, and reads it after the log clock has had time to settle.
func wantNoEarlyExpiry(s *simtest.Sim) {
	s.T.Helper()
	s.MustWrite("SET", "session", "v", "EXAT", strconv.FormatInt(time.Now().Add(10*time.Minute).Unix(), 10))
	time.Sleep(testenv.Size(15*time.Second, time.Minute))
	if got, err := s.WaitLeader().Read(simtest.Strong, "GET", "session"); err != nil || got[0] != "$v" {
		s.T.Errorf("a key that expires in ten minutes: %v, %v", got, err)
	}
}

// problems returns all problems in one node's cluster status.
func problems(s *simtest.Sim, m *simtest.Member) string {
	st := m.Node().ClusterStatus(s.T.Context())
	out := st.Problems
	for _, o := range st.Members {
		out = append(out, o.Problems...)
	}
	return strings.Join(out, "\n")
}

// A brief clock jump on the leader is reported while it lasts, and does not affect log time under any later leader.
func TestClockBrieflyAhead(t *testing.T) {
	for _, members := range []int{1, 3} {
		t.Run(strconv.Itoa(members), func(t *testing.T) {
			runCluster(t, members, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				l := s.WaitLeader()
				time.Sleep(2 * time.Second)
				l.Clock.Jump(time.Hour)
				s.MustWrite("SET", "during", "v")
				time.Sleep(400 * time.Millisecond)
				for _, m := range s.Up() {
					if got := problems(s, m); !strings.Contains(got, "1h0m0s") {
						t.Errorf("%s says nothing of the clock: %q", m.ID, got)
					}
				}
				l.Clock.Jump(-time.Hour)
				wantLogAhead(s, 0)
				if members > 1 {
					_ = l.Node().TransferLeadership(t.Context(), "")
					s.WaitOtherLeader(l)
				}
				wantNoEarlyExpiry(s)
				if got := problems(s, l); strings.Contains(got, "1h0m0s") {
					t.Errorf("the clocks are right again: %q", got)
				}
			})
		})
	}
}

// A leader that started with a wrong clock uses the majority's time.
func TestElectedWithAWrongClock(t *testing.T) {
	for _, off := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(off.String(), func(t *testing.T) {
			runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				s.MustWrite("SET", "k", "v")
				wrong := s.Member("n2")
				s.CrashAll()
				time.Sleep(time.Minute)
				wrong.Clock.Set(off)
				startAll(s)
				s.WaitLeader()
				if s.Leader() != wrong {
					_ = wrong.Node().AcquireLeadership(t.Context())
					s.WaitFor("the node with the wrong clock to lead", 10*time.Second, func() bool { return s.Leader() == wrong })
				}
				wantLogAhead(s, 0)
				wantNoEarlyExpiry(s)
			})
		})
	}
}

// When all clocks are corrected, log time follows by jumping forward or slowing down.
func TestAllClocksCorrected(t *testing.T) {
	for _, members := range []int{1, 3} {
		ahead := testenv.Size(10*time.Second, 30*time.Second)
		for _, off := range []time.Duration{-time.Hour, ahead} {
			t.Run(strconv.Itoa(members)+" "+off.String(), func(t *testing.T) {
				runCluster(t, members, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
					for _, m := range s.Members() {
						m.Clock.Set(off)
					}
					time.Sleep(15 * time.Second)
					if off > 0 { // a lasting forward jump is adopted
						wantLogAhead(s, off)
					}
					for _, m := range s.Members() {
						m.Clock.Set(0)
					}
					before := logAhead(s)
					time.Sleep(15 * time.Second)
					if got := logAhead(s); before > 0 && (got >= before || got <= 0) {
						t.Errorf("log time was %s ahead, and is %s 15 s later", before, got)
					}
					time.Sleep(2 * ahead)
					wantLogAhead(s, 0)
				})
			})
		}
	}
}

// After a suspension the wall clock's jump is genuine, so log time follows at once.
func TestMachinesSuspended(t *testing.T) {
	for _, members := range []int{1, 3} {
		runCluster(t, members, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
			s.MustWrite("SET", "k", "v", "EX", "3600")
			for _, m := range s.Members() {
				m.Clock.Suspend(8 * time.Hour)
			}
			time.Sleep(time.Second)
			wantLogAhead(s, 8*time.Hour)
			wantExists(s, "k", ":0")
		})
	}
}

// A new leader must not use its own wrong clock when its probes time out.
func TestElectedBeforeTheTimeIsKnown(t *testing.T) {
	deaf := false
	tune := func(_ string, c *cluster.Config) {
		if deaf {
			c.Peers = slowCalls{c.Peers, time.Now().Add(15 * time.Second)}
		}
	}
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		wrong := s.WaitLeader()
		behind, down := restOf(s, wrong)[0], restOf(s, wrong)[1]
		behind.Crash()
		s.MustWrite("SET", "k", "v")
		down.Crash()
		wrong.Crash()
		behind.Start()
		deaf = true
		wrong.Clock.Set(time.Hour)
		wrong.Start()
		if ahead := time.Until(time.UnixMilli(s.WaitLeader().Node().LogTime())); ahead > simtest.ClockBound {
			t.Errorf("log time is %s ahead", ahead)
		}
	})
}

// slowCalls makes a node's RPCs time out until a given moment, while Raft's messages still pass.
type slowCalls struct {
	cluster.Peers
	until time.Time
}

func (p slowCalls) Go(to transport.Target, method byte, req []byte, end time.Time, done func([]byte, transport.Identity, error)) {
	p.Peers.Go(to, method, req, end, func(resp []byte, peer transport.Identity, err error) {
		if time.Now().Before(p.until) {
			resp, err = nil, transport.ErrTimeout
		}
		done(resp, peer, err)
	})
}

const year = 365 * 24 * time.Hour

func setClocks(s *simtest.Sim, offset time.Duration) {
	for _, m := range s.Members() {
		m.Clock.Set(offset)
	}
	time.Sleep(15 * time.Second)
}

func wantAboutAnHourLeft(s *simtest.Sim, key string) {
	s.T.Helper()
	got, err := s.WaitLeader().Read(simtest.Strong, "TTL", key)
	testenv.Must(s.T, err)
	if left, _ := strconv.Atoi(got[0][1:]); left < 3400 || left > 3600 {
		s.T.Errorf("%s has %s seconds left of an hour", key, got[0])
	}
}

func TestSoleVoterFollowsNoJumpOfOverADay(t *testing.T) {
	for _, jump := range []time.Duration{year, -year} {
		runCluster(t, 1, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
			s.MustWrite("SET", "k", "v", "EX", "3600")
			setClocks(s, jump)
			wantLogAhead(s, 0)
			l := s.WaitLeader()
			testenv.Contains(t, problems(s, l), "its clock has jumped", "correct-time")
			testenv.Must(t, l.Node().CorrectTime()) // The operator says that the clock is right.
			wantLogAhead(s, jump)
			l.Restart(time.Second)
			wantLogAhead(s, jump)
			wantAboutAnHourLeft(s, "k")
		})
	}
}

// One node misses both the repair of the clocks and the correction, and leads as soon as it is back.
func TestCorrectionOfLogTimeLasts(t *testing.T) {
	b := &bucket{retention: 2 * time.Minute}
	runCluster(t, 3, simtest.Options{Tune: b.tune()}, func(t testing.TB, s *simtest.Sim) {
		setClocks(s, year)
		s.MustWrite("SET", "k", "v", "EX", "3600")
		b.await(s)
		l, late := s.WaitLeader(), follower(s)
		isolate(s, late)
		setClocks(s, 0)
		for range 2 {
			testenv.Must(t, l.Node().CorrectTime())
		}
		if n := l.Node().Machine().TimeCorrections(); n != 1 {
			t.Errorf("%d corrections", n)
		}
		s.Net.Heal()
		testenv.Must(t, late.Node().AcquireLeadership(within(s, 20*time.Second)))
		wantLogAhead(s, 0)
		wantAboutAnHourLeft(s, "k")
		s.CrashAll()
		startAll(s)
		wantNoEarlyExpiry(s)
		wantAboutAnHourLeft(s, "k")

		shard := b.await(s)
		now, err := shard.Timeline("", archive.Target{})
		testenv.Must(t, err)
		if len(shard.Timelines) != 2 || now.Reason != archive.Corrected || now.End.Time > time.Now().UnixMilli()+1000 {
			t.Fatalf("of %d timelines, the current one is %s and ends at %s", len(shard.Timelines), now.Reason, now.End)
		}
		m, _, err := archive.Reader{Store: b}.Replay(t.Context(), now, archive.Target{Time: now.End.Time}, archive.Options{
			OnDigest: func(archive.Digest) {},
		})
		if err != nil || m.Index() != now.End.Index {
			t.Errorf("the replay of the new timeline: %v", err)
		}
		s.WaitFor("the misdated timeline to expire", 10*time.Minute, func() bool {
			time.Sleep(20 * time.Second)
			return len(b.await(s).Timelines) == 1
		})
	})
}
