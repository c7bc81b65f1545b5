package rollback

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/transport"
)

// The tests in this file show when a restarted node waits for a voter or for its archive, and what it says meanwhile.

// besideStandby is ownLog with the non-voter s. As long as s is silent, the answers of all voters leave the node
// unchecked.
var besideStandby = Log{Term: 4, Last: ownLog.Last, Voters: three, Members: []string{"a", "b", "c", "s"}}

// answers has the reports of the members that run, by ID.
type answers map[string]Report

// askAll gives the node these answers, and has all other members fail.
func askAll(g *Guard, running answers) {
	log := g.log
	for _, id := range log.Members {
		if _, runs := running[id]; !runs && id != g.cfg.ID {
			g.Failed(id, false)
		}
	}
	for id, r := range running {
		g.Observe(id, r, log)
	}
}

// waitOut lets the time pass for which a node waits for those that are started together with it.
func waitOut(g *Guard) {
	time.Sleep(startingPatience * g.cfg.ElectionTimeout)
	g.Report(g.log)
}

// mentions reports whether text contains part. An empty part stands for an empty text.
func mentions(text, part string) bool {
	return strings.Contains(text, part) && (text == "") == (part == "")
}

func moved(cfg *Config) { cfg.Saved.Addr, cfg.Addr = "there", "here" }

func TestWhichAnswersEndTheWait(t *testing.T) {
	five := []string{"a", "b", "c", "d", "e"}
	behind := Report{Log: ownLog, Behind: true}
	furtherAmong := func(voters ...string) Report {
		return Report{Log: Log{Term: 4, Last: Position{4, 101}, Voters: voters}}
	}
	for name, c := range map[string]struct {
		prepare func(*Config)
		absent  string
		running answers
		awaits  string
	}{
		"a voter that has joined since the copy": {
			absent: "b", running: answers{"b": fresh(), "new": furtherAmong("a", "b", "c", "new")},
		},
		"a non-voter with a later log": {
			absent: "b", running: answers{"b": fresh(), "s": furtherAmong(three...)}, awaits: "from c, because",
		},
		"all voters, although they are old copies": {running: answers{"b": behind, "c": behind}},
		"all voters, at a new address":             {prepare: moved, running: answers{"b": fresh(), "c": fresh()}},
		"only the silent part of the company is named": {
			prepare: func(cfg *Config) { cfg.Log.Voters, cfg.Log.Members = five, five },
			absent:  "b d", running: answers{"b": fresh(), "e": behind}, awaits: "from c, because no voter",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := startWith(func(cfg *Config) {
				cfg.Log, cfg.Saved.Absent = besideStandby, strings.Fields(c.absent)
				if c.prepare != nil {
					c.prepare(cfg)
				}
			})
			askAll(g, c.running)
			waitOut(g)
			votes := g.MayVote("b", Ballot{Term: 5, Last: Position{4, 101}})
			if votes != (c.awaits == "") || !mentions(g.Awaits(), c.awaits) || !g.MayFollow("b", 4) || g.Trusted() {
				t.Errorf("%s: MayVote is %t, MayFollow is %t, Trusted is %t, and the node says %q",
					name, votes, g.MayFollow("b", 4), g.Trusted(), g.Awaits())
			}
		})
	}
}

func TestCloneFollowsALeaderThatAMajorityWithoutItHasConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startWith(moved)
		askAll(g, answers{"b": fresh()})
		time.Sleep(2*g.cfg.ElectionTimeout - 1)
		g.Recover(confirms(6), catchesUp)
		if g.MayFollow("b", 6) {
			t.Error("it follows while a vote of its original may still elect another leader")
		}
		time.Sleep(time.Nanosecond)
		g.Recover(confirms(6), staysBehind)
		if !g.MayFollow("b", 6) || g.MayFollow("b", 5) || g.MayVote("b", Ballot{Term: 7, Last: ownLog.Last}) {
			t.Error("it must follow from the confirmed term on, and have no vote before it has caught up")
		}
	})
}

func TestCloneStaysInDoubtAcrossARestart(t *testing.T) {
	g := startWith(moved)
	g.NoteAddr("here")
	state, _, _ := g.State()
	restarted := startWith(func(cfg *Config) { cfg.Saved, cfg.Addr = state, "here" })
	for name, g := range map[string]*Guard{"the first process": g, "the second process": restarted} {
		askAll(g, answers{"b": fresh()})
		if g.MayFollow("b", 4) {
			t.Errorf("%s counts toward a quorum", name)
		}
	}
}

func TestRefusalTakesNoAnswerBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(false)
		askAll(g, answers{"b": fresh()})
		g.Refused("b")
		waitOut(g)
		if !g.MayVote("b", Ballot{Term: 5, Last: ownLog.Last}) {
			t.Errorf("the node has forgotten that b has vouched for it, and says %q", g.Awaits())
		}
	})
}

func TestWhenANodeLooksAtItsArchive(t *testing.T) {
	onlyB := func(g *Guard) { askAll(g, answers{"b": fresh()}) }
	for name, c := range map[string]struct {
		oldCopy bool
		before  func(*Guard)
		want    bool
	}{
		"a voter is missing":         {before: onlyB, want: true},
		"it has yet to try that one": {before: func(g *Guard) { g.Observe("b", fresh(), g.log) }},
		"it has begun already":       {before: func(g *Guard) { onlyB(g); g.BeginArchiveLook() }},
		"it is a known old copy":     {before: onlyB, oldCopy: true},
		"it has caught up":           {before: func(g *Guard) { onlyB(g); g.Recover(confirms(4), catchesUp) }},
		"only a non-voter is silent": {before: func(g *Guard) { askAll(g, answers{"b": fresh(), "c": fresh()}) }},
	} {
		g := startWith(func(cfg *Config) { cfg.Log, cfg.HasArchive, cfg.OldCopy = besideStandby, true, c.oldCopy })
		c.before(g)
		if g.BeginArchiveLook() != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
}

// The node's log ends with entry 100. b has restarted too, and c is missing.
func TestNodeVotesForNoLogThatEndsBeforeTheArchive(t *testing.T) {
	endsAt := func(end uint64) func(*Guard) {
		return func(g *Guard) { g.BeginArchiveLook(); g.EndArchiveLook(end) }
	}
	for name, c := range map[string]struct {
		look            func(*Guard)
		absent          []string
		b               uint64 // the end of b's log
		forB, forItself bool
		awaits          string
	}{
		"the look has yet to begin": {look: func(*Guard) {}, b: 100},
		"b has the last entry":      {look: endsAt(101), b: 101, forB: true},
		"this node has it":          {look: endsAt(100), b: 99, forItself: true},
		"neither has it":            {look: endsAt(102), b: 101, awaits: "because the archive has entries up to 102"},
		"nor can b vouch":           {look: endsAt(102), b: 100, absent: []string{"b"}, awaits: "because no voter"},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := startWith(func(cfg *Config) { cfg.HasArchive, cfg.Saved.Absent = true, c.absent })
			askAll(g, answers{"b": endingAt(c.b)})
			c.look(g)
			waitOut(g)
			votes := func(index uint64) bool { return g.MayVote("b", Ballot{Term: 5, Last: Position{4, index}}) }
			if votes(c.b) != c.forB || votes(100) != c.forItself || !mentions(g.Awaits(), c.awaits) {
				t.Errorf("%s: its vote is %t for b and %t for itself, and it says %q",
					name, votes(c.b), votes(100), g.Awaits())
			}
		})
	}
}

// The node's log ends with entry 12. b has restarted too, and has that log.
func TestMonitorGathersTheReasonsToWait(t *testing.T) {
	const (
		startCure  = "start the missing nodes"
		secretCure = "give the nodes the same masterauth"
	)
	for name, c := range map[string]struct {
		errOfC   error
		archive  uint64 // its last entry; 0 if the node has no archive
		unsynced bool
		cure     string // "" if the node does not wait
	}{
		"c is down":                      {errOfC: parttest.ErrDown},
		"c has another secret":           {errOfC: transport.ErrAuth, cure: secretCure},
		"c requires its key file":        {errOfC: transport.ErrNoKey, cure: secretCure},
		"the archive ends with the log":  {errOfC: parttest.ErrDown, archive: 12},
		"the archive is ahead":           {errOfC: parttest.ErrDown, archive: 13, cure: startCure},
		"a power cut may have caused it": {errOfC: parttest.ErrDown, archive: 13, unsynced: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, func(s *server, cfg *MonitorConfig) {
				s.unsynced = c.unsynced
				s.reportOf = func(id string) (Report, error) {
					return endingAt(12), map[string]error{"c": c.errOfC}[id]
				}
				if c.archive > 0 {
					cfg.ArchiveEnd = func(context.Context) (uint64, error) { return c.archive, nil }
				}
			})
			s.Start()
			time.Sleep(startingPatience * parttest.Profile.Election)
			if got := s.guard.Awaits(); !mentions(got, c.cure) {
				t.Errorf("%s: the node says %q", name, got)
			}
			for _, message := range []any{
				&raft.RequestVoteRequest{RPCHeader: fromB, Term: 5, LastLogTerm: 4, LastLogIndex: 12},
				&raft.TimeoutNowRequest{RPCHeader: fromB},
			} {
				// A node that awaits a voter has made its check, so it holds no message up. The clock is virtual.
				began := time.Now()
				if err := s.Screen(message); (err == nil) != (c.cure == "") || time.Since(began) > 0 {
					t.Errorf("%s: a %T gets %v after %v", name, message, err, time.Since(began))
				}
			}
		})
	}
}

// In each case no other member answers.
func TestWhatANodeSaysOfItself(t *testing.T) {
	for name, c := range map[string]struct {
		oldCopy, waitedOut bool
		mayBeCopy          bool
		obstacle           string
	}{
		"it has just started":    {},
		"it awaits its company":  {waitedOut: true, mayBeCopy: true, obstacle: "until it hears from b, c,"},
		"it is a known old copy": {oldCopy: true, waitedOut: true, mayBeCopy: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := start(c.oldCopy)
			askAll(g, nil)
			if c.waitedOut {
				waitOut(g)
			}
			if g.MayBeCopy("a") != c.mayBeCopy || g.MayBeCopy("b") {
				t.Errorf("%s: MayBeCopy is %t for itself, and %t for b", name, g.MayBeCopy("a"), g.MayBeCopy("b"))
			}
			if got := g.Obstacle(); !mentions(got, c.obstacle) || got != g.Report(ownLog).Awaits {
				t.Errorf("%s: the obstacle is %q, and the node reports %q", name, got, g.Report(ownLog).Awaits)
			}
		})
	}
}

func TestWhatANodeSaysOfOthers(t *testing.T) {
	const blocked = "b is needed for a majority, but it waits"
	waiting := Report{Awaits: "it waits"}
	for name, c := range map[string]struct {
		from      string
		reports   []Report
		ago       time.Duration
		mayBeCopy bool
		obstacle  string
	}{
		"a voter is intact":      {"b", []Report{{}}, 0, false, ""},
		"it is an old copy":      {"b", []Report{{Behind: true}}, 0, true, ""},
		"it waits":               {"b", []Report{waiting}, absentAfter - 1, true, blocked},
		"it has fallen silent":   {"b", []Report{waiting}, absentAfter + 1, true, ""},
		"it has stopped waiting": {"b", []Report{waiting, {}}, 0, false, ""},
		"a non-voter waits":      {"s", []Report{waiting}, 0, true, ""},
		"a stranger waits":       {"x", []Report{waiting}, 0, false, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := startTrusted()
			for _, r := range c.reports {
				g.Observe(c.from, r, besideStandby)
			}
			time.Sleep(c.ago)
			if g.MayBeCopy(c.from) != c.mayBeCopy || g.Obstacle() != c.obstacle {
				t.Errorf("%s: MayBeCopy is %t, and the obstacle is %q", name, g.MayBeCopy(c.from), g.Obstacle())
			}
		})
	}
}
