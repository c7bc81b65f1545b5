package rollback

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var (
	three  = []string{"a", "b", "c"}
	ownLog = Log{Term: 4, Last: Position{4, 100}, Voters: three, Members: three}
	intact = Progress{Instance: "i", Epoch: 7, Term: 4, Index: 100}
)

func start(oldCopy bool) *Guard {
	return New(Config{
		ID: "a", Instance: "i", Saved: State{Epoch: 7}, Log: ownLog, OldCopy: oldCopy, ElectionTimeout: time.Second,
		Logger: slog.New(slog.DiscardHandler),
	})
}

func remembers(p Progress) Report { return Report{Log: ownLog, Progress: map[string]Progress{"a": p}} }

func save(g *Guard) {
	s, _, _ := g.State()
	g.Saved(s)
}

func TestEvidence(t *testing.T) {
	for want, p := range map[string]Progress{
		"at entry 101": {"i", 7, 4, 101},
		"in term 5":    {"i", 7, 5, 90},
		"a start":      {"i", 8, 4, 90},
	} {
		g := start(false)
		grown := ownLog
		grown.Term, grown.Last = 9, Position{9, 500} // Entries that came since the start are no excuse.
		g.Observe("b", remembers(p), grown)
		if !strings.Contains(g.Behind(), want) {
			t.Errorf("%+v: %q, want %q", p, g.Behind(), want)
		}
	}
	for _, p := range []Progress{intact, {}, {"other", 9, 9, 900}, {"i", 6, 9, 900}} {
		g := start(false)
		g.Observe("b", remembers(p), ownLog)
		answerPlainly(g, "c")
		if !g.Trusted() {
			t.Errorf("%+v: %q", p, g.Behind())
		}
	}
}

// A virtual machine that is put back with its memory does not start again.
func TestRunningNodeGoesBack(t *testing.T) {
	g := start(false)
	answerPlainly(g, "b")
	answerPlainly(g, "c")
	if _, told := g.Report(ownLog).Progress["a"]; told {
		t.Fatal("the node tells of an epoch that a crash would lose")
	}
	save(g)
	p := g.Report(ownLog).Progress["a"]
	p.Index = ownLog.Last.Index + 1
	g.Observe("b", remembers(p), ownLog)
	if g.MayFollow("b", 4) {
		t.Error("it still acknowledges entries")
	}
}

func TestUncheckedNodeWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ballot := start(false), Ballot{Term: 5, Last: ownLog.Last}
		g.Observe("b", remembers(intact), ownLog)
		if g.MayFollow("b", 4) {
			t.Error("it follows before it has tried all members")
		}
		g.Failed("c", true)
		if !g.MayFollow("b", 4) || g.MayFollow("c", 4) {
			t.Error("it must follow exactly the member that it has heard")
		}
		time.Sleep(time.Second)
		if g.MayVote("b", ballot) {
			t.Error("it votes while a voter is starting")
		}
		time.Sleep(startingPatience * time.Second)
		if !g.MayVote("b", ballot) {
			t.Error("it waits for ever")
		}
	})
}

func TestRollCall(t *testing.T) {
	g, best := start(true), Log{Term: 6, Last: Position{5, 120}, Voters: three}
	g.Observe("b", Report{Log: best, Progress: map[string]Progress{"c": {Epoch: 1, Index: 150}}}, ownLog)
	save(g)
	if g.MayVote("b", Ballot{Term: 7, Last: best.Last}) || g.MayFollow("b", 6) {
		t.Error("it takes part before all voters have reported")
	}
	g.Observe("c", Report{Log: ownLog, Behind: true}, ownLog)
	for b, want := range map[Ballot]bool{
		{Term: 7, Last: best.Last}: true, {Term: 7, Last: ownLog.Last}: false, {Term: 6, Last: best.Last}: false,
	} {
		if g.MayVote("b", b) != want {
			t.Errorf("%+v: want %t", b, want)
		}
	}
	if g.MayFollow("c", 5) || !g.MayFollow("b", 6) {
		t.Error("it must follow only a leader of the highest term")
	}
	if got := g.Notice(); !strings.Contains(got, "2 of 3") || !strings.Contains(got, "up to entry 150, are lost") {
		t.Errorf("notice: %q", got)
	}
}

func TestRollCallFollowsAShortenedLog(t *testing.T) {
	g, log := start(true), Log{Term: 4, Last: Position{4, 120}, Voters: three}
	g.Observe("c", Report{Log: ownLog}, ownLog)
	g.Observe("b", Report{Log: log}, ownLog)
	log.Last.Index--
	g.Observe("b", Report{Log: log}, ownLog)
	if !g.MayVote("b", Ballot{Term: 5, Last: log.Last}) {
		t.Error("it waits for an entry that no voter has")
	}
}

// A confirmation that this node took part in is worthless once the node turns out to be behind.
func TestEvidenceDuringRecovery(t *testing.T) {
	g := start(false)
	g.Recover(func() (Position, bool) { return Position{4, 100}, true }, func(uint64) bool {
		g.Observe("b", remembers(Progress{"i", 7, 4, 101}), ownLog)
		return true
	})
	save(g)
	if g.Trusted() || g.MayFollow("b", 4) {
		t.Error("it has recovered")
	}
}
