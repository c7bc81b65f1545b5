package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestClusterConfig(t *testing.T) {
	t.Parallel()
	file := testenv.WriteFile(t, filepath.Join(t.TempDir(), "n1.conf"), "stabilization-ms 50\n")
	first := newNode(t, "n1").start(t, "--bootstrap", "--config", file)
	second := newNode(t, "n2").start(t, "--join", first.resp, "--acllog-max-len", "900")
	expect := func(line string, wantCode int, want ...string) {
		t.Helper()
		out, errs, code := run(t, strings.Fields("cluster "+line+" --addr "+first.resp)...)
		if code != wantCode || strings.Contains(out+errs, "s3cret") {
			t.Fatalf("%s: exit status %d: %s%s", line, code, out, errs)
		}
		testenv.Contains(t, out+errs, want...)
	}
	expect("check --voters 2 --patience 1m", 0)
	expect("config", 0, "acllog-max-len: 128 on n1; 900 on n2")
	expect("config set acllog-max-len 800 --rewrite", 1, "n2 has the new values, but not in its file")
	written, err := os.ReadFile(file)
	testenv.Must(t, err)
	testenv.Contains(t, string(written), "acllog-max-len 800")
	expect("config set databases 3", 1, "stopped at n2", "immutable")
	expect("config set min-replicas-to-write 5 --patience 1s", 1, "stopped at n1", "NOREPLICAS", "the cluster has its former values again")
	expect("config set maxclients 1", 1, "stopped at n2: it takes no new client")
	expect("config get min-slaves-to-write acllog-max-len", 0, "min-replicas-to-write: 0 on n1, n2", "acllog-max-len: 800 on n1, n2")
	expect("config set requirepass s3cret", 0)
	expect("config set requirepass s3cret2 -a s3cret", 0)
	expect("config get * -a s3cret2", 0, "requirepass: (hidden value 1) on n1, n2")
	second.stop()
	expect("config -a s3cret2", 1, "not compared: n2")
	expect("config set acllog-max-len 1000 -a s3cret2 --patience 0", 1, "nothing was changed")
	expect("config set acllog-max-len 1000 -a s3cret2 --force", 1, "n1 has the new values", "n2 was left out")
}
