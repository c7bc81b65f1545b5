package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const root = "../.."

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, goRedisArgument) {
		countWithGoRedis()
	}
	os.Exit(m.Run())
}

func TestScanErrors(t *testing.T) {
	const replies = "+OK\r\n$9\r\n\r\n-no\r\n-x\r\n$-1\r\n-LOADING wait\r\n*2\r\n:-1\r\n-OOM full\r\n$0\r\n\r\n-UNKNOWN\r\n-cut"
	var got []string
	scanErrors(strings.NewReader(replies), func(reply string) { got = append(got, reply) })
	if want := []string{"LOADING wait", "OOM full", "UNKNOWN"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestLedgerBlamesTheFaultThatMetAJob also checks that a call without a known outcome loses nothing.
func TestLedgerBlamesTheFaultThatMetAJob(t *testing.T) {
	l := newLedger()
	play := func(events string) *cell {
		l.turnPage(true)
		for line := range strings.SplitSeq(events, ", ") {
			testenv.Must(t, l.record(parseEvent(line)))
		}
		return l.current
	}
	first := play("ok late 1, ok lost 1, ok twice 1, done twice, fail failed a b, ok queued 1, send open, send never")
	second := play("ok open 1, done late, done twice, done early, send early, ok early 1, miscount sockets 1 of 3")
	if owed := l.owed(); owed != 1 {
		t.Errorf("%d jobs are owed, want 1", owed)
	}
	l.close()
	for c, want := range map[*cell]string{first: "failed 1, lost 1, twice 1", second: "lost 2, miscount 1"} {
		if c.String() != want {
			t.Errorf("got %q, want %q", c, want)
		}
	}
}

func TestLedgerBlamesTheFaultThatDoubledAJob(t *testing.T) {
	for _, c := range []struct {
		first, second string
		redelivers    bool
		blamed        int
	}{
		{"ok job 1", "done job, done job", false, 0},
		{"ok job 1", "done job, done job", true, 1},
		{"send job", "ok job 1, done job, done job", false, 1},
		{"ok job 1, done job", "unacked job ResponseError, done job", false, 1},
	} {
		l := newLedger()
		l.redelivers = c.redelivers
		var cells []*cell
		for _, events := range []string{c.first, c.second} {
			cells = append(cells, l.turnPage(true))
			for line := range strings.SplitSeq(events, ", ") {
				testenv.Must(t, l.record(parseEvent(line)))
			}
		}
		l.close()
		if len(cells[c.blamed].Seen[doubled]) != 1 || len(cells[1-c.blamed].Seen[doubled]) != 0 {
			t.Errorf("%+v: the cells are %q", c, cells)
		}
	}
}

func TestExceptionsAreNarrow(t *testing.T) {
	for _, c := range []struct {
		system, fault, app string
		measure            measure
		description        string
		explained          bool
	}{
		{"lan", "cut-off-leader", "rq-1", replies, "UNKNOWN the write", true},
		{"lan", "cut-off-leader", "rq-1", replies, "MISCONF no room", false},
		{"lan", "cut-off-leader", "rq-1", popErrors, "UNKNOWN the write", false},
		{"lan", "cut-off-leader", sparedNodes, replies, "UNKNOWN", false},
		{"lan", "killed-leader", "rq-1", replies, "UNKNOWN the write", false},
		{"lan", "killed-leader", "sidekiq", lost, "job", true},
		{"lan-sheltered", "killed-leader", "sidekiq", lost, "job", false},
		{"lan-proxy", "killed-leader", "sidekiq", lost, "job", false},
		{"lan-proxy", "frozen-leader", "go-redis", doubled, "job", false},
		{"lan", "killed-leader", "bullmq", lost, "job", false},
		{"lan", "killed-majority-3s", "go-redis", lost, "job", false},
		{"lan", "rolling-restart", "go-redis", doubled, "job", false},
		{"lan", "rolling-restart", "celery-5.6", doubled, "job, 2 times", false},
		{"lan", "rolling-restart", "celery-5.6", doubled, "job, 2 times, unacked after ConnectionError", true},
		{"lan-proxy", "rolling-restart", "celery-5.6", doubled, "job, 2 times, unacked after ConnectionError", false},
		{"lan-proxy", "rolling-restart", "celery-5.2", doubled, "job, 2 times", false},
		{"lan-proxy", "rolling-restart", "celery-5.2", doubled, "job, 2 times, unacked after reconnecting", true},
		{"lan-proxy", "rolling-restart", "celery-5.2", doubled, "job, 3 times, unacked after reconnecting", false},
		{"lan-sheltered", "rolling-restart", "celery-5.2", doubled, "job, 2 times, unacked after reconnecting", false},
		{"lan", "calm", "socket.io", miscounts, "1 of 3", false},
	} {
		faults, err := pick(c.fault, scenarios, func(s scenario) string { return s.name })
		testenv.Must(t, err)
		_, rest := finding{faults[0], c.app, c.measure, []string{c.description}}.explain(c.system)
		if explained := len(rest) == 0; explained != c.explained {
			t.Errorf("%+v: explained is %t", c, explained)
		}
	}
}

// TestShortRun takes the applications that Debian's Python runs, and go-redis, through an outage.
func TestShortRun(t *testing.T) {
	t.Parallel()
	o, err := parseOptions([]string{
		"-root", root, "-binary", testcluster.Binary(t), "-dir", t.TempDir(),
		"-systems", "lan", "-faults", "frozen-majority-3s", "-apps", "celery-5.2,rq-1,go-redis,redis-py-4",
	})
	testenv.Must(t, err)
	if len(o.leftOut) > 0 {
		testenv.Skipf(t, "%s: %v", o.leftOut, exec.ErrNotFound)
	}
	r := runSystem(t, o, "lan")
	var report strings.Builder
	o.verbose = true
	printReport(&report, o, []results{r})
	t.Log("\n" + report.String())
	for _, err := range brokenPromises(o, "lan", r) {
		t.Error(err)
	}
}
