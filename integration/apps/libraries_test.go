package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Unlike the applications, the libraries of these tests hardly pause, so that each fault meets writes in flight. Those
// of go-redis are in integration/proxy.

func TestLibrariesNoticeNothingBehindProxy(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	if fault.Isolation() == nil && !fault.Inside() {
		runIsolated(t)
		return
	}
	if fault.Inside() {
		testenv.Must(t, fault.Enter())
	}
	o, r := runLibraries(t, "lan"+proxySuffix, "killed-leader,frozen-leader,cut-off-leader,killed-follower,rolling-restart")
	for _, f := range r.findings(o) {
		t.Errorf("%s %s: %s %v", f.fault.name, f.app, f.measure, condense(f.seen))
	}
}

// This test is the control of TestLibrariesNoticeNothingBehindProxy: without the proxy, the kills must double a write.
func TestLibrariesDoubleWritesBehindHAProxy(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	// A write is doubled only if its node dies after passing the write on and before replying. The kills of about two
	// runs in five meet such a write, so all of these runs miss by chance less than once in 3,000 tests.
	const maxRuns = 16
	for range maxRuns {
		o, r := runLibraries(t, "lan", "killed-leader,killed-follower")
		if slices.ContainsFunc(r.findings(o), func(f finding) bool { return f.measure == doubled }) {
			return
		}
	}
	t.Error("nothing was doubled, so the test with the proxy proves nothing")
}

// runLibraries gives the servers long timeouts, for the sake of busy machines. The libraries keep their defaults.
func runLibraries(t *testing.T, system, faults string) (options, results) {
	o, err := parseOptions([]string{
		"-root", root, "-binary", testcluster.Binary(t), "-dir", t.TempDir(), "-systems", system, "-faults", faults, "-v",
		"-server-flags", "--write-timeout-ms 7000", "-proxy-flags", "--timeout 20s",
	})
	testenv.Must(t, err)
	if _, err := os.Stat("programs/node_modules"); err != nil {
		testenv.Skipf(t, "scripts/test-deps.sh --applications installs what is needed: %v", err)
	}
	library := func(name string, command ...string) application {
		return application{
			name: name, producer: append(slices.Clip(command), "produce"), workers: [][]string{append(command, "work")},
			pause: 2 * time.Millisecond, redelivery: 10 * time.Second,
		}
	}
	o.apps = []application{
		library("ioredis", "node", "programs/list.js", "ioredis"),
		library("node-redis", "node", "programs/list.js", "node-redis"),
		library("redis-py-4", debianPython, "-B", "programs/list_app.py"),
		library("redis-py-7", root+"/"+currentPython, "-B", "programs/list_app.py"),
	}
	o.dropUnavailable()
	r := runSystem(t, o, system)
	var report strings.Builder
	printReport(&report, o, []results{r})
	t.Log("\n" + report.String())
	return o, r
}

// runIsolated runs the test again in namespaces of its own.
func runIsolated(t *testing.T) {
	var out testenv.Output
	cmd := exec.Command(self(), "-test.v", "-test.run", "^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "REDOUBT_BIN="+testcluster.Binary(t))
	cmd.Stdout = &out
	cmd.Stderr = &out
	status, err := fault.Isolated(t.Context(), cmd)
	t.Log(out.String())
	if err != nil || status != 0 {
		t.Errorf("status %d: %v", status, err)
	}
}
