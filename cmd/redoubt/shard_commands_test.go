package main

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// TestShardCommands grows a cluster of "redoubt dev" by a third shard, shrinks it again and restarts it.
func TestShardCommands(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), testport.Reserve(t, 4)
	devArgs := []string{"dev", "--http-port", "0", "--dir", dir, "--port", strconv.Itoa(port), "--raft-port", strconv.Itoa(port + 2)}
	first := &node{resp: localAddr(port), process: launch(t, append(devArgs, "--shards", "2", "--nodes", "1")...)}
	third := newNode(t, "n1").start(t, "--bootstrap")
	first.awaitOutput("Ctrl-C stops")
	testenv.Contains(t, first.out.String(), "slots 0-8191\n", "slots 8192-16383\n")
	// The key is in slot 7629, which the first shard gives up.
	first.awaitReply("OK", "SET", "k", "v")
	first.awaitReply("OK", "ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+get")
	first.awaitReply("lib", "FUNCTION", "LOAD", "REPLACE", "#!lua name=lib\nredis.register_function('f', function() return 'copied' end)")
	operate := func(args ...string) string { return runCluster(t, append(args, "--addr", first.resp)...) }

	testenv.Contains(t, operate("add-shard", third.resp, "--dry-run"), "Nothing was changed")
	third.awaitReply("default", "ACL", "USERS")
	testenv.Contains(t, operate("add-shard", third.resp, "--yes"), "has 3 shards")
	operate("add-shard", third.resp, "--yes")
	testenv.Contains(t, operate("rebalance", "--yes"), "Moved 5461 slots with 1 key")
	testenv.Contains(t, operate("rebalance", "--yes"), "Nothing to move")
	third.awaitReply("v", "GET", "k")
	third.awaitReply("OK", "AUTH", "app", "secret")
	third.awaitReply("copied", "FCALL", "f", "0")
	first.await("the reports cover all shards", func() bool {
		return strings.Contains(operate("shards"), `function library "lib" is missing`) && strings.Count(operate("status"), "majority 1 of 1") == 3
	})

	operate("move-slots", "7629", "--to", first.resp, "--yes")
	_, refusal, _ := run(t, "cluster", "remove-shard", third.resp, "--addr", third.resp, "--yes")
	testenv.Contains(t, refusal, "nothing was changed", `function library "lib"`)
	operate("copy-users-and-functions", third.resp, "--yes")
	testenv.Contains(t, runCluster(t, "remove-shard", third.resp, "--addr", third.resp, "--yes"), "Removed shard")
	first.stop()
	first.process = launch(t, devArgs...)
	first.awaitOutput("Ready: 2 shards")
	first.awaitReply("v", "GET", "k")
}

func TestUnshard(t *testing.T) {
	t.Parallel()
	first, second := newNode(t, "n1").start(t, "--bootstrap"), newNode(t, "n1").start(t, "--bootstrap")
	operate := func(args ...string) string { return runCluster(t, append(args, "--yes", "--addr", first.resp)...) }
	first.awaitReply("OK", "SET", "k", "v")
	operate("add-shard", second.resp)
	runClusterFails(t, "remove all but one", "unshard", "--yes", "--addr", first.resp)
	// The shard that stays is not the one that began the cluster.
	operate("remove-shard", first.resp)
	testenv.Contains(t, runCluster(t, "unshard", "--yes", "--addr", second.resp), "no shards now")
	for restarted := range 2 {
		second.awaitReply("OK", "MSET", "a", "1", "b", "2")
		second.awaitReply("v", "GET", "k")
		second.awaitReply("OK", "READONLY")
		if restarted == 0 {
			second.stop()
			second.start(t)
		}
	}
	third := newNode(t, "n1").start(t, "--bootstrap")
	testenv.Contains(t, runCluster(t, "add-shard", third.resp, "--yes", "--addr", second.resp), "has 2 shards")
}

func TestShardCommandsLoseNothingUnasked(t *testing.T) {
	t.Parallel()
	first, second := newNode(t, "n1").start(t, "--bootstrap"), newNode(t, "n1").start(t, "--bootstrap")
	line := func(words string) []string { return strings.Fields("cluster " + words + " --yes --addr " + first.resp) }
	refused := func(words, flag string) {
		t.Helper()
		if _, errs, code := run(t, line(words)...); code != 1 || !strings.Contains(errs, "nothing was changed") || !strings.Contains(errs, flag) {
			t.Fatalf("%s: exit status %d, %s", words, code, errs)
		}
	}
	const asOperator = " --user operator --password pw"
	first.awaitReply("OK", "ACL", "SETUSER", "operator", "on", ">pw", "~*", "+@all", "-scan")
	first.expect("OK", "SET", "k", "v")
	add := "add-shard " + second.resp + asOperator
	refused(add, "--risk-series-rules")
	runCluster(t, line(add + " --risk-series-rules")[1:]...)

	// Each of the two slots fits into the second shard, but not both.
	second.expect("OK", "CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "allkeys-lru")
	for _, key := range []string{"k", "greeting"} {
		first.expect("OK", "SET", key, strings.Repeat("x", 2<<20))
	}
	move := "move-slots 7629,12714 --dry-run --to " + second.resp
	refused(move, "--lose-evicted-keys")
	runCluster(t, line(move + " --lose-evicted-keys")[1:]...)

	remove := "remove-shard " + second.resp + asOperator
	first.expect("OK", "ACL", "SETUSER", "operator", "-feed", "-function")
	refused(remove, "--lose-feed-records")
	refused(remove+" --lose-feed-records", "--ignore-differences")
	runCluster(t, line(remove + " --lose-feed-records --ignore-differences")[1:]...)
}

func TestShardCommandsWithFeeds(t *testing.T) {
	testenv.FullOnly(t, "TestFeedAcrossMoves of integration/feeds")
	t.Parallel()
	first, second := newNode(t, "n1").start(t, "--bootstrap"), newNode(t, "n1").start(t, "--bootstrap")
	line := func(words string) []string { return strings.Fields(words + " --yes --addr " + first.resp) }
	first.awaitReply("OK", "FEED", "CREATE", "f", "MAXBYTES", "16mb")
	first.expect("OK", "XGROUP", "CREATE", "__feed__:f", "g", "$")
	second.awaitReply("OK", "FEED", "CREATE", "own", "MAXBYTES", "1mb")
	runClusterFails(t, "it has change feeds", line("add-shard "+second.resp)...)
	second.expect("OK", "FEED", "DROP", "own")
	second.expect("OK", "CONFIG", "SET", "maxmemory", "8mb")
	runClusterFails(t, "no room for the cluster's change feeds", line("add-shard "+second.resp)...)
	second.expect("OK", "CONFIG", "SET", "maxmemory", "0")
	testenv.Contains(t, runCluster(t, line("add-shard "+second.resp)...), "THE PLAIN STREAM NAMES END")
	testenv.Contains(t, second.ask("INFO", "feeds"), "groups=1")

	first.expect("OK", "FEED", "_APPLY", "halfway", "0")
	_, refusal, _ := run(t, line("cluster rebalance --ignore-differences")...)
	testenv.Contains(t, refusal, "nothing was changed", "lacks the feed halfway")
	second.expect("OK", "FEED", "CREATE", "halfway")
	_, refusal, _ = run(t, line("cluster remove-shard "+first.resp+" --patience 2s")...)
	testenv.Contains(t, refusal, `group "g" has not acknowledged 1 record`, "--lose-feed-records")
	testenv.Contains(t, runCluster(t, line("remove-shard "+first.resp+" --lose-feed-records")...), "Removed shard")
	testenv.Contains(t, runCluster(t, "unshard", "--yes", "--addr", second.resp), "plain names back")
	second.expect("OK", "XGROUP", "CREATE", "__feed__:f", "g", "$")
}

// TestShardCommandsWithFailures kills the node through which a rebalance runs, and puts a shard back from a copy.
func TestShardCommandsWithFailures(t *testing.T) {
	testenv.FullOnly(t, "TestShardCommands")
	t.Parallel()
	launcher.Reserve(t, 4)
	source, target := startCluster(t, 3), newNode(t, "n1").start(t, "--bootstrap")
	source[0].awaitReply("OK", "MSET", "greeting", "hello", "k", "v") // slots 12714 and 7629
	testenv.Contains(t, runCluster(t, "add-shard", target.resp, "--addr", source[0].resp, "--yes"), "NO ROLLBACK")
	runClusterFails(t, "would both be restarted", "roll", "--restart-command", "false {id}", "--allow-pause", "--addr", target.resp)

	target.stop()
	rebalance := launch(t, "cluster", "rebalance", "--yes", "--addr", source[0].resp)
	rebalance.awaitOutput("is unavailable")
	source[0].signal(syscall.SIGKILL)
	target.start(t)
	target.await("the rebalance ends", func() bool { return strings.Contains(rebalance.out.String(), "Moved 8192 slots") })
	target.awaitReply("hello", "GET", "greeting")

	target.stop()
	old := t.TempDir()
	testenv.Must(t, os.CopyFS(old, os.DirFS(target.dir)))
	target.start(t)
	runCluster(t, "move-slots", "7629", "--to", target.resp, "--addr", source[1].resp, "--yes")
	runCluster(t, "move-slots", "12714", "--to", source[1].resp, "--addr", source[1].resp, "--yes")
	target.stop()
	log, _, _ := run(t, "inspect", "log", target.dir)
	testenv.Contains(t, log, "release; slots 12714 from", "passes ownership")
	target.dir = old
	testenv.Contains(t, runCluster(t, "recover", old, "--yes"), "fenced")
	target.start(t)
	target.await("the fence ends", func() bool {
		out := runCluster(t, "shards", "--addr", source[1].resp)
		return strings.Contains(out, "7629,8192-12713,12715-16383") && strings.Contains(out, "took over slots 7629 without")
	})
}

func TestStrictCheckComparesShards(t *testing.T) {
	t.Parallel()
	first := newNode(t, "n1").start(t, "--bootstrap", "--archive-url", "file://"+t.TempDir())
	second := newNode(t, "n1").start(t, "--bootstrap")
	line := func(words string) []string { return strings.Fields(words + " --addr " + first.resp) }
	testenv.Contains(t, runCluster(t, line("add-shard --yes "+second.resp)...), `Warning: archive-url is ""`)
	const strict = "check --strict --except archive"
	runCluster(t, line(strict+" --patience 1m")...)
	runClusterFails(t, "archive-url is", line("check --strict")...)

	first.expect("OK", "ACL", "SETUSER", "default", "-keys")
	testenv.Contains(t, second.ask("KEYS", "*"), "NOPERM")
	runCluster(t, line(strict)...)
	runCluster(t, line("acl setuser default allcommands")...)
	runCluster(t, line("acl setuser monitor on >look ~* +del +redoubt|status +redoubt|shards")...)
	runCluster(t, line(strict)...)
	const asMonitor = " --user monitor --password look"
	testenv.Contains(t, runCluster(t, line(strict+asMonitor)...), "was not fully compared")
	runClusterFails(t, "archive-url is", line("check --strict"+asMonitor)...)

	second.expect("OK", "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	runClusterFails(t, "maxmemory-policy is", line(strict)...)
	checklist, _, _ := run(t, line("cluster check --production --output json")...)
	testenv.Contains(t, checklist, "differs from shard")
	runCluster(t, line("check")...)
}
