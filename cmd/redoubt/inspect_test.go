package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/tools/inspect"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fillNode writes a few keys, takes a snapshot and writes again.
func fillNode(t *testing.T, n *node) {
	t.Helper()
	c, err := respclient.Dial(n.resp)
	testenv.Must(t, err)
	defer c.Close()
	do := func(args ...string) {
		t.Helper()
		if v, err := c.Do(args...); err != nil || v.IsError() {
			t.Fatalf("%q: %+v, %v", args, v, err)
		}
	}
	do("SET", "greeting", "hello world")
	do("SET", "big", strings.Repeat("x", 5000))
	do("EXPIRE", "greeting", "1000")
	do("SELECT", "3")
	do("RPUSH", "list", "a", "b")
	do("SAVE")
	do("SET", "after", "the snapshot")
}

func runInspect(t *testing.T, wantCode int, args ...string) (stdout, stderr string) {
	t.Helper()
	stdout, stderr, code := run(t, append([]string{"inspect"}, args...)...)
	if code != wantCode || (code == 0) != (stderr == "") {
		t.Fatalf("inspect %q: exit status %d, want %d\n%s%s", args, code, wantCode, stdout, stderr)
	}
	return stdout, stderr
}

func TestInspect(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1").start(t, "--bootstrap")
	n.await("the log and the book have its addresses", func() bool {
		b, err := os.ReadFile(filepath.Join(n.dir, "book"))
		return err == nil && strings.Contains(string(b), n.resp)
	})
	fillNode(t, n)
	_, stderr := runInspect(t, 1, "log", n.dir)
	testenv.Contains(t, stderr, "in use by another process", "stop that node first")
	n.stop()

	out, _ := runInspect(t, 0, "log", n.dir)
	testenv.Contains(t, out, "INDEX", "configuration", "n1 voter "+n.raft, "init", "member", `SET greeting "hello world"`, "...(5000 bytes)",
		"db3 RPUSH list a b", `db3 SET after "the snapshot"`)
	out, _ = runInspect(t, 0, "log", n.dir, "--from", "2", "--to", "4", "--limit", "2", "--output", "json")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	var e inspect.Entry
	if err := json.Unmarshal([]byte(lines[0]), &e); err != nil || len(lines) != 2 || e.Index != 2 || e.Offset == 0 {
		t.Errorf("%+v, %v:\n%s", e, err, out)
	}

	out, _ = runInspect(t, 0, "stable", n.dir)
	testenv.Contains(t, out, "n1", "term", "voted for", n.raft, "clients "+n.resp, "at least")

	out, _ = runInspect(t, 0, "snapshot", n.dir)
	testenv.Contains(t, out, "n1 voter "+n.raft, "greeting", "list")
	var snaps []inspect.Snapshot
	out, _ = runInspect(t, 0, "snapshot", n.dir, "--output", "json", "--largest", "1")
	if err := json.Unmarshal([]byte(out), &snaps); err != nil || len(snaps) != 1 || snaps[0].State == nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	s := snaps[0].State
	if len(s.Keys) != 2 || s.Keys[0].Keys != 2 || s.Keys[0].Expiring != 1 || s.Keys[1].DB != 3 || s.Keys[1].Type != "list" ||
		len(s.Largest) != 1 || s.Largest[0].Key != "big" {
		t.Errorf("%+v", s)
	}

	// The entries before a damaged one are printed, followed by the location of the damage.
	segments, err := filepath.Glob(filepath.Join(n.dir, "log", "*.wal"))
	if err != nil || len(segments) != 1 {
		t.Fatal(segments, err)
	}
	testenv.FlipBit(t, segments[0], "RPUSH")
	out, stderr = runInspect(t, 1, "log", n.dir)
	testenv.Contains(t, out, "SET greeting")
	testenv.Contains(t, stderr, "damaged", segments[0]+" at byte ", "checksum")
	if strings.Contains(out, "SET after") {
		t.Errorf("what is behind the damage is shown:\n%s", out)
	}
	state := filepath.Join(n.dir, "snapshots", snaps[0].ID, "state")
	testenv.FlipBit(t, state, "greeting")
	out, stderr = runInspect(t, 1, "snapshot", n.dir)
	testenv.Contains(t, out, "DAMAGED", "n1 voter "+n.raft)
	testenv.Contains(t, stderr, state, "offset")

	_, stderr = runInspect(t, 1, "log", t.TempDir())
	testenv.Contains(t, stderr, "not a Redoubt data directory")
}
