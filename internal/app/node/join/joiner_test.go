package join

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWhatIsConcludedWithoutQuestions(t *testing.T) {
	unused, used := memberOf(1, configuration("n1")), memberOf(3)
	for name, c := range map[string]struct {
		given                setup
		cause                error
		restarts, startsOver bool
	}{
		"it leaves its unused cluster": {unused, ErrLeavesUnused, true, true},
		"it comes back":                {used, ErrComeback, true, true},
		"it has data and another name": {used, storage.ErrNodeIDChanged, false, false},
		"its port is in use":           {used, io.EOF, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, given(c.given, silent(otherAddr)))
			err := s.closed().Conclude(c.cause)
			if Restarts(c.cause) != c.restarts || c.restarts && err != nil || !c.restarts && err != c.cause {
				t.Errorf("it ends with %v", err)
			}
			s.wantStartedOver(c.startsOver)
			s.wantAsked(otherAddr, false)
		})
	}
}

// The start may have failed because the disk hangs.
func TestDirectoryIsNotReadAfterAFaultThatNoRuleMends(t *testing.T) {
	s := newScene(t, given(memberOf(3)))
	j := s.closed()
	damage(t, s.cfg.Dir, "identity")
	wantError(t, j.Conclude(io.EOF), "EOF")
	s.wantLogged("failed to read", 0)
}

func TestInterruptedStartOverIsCompleted(t *testing.T) {
	s := newScene(t, given(memberOf(3)))
	s.closed()
	former := filepath.Join(s.cfg.Dir, "before-rejoin")
	testenv.Must(t, os.Mkdir(former, 0o700))
	testenv.Must(t, os.Rename(filepath.Join(s.cfg.Dir, "log"), filepath.Join(former, "log")))
	testenv.Must(t, s.attemptStart())
	if id, err := identityIn(former); id.ClusterID != "ours" {
		t.Errorf("the former data have the identity %+v: %v", id, err)
	}
}

func TestDirectoryInDoubtCountsAsUsed(t *testing.T) {
	alone := configuration("n1")
	for name, c := range map[string]struct {
		given   []setup
		damaged bool
	}{
		"its log is damaged": {given(memberOf(1, alone, &raft.Log{Type: raft.LogNoop, Data: payloadOf(2)}, alone)), true},
		"it has no cluster id": {given: given(func(s *scene) {
			testenv.Must(s.t, s.dir.Stable().SetUint64([]byte("CurrentTerm"), 1))
			testenv.Must(s.t, s.dir.Log().StoreLog(&raft.Log{Index: 1, Term: 1, Type: alone.Type, Data: alone.Data}))
		})},
	} {
		s := newScene(t, c.given)
		s.closed()
		if c.damaged {
			damageEntry(t, storage.Former{Path: s.cfg.Dir}, 2)
		}
		if got := contentsOf(s.cfg.Dir); got != life.Used {
			t.Errorf("%s: the contents are %d", name, got)
		}
	}
}

func TestNodeKeepsItsID(t *testing.T) {
	unused := memberOf(1, configuration("n1"))
	for name, c := range map[string]struct {
		given   []setup
		justNow bool // The node has started over, and has not opened its directory again.
	}{
		"it has started over with data":  {given(memberOf(3)), true},
		"it has an id since it has left": {given(unused, startedOver), false},
	} {
		s := newScene(t, c.given)
		if j := s.closed(); c.justNow {
			testenv.Must(t, j.startOver())
		}
		if id, err := StoredNodeID(s.cfg.Dir); id != "n1" || err != nil {
			t.Errorf("%s: the id is %q: %v", name, id, err)
		}
	}
}

func TestWhenAVerdictIsLoggedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		level slog.Level
		asks  bool
		after time.Duration
		why   string
		again bool
	}{
		"another reason, too soon":     {after: logPeriod - 1, why: "another"},
		"another reason":               {after: logPeriod, why: "another", again: true},
		"a warning that was checked":   {level: slog.LevelWarn, asks: true, after: warnPeriod, again: true},
		"too soon":                     {level: slog.LevelWarn, asks: true, after: warnPeriod - 1},
		"a warning that cannot change": {level: slog.LevelWarn, after: warnPeriod},
		"less than a warning":          {level: slog.LevelWarn - 1, asks: true, after: warnPeriod},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			j := New(Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			v := life.Verdict{State: life.Dormant, Headline: "headline", Level: c.level, Asks: c.asks}
			j.logVerdict(v)
			time.Sleep(c.after)
			v.Why = c.why
			j.logVerdict(v)
			if again := strings.Count(log.String(), "headline") == 2; again != c.again {
				t.Errorf("%s:\n%s", name, &log)
			}
		})
	}
}

func TestLogHasOnlyTheSentencesThatAVerdictHas(t *testing.T) {
	for ending, v := range map[string]life.Verdict{
		"":                              {State: life.Member},
		"state=clone\n":                 {State: life.Clone, Headline: "h"},
		"state=clone reason=w cure=a\n": {State: life.Clone, Headline: "h", Why: "w", Advice: "a"},
	} {
		var log strings.Builder
		New(Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}).logVerdict(v)
		if got := log.String(); !strings.HasSuffix(got, ending) || (got == "") != (ending == "") {
			t.Errorf("the log has %q, want the ending %q", got, ending)
		}
	}
}
