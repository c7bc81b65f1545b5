package rollback

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

func TestWhatAStartTakesFromTheDisk(t *testing.T) {
	for unsynced, want := range map[bool]struct{ committed, synced uint64 }{false: {11, 10}, true: {10, 0}} {
		s := newServer(t, func(s *server, _ *MonitorConfig) {
			s.unsynced = unsynced
			s.disk.committed.Store(11)
			s.Servers[2].Suffrage = raft.Nonvoter
		})
		log := s.log()
		if s.Monitor.committed() != want.committed || log.Synced != want.synced || !slices.Equal(log.Voters, three[:2]) {
			t.Errorf("unsynced is %t: committed up to %d, with %+v", unsynced, s.Monitor.committed(), log)
		}
	}
}

func TestDamagedProgressIsIgnoredWhole(t *testing.T) {
	s := newServer(t, func(s *server, _ *MonitorConfig) { s.progress = []byte(`{"terms": [{"index": 1}], "epoch": "x"}`) })
	if len(s.history.Marks()) > 0 || SavedHistory(s.LoadProgress) != nil {
		t.Error("a part of it is believed")
	}
	s.progress = []byte(`{"terms": [{"index": 1}]}`)
	if len(SavedHistory(s.LoadProgress)) != 1 {
		t.Error("an intact file is ignored")
	}
	if _, err := s.HandleReport(transport.Identity{}, []byte("{")); err == nil {
		t.Error("a malformed report is accepted")
	}
}

func TestSnapshotBeforeTheMonitorExists(t *testing.T) {
	var early *Monitor
	if err := early.KeepHistory(emptySnapshot{}).Persist(nil); err != nil {
		t.Error(err)
	}
}

func TestReportsOfStrangersAreLimited(t *testing.T) {
	s := newServer(t, nil)
	for i := range 2*peersMax + 1 {
		s.observe(fmt.Sprint(i), Report{})
	}
	if len(s.heard) > peersMax {
		t.Errorf("it keeps %d", len(s.heard))
	}
}

func TestMayHaveLostWrites(t *testing.T) {
	type answer struct {
		behind bool
		err    error
	}
	intact, behind, silent, failing := answer{}, answer{behind: true}, answer{err: parttest.ErrDown}, answer{err: new(transport.RemoteError)}
	for name, c := range map[string]struct {
		oldCopy bool
		b, c    answer
		lost    bool
		err     error
	}{
		"two are intact":    {false, intact, behind, false, nil},
		"one fails":         {false, failing, silent, false, errNoMajority},
		"two are behind":    {false, behind, behind, true, nil},
		"the leader is one": {true, intact, silent, true, nil},
		"two are silent":    {false, silent, silent, false, errNoMajority},
	} {
		s := newServer(t, func(_ *server, cfg *MonitorConfig) { cfg.OldCopy = c.oldCopy })
		s.reportOf = func(id string) (Report, error) {
			a := map[string]answer{"b": c.b, "c": c.c}[id]
			return Report{Behind: a.behind}, a.err
		}
		if lost, err := s.MayHaveLostWrites(); lost != c.lost || err != c.err {
			t.Errorf("%s: %t, %v", name, lost, err)
		}
	}
}

func TestHowOftenMembersAreTold(t *testing.T) {
	const lasts = 5 * reportPeriod
	for name, c := range map[string]struct {
		prepare func(*server)
		period  time.Duration
	}{
		"a leader":           {func(s *server) { s.Role = raft.Leader }, reportPeriod},
		"a follower":         {func(s *server) { s.hearsLeader = true }, reportPeriod},
		"one with no leader": {func(*server) {}, tick.Idle},
		"one that advances": {func(s *server) {
			s.hearsLeader = true
			s.reportOf = func(string) (Report, error) { s.applied.Add(1); return Report{}, nil }
		}, tick.Idle},
		"an unchecked one": {func(s *server) {
			s.hearsLeader = true
			s.reportOf = func(string) (Report, error) { return Report{}, parttest.ErrDown }
		}, uncheckedRetry},
		"a member hangs": {func(s *server) {
			s.reportOf = func(string) (Report, error) { <-s.cfg.Stopping; return Report{}, parttest.ErrDown }
		}, lasts},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, peersAnswer)
			c.prepare(s)
			s.run(lasts - 1)
			const atStart = 8 // Each change of the guard wakes the loop.
			if want := int(lasts / c.period); s.calls["b"] < want || s.calls["b"] > want+atStart || s.calls["a"] > 0 {
				t.Errorf("%s: it has sent %v, want one to each other member every %v", name, s.calls, c.period)
			}
		})
	}
}

func TestFormerMembersAreForgotten(t *testing.T) {
	s := newServer(t, nil)
	s.told = map[string]told{"b": {}, "gone": {}, "called": {pending: true}}
	s.forgetOthers(three)
	if _, kept := s.told["gone"]; kept || len(s.told) != 2 {
		t.Errorf("it remembers %v", s.told)
	}
}

func TestOnlyAConfirmedLeaderVouches(t *testing.T) {
	term := func(term uint64) []byte { return probe.Response{Term: term}.Append(nil) }
	leader := func(readErr error, resp []byte, probeErr error) func(*server) {
		return func(s *server) {
			s.Leader = "b"
			s.answerOthers = func(method byte) ([]byte, error) {
				if method == peerrpc.MethodReadIndex {
					return nil, readErr
				}
				return resp, probeErr
			}
		}
	}
	good := leader(nil, term(4), nil)
	for name, c := range map[string]struct {
		prepare func(*server)
		trusted bool
	}{
		"another node leads":      {good, true},
		"this one does":           {func(s *server) { s.leads = true }, true},
		"it does not catch up":    {func(s *server) { good(s); s.catchUpErr = io.EOF }, false},
		"no leader is known":      {func(s *server) { good(s); s.Leader = "" }, false},
		"it has no quorum":        {func(s *server) { s.leads = true; s.confirmErr = io.EOF }, false},
		"the other has none":      {leader(io.EOF, term(4), nil), false},
		"the probe fails":         {leader(nil, term(4), io.EOF), false},
		"the other is in no term": {leader(nil, term(0), nil), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, oldCopy)
			c.prepare(s)
			s.run(3 * parttest.Profile.Election)
			if s.guard.Trusted() != c.trusted {
				t.Errorf("%s: want %t", name, c.trusted)
			}
		})
	}
}

func TestTrustedNodeAsksForNoConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, func(s *server, _ *MonitorConfig) {
			s.Leader = "b"
			s.answerOthers = func(byte) ([]byte, error) {
				t.Error("it has called the leader")
				return nil, parttest.ErrDown
			}
		})
		s.trust()
		s.save(true)
		s.run(time.Second)
	})
}

func TestStopSavesWhatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, peersAnswer)
		s.run(time.Second)
		var saved savedProgress
		if err := json.Unmarshal(s.progress, &saved); err != nil || saved.Epoch == 0 || s.Committed() != 10 {
			t.Errorf("it has saved %s, and the commit index %d: %v", s.progress, s.Committed(), err)
		}
	})
}

func TestWhenProgressIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, nil)
		b := Progress{Epoch: 1}
		hear := func() { s.observe("b", Report{Progress: map[string]Progress{"b": b}}) }
		advance := func() { b.Index++; hear() }
		restart := func() { b.Epoch++; hear() }
		wait := func() { time.Sleep(progressSavePeriod) }
		for _, c := range []struct {
			name        string
			do          func()
			all, writes bool
		}{
			{"nothing has changed", wait, true, false},
			{"a member has started", restart, false, true},
			{"it has advanced", advance, false, false},
			{"some time ago", wait, false, true},
			{"the node stops", advance, true, true},
			{"a term has begun", func() { s.lastCommitted() }, false, true},
			{"the commit index has grown", func() { s.applied.Add(1) }, false, false},
			{"a second ago", wait, false, true},
			{"the disk fails", func() { s.writeErr = errors.New("full"); restart() }, false, true},
			{"it has just failed", func() {}, false, false},
			{"it is tried again", func() { s.writeErr = nil; wait() }, false, true},
			{"it works again", restart, false, true},
			{"the node has failed", func() { s.Abort(io.EOF); restart() }, true, false},
		} {
			before := s.writes
			c.do()
			s.save(c.all)
			if wrote := s.writes > before; wrote != c.writes {
				t.Errorf("%s: wrote is %t", c.name, wrote)
			}
		}
	})
}

func TestErrorOfAVoterVouchesForNothing(t *testing.T) {
	s := newServer(t, nil)
	s.reportOf = func(string) (Report, error) { return Report{}, new(transport.RemoteError) }
	for _, id := range []string{"b", "c"} {
		if err := s.exchange(id, s.report()); err == nil {
			t.Fatalf("%s has answered", id)
		}
	}
	if s.guard.Trusted() || s.guard.MayVote("b", Ballot{Term: 9, Last: Position{9, 900}}) {
		t.Error("the node votes, although no voter has said what it remembers")
	}
}

func TestOpeningThePeerPortIsNoMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		addr := "127.0.0.1:7379"
		s := newServer(t, func(s *server, cfg *MonitorConfig) {
			peersAnswer(s, cfg)
			cfg.Addr = func() string { return addr }
		})
		s.trust()
		addr = "192.0.2.1:7379"
		s.run(time.Second)
		restarted := newServer(t, func(next *server, cfg *MonitorConfig) {
			next.progress, cfg.Addr = s.progress, func() string { return addr }
		})
		if restarted.guard.mayBeClone() {
			t.Error("the node takes itself for a clone")
		}
	})
}
