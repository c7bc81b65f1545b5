package cluster_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var forwarding = simtest.Options{Forward: true}

// oversized is a value that exceeds the entry limit of smallEntries.
var oversized = strings.Repeat("v", 256<<10)

func smallEntries(_ string, c *cluster.Config) { c.EntryBytesMax = len(oversized) }

// Any member accepts writes, replies as the leader would, and reads its own writes.
func TestForward(t *testing.T) {
	runCluster(t, 3, simtest.Options{Forward: true, Tune: smallEntries}, func(t testing.TB, s *simtest.Sim) {
		total := 0
		for range 20 {
			for _, m := range s.Members() {
				got := m.Write("INCR", "n")
				total++
				if got.Outcome != command.Applied || got.Replies[0] != ":"+strconv.Itoa(total) {
					t.Fatalf("%s: %+v, want %d", m.ID, got, total)
				}
				if n := readCounter(t, m, simtest.Stale, "n"); n != total {
					t.Fatalf("%s has %d after %d", m.ID, n, total)
				}
			}
		}
		for _, m := range s.Members() {
			if got := m.Write("SET", "k", oversized); got.Outcome != command.Applied {
				t.Errorf("%s refused a write of several entries: %v, %v", m.ID, got.Outcome, got.Err)
			}
		}
	})
}

// A forwarded write is applied and acknowledged exactly once, despite leader crashes and duplicated messages.
func TestForwardThroughFailover(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		s.Net.SetDuplicates(1)
		for range 10 {
			lead := s.WaitLeader()
			var pending []*simtest.Pending
			for _, m := range restOf(s, lead) {
				for range 20 {
					pending = append(pending, m.Propose(simtest.Call("RPUSH", "list", m.ID)))
					time.Sleep(s.Between(0, time.Millisecond))
				}
			}
			lead.Crash()
			seen := map[string]bool{}
			for _, p := range pending {
				got := p.Wait()
				if got.Outcome != command.Applied || seen[got.Replies[0]] {
					t.Fatalf("%+v", got)
				}
				seen[got.Replies[0]] = true
			}
			if got := s.MustWrite("LLEN", "list").Replies[0]; got != ":"+strconv.Itoa(len(pending)) {
				t.Fatalf("%s elements after %d writes", got, len(pending))
			}
			s.MustWrite("DEL", "list")
			lead.Start()
			s.WaitConverged()
		}
	})
}

// A follower's client can block, be served, and time out.
func TestForwardBlocking(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		lead := s.WaitLeader()
		for _, m := range s.Members() {
			waits := m.ProposeBlocking("BLPOP", "list", "0")
			s.WaitConverged()
			lead.Write("RPUSH", "list", "x")
			if got := waits.Wait(); got.Outcome != command.Applied || len(got.Replies) == 0 {
				t.Errorf("%s: %+v", m.ID, got)
			}
			waits = m.ProposeBlocking("BLPOP", "list", "0")
			s.WaitConverged()
			waits.Unblock(command.UnblockTimeout)
			if got := waits.Wait(); got.Outcome != command.Applied || got.Replies[0] != "_*" {
				t.Errorf("%s, after its time: %+v", m.ID, got)
			}
		}
	})
}

// A write is eventually refused if there is no leader.
func TestForwardWithoutALeader(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		follower := follower(s)
		for _, m := range restOf(s, follower) {
			m.Crash()
		}
		time.Sleep(10 * time.Second) // until it has noticed
		if got := follower.Write("INCR", "n"); got.Outcome != command.Refused {
			t.Errorf("%+v", got)
		}
		for _, m := range restOf(s, follower) {
			m.Start()
		}
		if got := follower.Write("INCR", "n"); got.Outcome != command.Applied || got.Replies[0] != ":1" {
			t.Errorf("%+v", got)
		}
	})
}

// Writes sent to the old leader during and just after a transfer are applied exactly once, and calls that block then
// stay blocked.
//
//test:race
func TestTransferFailsNoWrite(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		total := 0
		for range 5 {
			old := s.WaitLeader()
			moved := make(chan error, 1)
			go func() {
				moved <- old.Node().TransferLeadership(within(s, 5*time.Second), "")
			}()
			var pending []*simtest.Pending
			write := func() {
				pending = append(pending, old.Propose(simtest.Call("INCR", "n")))
				time.Sleep(s.Between(0, time.Millisecond))
			}
			for len(moved) == 0 {
				write()
			}
			testenv.Must(t, <-moved)
			waits := old.ProposeBlocking("BLPOP", "list", "0")
			for range 20 {
				write()
			}
			seen := map[string]bool{}
			for _, p := range pending {
				if got := p.Wait(); got.Outcome != command.Applied || seen[got.Replies[0]] {
					t.Fatalf("%+v", got)
				} else {
					seen[got.Replies[0]] = true
				}
			}
			total += len(pending)
			time.Sleep(2 * time.Second) // longer than the grace period after stepping down
			s.MustWrite("RPUSH", "list", "x")
			if got := waits.Wait(); got.Outcome != command.Applied || len(got.Replies) == 0 {
				t.Errorf("who waited: %+v", got)
			}
		}
		if got := s.MustWrite("GET", "n").Replies[0]; got != "$"+strconv.Itoa(total) {
			t.Errorf("%s after %d writes", got, total)
		}
	})
}

// relay relays one command through a member.
func relay(m *simtest.Member, patience time.Duration, words ...string) *command.Proposal {
	ctx, cancel := ctxFor(patience)
	defer cancel()
	p := command.NewProposal(command.Discard)
	p.AddCall(0, simtest.Call(words...).Args)
	m.Node().Relay(ctx, p)
	<-p.Done
	return p
}

// readCounter returns a counter's value on a member.
func readCounter(t testing.TB, m *simtest.Member, how simtest.Consistency, key string) int {
	t.Helper()
	got, err := m.Read(how, "GET", key)
	testenv.Must(t, err)
	n, _ := strconv.Atoi(got[0][1:])
	return n
}

// A relayed write is applied once, and is visible on the relaying node when Relay returns.
//
//test:race
func TestRelay(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallEntries}, func(t testing.TB, s *simtest.Sim) {
		total := 0
		for range 20 {
			for _, m := range s.Members() {
				p := relay(m, time.Minute, "INCR", "n")
				total++
				if p.Outcome != command.Applied || p.Index == 0 {
					t.Fatalf("%s: %v, %v", m.ID, p.Outcome, p.Err)
				}
				if got := readCounter(t, m, simtest.Stale, "n"); got != total {
					t.Fatalf("%s has %d after %d", m.ID, got, total)
				}
			}
		}
		for _, m := range s.Members() {
			if p := relay(m, time.Minute, "SET", "k", oversized); p.Outcome != command.Applied {
				t.Errorf("%s refused a write of several entries: %v, %v", m.ID, p.Outcome, p.Err)
			}
		}
	})
}

// Relay outlasts the write timeout if its deadline allows, and returns early if it is canceled.
//
//test:race
func TestRelayFollowsItsContext(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		f := follower(s)
		isolate(s, f)
		s.WaitFor("the follower to lose its leader", time.Minute, func() bool { return f.Node().Status().LeaderID == "" })
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		p := command.NewProposal(command.Discard)
		p.AddCall(0, simtest.Call("INCR", "other").Args)
		f.Node().Relay(ctx, p)
		if p.Outcome != command.Unknown || !errors.Is(p.Err, context.Canceled) {
			t.Errorf("canceled: %v, %v", p.Outcome, p.Err)
		}
		time.AfterFunc(6*time.Second, s.Net.Heal)
		if p := relay(f, time.Minute, "INCR", "n"); p.Outcome == command.Refused {
			t.Errorf("refused before the deadline: %v", p.Err)
		}
	})
}

//test:race
func TestRelayRefusesUnknownCommands(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		lead := s.WaitLeader()
		for _, m := range restOf(s, lead) {
			if p := relay(m, time.Minute, "NOSUCH", "k"); p.Outcome != command.Refused || p.Err == nil {
				t.Errorf("%v, %v", p.Outcome, p.Err)
			}
		}
		s.MustWrite("SET", "k", "v")
	})
}

// A relayed write is applied if a leader is elected in time, and refused otherwise.
//
//test:race
func TestRelayWaitsForALeader(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		lead := s.WaitLeader()
		others := restOf(s, lead)
		lead.Crash()
		if p := relay(others[0], time.Minute, "INCR", "n"); p.Outcome != command.Applied {
			t.Errorf("while another is elected: %v, %v", p.Outcome, p.Err)
		}
		s.WaitLeader()
		for _, m := range others[1:] {
			m.Crash()
		}
		s.WaitFor("the last node to see that it is alone", 10*time.Second, func() bool { return !others[0].Node().Leading() })
		if p := relay(others[0], 3*time.Second, "INCR", "n"); p.Outcome != command.Refused || !errors.Is(p.Err, command.ErrLeaderUnknown) {
			t.Errorf("without a majority: %v, %v", p.Outcome, p.Err)
		}
		lead.Start()
		others[1].Start()
		if got := readCounter(t, s.WaitLeader(), simtest.Strong, "n"); got != 1 {
			t.Errorf("%d are applied", got)
		}
	})
}

// Through leader crashes, no refused write is applied and no acknowledged one is lost.
//
//test:race
func TestRelayKeepsOutcomesApart(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		count := map[command.Outcome]int{}
		for range 6 {
			lead := s.WaitLeader()
			done := make(chan struct{})
			go func() {
				defer close(done)
				time.Sleep(s.Between(0, 50*time.Millisecond))
				lead.Crash()
			}()
			for range 20 {
				for _, m := range restOf(s, lead) {
					count[relay(m, 5*time.Second, "INCR", "n").Outcome]++
				}
			}
			<-done
			lead.Start()
		}
		got := readCounter(t, s.WaitLeader(), simtest.Strong, "n")
		if got < count[command.Applied] || got > count[command.Applied]+count[command.Unknown] {
			t.Errorf("%d are there, of %v", got, count)
		}
		t.Logf("%d are there, of %v", got, count)
	})
}
