package rollback

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func fresh() Report { return Report{Log: ownLog} }

// In each case b has answered, c has not, and the node has waited for as long as it ever does for a starting voter.
func TestWhoVouchesForARestartedNode(t *testing.T) {
	var (
		running = Report{Log: ownLog, Trusted: true}
		further = Report{Log: Log{Term: 4, Last: Position{4, 101}}}
		behind  = Report{Log: ownLog, Behind: true}
	)
	for name, c := range map[string]struct {
		absent, host string
		b            Report
		refuses      bool
		archive      uint64
		awaits       string
	}{
		"all were in touch":                 {b: fresh()},
		"c was away":                        {absent: "c", b: fresh()},
		"b was away":                        {absent: "b", b: fresh(), awaits: "from c, because no voter that has seen"},
		"b was away, and has not restarted": {absent: "b", b: running, awaits: "from c, because no voter that has seen"},
		"b has caught up since":             {absent: "b", b: further},
		"the company was removed":           {absent: "b c", b: fresh()},
		"b is an old copy":                  {b: behind, awaits: "from c, because no voter"},
		"so is b, and c was away":           {absent: "c", b: behind, awaits: "from c, because no voter"},
		"the same name":                     {host: "here", b: fresh()},
		"another host":                      {host: "there", b: running, awaits: "from c, because it has last run at"},
		"c has another secret":              {b: fresh(), refuses: true, awaits: "from c, because a voter runs"},
		"so has c, but b has not restarted": {b: running, refuses: true},
		"the archive ends with the log":     {b: fresh(), archive: 100},
		"the archive is ahead":              {b: fresh(), archive: 101, awaits: "from c, because the archive"},
		"b has not restarted since":         {b: running, archive: 101},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := startWith(func(cfg *Config) {
				cfg.Saved.Absent, cfg.Saved.Addr, cfg.Addr, cfg.HasArchive = strings.Fields(c.absent), c.host, "here", c.archive > 0
			})
			g.Observe("b", c.b, ownLog)
			g.Failed("c", false)
			if c.refuses {
				g.Refused("c")
			}
			if g.BeginArchiveLook() {
				g.EndArchiveLook(c.archive)
			}
			time.Sleep(startingPatience * time.Second)
			g.Report(ownLog)
			ballot := Ballot{Term: 5, Last: ownLog.Last}
			if got := g.MayVote("b", ballot); got != (c.awaits == "") {
				t.Errorf("%s: MayVote is %v", name, got)
			}
			if got := g.Awaits(); !strings.Contains(got, c.awaits) || (got == "") != (c.awaits == "") {
				t.Errorf("%s: the node says %q", name, got)
			}
			if g.MayFollow("b", 4) != (c.host != "there") {
				t.Errorf("%s: MayFollow is wrong", name)
			}
			g.Observe("c", fresh(), ownLog)
			if !g.MayVote("b", ballot) || g.Awaits() != "" {
				t.Errorf("%s: the node still waits after all voters have answered", name)
			}
		})
	}
}

func TestSilentArchiveDelaysAVoteOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startWith(func(cfg *Config) { cfg.HasArchive = true })
		g.Observe("b", fresh(), ownLog)
		g.Failed("c", false)
		g.BeginArchiveLook()
		for _, want := range []bool{false, true} {
			time.Sleep(archivePatience / 2)
			if g.MayVote("b", Ballot{Term: 5, Last: ownLog.Last}) != want {
				t.Errorf("MayVote is not %v", want)
			}
		}
	})
}

func TestCompanyFollowsTheVotersWhileTheyAreAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startTrusted()
		for _, step := range []struct{ heard, want string }{{"b c", ""}, {"b", "c"}, {"", "c"}, {"c", "b"}} {
			time.Sleep(absentAfter + time.Millisecond)
			for id := range strings.FieldsSeq(step.heard) {
				g.Observe(id, fresh(), ownLog)
			}
			g.NoteCompany()
			if s, _, _ := g.State(); !slices.Equal(s.Absent, strings.Fields(step.want)) {
				t.Errorf("after %q the absent voters are %q", step.heard, s.Absent)
			}
		}
	})
}

// In each case b keeps reporting, and the other voters have never reported to this process.
func TestWhoLeavesTheCompanyAfterAStart(t *testing.T) {
	for name, c := range map[string]struct {
		voters, saved string
		unchecked     bool
		after         time.Duration
		want          string
	}{
		"c needs a moment to find the node": {voters: "a b c", after: absentAfter},
		"c stays silent":                    {voters: "a b c", after: absentAfter + 1, want: "c"},
		"c was absent before the start":     {voters: "a b c", saved: "c", want: "c"},
		"b is back, and c is silent":        {voters: "a b c", saved: "b", after: absentAfter + 1, want: "c"},
		"the node may be an old copy": {
			voters: "a b c", saved: "b", after: absentAfter + 1, unchecked: true, want: "b",
		},
		"half of the voters are silent": {voters: "a b c d", after: absentAfter + 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := ownLog
			log.Voters, log.Members = strings.Fields(c.voters), strings.Fields(c.voters)
			g := startWith(func(cfg *Config) { cfg.Log, cfg.Saved.Absent = log, strings.Fields(c.saved) })
			if !c.unchecked {
				g.Recover(confirms(4), catchesUp)
			}
			time.Sleep(c.after)
			g.Observe("b", fresh(), log)
			g.NoteCompany()
			if s, _, _ := g.State(); !slices.Equal(s.Absent, strings.Fields(c.want)) {
				t.Errorf("%s: the absent voters are %q", name, s.Absent)
			}
		})
	}
}

// Nothing is committed without a leader, so a voter that falls silent then still knows the node's last writes.
func TestCompanyChangesOnlyUnderALeader(t *testing.T) {
	for hearsLeader, want := range map[bool][]string{true: {"c"}, false: nil} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, func(s *server, _ *MonitorConfig) {
				s.hearsLeader = hearsLeader
				s.reportOf = func(id string) (Report, error) {
					return Report{}, map[string]error{"c": parttest.ErrDown}[id]
				}
			})
			s.trust()
			s.run(absentAfter + time.Second)
			var saved savedProgress
			testenv.Must(t, s.LoadProgress(&saved))
			if !slices.Equal(saved.Absent, want) {
				t.Errorf("with hearsLeader %t, it has saved %q as absent", hearsLeader, saved.Absent)
			}
		})
	}
}

// The next start, or "redoubt cluster recover", decides by these, and the node may be stopped at any moment.
func TestCompanyAddressAndWaitAreSavedAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		start  func() *Guard
		change func(*Guard)
	}{
		"the company": {startTrusted, func(g *Guard) {
			time.Sleep(absentAfter + 1)
			answerPlainly(g, "b")
			g.NoteCompany()
		}},
		"the address": {startTrusted, func(g *Guard) { g.NoteAddr("here") }},
		"the wait":    {func() *Guard { return start(false) }, waitOut},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := c.start()
			c.change(g)
			if _, differs, urgent := g.State(); !differs || !urgent {
				t.Errorf("%s has changed: differs is %t, urgent is %t", name, differs, urgent)
			}
		})
	}
}

func TestJumpOfTheClockCountsAsAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startTrusted()
		time.Sleep(absentAfter + time.Millisecond)
		g.Observe("c", fresh(), ownLog)
		g.NoteCompany()
		time.Sleep(jumpMin)
		ballot := Ballot{Term: 5, Last: ownLog.Last}
		g.MayVote("b", ballot)
		g.Observe("b", fresh(), ownLog)
		g.Failed("c", false)
		time.Sleep(startingPatience * time.Second)
		if g.MayVote("b", ballot) {
			t.Error("a machine that was put back with its memory votes")
		}
	})
}

func TestOutlineKeepsTheTermsInWhichAMemberWasLastSeen(t *testing.T) {
	const terms, length = 200, 10
	var h History
	h.NoteShared(map[string]uint64{"away": 5*length + 3})
	for term := uint64(1); term <= terms; term++ {
		first := term * length
		h.Note(first+length, Mark{Position: Position{term, first}}, Mark{Position{term, first + 1}, 7}, Mark{Position: Position{term, first + length - 1}})
	}
	for term, want := range map[uint64]bool{4: true, 5: false, 4 + keptTerms: false, 5 + keptTerms: true, terms - 63: false, terms + 1: false} {
		if forgets(h.Marks(), Mark{Position: Position{term, term*length + 5}}) != want {
			t.Errorf("forgets is not %v for term %d", want, term)
		}
	}
	if !contradict(h.Marks(), []Mark{{Position: Position{5, 6*length + 2}}}) {
		t.Error("a fork in the member's last term goes unnoticed")
	}
}

func TestNodeThatTheOutlineDoesNotReachFollowsOnlyWithProof(t *testing.T) {
	var outline []Mark
	for i := range uint64(marksMax) {
		outline = append(outline, Mark{Position: Position{100 + i, 1000 + i}})
	}
	for shared, want := range map[uint64]bool{0: true, 9: true, 10: false} {
		s := newServer(t, func(s *server, _ *MonitorConfig) { s.applied.Store(10) })
		if s.contradicts(Report{History: outline, Shared: map[string]uint64{"a": shared}}) != want {
			t.Errorf("with entries up to %d compared, contradicts is not %v", shared, want)
		}
	}
}

func TestCommitIndexOutlastsAPowerCut(t *testing.T) {
	first := newServer(t, func(s *server, _ *MonitorConfig) { s.applied.Store(10) })
	first.lastCommitted()
	first.save(true)
	second := newServer(t, func(s *server, _ *MonitorConfig) {
		s.progress = first.progress
		s.applied.Store(0)
	})
	if got := second.Monitor.committed(); got != 10 {
		t.Errorf("the next process knows of %d committed entries", got)
	}
}
