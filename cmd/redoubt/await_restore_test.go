package main

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestAwaitRestore(t *testing.T) {
	t.Parallel()
	source, file := startCluster(t, 1)[0], filepath.Join(t.TempDir(), "backup.rdb")
	source.awaitReply("OK", "MSET", "k", "old", "other", "v")
	succeed := func(t *testing.T, args ...string) string {
		t.Helper()
		out, stderr, code := run(t, args...)
		if code != 0 {
			t.Fatalf("%q: exit status %d\n%s%s", args, code, out, stderr)
		}
		return out
	}
	succeed(t, "backup", "--addr", source.resp, "-o", file)

	for name, flags := range map[string][]string{"all keys": nil, "chosen keys": {"--keys", "k"}} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, "n1")
			n.process = launch(t, n.args("--bootstrap", "--await-restore")...)
			n.awaitCluster("it leads", anyStatus)
			for _, line := range []string{"PING", "GET k", "SET k new", "DBSIZE", "FLUSHALL", "EVAL return 0", "CLUSTER SLOTS"} {
				testenv.Contains(t, n.ask(strings.Fields(line)...), "LOADING the cluster waits")
			}
			testenv.Contains(t, n.ask("FEED", "CREATE", "f"), "LOADING the cluster waits")
			// Shards join before the restore, and add-shard asks for these.
			for _, line := range []string{"FUNCTION LIST", "FT._LIST", "FEED LIST"} {
				if reply := n.ask(strings.Fields(line)...); strings.Contains(reply, "LOADING") {
					t.Errorf("%s: %s", line, reply)
				}
			}
			restore := append([]string{"restore", file, "--addr", n.resp, "--if-awaited", "--patience", "1m"}, flags...)
			succeed(t, restore...)
			n.expect("old", "GET", "k")

			// An empty cluster is not a new one, not even after a restart.
			n.expect("OK", "FLUSHALL")
			n.stop()
			n.start(t, "--await-restore")
			testenv.Contains(t, succeed(t, restore...), "awaits no restore")
			n.awaitReply("0", "DBSIZE")

			// A second command may have asked before the first one was done.
			ui := terminal.New(nil, io.Discard, io.Discard)
			err := backup.Restore(t.Context(), n.admin(), ui, file, backup.Options{IfAwaited: true, Yes: true})
			testenv.Contains(t, fmt.Sprint(err), "restored in the meantime")
			n.expect("0", "DBSIZE")
		})
	}
}

func TestNodeJoinsAnOpenClusterThatAwaitsItsRestore(t *testing.T) {
	t.Parallel()
	first, second := newNode(t, "n1"), newNode(t, "n2")
	first.process = launch(t, first.args("--bootstrap", "--await-restore", "--stabilization-ms", "50")...)
	first.awaitCluster("it leads", anyStatus)
	second.process = launch(t, second.args("--join", first.resp, "--await-restore")...)
	first.awaitCluster("the second node has joined", func(st *cluster.ClusterStatus) bool { return len(st.Members) == 2 })
}
