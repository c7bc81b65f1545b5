package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/measure/keyusage"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func TestUsageSaysWhatASampleMisses(t *testing.T) {
	var out strings.Builder
	testenv.Must(t, printUsage(&out, &keyusage.Report{
		Before: &keyusage.Source{}, Source: keyusage.Source{Sampled: true, Measured: 7, UsedMemory: 1 << 30},
	}))
	testenv.Contains(t, out.String(), "a sample of 7; --all", "1.0 GiB", "the sample has missed", "may be chance")
}

func TestUsageOfEverySource(t *testing.T) {
	t.Parallel()
	expect := func(args string, status int, want ...string) {
		t.Helper()
		stdout, stderr, code := run(t, strings.Fields("usage "+args)...)
		output := strings.Join(strings.Fields(stdout+stderr), " ")
		if code != status || strings.Contains(output, "s3cret") || strings.Contains(output, "\x1b") {
			t.Errorf("usage %s: status %d, want %d\n%q", args, code, status, output)
		}
		testenv.Contains(t, output, want...)
	}
	archive, file, port := t.TempDir(), t.TempDir()+"/backup.rdb.gz", testport.Reserve(t, 4)
	shards := launch(t, "dev", "--http-port", "0", "--dir", t.TempDir(), "--port", strconv.Itoa(port),
		"--raft-port", strconv.Itoa(port+2), "--shards", "2", "--nodes", "1")
	n := newNode(t, "n1").start(t, "--bootstrap", "--archive-url", "file://"+archive)
	live := " redis://" + n.resp
	n.awaitReply("OK", "FLUSHALL")
	expect("--addr "+n.resp, 0, "0 B in 0 keys")
	for _, line := range []string{
		"HSET user:17:cart f v", "HSET user:18:cart f v", "SET \x1b[2J v EX 1000", "JSON.SET j $ [1]", "BF.ADD bf x",
		"TS.ADD ts 1 1", "XADD x * f v", "ZADD z 1 m", "RPUSH l x", "SADD s 1",
	} {
		n.ask(strings.Fields(line)...)
	}
	run(t, "backup", "--addr", n.resp, "-o", file)
	run(t, "archive", "base", "--addr", n.resp)
	shards.awaitOutput("Ctrl-C stops")
	run(t, "restore", file, "--addr", localAddr(port), "--yes")
	for _, source := range []string{live, file, archive, "--all --addr " + localAddr(port)} {
		expect(source, 0, "in 10 keys", "2 100% hash user:*:cart", `1 0% string "\x1b[2J"`, "hash no 0 user:17:cart")
	}
	expect(file+live, 0, "PREFIX +0 B", "(9 others)")

	n.ask("SET", "report:1", strings.Repeat("x", 1<<20))
	n.ask("MOVE", "report:1", "3")
	n.ask("DEL", "user:17:cart")
	expect(file+live, 0, "+1.0 MiB 0 B 1.0 MiB +1 100% string report:*", "-1 100% hash user:*:cart", "no 3 report:1")
	expect(file+live+" --keys user:* --keys r* --db 0 --json", 0, `"keys": 1,`, `"keys_before": 2`)

	n.expect("OK", "ACL", "SETUSER", "reader", "on", ">s3cret", "~user:*", "+@read", "+info", "+select", "+cluster|slots")
	asReader := "--user reader --password s3cret --addr " + n.resp
	expect(asReader, 1, "9 keys that the user may not read", "--allow-incomplete")
	expect(asReader+" --allow-incomplete", 0, "in 1 key ", "leaves out 9 keys")
	expect(asReader+" --keys user:*", 0, "in 1 key ")

	n.expect("OK", "ACL", "SETUSER", "reader", "~*", "-info", "-select")
	expect(asReader, 1, "cannot see the databases")
	expect(asReader+" --db 0", 0, "in 9 keys")
	sides := file + " redis://reader:s3cret@" + n.resp + " --keys l"
	expectDiff(t, sides, 2, "cannot see the databases")
	expectDiff(t, sides+" --db 0", 0, "1 equal")
	n.expect("OK", "CONFIG", "SET", "requirepass", "s3cret")
	expect("redis://:s3cret@"+n.resp, 0, "in 10 keys")
	expect("--addr "+n.resp, 1, "password")

	whole := testenv.ReadFile(t, file)
	expect(testenv.WriteFile(t, file+".cut", whole[:len(whole)/2]), 1, "source 1")
	expect(file+" --addr "+n.resp, 1, "another source")
	expect(file+" --largest 101", 1, "between 0 and 100")
}
