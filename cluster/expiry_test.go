package cluster_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Active expiry removes keys on all nodes.
func TestExpiryByLogTime(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		for i := range 50 {
			s.MustWrite("SET", fmt.Sprint("k", i), "v", "PX", "500")
		}
		s.MustWrite("SET", "stays", "v")
		for _, m := range s.Members() {
			if got, _ := m.Read(simtest.Follower, "EXISTS", "k49", "stays"); got[0] != ":2" {
				t.Errorf("%s: %v", m.ID, got)
			}
		}
		time.Sleep(time.Second)
		s.WaitConverged()
		for _, m := range s.Members() {
			if n := m.Node().Machine().Snapshot().Keys(); n != 1 {
				t.Errorf("%s holds %d keys", m.ID, n)
			}
		}
		wantExists(s, "k49", ":0")
	})
}

// While expiry is held, expired keys are hidden but not removed.
func TestHoldExpiry(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l := s.WaitLeader()
		keys := func() int { return l.Node().Machine().Snapshot().Keys() }
		s.MustWrite("SET", "k", "v", "PX", "1000")
		l.Node().HoldExpiry(time.Now().Add(5 * time.Second))
		time.Sleep(4 * time.Second)
		wantExists(s, "k", ":0")
		if n := keys(); n != 1 {
			t.Errorf("%d keys while expiry is held", n)
		}
		time.Sleep(2 * time.Second)
		if n := keys(); n != 0 {
			t.Errorf("%d keys when it goes on", n)
		}
	})
}

// A key is absent as soon as the leader's clock passes its expiry time, even without active expiry. A failover to a
// slower clock does not bring it back.
func TestExpiryNeverTurnsBack(t *testing.T) {
	for _, skew := range []time.Duration{-time.Hour, -400 * time.Millisecond, time.Hour} {
		t.Run(skew.String(), func(t *testing.T) {
			runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
				l := s.WaitLeader()
				for _, m := range s.Members() {
					m.Node().SetActiveExpire(false)
					if m != l {
						m.Clock.Set(skew)
					}
				}
				s.MustWrite("SET", "k", "v", "PX", "1000")
				s.MustWrite("SET", "later", "v", "PX", "3000")
				time.Sleep(990 * time.Millisecond)
				if got, err := l.Read(simtest.Strong, "GET", "k"); err != nil || got[0] != "$v" {
					t.Fatalf("before its deadline: %v, %v", got, err)
				}
				time.Sleep(15 * time.Millisecond)
				if got, err := l.Read(simtest.Strong, "GET", "k"); err != nil || got[0] != "_" {
					t.Fatalf("after its deadline: %v, %v", got, err)
				}
				was := l.Node().Machine().Now()
				l.Crash()
				next := s.WaitOtherLeader(l)
				if now := next.Node().LogTime(); now < was {
					t.Errorf("log time went back by %d ms", was-now)
				}
				if got, err := next.Read(simtest.Strong, "GET", "k"); err != nil || got[0] != "_" {
					t.Log(next.Node().Status(), s.Leader() == next)
					t.Fatalf("the next leader brought the key back: %v, %v", got, err)
				}
				s.WaitConverged()
				wantExists(s, "k", ":0")
				before := next.Node().LogTime()
				time.Sleep(2500 * time.Millisecond)
				if passed := next.Node().LogTime() - before; passed < 2499 || passed > 2501 {
					t.Errorf("the leader's stamps moved by %d ms in 2500", passed)
				}
				if got, err := next.Read(simtest.Strong, "GET", "later"); err != nil || got[0] != "_" {
					t.Errorf("time stands still: %v, %v", got, err)
				}
				for _, m := range s.Up() {
					if got, _ := m.Read(simtest.Follower, "EXISTS", "k", "later"); got[0] != ":0" {
						t.Errorf("%s: %v", m.ID, got)
					}
				}
			})
		})
	}
}

// A linearizable read on a follower does not return a key that has expired on the leader.
func TestExpiryOnFollowers(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitLeader().Node().SetActiveExpire(false)
		s.MustWrite("SET", "k", "v", "PX", "1000")
		time.Sleep(1010 * time.Millisecond)
		if got, err := follower(s).Read(simtest.Follower, "GET", "k"); err != nil || got[0] != "_" {
			t.Errorf("after its deadline: %v, %v", got, err)
		}
	})
}

// AdvanceTime handles concurrent callers and a clock that jumps back, and fails on a follower.
func TestAdvanceTime(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		l, f := s.WaitLeader(), follower(s)
		if err := f.Node().AdvanceTime(); !errors.Is(err, command.ErrNotLeader) {
			t.Errorf("on a follower: %v", err)
		}
		if year := time.UnixMilli(f.Node().LogTime()).Year(); year != time.Now().Year() {
			t.Errorf("a follower stamps the year %d", year)
		}
		l.Clock.Jump(-time.Hour)
		for range 10 {
			want := l.Node().LogTime()
			errs := make(chan error, 20)
			for range cap(errs) {
				go func() { errs <- l.Node().AdvanceTime() }()
			}
			for range cap(errs) {
				if err := <-errs; err != nil {
					t.Error(err)
				}
			}
			if got := l.Node().Machine().Now(); got < want {
				t.Errorf("log time %d after an advance at %d", got, want)
			}
			time.Sleep(10 * time.Millisecond)
		}
		if behind := time.Now().UnixMilli() - l.Node().Machine().Now(); behind > 100 {
			t.Errorf("a clock that jumped back stopped log time: %d ms behind", behind)
		}
	})
}
