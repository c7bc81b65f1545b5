package transfer

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/transport"
)

// leader is n1, which leads n2 and n3. A transfer to a node in fails does not succeed.
type leader struct {
	*Coordinator
	members           parttest.State
	probes            parttest.Probes
	handicaps, lacks  map[string]int
	candidateUntil    time.Time // is when n3 becomes a follower
	leaving, outvoted string
	fails             []raft.ServerID
	raft              *parttest.Raft
	answer            *probe.Response // of every member; nil if none answers
	tried             []raft.ServerID
	term              api.Term
	paused, suspended bool
	pausedAt          time.Time
	failed            error
}

func (l *leader) Term() api.Term            { return l.term }
func (*leader) DrainWrites(context.Context) {}
func (l *leader) SuspendLease(on bool)      { l.suspended = on }
func (*leader) Applied() uint64             { return 9 }
func (l *leader) Handicap(id string) int    { return l.handicaps[id] }
func (l *leader) Fail(err error)            { l.failed = err }
func (*leader) KeepAwake(bool)              {}
func (*leader) NotifyCommit(string)         {}

func (l *leader) Shortcomings() map[string]int   { return l.lacks }
func (*leader) PollMembers(time.Duration) func() { return func() {} }

func (l *leader) IsOutvoted(id string) bool { return id == l.outvoted }
func (l *leader) IsLeaving(id string) bool  { return id == l.leaving }

func (l *leader) IsCandidate(id string) bool {
	return id == "n3" && time.Now().Before(l.candidateUntil)
}

func (l *leader) PauseWrites(on bool) {
	l.paused = on
	if on {
		l.pausedAt = time.Now()
	}
}

func newLeader(t *testing.T) *leader {
	ended := make(chan struct{})
	l := &leader{members: parttest.State{}, handicaps: map[string]int{}, term: api.Term{Number: 1, Ended: ended}}
	l.probes = parttest.Probes{"n2": {Response: probe.Response{LastIndex: 8}},
		"n3": {Response: probe.Response{LastIndex: 9}}}
	r := &parttest.Raft{Term: 1, Last: 9, Servers: parttest.Voters("n1", "n2", "n3")}
	l.raft, l.answer = r, &probe.Response{Term: 1, LastIndex: 9, Applied: 9}
	peers := parttest.Network(func(transport.Target, byte, []byte) ([]byte, error) {
		if l.answer == nil {
			return nil, parttest.ErrDown
		}
		return l.answer.Append(nil), nil
	})
	transferTo := func(s raft.Server) error {
		l.tried = append(l.tried, s.ID)
		if slices.Contains(l.fails, s.ID) {
			return errors.New("no answer")
		}
		l.term = api.Term{}
		close(ended)
		return nil
	}
	l.Coordinator = New(Config{
		ID: "n1", Profile: parttest.Profile, Member: l.members.Member, TransferTo: transferTo, Raft: r.View(),
		Replication: l, Probes: l.probes, RPC: r.Client("n1", peers), Life: parttest.Life(t),
		Clock: parttest.Clock{}, Logger: parttest.Logger,
	}, l)
	return l
}

func TestChoiceOfTarget(t *testing.T) {
	for name, c := range map[string]struct {
		change func(l *leader)
		want   []raft.ServerID
	}{
		"the longest log": {func(*leader) {}, []raft.ServerID{"n3"}},
		"unreachable":     {func(l *leader) { l.probes.Drop("n3") }, []raft.ServerID{"n2"}},
		"drained":         {func(l *leader) { l.members["n3"] = fsm.Member{Drained: true} }, []raft.ServerID{"n2"}},
		"a witness":       {func(l *leader) { l.members["n3"] = fsm.Member{Witness: true} }, []raft.ServerID{"n2"}},
		"other data":      {func(l *leader) { l.outvoted = "n3" }, []raft.ServerID{"n2"}},
		"a poor disk":     {func(l *leader) { l.handicaps["n3"] = 1 }, []raft.ServerID{"n2"}},
		"a shortcoming":   {func(l *leader) { l.lacks = map[string]int{"n3": 1} }, []raft.ServerID{"n2"}},
		"all have some":   {func(l *leader) { l.lacks = map[string]int{"n2": 1, "n3": 2} }, []raft.ServerID{"n2"}},
		"a candidate":     {func(l *leader) { l.candidateUntil = time.Now().Add(time.Hour) }, []raft.ServerID{"n2"}},
		"the first fails": {func(l *leader) { l.fails = []raft.ServerID{"n3"} }, []raft.ServerID{"n3", "n2"}},
	} {
		l := newLeader(t)
		c.change(l)
		if err := l.Transfer(t.Context(), ""); err != nil || !slices.Equal(l.tried, c.want) || l.paused {
			t.Errorf("%s: tried %v, paused %t, %v", name, l.tried, l.paused, err)
		}
	}
}

func TestTransferWaitsForACandidateWhileWritesGoOn(t *testing.T) {
	election := parttest.Profile.Election
	for campaign, want := range map[time.Duration]time.Duration{0: 0, election: election, time.Hour: 2 * election} {
		synctest.Test(t, func(t *testing.T) {
			l, began := newLeader(t), time.Now()
			l.candidateUntil = began.Add(campaign)
			err := l.Transfer(t.Context(), "n3")
			if waited := l.pausedAt.Sub(began).Truncate(election); err != nil || waited != want {
				t.Errorf("a campaign of %v: writes went on for %v, want %v; %v", campaign, waited, want, err)
			}
		})
	}
}

func TestRefusalNamesItsReason(t *testing.T) {
	nonVoter := func(l *leader) { l.raft.Servers[1].Suffrage = raft.Nonvoter }
	for _, c := range []struct {
		target string
		change func(l *leader)
		want   string
	}{
		{"n9", func(*leader) {}, "no such node in the cluster: n9"},
		{"n2", func(l *leader) { l.probes.Drop("n2") }, "refused: node n2 does not answer"},
		{"n2", func(l *leader) { l.answer = nil }, "refused: node n2 does not answer"},
		{"n2", func(l *leader) { l.members["n2"] = fsm.Member{Witness: true} },
			"refused: node n2 is a witness: it serves no clients"},
		{"n2", func(l *leader) { l.members["n2"] = fsm.Member{Drained: true} },
			"refused: node n2 is drained (see redoubt cluster undrain)"},
		{"n2", func(l *leader) { l.leaving = "n2" }, "refused: node n2 is stopping"},
		{"n2", func(l *leader) { l.outvoted = "n2" }, "refused: node n2 has data that differ from those of a majority"},
		{"n2", nonVoter, "refused: node n2 does not vote yet: it becomes a voter once it has caught up"},
		{"n2", func(l *leader) { nonVoter(l); l.members["n2"] = fsm.Member{Standby: true} },
			"refused: node n2 is a non-voter until it is promoted (see redoubt cluster promote)"},
		{"n2", func(l *leader) { l.answer.Term = 0 }, "refused: node n2 does not follow this leader yet"},
		{"n2", func(l *leader) { l.answer.LastIndex = 4 }, "refused: node n2 has not caught up: its log ends at entry 4 of 9"},
		{"n2", func(l *leader) { l.answer.Applied = 2 },
			"refused: node n2 has not caught up: it has applied its log up to entry 2 of 9"},
		{"", func(l *leader) { l.raft.Servers = l.raft.Servers[:1] }, "refused: node n1 is the only member"},
		{"", func(l *leader) { l.answer, l.members["n3"] = nil, fsm.Member{Witness: true} },
			"refused: no other voter can lead: node n2 does not answer; node n3 is a witness: it serves no clients"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeader(t)
			c.change(l)
			err := l.Transfer(t.Context(), c.target)
			if !errors.Is(err, api.ErrNoSuchNode) || err.Error() != c.want {
				t.Errorf("got %q, want %q", err, c.want)
			}
			byWords := leadership.AnswerOf(leadership.FromReply(errors.New(c.want))) // This is what a tool gets.
			if got := leadership.AnswerOf(err); got != byWords || got == leadership.Sent {
				t.Errorf("%q is answer %d by its type, and %d by its words", err, got, byWords)
			}
		})
	}
}

// A target that has got its TimeoutNow may still take over.
func TestTransferThatHasReachedRaftIsNoRefusal(t *testing.T) {
	l := newLeader(t)
	l.fails = []raft.ServerID{"n2"}
	err := l.Transfer(t.Context(), "n2")
	if err == nil || err.Error() != "the transfer may still succeed: transfer to n2: no answer" || errors.Is(err, api.ErrNoSuchNode) {
		t.Error(err)
	}
}

// The target that has not answered may be about to lead, and here the next target does.
func TestTransferThatSucceedsLogsNoFailure(t *testing.T) {
	var log strings.Builder
	l := newLeader(t)
	l.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	l.fails = []raft.ServerID{"n3"}
	l.HandOver("n3")
	err := l.Transfer(t.Context(), "")
	if text := log.String(); err != nil || strings.Contains(text, "fail") || strings.Contains(text, "WARN") {
		t.Errorf("%v, with the log\n%s", err, text)
	}
}

func TestHandOverThatSurelyFailsIsAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		l := newLeader(t)
		l.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		l.answer = nil
		l.HandOver("n3")
		if !strings.Contains(log.String(), "WARN") {
			t.Errorf("the log is\n%s", &log)
		}
	})
}

// A parked leader serves no term. A leader that serves one gives up no later term, which Raft may just have reached.
func TestWhichTermATimeoutNowNames(t *testing.T) {
	for served, want := range map[uint64]uint64{0: 2, 1: 1} {
		l := newLeader(t)
		l.term.Number, l.raft.Term, l.answer.Term = served, 2, 2
		l.HandOver("n3")
		if l.Machine.SentIn() != want {
			t.Errorf("a leader that serves term %d names term %d", served, l.Machine.SentIn())
		}
	}
}

// A TimeoutNow that is still on its way would override the voters' promises.
func TestNoLeaseAfterATransferHasReachedRaft(t *testing.T) {
	l := newLeader(t)
	l.fails = []raft.ServerID{"n2"}
	for _, step := range []struct {
		target    string
		suspended bool
	}{{"nobody", false}, {"n2", true}, {"nobody", true}} {
		if err := l.Transfer(t.Context(), step.target); err == nil || l.suspended != step.suspended || l.paused {
			t.Errorf("to %s: lease suspended %t, writes paused %t, %v", step.target, l.suspended, l.paused, err)
		}
	}
	l.term.Number++
	_ = l.Transfer(t.Context(), "nobody")
	if l.suspended {
		t.Error("the lease stays suspended in a later term")
	}
}

func TestStuckTransferStopsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		_ = l.Transfer(t.Context(), "nobody")
		for round := range 4 {
			l.CheckStuck(func() error { return raft.ErrLeadershipTransferInProgress })
			if stopped := l.failed != nil; stopped != (round == 3) {
				t.Errorf("after %d election timeouts: %v", round, l.failed)
			}
			time.Sleep(parttest.Profile.Election)
		}
	})
}
