package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/tools/checklist"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// These tests share a node, because its start takes longer than they do.
func TestOperatorOfOneNode(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1").start(t, "--bootstrap")
	n.awaitReply("OK", "SET", "k", "v")
	t.Run("production", func(t *testing.T) { testProduction(t, n) })
	t.Run("export and a dry run of the import", func(t *testing.T) { testExportAndDryRun(t, n) })
	t.Run("restart marks", func(t *testing.T) { testRestartMarks(t, n) })
	t.Run("dry run of memory settings", func(t *testing.T) { testDryRunOfMemorySettings(t, n) })
}

func testDryRunOfMemorySettings(t *testing.T, n *node) {
	dryRun := func(name, value string) []string {
		return []string{"cluster", "config", "set", name, value, "--addr", n.resp, "--dry-run"}
	}
	n.expect("OK", "CONFIG", "SET", "maxmemory", "100mb", "maxmemory-policy", "allkeys-lru")
	runFails(t, dryRun("maxmemory-evict-keys", "a:*"), "noeviction")

	n.expect("OK", "CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory-evict-keys", "a:* b:*")
	runFails(t, dryRun("maxmemory-policy", "allkeys-lru"), "noeviction")
	expectCaveats := func(args []string, caveats ...string) {
		t.Helper()
		out, _, _ := run(t, append(args, "--output", "json")...)
		testenv.Contains(t, out, caveats...)
	}
	expectCaveats(dryRun("maxmemory-evict-keys", "a:*"), "not checked whether the data outside the new cache fit")
	expectCaveats(append(dryRun("maxmemory", "1"), "--force"), "health and memory were not checked")

	n.expect("OK", "SET", "large", strings.Repeat("x", 6<<20))
	n.expect("OK", "CONFIG", "SET", "maxmemory-evict-keys", "", "maxmemory-policy", "volatile-lru")
	expectCaveats(dryRun("maxmemory", "3mb"), "keys may be evicted", "not checked whether the keys without a TTL fit")
	out, errs, _ := run(t, "cluster", "config", "set", "maxmemory", "3mb", "--addr", n.resp)
	testenv.Contains(t, out+errs, "former values again", "stay deleted")

	n.expect("OK", "CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "noeviction")
	expectCaveats(dryRun("maxmemory", "4mb"), "would still be full")
}

func testProduction(t *testing.T, n *node) {
	check := []string{"cluster", "check", "--production", "--addr", n.resp}
	verdicts := func(more ...string) string {
		out, _, code := run(t, append(append(check, "--output", "json"), more...)...)
		var r checklist.Report
		testenv.Must(t, json.Unmarshal([]byte(out), &r))
		if r.Ready != (code == 0) {
			t.Errorf("ready is %v, and the exit status %d", r.Ready, code)
		}
		all := ""
		for _, it := range r.Items {
			all += " " + it.Name + "=" + string(it.Verdict)
		}
		return all
	}
	testenv.Contains(t, verdicts(), "voters=failed", "password=failed", "archive=failed", "settings=ok", "eviction=ok",
		"debug=ok", "connections=ok", "client-tls=warning", "metrics=warning", "firewall=unchecked")

	n.expect("OK", "CONFIG", "SET", "maxmemory", "100mb", "maxmemory-policy", "allkeys-lru")
	n.expect("OK", "ACL", "SETUSER", "viewer", "on", ">look", "~*", "+redoubt|status", "+del", "+info")
	testenv.Contains(t, verdicts("--user", "viewer", "--password", "look"), "memory=ok", "eviction=warning",
		"password=unknown", "node-tls=unknown")

	// The test's directory may be in memory.
	testenv.Contains(t, runCluster(t, append(check[1:], "--except", "voters,password,archive,durability")...),
		"unchecked  voters", "n1: http-port is not set", "0 failed")
	runFails(t, check, "not ready for production: voters, ")
	runClusterFails(t, "no item", append(check[1:], "--except", "votes")...)
	runClusterFails(t, "needs --production", "check", "--except", "voters", "--addr", n.resp)
}

func testExportAndDryRun(t *testing.T, n *node) {
	dir := t.TempDir()
	file := filepath.Join(dir, "dump.rdb")
	out, errs, _ := run(t, "export", "--addr", n.resp, "-o", file, "--output", "json")
	var result struct{ File string }
	if err := json.Unmarshal([]byte(out), &result); err != nil || result.File != file {
		t.Fatalf("%q, %q, %v", out, errs, err)
	}
	old := program(t.Context(), t, "export", "--addr", n.resp, "--output", "json")
	old.Dir = dir
	said, err := old.CombinedOutput()
	testenv.Must(t, err)
	testenv.Contains(t, string(said), "-o FILE --output json")
	dump := testenv.ReadFile(t, filepath.Join(dir, "json"))

	n.expect("OK", "SET", "k", "later")
	aof := filepath.Join(dir, "appendonly.aof")
	testenv.Must(t, os.WriteFile(aof, []byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nw\r\n"), 0o600))
	for _, source := range []string{file, aof} {
		out, errs, _ = run(t, "import", source, "--addr", n.resp, "--replace", "--dry-run")
		testenv.Contains(t, out+errs, "1 keys would be sent")
	}
	testenv.Must(t, os.WriteFile(file, dump[:len(dump)-4], 0o600))
	runFails(t, []string{"import", file, "--addr", n.resp, "--replace", "--dry-run"}, "nothing was sent")
	n.expect("later", "GET", "k")
}

// The manual marks a setting with "restart" by its Change. A running server must agree with that for every setting.
func testRestartMarks(t *testing.T, n *node) {
	for _, section := range config.Sections {
		for _, s := range section.Settings {
			if s.Protected {
				continue
			}
			// The name is checked before the value, and the pair behind it makes the command fail in any case.
			reply := n.ask("CONFIG", "SET", s.Name, "another value", "no-such-setting", "1")
			if marked := s.Change >= config.OnRestart; marked != strings.Contains(reply, "immutable") {
				t.Errorf("%s is marked with restart: %v; CONFIG SET says: %s", s.Name, marked, reply)
			}
		}
	}
}

func TestKeyMeansOneThing(t *testing.T) {
	runFails(t, []string{"archive", "search", t.TempDir(), "--key", "user:*"}, "take --keys")
	runClusterFails(t, "--keys", "status", "--key", "user:*", "--addr", testport.Addr(t))
}
