package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// assertStartRefused runs a server that must not start. It expects exit status 1 and the reason once, on the last line
// of stderr.
func assertStartRefused(t *testing.T, args []string, why ...string) {
	t.Helper()
	stderr := runFails(t, args)
	last := lastLine(stderr)
	if !strings.HasPrefix(last, "redoubt: ") {
		t.Errorf("stderr:\n%s", stderr)
	}
	testenv.Contains(t, last, why...)
	if said := strings.Count(stderr, strings.TrimPrefix(last, "redoubt: ")); said != 1 {
		t.Errorf("said %d times:\n%s", said, stderr)
	}
}

func TestServerRefusesUsedPortOrDirectory(t *testing.T) {
	t.Parallel()
	first := newNode(t, "n1").start(t, "--bootstrap")
	other := newNode(t, "n2")

	other.resp = first.resp
	assertStartRefused(t, other.args("--bootstrap"), first.resp, "address already in use")
	other = newNode(t, "n2")
	other.raft = first.raft
	assertStartRefused(t, other.args("--bootstrap"), "peer port", first.raft, "address already in use")
	other = newNode(t, "n1")
	other.dir = first.dir
	assertStartRefused(t, other.args(), first.dir, "in use by another process")

	first.stop()
	other.id = "n9"
	assertStartRefused(t, other.args(), first.dir, `belongs to node "n1", not to "n9"`)
	other.id = "n1"
	assertStartRefused(t, other.args("--log-store", "boltdb"), first.dir, "log store differs", `was written with "wal"`)
	other.start(t)
}

func TestServerRefusesBadSettings(t *testing.T) {
	t.Parallel()
	conf := filepath.Join(t.TempDir(), "redoubt.conf")
	write := func(s string) { testenv.WriteFile(t, conf, s) }
	write("node-id n1\n\nmaxclient 10\n")
	assertStartRefused(t, []string{"server", "--config", conf}, conf+":3:", "maxclient")
	write("node-id n1\nmaxclients many\n")
	assertStartRefused(t, []string{"server", "--config", conf}, conf+":2:", "maxclients")
	write("node-id n1\nuser alice on >pw ~* +nothing\n")
	assertStartRefused(t, []string{"server", "--config", conf}, conf+":2:", "Unknown command or category name in ACL")
	write("node-id n1\n")
	assertStartRefused(t, []string{"server", "--config", conf, "--aclfile", conf + ".not"}, "opening file")
	assertStartRefused(t, []string{"server", "--config", conf + ".not"}, conf+".not")
	assertStartRefused(t, []string{"server", "--no-such-setting", "1"}, "no-such-setting")

	n := newNode(t, "n1")
	port := strings.TrimPrefix(n.raft, localHost)
	n.raft = "0.0.0.0" + port
	assertStartRefused(t, n.args("--bootstrap"), n.raft, "unprotected", "masterauth")
}

func TestServerRefusesForeignDirectory(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1")
	testenv.WriteFile(t, filepath.Join(n.dir, "thesis.tex"), "x")
	assertStartRefused(t, n.args("--bootstrap"), n.dir, "thesis.tex", "not a Redoubt data directory")
	if left, err := os.ReadDir(n.dir); err != nil || len(left) != 1 {
		t.Errorf("the directory was changed: %v, %v", left, err)
	}
}

// A redis.conf is checked in one pass, and its ignored settings are summarized in one line of the configured log.
// --check-config lists all of them and starts nothing.
func TestRedisConfiguration(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1")
	testenv.WriteFile(t, filepath.Join(n.dir, "thesis.tex"), "") // This keeps the node from starting.
	conf := filepath.Join(t.TempDir(), "redis.conf")
	testenv.WriteFile(t, conf, "\ufefflogfile stdout\r\ndaemonize yes\r\nrdbcompression yes\r\nlocale-collate \"\"\r\n")
	args := n.args("--bootstrap", "--config", conf)
	const lost = "settings without effect here: daemonize ("
	if out, errs, code := run(t, args...); code != 1 || strings.Count(out, lost) != 1 || strings.Contains(errs, lost) || strings.Contains(out, "rdbcompression") {
		t.Errorf("exit status %d, the standard output:\n%s\nthe standard error:\n%s", code, out, errs)
	}
	if out, errs, code := run(t, append(args, "--check-config")...); code != 0 || strings.Count(out, conf+":") != 3 || !strings.Contains(out, "rdbcompression") || errs != "" {
		t.Errorf("exit status %d:\n%s%s", code, out, errs)
	}
	testenv.WriteFile(t, conf, "prot 1\nappendonly yes\nuser a +gett\nrename-command none some\n")
	if out, errs, code := run(t, append(args, "--check-config")...); code != 1 || strings.Count(errs, conf+":") != 3 || !strings.Contains(errs, `did you mean "port"`) || !strings.Contains(out, "appendonly") {
		t.Errorf("exit status %d:\n%s%s", code, out, errs)
	}
}

// The reason also goes to the log file, because stderr may be discarded.
func TestServerWritesRefusalToItsLogFile(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n\x01")
	log := filepath.Join(t.TempDir(), "n1.log")
	assertStartRefused(t, n.args("--logfile", log), "node-id")
	testenv.Contains(t, testenv.ReadText(t, log), "node-id")
}

// The log is kept in the data directory here, as Redis packages do.
func TestLogSurvivesRotationAndSignals(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1")
	n.dir = filepath.Join(n.dir, "data")
	log := filepath.Join(n.dir, "n1.log")
	n.start(t, "--bootstrap", "--logfile", log)
	n.awaitCluster("n1 leads", anyStatus)
	testenv.Must(t, os.Rename(log, log+".1"))
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGPIPE} {
		testenv.Must(t, n.cmd.Process.Signal(s))
	}
	n.expect("OK", "CONFIG", "SET", "timeout", "77")
	n.await("the log goes on under its name", func() bool {
		b, _ := os.ReadFile(log)
		return strings.Contains(string(b), "value=77")
	})
	n.stop()
}

func TestServerIgnoresBootstrapAndJoinOnceItHasState(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1").start(t, "--bootstrap")
	named := func(st *cluster.ClusterStatus) bool { return st.ClusterID != "" }
	first := n.awaitCluster("n1 leads", named)
	n.stop()
	n.start(t, "--bootstrap")
	n.awaitCluster("n1 leads as before", anyStatus)
	n.expect("OK", "SET", "k", "v") // A directory without a write would count as empty.
	n.stop()
	other := newNode(t, "n2")
	n.start(t, "--join", other.resp)
	n.awaitOutput("there is no answer from " + other.resp) // That node may have joined since the data were written.
	other.start(t)
	again := n.awaitCluster("n1 leads again", named)
	if again.ClusterID != first.ClusterID || len(again.Members) != 1 {
		t.Errorf("%+v, then %+v", first, again)
	}
	n.awaitOutput("it does not join again")
}

// Nearly every redis.conf has "appendfsync everysec". That alone must not weaken durability.
func TestAppendfsyncAloneKeepsDurability(t *testing.T) {
	t.Parallel()
	launcher.NeedDisk(t)
	n := newNode(t, "n1")
	conf := testenv.WriteFile(t, filepath.Join(t.TempDir(), "redis.conf"), "appendfsync everysec\nno-appendfsync-on-rewrite yes\n")
	const notice, warning = "appendfsync has no effect without", "loses writes that were acknowledged"
	// expectSync checks the sync mode in INFO, then kills the node and checks the mode in its data directory.
	expectSync := func(sync string) {
		t.Helper()
		testenv.Contains(t, n.ask("INFO", "persistence"), "raft_log_sync:"+sync+"\r\n")
		n.signal(os.Kill)
		out, errs, code := run(t, "inspect", "stable", n.dir)
		if weak := strings.Contains(out, "not synced one by one"); code != 0 || weak != (sync != "always") {
			t.Errorf("the log, with sync %s: %d %s%s", sync, code, out, errs)
		}
	}

	n.start(t, "--config", conf, "--bootstrap")
	n.awaitOutput(notice)
	if out := n.out.String(); strings.Count(out, "appendfsync=") != 1 || strings.Contains(out, warning) {
		t.Errorf("it is to be said once, and truly:\n%s", out)
	}
	n.expect("OK", "CONFIG", "SET", "appendfsync", "no")
	n.expect("appendfsync no", "CONFIG", "GET", "appendfsync")
	n.expect("OK", "CONFIG", "REWRITE")
	if b, _ := os.ReadFile(conf); !strings.HasPrefix(string(b), "appendfsync no\n") {
		t.Errorf("the file after CONFIG REWRITE:\n%s", b)
	}
	expectSync("always")

	n.start(t, "--config", conf)
	n.expect("OK", "CONFIG", "SET", "lose-acknowledged-writes", "yes")
	n.awaitOutput(warning)
	expectSync("no")

	// The directory reopens with full durability, which is relaxed only while both settings say so.
	n.start(t, "--appendfsync", "everysec")
	expectSync("always")
	n.start(t, "--appendfsync", "everysec", "--lose-acknowledged-writes")
	n.expect("OK", "CONFIG", "SET", "appendfsync", "always")
	expectSync("always")

	other := newNode(t, "n2").start(t, "--bootstrap", "--log-store", "boltdb", "--config", conf)
	if got := other.ask("CONFIG", "SET", "lose-acknowledged-writes", "yes"); got == "OK" {
		t.Error("boltdb is left without its syncs")
	}
}
