package rollback

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
)

// startWith is start with another configuration.
func startWith(edit func(*Config)) *Guard {
	cfg := Config{ID: "a", Instance: "i", Saved: State{Epoch: 7}, Log: ownLog, ElectionTimeout: time.Second, Logger: parttest.Logger}
	edit(&cfg)
	return New(cfg)
}

// startTrusted returns a node that has passed its check, and has saved that.
func startTrusted() *Guard {
	g := start(false)
	answerPlainly(g, "b")
	answerPlainly(g, "c")
	save(g)
	return g
}

// answerPlainly has a member answer that it remembers nothing against the node.
func answerPlainly(g *Guard, id string) { g.Observe(id, Report{}, g.log) }

// endingAt returns the report of a voter whose log ends with an entry of term 4.
func endingAt(index uint64) Report {
	return Report{Log: Log{Term: 4, Last: Position{4, index}, Voters: three}}
}

func TestWhenAnUncheckedNodeVotes(t *testing.T) {
	committed := func(p Position) func(*Guard) {
		return func(g *Guard) { g.Observe("c", Report{Log: ownLog, Committed: Mark{Position: p}}, ownLog) }
	}
	const patience = startingPatience * time.Second
	for name, c := range map[string]struct {
		third func(*Guard) // what the node learns of c
		after time.Duration
	}{
		"c has answered":               {func(g *Guard) { answerPlainly(g, "c") }, 0},
		"c is down":                    {func(g *Guard) { g.Failed("c", false) }, time.Second / 2},
		"c is starting":                {func(g *Guard) { g.Failed("c", true) }, patience},
		"c has answered, and failed":   {func(g *Guard) { answerPlainly(g, "c"); g.Failed("c", true) }, 0},
		"c has committed the same":     {committed(Position{4, 100}), 0},
		"c has committed more":         {committed(Position{4, 101}), patience},
		"c has committed a later term": {committed(Position{5, 99}), patience},
		"a leader has vouched":         {func(g *Guard) { g.Recover(confirms(4), catchesUp) }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			withStandby := ownLog // It never answers, so the node stays unchecked.
			withStandby.Members = []string{"a", "b", "c", "d"}
			g := startWith(func(cfg *Config) { cfg.Log = withStandby })
			ballot := Ballot{Term: 5, Last: ownLog.Last}
			g.Failed("d", false)
			c.third(g)
			g.Report(withStandby)
			g.Observe("b", remembers(intact), withStandby)
			if c.after > 0 {
				time.Sleep(c.after - 1)
				if g.MayVote("b", ballot) {
					t.Errorf("%s: it votes before %v", name, c.after)
				}
				time.Sleep(time.Nanosecond)
			}
			if !g.MayVote("b", ballot) || g.MayVote("d", ballot) != g.Trusted() {
				t.Errorf("%s: after %v it does not deal with exactly those that it has heard", name, c.after)
			}
		})
	}
}

func TestEmptyNodeFollowsAnyone(t *testing.T) {
	g := startWith(func(cfg *Config) { cfg.Log = Log{} })
	if !g.MayFollow("b", 1) || g.Trusted() {
		t.Errorf("trusted is %t", g.Trusted())
	}
}

func TestVerdictIsSavedBeforeTheNodeFollows(t *testing.T) {
	g := start(true)
	g.Observe("b", endingAt(100), ownLog)
	g.Observe("c", endingAt(100), ownLog)
	if g.MayFollow("b", 4) {
		t.Error("a crash could lose the verdict, after new entries have hidden the evidence")
	}
	save(g)
	if !g.MayFollow("b", 4) || !g.MayVote("b", Ballot{Term: 4, Last: ownLog.Last, PreVote: true}) {
		t.Error("it takes no part after the roll call")
	}
	state, _, _ := g.State()
	if again := startWith(func(cfg *Config) { cfg.Saved = state }); again.Behind() != g.Behind() || !again.Report(ownLog).Behind {
		t.Errorf("after a restart the verdict is %q", again.Behind())
	}
}

func TestWhatARollCallFinds(t *testing.T) {
	const incomplete = 0
	named := endingAt(120)
	named.Instances = map[string]string{"c": "original"}
	from := func(instance string) Report { return Report{Log: ownLog, Instance: instance} }
	withFourth := endingAt(100)
	withFourth.Voters = []string{"a", "b", "c", "d"}
	type report struct {
		from string
		Report
	}
	for name, c := range map[string]struct {
		reports []report
		best    uint64 // the shortest log for which the node votes
	}{
		"the longest log":          {[]report{{"b", endingAt(120)}, {"c", endingAt(110)}}, 120},
		"not that of a non-voter":  {[]report{{"d", endingAt(130)}, {"b", endingAt(120)}, {"c", endingAt(110)}}, 120},
		"not what has grown since": {[]report{{"b", endingAt(120)}, {"c", endingAt(110)}, {"b", endingAt(130)}}, 120},
		"its own voters on a tie":  {[]report{{"b", withFourth}, {"c", endingAt(90)}}, 100},
		"the voter's directory":    {[]report{{"b", named}, {"c", from("original")}}, 120},
		"an unnamed directory":     {[]report{{"b", named}, {"c", from("")}}, 120},
		"an unknown directory":     {[]report{{"b", endingAt(120)}, {"c", from("any")}}, 120},
		"another directory":        {[]report{{"b", named}, {"c", from("other")}}, incomplete},
	} {
		g := start(true)
		g.Failed("e", false)
		for _, r := range c.reports {
			g.Observe(r.from, r.Report, ownLog)
		}
		votes := func(index uint64) bool { return g.MayVote("b", Ballot{Term: 5, Last: Position{4, index}}) }
		if c.best == incomplete {
			if votes(999) {
				t.Errorf("%s: it votes", name)
			}
		} else if !votes(c.best) || votes(c.best-1) || g.MayLeadAlone() != (c.best == ownLog.Last.Index) {
			t.Errorf("%s: the log that it asks for does not end at %d", name, c.best)
		}
	}
}

// The node may have voted in its own term, of which the others need not have heard.
func TestRollCallCountsTheNodesOwnTerm(t *testing.T) {
	g := start(true)
	earlier := endingAt(100)
	earlier.Term = ownLog.Term - 1
	g.Observe("b", earlier, ownLog)
	g.Observe("c", earlier, ownLog)
	votesIn := func(term uint64) bool { return g.MayVote("b", Ballot{Term: term, Last: ownLog.Last}) }
	if votesIn(ownLog.Term) || !votesIn(ownLog.Term+1) {
		t.Errorf("its first vote is not in term %d", ownLog.Term+1)
	}
}

func TestWhenAnOldCopyLeadsAlone(t *testing.T) {
	for name, c := range map[string]struct {
		voters []string
		awaits func() bool
		want   bool
	}{
		"the only voter":      {[]string{"a"}, nil, true},
		"it expects no other": {[]string{"a"}, func() bool { return false }, true},
		"it expects others":   {[]string{"a"}, func() bool { return true }, false},
		"another is":          {[]string{"b"}, nil, false},
		"no configuration":    {nil, nil, false},
	} {
		g := startWith(func(cfg *Config) {
			cfg.OldCopy = true
			cfg.Log.Voters = c.voters
			cfg.AwaitsOthers = c.awaits
		})
		if g.MayLeadAlone() != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
	if !start(false).MayLeadAlone() {
		t.Error("a node that is not behind may not")
	}
}

// The copy is from before b and c joined. b may lack writes that only c and the copy's later self had.
func TestSoleVoterThatAwaitsOthersStaysUnchecked(t *testing.T) {
	alone, awaits := Log{Term: 4, Last: ownLog.Last, Voters: []string{"a"}, Members: []string{"a"}}, true
	startAlone := func() *Guard {
		return startWith(func(cfg *Config) {
			cfg.Log = alone
			cfg.AwaitsOthers = func() bool { return awaits }
		})
	}
	old, current := startAlone(), startAlone()
	later := remembers(Progress{"i", 7, 4, 150})
	later.Last = Position{4, 150}
	old.Observe("b", later, alone)
	if old.MayVote("b", Ballot{Term: 5, Last: later.Last}) {
		t.Error("the old copy votes for a member that remembers more of it")
	}
	awaits = false
	current.Report(alone)
	if !current.Trusted() {
		t.Error("a sole voter that awaits nobody is not trusted")
	}
}

func TestOneOfSeveralVotersAwaitsOnlyItsMembers(t *testing.T) {
	g := startWith(func(cfg *Config) { cfg.AwaitsOthers = func() bool { return true } })
	answerPlainly(g, "b")
	answerPlainly(g, "c")
	if !g.Trusted() {
		t.Error("it is not trusted")
	}
}

func TestStandbyIsAdmittedByTheOnlyVoter(t *testing.T) {
	log := Log{Term: 4, Last: ownLog.Last, Voters: []string{"b"}}
	g := startWith(func(cfg *Config) { cfg.OldCopy = true; cfg.Log = log })
	g.Observe("b", Report{Log: log}, log)
	save(g)
	if !g.MayFollow("b", 4) {
		t.Error("it does not follow")
	}
}

func TestNoticeOfLostWrites(t *testing.T) {
	for name, c := range map[string]struct {
		behind    bool
		committed uint64
		want      string
	}{
		"a majority is intact":     {false, 101, ""},
		"no loss is known":         {true, 100, "if there were any"},
		"a committed entry is not": {true, 101, "up to entry 101, are lost"},
	} {
		synctest.Test(t, func(t *testing.T) {
			for range 30 { // The records are kept in a map, whose order must not matter.
				g := start(true)
				g.Observe("b", Report{Log: ownLog, Progress: map[string]Progress{"b": {Index: 1}, "c": {Index: c.committed}}}, ownLog)
				g.Observe("c", Report{Log: ownLog, Behind: c.behind, Progress: map[string]Progress{"a": {Index: 1}}}, ownLog)
				got := g.Notice()
				time.Sleep(noticeShown + 1)
				if (got == "") != (c.want == "") || !strings.Contains(got, c.want) || g.Notice() != "" {
					t.Fatalf("%s: %q, and later %q", name, got, g.Notice())
				}
			}
		})
	}
}

func confirms(term uint64) func() (Position, bool) {
	return func() (Position, bool) { return Position{term, 200}, true }
}

func catchesUp(uint64) bool   { return true }
func staysBehind(uint64) bool { return false }

func TestRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(true)
		save(g)
		g.Recover(confirms(6), catchesUp)
		if g.MayFollow("b", 6) {
			t.Error("it follows while a forgotten vote may still elect another leader")
		}
		time.Sleep(2 * time.Second)
		g.Recover(func() (Position, bool) { return Position{6, 200}, false }, catchesUp)
		if g.MayFollow("b", 6) {
			t.Error("it follows a leader that no quorum has confirmed")
		}
		g.Recover(confirms(6), staysBehind)
		g.Recover(confirms(7), staysBehind)
		if g.Trusted() || !g.MayFollow("b", 6) || g.MayFollow("b", 5) {
			t.Error("it must follow from the first confirmed term on, and stay untrusted")
		}
		g.Recover(confirms(7), catchesUp)
		epoch := g.state.Epoch
		g.Recover(confirms(7), func(uint64) bool {
			t.Error("a trusted node catches up")
			return true
		})
		if !g.Trusted() || g.state.Epoch != epoch {
			t.Error("it must be trusted once")
		}

		g = start(true) // A roll call has shown all terms, so there is nothing to wait for.
		g.Observe("b", endingAt(100), ownLog)
		g.Observe("c", endingAt(100), ownLog)
		g.Recover(confirms(4), catchesUp)
		if !g.Trusted() {
			t.Error("it waits after a roll call")
		}
	})
}

func TestNamesakeRemembersNothing(t *testing.T) {
	now := ownLog
	now.Instances = map[string]string{"b": "original"}
	for last, believed := range map[uint64]bool{100: false, 101: true} { // A longer log may have made it the member.
		g := start(false)
		r := remembers(Progress{"i", 7, 4, 101})
		r.Instance = "other"
		r.Last.Index = last
		g.Observe("b", r, now)
		if (g.Behind() != "") != believed {
			t.Errorf("from a log of %d entries: %q", last, g.Behind())
		}
	}
}

func TestOnlyNewerProgressIsRemembered(t *testing.T) {
	old := Progress{"j", 5, 5, 5}
	for p, newer := range map[Progress]bool{
		{"j", 6, 1, 1}: true, {"j", 5, 6, 1}: true, {"j", 5, 5, 6}: true,
		{"j", 4, 9, 9}: false, {"j", 5, 4, 9}: false, {"other", 5, 5, 5}: false,
	} {
		g := startTrusted()
		g.Observe("b", Report{Progress: map[string]Progress{"b": old}}, ownLog)
		save(g)
		changed := g.Changed()
		g.Observe("c", Report{Progress: map[string]Progress{"b": p}}, ownLog)
		state, differs, urgent := g.State()
		restarted := newer && p.Epoch != old.Epoch
		if (state.Progress["b"] == p) != newer || differs != newer || urgent != restarted || lifecycle.IsClosed(changed) != restarted {
			t.Errorf("%v: it has %v; differs is %t, urgent is %t", p, state.Progress["b"], differs, urgent)
		}
	}
}

func TestNodeTellsOnlyOfItsOwnProgress(t *testing.T) {
	if r := start(false).Report(ownLog); len(r.Progress) > 0 || r.Behind {
		t.Errorf("an unchecked node reports %+v", r)
	}
	g, now := startTrusted(), ownLog
	for _, synced := range []uint64{90, 0} { // It has stopped syncing, which takes nothing back.
		now.Synced = synced
		if got := g.Report(now).Progress["a"]; got.Index != 90 {
			t.Errorf("it reports %v", got)
		}
	}
}

func TestWhatATrustedNodeMakesOfMemories(t *testing.T) {
	grown := ownLog
	grown.Last.Index = 200

	g := startTrusted()
	epoch := g.state.Epoch
	g.Observe("b", remembers(Progress{"i", epoch, 4, 200}), grown)
	if !g.Trusted() || g.state.Epoch != epoch {
		t.Error("entries that it has received since its start count against it")
	}
	g.Observe("b", remembers(Progress{"i", epoch + 1, 4, 900}), grown)
	if !g.Trusted() || g.state.Epoch <= epoch+1 {
		t.Errorf("its epoch %d does not replace the member's record", g.state.Epoch)
	}
	g.Observe("b", remembers(Progress{"i", g.state.Epoch, 4, 900}), grown)
	if !g.Trusted() {
		t.Error("it believes a record of an epoch of which it has told nobody")
	}
}

func TestFirstEvidenceStands(t *testing.T) {
	g := startWith(func(cfg *Config) { cfg.Saved.Behind = "the first"; cfg.OldCopy = true })
	g.Observe("b", remembers(Progress{"i", 7, 4, 101}), ownLog)
	if g.Behind() != "the first" {
		t.Errorf("the evidence is now %q", g.Behind())
	}
}

func TestEpochGrowsWhateverTheClockSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now().UnixMilli()
		for saved, want := range map[int64]int64{7: now, 2 * now: 2*now + 1} {
			g := startWith(func(cfg *Config) { cfg.Saved.Epoch = saved; cfg.Log.Members = []string{"a"} })
			if state, _, _ := g.State(); state.Epoch != want {
				t.Errorf("after %d comes %d", saved, state.Epoch)
			}
		}
	})
}

func TestWaitersAreWokenByNews(t *testing.T) {
	g := start(false)
	for _, c := range []struct {
		name          string
		do            func()
		news, unsaved bool
	}{
		{"a first attempt", func() { g.Failed("b", false) }, true, false},
		{"a second one", func() { g.Failed("b", false) }, false, false},
		{"an answer", func() { answerPlainly(g, "b") }, true, false},
		{"saving nothing", func() { save(g) }, false, false},
		{"trust", func() { answerPlainly(g, "c") }, true, true},
		{"saving the epoch", func() { save(g) }, true, false},
		{"a stranger", func() { answerPlainly(g, "d") }, false, false},
		{"evidence", func() { g.Observe("b", remembers(Progress{"i", g.state.Epoch, 9, 0}), ownLog) }, true, true},
		{"saving the verdict", func() { save(g) }, true, false},
	} {
		changed := g.Changed()
		c.do()
		if _, differs, urgent := g.State(); lifecycle.IsClosed(changed) != c.news || differs != c.unsaved || urgent != c.unsaved {
			t.Errorf("%s: woken is %t, differs is %t, urgent is %t", c.name, lifecycle.IsClosed(changed), differs, urgent)
		}
	}
}

func TestPeersAreLimited(t *testing.T) {
	g := start(false)
	g.Failed("b", false)
	g.Failed("c", false)
	for i := range peersMax {
		g.Failed(fmt.Sprint(i), false)
	}
	answerPlainly(g, "b")
	if len(g.peers) != peersMax || !g.MayFollow("b", 4) {
		t.Errorf("it keeps %d peers, and of b %+v", len(g.peers), g.peers["b"])
	}
}
