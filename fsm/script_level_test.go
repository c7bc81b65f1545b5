package fsm

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Entries of one millisecond give their scripts different times, also on a replica that was restored in between.
func TestScriptTimeSurvivesSnapshots(t *testing.T) {
	r := newReplicas(t)
	last := int64(0)
	for range 3 * restoreEvery {
		got := r.run("EVAL", "local t = redis.call('time') redis.call('set', 'k', t[2]) return t[1] * 1e6 + t[2]", "0").Int
		if got <= last || got/1000 > r.now+1 {
			t.Fatalf("%d follows %d at log time %d", got, last, r.now)
		}
		last = got
	}
	r.agree()
}

func TestEntryHeaderCarriesMicroseconds(t *testing.T) {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, 1)))
	h := EntryHeader{Kind: EntryCalls, Seed: 1<<64 - 1}
	h.SetTime(testTime*1000 + 1987)
	script := words("EVAL", "redis.call('set', 'k', redis.call('time')[2] % 1000)", "0")
	applyNext(t, m, command.AppendCall(AppendEntryHeader(nil, h), 0, script))
	if got := viewCall(m, "GET", "k").Str; got != "987" || m.Now() != testTime+1 {
		t.Errorf("%s microseconds at %d", got, m.Now())
	}
}

func TestScriptsAreEvictedAlike(t *testing.T) {
	r := newReplicas(t)
	r.fewSnapshots = true
	for i := range 520 {
		r.run("EVAL", "return "+strconv.Itoa(i), "0")
		r.apply(EntryCalls, command.AppendCall(nil, 0, words("EVALSHA", script.SHA("return 0"), "0")), 1)
	}
	r.agree()
	for source, want := range map[string]int64{"return 0": 1, "return 20": 0, "return 21": 1} {
		if got := viewCall(r.m[2], "SCRIPT", "EXISTS", script.SHA(source)).Elems[0].Int; got != want {
			t.Errorf("%s: cached is %d", source, got)
		}
	}
}

// Below release.LevelGuards scripts must see what a node of an older build shows them.
func TestScriptsBeforeAnswers(t *testing.T) {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "c", Databases: 1, Level: release.LevelCompat})))
	for i := range 501 {
		if got := call(t, m, "EVAL", "return redis.call('time')[2] % 1000 -- "+strconv.Itoa(i), "0"); got.Int != 0 {
			t.Fatalf("TIME has %d microseconds", got.Int)
		}
	}
	if got := call(t, m, "EVAL", "return redis.pcall('info')", "0").Str; !strings.Contains(got, "replicas would differ") {
		t.Errorf("INFO: %s", got)
	}
	if got := m.ScriptStats().Scripts; got != 502 {
		t.Errorf("%d scripts are cached", got)
	}
}
