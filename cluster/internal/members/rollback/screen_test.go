package rollback

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/transport"
)

var fromB = raft.RPCHeader{ID: []byte("b")}

func TestOldCopyActsOnNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newServer(t, oldCopy), time.Now()
		vote := &raft.RequestVoteRequest{RPCHeader: fromB, Term: 5}
		for _, message := range []any{
			&raft.AppendEntriesRequest{RPCHeader: fromB, Term: 4}, &raft.InstallSnapshotRequest{RPCHeader: fromB, Term: 4},
			vote, &raft.RequestPreVoteRequest{RPCHeader: fromB, Term: 5}, &raft.TimeoutNowRequest{RPCHeader: fromB}, nil,
		} {
			if err := s.Screen(message); !errors.Is(err, errUntrusted) {
				t.Errorf("an old copy acts on a %T: %v", message, err)
			}
		}
		if s.CheckCampaign("b", vote) == nil || time.Since(began) > 0 {
			t.Errorf("it campaigns, or has waited for %v", time.Since(began))
		}
	})
}

func TestMessageWaitsForTheCheck(t *testing.T) {
	limit := 2*api.StatusTimeout(parttest.Profile) + uncheckedRetry
	for name, c := range map[string]struct {
		prepare func(*server)
		want    error
		after   time.Duration
	}{
		"the leader answers": {func(s *server) { peersAnswer(s, nil) }, nil, 0},
		"it does not":        {func(*server) {}, errUntrusted, limit},
		"the node stops":     {func(s *server) { s.cfg.Life.Close() }, errUntrusted, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, began := newServer(t, nil), time.Now()
			s.guard.Failed("c", false)
			c.prepare(s)
			if err := s.Screen(&raft.AppendEntriesRequest{RPCHeader: fromB, Term: 4}); err != c.want || time.Since(began) != c.after {
				t.Errorf("%s: %v after %v", name, err, time.Since(began))
			}
		})
	}
}

func TestTrustedNodeStillKeepsItsVoteForCommittedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newServer(t, nil), time.Now()
		s.observe("c", Report{Committed: mark(4, 10, 0)})
		answerPlainly(s.guard, "b")
		err := s.Screen(&raft.RequestVoteRequest{RPCHeader: fromB, Term: 5, LastLogTerm: 4, LastLogIndex: 9})
		if !s.guard.Trusted() || err != errUntrusted || time.Since(began) > 0 {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func TestMessagesFromAcrossAFork(t *testing.T) {
	heartbeat := func(term uint64) any { return &raft.AppendEntriesRequest{RPCHeader: fromB, Term: term} }
	vote := &raft.RequestVoteRequest{RPCHeader: fromB, Term: 5}
	for name, c := range map[string]struct {
		suspected bool
		message   any
		answer    Report
		answerErr error
		want      error
		stops     bool
	}{
		"a candidate":              {message: vote},
		"a transfer":               {message: &raft.TimeoutNowRequest{RPCHeader: fromB}},
		"a forked candidate":       {suspected: true, message: vote, want: errForked},
		"a leader":                 {message: heartbeat(4), answer: Report{Forked: true}},
		"one that has rejoined":    {suspected: true, message: heartbeat(4)},
		"one that confirms it":     {suspected: true, message: heartbeat(4), answer: Report{Forked: true}, want: errForked, stops: true},
		"one with another entry":   {suspected: true, message: heartbeat(4), answer: Report{Committed: mark(4, 7, 1)}, want: errForked, stops: true},
		"one that does not answer": {suspected: true, message: heartbeat(4), answerErr: parttest.ErrDown, want: errForked},
		"a deposed one":            {suspected: true, message: heartbeat(3), answer: Report{Forked: true}},
		"a deposed one's snapshot": {message: &raft.InstallSnapshotRequest{RPCHeader: fromB, Term: 3}, answer: Report{Forked: true}},
		"an uncommitted tail": {message: &raft.AppendEntriesRequest{RPCHeader: fromB, Term: 5, Entries: []*raft.Log{
			{Index: 10, Term: 4}, {Index: 11, Term: 3},
		}}},
	} {
		s := newServer(t, nil)
		s.trust()
		s.reportOf = func(string) (Report, error) { return c.answer, c.answerErr }
		s.setForked("b", c.suspected)
		var caller string
		s.cfg.OnForkedCaller = func(id string) { caller = id }
		if err := s.Screen(c.message); err != c.want || (s.failure != nil) != c.stops {
			t.Errorf("%s: refused with %v, failed with %v", name, err, s.failure)
		}
		if (caller == "b") != (c.want == errForked) {
			t.Errorf("%s: %q is reported as a forked caller", name, caller)
		}
	}
}

// The node's log ends in term 4, and is committed up to entry 10.
func TestCandidateOfANewTermIsComparedFirst(t *testing.T) {
	forked := Report{Committed: mark(5, 9, 0)}
	reaching := func(term uint64) Report { return Report{Log: Log{Last: Position{Term: term, Index: 20}}} }
	heard := func(r Report) func(*server) { return func(s *server) { s.observe("b", r) } }
	heardMeanwhile := func(s *server) {
		s.reportOf = func(string) (Report, error) {
			s.observe("b", reaching(5))
			return Report{}, parttest.ErrDown
		}
	}
	for name, c := range map[string]struct {
		lastLogTerm uint64
		prepare     func(*server)
		answer      Report
		answerErr   error
		want        error
		calls       int
	}{
		"it is across a fork":           {lastLogTerm: 5, answer: forked, want: errForked, calls: 1},
		"it is only ahead":              {lastLogTerm: 5, answer: Report{Committed: mark(5, 13, 0)}, calls: 1},
		"it does not answer":            {lastLogTerm: 5, answerErr: parttest.ErrDown, want: errNotCompared, calls: 1},
		"it answers with an error":      {lastLogTerm: 5, answerErr: new(transport.RemoteError), want: errNotCompared, calls: 1},
		"its last report is older":      {lastLogTerm: 5, prepare: heard(reaching(4)), answer: forked, want: errForked, calls: 1},
		"it has reported that term":     {lastLogTerm: 5, prepare: heard(reaching(5))},
		"it reports during the call":    {lastLogTerm: 5, prepare: heardMeanwhile, calls: 1},
		"this node has that term":       {lastLogTerm: 4},
		"this node has nothing to lose": {lastLogTerm: 5, prepare: func(s *server) { s.applied.Store(0) }},
		"it has one entry to lose": {
			lastLogTerm: 5, prepare: func(s *server) { s.applied.Store(1) }, answerErr: parttest.ErrDown, want: errNotCompared, calls: 1,
		},
	} {
		for _, request := range []any{
			&raft.RequestPreVoteRequest{RPCHeader: fromB, Term: 6, LastLogTerm: c.lastLogTerm, LastLogIndex: 20},
			&raft.RequestVoteRequest{RPCHeader: fromB, Term: 6, LastLogTerm: c.lastLogTerm, LastLogIndex: 20},
		} {
			s := newServer(t, nil)
			s.trust()
			s.reportOf = func(string) (Report, error) { return c.answer, c.answerErr }
			if c.prepare != nil {
				c.prepare(s)
			}
			if err := s.Screen(request); err != c.want || s.calls["b"] != c.calls || s.failure != nil {
				t.Errorf("%s: a %T is refused with %v after %d calls, and the node fails with %v", name, request, err, s.calls["b"], s.failure)
			}
		}
	}
}

func TestWhichReportCoversASnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		term, committed uint64
		dialErr, want   error
	}{
		"one of the snapshot's end": {5, 50, parttest.ErrDown, nil},
		"one of an earlier entry":   {5, 49, parttest.ErrDown, errNotCompared},
		"one of an earlier term":    {4, 50, parttest.ErrDown, errNotCompared},
		"any that was asked for":    {4, 49, nil, nil},
	} {
		s := newServer(t, nil)
		s.trust()
		report := Report{Log: Log{Term: c.term}, Committed: mark(4, c.committed, 0)}
		s.reportOf = func(string) (Report, error) { return report, c.dialErr }
		s.observe("b", report)
		s.observe("c", Report{})
		if err := s.Screen(&raft.InstallSnapshotRequest{RPCHeader: fromB, Term: 5, LastLogIndex: 50}); err != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNewMemberWaitsOnlyForAMissingReport(t *testing.T) {
	for name, c := range map[string]struct {
		committed uint64 // in the leader's report
		dialErr   error
		waits     bool
	}{
		"the report is missing":   {49, parttest.ErrDown, true},
		"the report has arrived":  {50, parttest.ErrDown, false},
		"the leader has answered": {49, nil, false},
		"the leader fails":        {49, new(transport.RemoteError), true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, nil)
			s.applied.Store(0)
			s.trust()
			report := Report{Log: Log{Term: 5}, Committed: mark(4, c.committed, 0)}
			s.reportOf = func(string) (Report, error) { return report, c.dialErr }
			s.observe("b", report)
			began := time.Now() // The clock is virtual, and moves only while the member sleeps.
			err := s.checkSnapshot(&raft.InstallSnapshotRequest{RPCHeader: fromB, Term: 5, LastLogIndex: 50})
			if waited := time.Since(began); err != nil || (waited > 0) != c.waits {
				t.Errorf("%s: %v after %v", name, err, waited)
			}
		})
	}
}

func TestIsAhead(t *testing.T) {
	for name, c := range map[string]struct {
		answer Report
		err    error
		want   bool
	}{
		"it has as much":     {Report{Committed: mark(4, 10, 0)}, nil, true},
		"it has less":        {Report{Committed: mark(4, 9, 0)}, nil, false},
		"it has other ones":  {Report{Committed: mark(3, 20, 0)}, nil, false},
		"it has seen a fork": {Report{Committed: mark(4, 20, 0), Forked: true}, nil, false},
		"it fails":           {Report{}, new(transport.RemoteError), false},
	} {
		s := newServer(t, nil)
		s.reportOf = func(string) (Report, error) { return c.answer, c.err }
		if s.IsAhead(transport.Target{}) != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
	s := newServer(t, nil)
	s.applied.Store(0)
	if s.IsAhead(transport.Target{}) {
		t.Error("a node that does not answer is ahead of an empty one")
	}
}

// The outline must be able to match the command that a member has noted for a term, also once the log is compacted.
func TestHistoryTakesInTheCommandsThatOthersNote(t *testing.T) {
	s := newServer(t, nil)
	if s.contradicts(Report{History: []Mark{s.markAt(5), mark(4, 7, 0)}}) || !s.history.has(5) || s.history.has(7) {
		t.Errorf("it has noted %v", s.history.Marks())
	}
}

func TestOnlyCommittedEntriesAfterTheSnapshotHaveMarks(t *testing.T) {
	s := newServer(t, func(s *server, _ *MonitorConfig) { s.snapshot = 3 })
	for index, want := range map[uint64]bool{3: false, 4: true, 10: true, 11: false} {
		if got := s.markAt(index); (got.Index == index) != want {
			t.Errorf("entry %d: %v", index, got)
		}
	}
	if m := MarkOf(&raft.Log{Type: raft.LogConfiguration, Data: []byte("servers")}); m.Sum != 0 {
		t.Error("a configuration has a sum, which two histories could share")
	}
}

func TestOnlyMembersAreListedAsForked(t *testing.T) {
	s := newServer(t, nil)
	s.history.SetForked("c", true)
	s.history.SetForked("removed", true)
	if got := s.ForkedMembers(); !slices.Equal(got, []string{"c"}) {
		t.Errorf("it lists %q, want only c", got)
	}
}
