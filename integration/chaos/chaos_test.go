package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// programEnv makes the test binary run main.
const programEnv = "REDOUBT_CHAOS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(programEnv) == "1" {
		main() // does not return
	}
	os.Exit(m.Run())
}

// chaos runs the program and returns what it printed and its exit status.
func chaos(t *testing.T, args ...string) (string, int) {
	t.Helper()
	launcher.Reserve(t, launcher.UsualNodes)
	self, err := os.Executable()
	testenv.Must(t, err)
	cmd := exec.Command(self, append(args, "-binary", testcluster.Binary(t))...)
	cmd.Env = append(os.Environ(), programEnv+"=1")
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err = cmd.Run()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// TestShortRun checks the histories of real processes under faults. The short form ends after a fixed list of faults,
// not after a fixed time, so a slow machine proves as much as a fast one. Longer runs are for make chaos.
func TestShortRun(t *testing.T) {
	faults := testenv.Size("kill9-leader,pause-leader", "kill9-leader,kill9-one,pause-leader,transfer")
	if fault.Isolation() == nil {
		faults += ",partition-leader"
	}
	dir := t.TempDir()
	args := testenv.Size([]string{"-once", "-seed", "33", "-rate", "150"}, []string{"-minutes", "0.5", "-rate", "300"})
	out, code := chaos(t, append(args, "-faults", faults, "-workloads", "register,counter,append,bank,shared,resend,cache",
		"-elle", "-o", dir)...)
	t.Log(out)
	if code != 0 {
		t.Errorf("exit status %d", code)
	}
	if !strings.Contains(out, "passed: no violation") {
		t.Error("no verdict")
	}
	busy := regexp.MustCompile(`(?m)^(register|counter|append|bank|shared|resend|cache) +\d+ +[1-9]\d+ `)
	if n := len(busy.FindAllString(out, -1)); n != 7 {
		t.Errorf("%d of 7 workloads had ten or more writes acknowledged", n)
	}
	history := testenv.ReadText(t, filepath.Join(dir, elleFile))
	if lines := strings.Count(history, "]}\n"); lines == 0 || lines != 2*strings.Count(history, ":invoke") {
		t.Errorf("%s has %d whole lines, which are not two for each invocation", elleFile, lines)
	}
}

func TestShardedRun(t *testing.T) {
	testenv.FullOnly(t, "TestShortRun")
	const faults = "kill9-both-leaders,kill9-everything,recover-by-mistake"
	out, code := chaos(t, "-shards", "2", "-once", "-rate", "50", "-faults", faults, "-o", t.TempDir())
	if code != 0 || !strings.Contains(out, "\nmigrations: ") {
		t.Errorf("exit status %d\n%s", code, out)
	}
}

func TestEvictingRun(t *testing.T) {
	testenv.FullOnly(t, "TestChaosOfACache of package cluster")
	for _, mode := range []string{"-evict", "-evict-keys"} {
		t.Run(mode, func(t *testing.T) {
			out, code := chaos(t, mode, "-minutes", "0.4", "-faults", "kill9-leader,pause-leader,transfer", "-o", t.TempDir())
			if code != 0 || !regexp.MustCompile(`Evicted:[1-9]`).MatchString(out) {
				t.Errorf("exit status %d\n%s", code, out)
			}
		})
	}
}

func TestOperatorRun(t *testing.T) {
	testenv.FullOnly(t, "TestShortRun")
	const faults = "clone,clone-master,rejoin,comeback,recover,recover-beside-empty,recover-by-mistake,switch-zone"
	out, code := chaos(t, "-once", "-rate", "50", "-faults", faults, "-o", t.TempDir())
	if code != 0 || !strings.Contains(out, " operations; 8 faults") {
		t.Errorf("exit status %d\n%s", code, out)
	}
}

func TestSeedsDrawAllModes(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(64) {
		drawn[strings.Join(drawModes(seed), ",")] = true
	}
	if len(drawn) != 64 || !drawn[strings.Join(modeNames(), ",")] {
		t.Errorf("64 seeds have %v", drawn)
	}
}

// TestControlIsCaught checks that the run detects clients that retry writes of unknown outcome. With this seed the
// first fault drops the leader's replies while it keeps applying the requests.
func TestControlIsCaught(t *testing.T) {
	testenv.FullOnly(t, "TestCounter and TestVerdict")
	if err := fault.Isolation(); err != nil {
		testenv.Skipf(t, "without a network that can be cut it is left to chance whether a write of unknown outcome was applied: %v", err)
	}
	out, code := chaos(t, "-control", "retry-unknown", "-minutes", "0.2", "-seed", "1", "-faults", "partition-clients",
		"-workloads", "counter", "-rate", "500", "-o", t.TempDir())
	if code != 0 || !strings.Contains(out, "control retry-unknown: caught") || !strings.Contains(out, "VIOLATION (counter)") {
		t.Errorf("exit status %d\n%s", code, out)
	}
}

func TestOptionsAreRefused(t *testing.T) {
	for _, tc := range []struct{ args, want string }{
		{"-faults nonsense", `unknown fault "nonsense"`},
		{"-workloads nonsense", `unknown workload "nonsense"`},
		{"-workloads resend -modes none", "needs the mode proxy"},
		{"-modes nonsense", `unknown mode "nonsense"`},
		{"-control nonsense", `unknown control "nonsense"`},
		{"-nodes 2", "-nodes must be 3 to 7"},
		{"-shards 0", "-shards must be 1 to 8"},
		{"-faults partition-shards", "needs more than one shard"},
		{"-minutes 0", "-minutes must be more than 0"},
		{"-rate -1", "not be negative"},
		{"-zones -1ms", "not be negative"},
		{"-elle", "-elle needs -o"},
		{"-elle -o somewhere -workloads bank", "and the workload append"},
		{"word", `unexpected argument "word"`},
	} {
		_, err := parseOptions(strings.Fields(tc.args), io.Discard)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v", tc.args, err)
		}
	}
}

// TestOptionsAsFlags checks that the process inside the namespaces gets the same options, including a control's
// defaults.
func TestOptionsAsFlags(t *testing.T) {
	for _, args := range []string{
		"-minutes 2.5 -nodes 5 -shards 3 -faults pause,kill9-all -workloads counter -rate 9 -clients 3",
		"-control no-fsync -minutes 0.1 -once",
		"-zones 2ms -modes none -workloads resend",
		"-control stale-reads -faults pause -seed 5",
	} {
		o, err := parseOptions(strings.Fields(args), io.Discard)
		testenv.Must(t, err)
		o.dir, o.binary = "/somewhere", "/elsewhere"
		again, err := parseOptions(o.args(), io.Discard)
		if err != nil || !reflect.DeepEqual(again, o) {
			t.Errorf("%s:\n%+v, which is not\n%+v: %v", args, again, o, err)
		}
	}
}

func seconds(list ...float64) []time.Time {
	var out []time.Time
	for _, s := range list {
		out = append(out, time.Unix(0, int64(s*float64(time.Second))))
	}
	return out
}

func TestLongestGap(t *testing.T) {
	acks := seconds(1, 2, 3, 6, 7, 7.5)
	for _, tc := range []struct {
		from, to float64
		want     time.Duration
	}{
		{0, 10, 3 * time.Second},           // between two
		{0, 2.5, time.Second},              // before the first
		{4, 5, time.Second},                // none within
		{6.5, 10, 2500 * time.Millisecond}, // after the last
		{6, 7.5, time.Second},              // from one to another
		{20, 20.5, 500 * time.Millisecond}, // after all
		{-2, 1, 3 * time.Second},           // before all
		{1, 3.5, time.Second},              // beginning at one
	} {
		b := seconds(tc.from, tc.to)
		if got := longestGap(acks, b[0], b[1]); got != tc.want {
			t.Errorf("%v to %v: %s, want %s", tc.from, tc.to, got, tc.want)
		}
	}
}

func TestSummarize(t *testing.T) {
	at := seconds(0, 4, 5, 6, 10, 12, 13, 14)
	windows := []window{
		{kind: "pause", begun: at[0], healed: at[1], settled: at[2], over: at[3]},
		{kind: "pause", failed: true, begun: at[4], healed: at[5], settled: at[6], over: at[7]},
		{kind: "loss", begun: at[0], healed: at[0], settled: at[0], over: at[1]},
	}
	got := summarize(windows, seconds(1, 2, 3, 4.5, 5.5, 11, 13.75))
	want := []kindSummary{
		{kind: "loss", times: 1, gap: time.Second, gapHealed: time.Second},
		{kind: "pause", times: 2, failed: 1, gap: 2750 * time.Millisecond, gapHealed: 1750 * time.Millisecond, settle: time.Second},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
}

func TestVerdict(t *testing.T) {
	bad := []workload.Report{{}, {Violations: []string{"a", "b"}}}
	for name, tc := range map[string]struct {
		control string
		outcome outcome
		want    string
		code    int
	}{
		"well":       {"", outcome{reports: []workload.Report{{}}}, "passed", 0},
		"violations": {"", outcome{reports: bad}, "FAILED: 2 violations, 0 undecided checks, 0 other", 1},
		"undecided":  {"", outcome{reports: []workload.Report{{Undecided: 1}}}, "FAILED: 0 violations, 1 undecided", 1},
		"problem":    {"", outcome{problems: []string{"p"}}, "FAILED: 0 violations, 0 undecided checks, 1 other", 1},
		"caught":     {"no-fsync", outcome{reports: bad, problems: []string{"p"}}, "control no-fsync: caught", 0},
		"not caught": {"no-fsync", outcome{problems: []string{"p"}}, "control no-fsync: NOT CAUGHT", 1},
	} {
		r := &run{o: options{control: tc.control}, outcome: tc.outcome}
		if text, code := r.verdict(); code != tc.code || !strings.HasPrefix(text, tc.want) {
			t.Errorf("%s: %q, %d", name, text, code)
		}
	}
}

func TestZonesNeedTheShortWay(t *testing.T) {
	for _, tc := range []struct {
		args     string
		shortWay []int64
		problems int
	}{
		{"-minutes 1", []int64{0, 0, 0}, 1},
		{"-minutes 1", []int64{0, 7, 0}, 0},
		{"-minutes 0.5", []int64{0, 0, 0}, 0},
		{"-minutes 1 -nodes 5", []int64{0, 0, 0}, 0},
	} {
		o, err := parseOptions(strings.Fields("-zones 2ms "+tc.args), io.Discard)
		testenv.Must(t, err)
		r := &run{o: o, out: io.Discard, outcome: outcome{shortWay: tc.shortWay}}
		if code := r.report(); code != tc.problems {
			t.Errorf("%s with %v: exit status %d, %q", tc.args, tc.shortWay, code, r.problems)
		}
	}
}

func TestCheckExits(t *testing.T) {
	at := seconds(0, 10, 20)
	windows := []window{
		{kind: "pause", begun: at[0], over: at[1]},
		{kind: "fsync-error", stops: true, begun: at[1], over: at[2]},
	}
	for name, tc := range map[string]struct {
		exit fault.Exit
		bad  bool
	}{
		"by design":          {fault.Exit{At: seconds(15)[0], Code: 1}, false},
		"a panic":            {fault.Exit{At: seconds(15)[0], Code: 2}, true},
		"by a signal":        {fault.Exit{At: seconds(15)[0], Code: -1}, true},
		"without a reason":   {fault.Exit{At: seconds(5)[0], Code: 1}, true},
		"outside all faults": {fault.Exit{At: seconds(25)[0], Code: 0}, true},
	} {
		r := &run{out: io.Discard, outcome: outcome{windows: windows}}
		r.checkExits([]fault.Exit{tc.exit})
		if bad := len(r.problems) == 1; bad != tc.bad {
			t.Errorf("%s: %q", name, r.problems)
		}
	}
}

func TestFindCrashes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "n1.log")
	text := "all well\nno panic: here\npanic: index out of range\n\tfatal error: indented\nfatal error: concurrent map writes\n"
	testenv.Must(t, os.WriteFile(path, []byte(text), 0o600))
	got, err := findCrashes(path)
	want := []string{"line 3: panic: index out of range", "line 5: fatal error: concurrent map writes"}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestUninjectedKindIsAProblem(t *testing.T) {
	r := &run{out: io.Discard, outcome: outcome{windows: []window{
		{kind: "pause", failed: true}, {kind: "pause"}, {kind: "loss", failed: true}, {kind: "loss", failed: true},
	}}}
	r.checkAllInjected()
	if len(r.problems) != 1 || !strings.HasPrefix(r.problems[0], "loss ") {
		t.Errorf("%q", r.problems)
	}
}

func TestHistoryRecordsAllTraffic(t *testing.T) {
	addr := testenv.Serve(t, func(nc net.Conn) { _, _ = io.CopyN(nc, nc, 4) })
	dir := t.TempDir()
	h, err := newHistory(dir, "echo", time.Now(), new(fault.Shards).Dial)
	testenv.Must(t, err)
	nc, err := h.dial(t.Context(), addr)
	testenv.Must(t, err)
	if _, err := nc.Write([]byte("\x00a\r\n")); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(nc); err != nil {
		t.Fatal(err)
	}
	testenv.Must(t, errors.Join(nc.Close(), h.close()))
	f, err := os.Open(filepath.Join(dir, "echo.history.gz"))
	testenv.Must(t, err)
	defer f.Close()
	zip, err := gzip.NewReader(f)
	testenv.Must(t, err)
	text, err := io.ReadAll(zip)
	testenv.Must(t, err)
	at := -1
	for _, want := range []string{"#1 to \"127", `#1 > "\x00a\r\n"`, `#1 < "\x00a\r\n"`, `#1 end "EOF"`} {
		i := strings.Index(string(text), want)
		if i <= at {
			t.Errorf("%q is not there, or in the wrong order:\n%s", want, text)
		}
		at = i
	}
}
