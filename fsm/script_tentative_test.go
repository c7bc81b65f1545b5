package fsm

import (
	"fmt"
	"sort"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	loopsLong = "for i = 1, 100000 do end "
	writesW   = "redis.call('incr', 'w') "
)

var tentativeCases = []struct {
	name, command, script string
	stops                 bool
}{
	{"brief", "EVAL", "return redis.call('get', 'n')", false},
	{"fails", "EVAL", "return redis.call('llen', 'n')", false},
	{"too long", "EVAL", loopsLong, true},
	{"catches the stop", "EVAL", "pcall(function() " + loopsLong + "end) " + writesW, true},
	{"large reply", "EVAL", "return string.rep('x', 20000)", true},
	{"writes and runs long", "EVAL", writesW + loopsLong + "return string.rep('x', 20000)", false},
	{"runs long and writes", "EVAL", loopsLong + writesW, true},
	{"evicted", "EVALSHA", strings.Repeat("0", 40), true},
	{"declares no writes", "EVAL", "#!lua flags=no-writes\nreturn 1", true},
}

// tentativeUnits returns a tentative script between two increments of n.
func tentativeUnits(name, script string) []byte {
	answers := command.Answers{Tentative: true, Retry: true, Following: 1}
	body := command.AppendCall(appendLine(nil, "INCR n"), 0, command.WithAnswers(answers.Encode(), words(name, script, "0")))
	return appendLine(body, "INCR n")
}

func TestTentativeScriptStopsAlikeOnAllNodes(t *testing.T) {
	for _, c := range tentativeCases {
		for _, level := range []Level{release.LevelTentativeScripts - 1, release.LevelTentativeScripts} {
			own, replica := newMachine(), newMachine()
			for m, targets := range map[*machine][]Target{own: {{Units: 3, Reply: new(replytest.Recorder)}}, replica: nil} {
				applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "c", Databases: 1, Level: level})))
				testenv.Must(t, m.Apply(m.Index()+1, rawEntry(EntryCalls, testTime, tentativeUnits(c.command, c.script)), targets))
			}
			stopped := viewCall(own, "GET", "n").Str == "1"
			if stopped != (c.stops && level == release.LevelTentativeScripts) {
				t.Errorf("%s at level %d: stopped is %v", c.name, level, stopped)
			}
			if wrote := itemOf(own, "w") != nil; wrote != (!stopped && strings.Contains(c.script, writesW)) {
				t.Errorf("%s at level %d: wrote is %v", c.name, level, wrote)
			}
			_, want := own.DigestAt()
			if _, got := replica.DigestAt(); got != want {
				t.Errorf("%s at level %d: the replica differs", c.name, level)
			}
		}
	}
}

func recordTentativeScripts(rec *logRecorder) {
	rec.begin(LevelNewest)
	stops := func(name, script string) bool {
		rec.must("DEL n")
		rec.log(release.LevelTentativeScripts, EntryCalls, tentativeUnits(name, script))
		return rec.do("GET n").Str == "1"
	}
	for _, c := range tentativeCases {
		stops(c.command, c.script)
	}
	// A binary search logs a script on either side of each limit.
	for _, script := range []string{"for i = 1, %d do end", "return string.rep('x', %d)"} {
		_ = sort.Search(1<<16, func(n int) bool { return stops("EVAL", fmt.Sprintf(script, n)) })
	}
}
