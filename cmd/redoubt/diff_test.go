package main

import (
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func expectDiff(t *testing.T, args string, status int, want ...string) {
	t.Helper()
	stdout, stderr, code := run(t, strings.Fields("diff --settle 10ms "+args)...)
	if code != status || strings.Contains(stdout+stderr, "s3cret") {
		t.Errorf("diff %s: status %d, want %d\n%s%s", args, code, status, stdout, stderr)
	}
	testenv.Contains(t, stdout+stderr, want...)
}

func TestDiffOfEverySource(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), testport.Reserve(t, 6)
	archive, file := t.TempDir(), dir+"/backup.rdb.gz"
	host := net.ParseIP(localHost)
	authority := testcert.SelfSigned(t, "ca", time.Hour)
	ca, _ := authority.Write(dir+"/ca.crt", dir+"/ca.key")
	cert, key := authority.Issue("n1", host).Write(dir+"/n1.crt", dir+"/n1.key")
	shards := launch(t, "dev", "--http-port", "0", "--dir", t.TempDir(), "--port", strconv.Itoa(port),
		"--raft-port", strconv.Itoa(port+2), "--shards", "2", "--nodes", "1")
	n := newNode(t, "n1").start(t, "--bootstrap", "--archive-url", "file://"+archive, "--tls-port", strconv.Itoa(port+4),
		"--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca)
	live := " redis://" + n.resp
	n.awaitReply("OK", "MSET", "a", "1", "b", "2")
	for _, line := range []string{
		"HSET h f v", "HEXPIRE h 1000 FIELDS 1 f", "JSON.SET j $ [1]", "BF.ADD bf x", "CF.ADD cf x", "TS.ADD ts 1 1",
		"CMS.INITBYDIM cms 9 2", "TOPK.RESERVE top 2", "TOPK.ADD top x", "TDIGEST.CREATE td", "TDIGEST.ADD td 2 1",
		"FT.SUGADD sug x 1", "XADD x * f v", "EXPIRE x 1000",
	} {
		n.ask(strings.Fields(line)...)
	}
	run(t, "backup", "--addr", n.resp, "-o", file)
	expectDiff(t, file+live, 0, "12 equal, 0 different")
	shards.awaitOutput("Ctrl-C stops")
	run(t, "restore", file, "--addr", localAddr(port), "--yes")
	expectDiff(t, "redis://"+localAddr(port)+live, 0, "12 equal")

	run(t, "archive", "base", "--addr", n.resp)
	n.expect("2", "INCR", "a")
	n.expect("1", "MOVE", "b", "3")
	const changed = "10 equal, 1 different, 1 only in A, 1 only in B, 0 not compared"
	expectDiff(t, "redis://"+localAddr(port)+live, 1, changed, "b in db 3: only in B", `A: string "1"`, `B: string "2"`)
	expectDiff(t, archive+"@before:INCR"+live, 1, changed)
	expectDiff(t, file+live+" --keys [ab] --keys h --db 0 --json", 1, `"equal": 1,`, `"only_in_b": 0`, `"key": "a"`)
	expectDiff(t, file+live+" --limit 1", 1, "and 2 more")

	for _, command := range []string{"drill", "verify"} {
		if _, stderr, code := run(t, "archive", command, "--addr", n.resp); code != 0 {
			t.Errorf("%s does not find the cluster's archive: %s", command, stderr)
		}
	}
	launch(t, "archive", "serve", "--addr", n.resp, "--bind", localHost, "--port", strconv.Itoa(port+5)).awaitOutput("Serving it")
	expectDiff(t, file+" redis://"+localAddr(port+5)+" --keys h", 0, "1 equal")
	expectDiff(t, live+" redis://"+localAddr(port+5)+" --keys h --require-leader", 0, "1 equal")

	n.expect("OK", "ACL", "SETUSER", "reader", "on", ">s3cret", "~h", "+@read", "+info", "+cluster|slots")
	n.expect("OK", "CONFIG", "SET", "requirepass", "s3cret")
	secure := localAddr(port+4) + " --cacert " + ca + " --cert " + cert + " --key " + key
	expectDiff(t, file+" rediss://:s3cret@"+secure, 1, changed)
	expectDiff(t, file+" rediss://reader:s3cret@"+secure+" --db 0", 2, "1 equal", "11 not compared", "NOPERM")
	expectDiff(t, "redis://"+localAddr(port)+live+" --password s3cret", 1, changed)
	expectDiff(t, file+live, 2, "side B", "asks for a password")

	whole := testenv.ReadFile(t, file)
	expectDiff(t, file+" "+testenv.WriteFile(t, dir+"/cut", whole[:len(whole)/2]), 2, "side B")
	expectDiff(t, file+" "+ca, 2, "neither")
	expectDiff(t, file+" :s3cret@"+n.resp, 1, changed)
	expectDiff(t, file+" :s3cret@"+localHost, 2, "begins with redis://")
	expectDiff(t, "redis://"+localAddr(port)+" redis://"+localAddr(port+1), 2, "nodes of the same cluster")
	expectDiff(t, live+" rediss://"+secure+" --password s3cret", 2, "the same server")
	expectDiff(t, file+" "+archive+"@", 2, "is empty")
	expectDiff(t, file+live+"/3", 2, "--db")
	expectDiff(t, file, 2, "two sides")
}

func TestCheckAwaitsOneOfSeveralAddresses(t *testing.T) {
	t.Parallel()
	var tried atomic.Bool
	hangsUp := testenv.Serve(t, func(c net.Conn) {
		tried.Store(true)
		_ = c.Close()
	})
	n := newNode(t, "n1")
	check := launch(t, "cluster", "check", "--patience", "1m", "--addr", n.resp+","+hangsUp)
	testenv.Eventually(t, "both addresses have failed", tried.Load)
	n.start(t, "--bootstrap")
	testenv.Eventually(t, "the check has passed", func() bool { return strings.Contains(check.out.String(), "is healthy") })
}
