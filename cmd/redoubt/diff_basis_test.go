package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// filledServer starts a server that has run some commands, which are separated by semicolons.
func filledServer(t *testing.T, script string) (addr string, do func(script string)) {
	s := resptest.Start(t)
	c := s.Dial(t)
	do = func(script string) {
		t.Helper()
		for line := range strings.SplitSeq(script, ";") {
			_, err := respclient.Check(c.Do(strings.Fields(line)...))
			testenv.Must(t, err)
		}
	}
	do(script)
	return s.Addr, do
}

func TestDiffListsContentBeforeDeadlines(t *testing.T) {
	t.Parallel()
	script := func(shift int) string {
		return fmt.Sprintf("SET a v PXAT %[1]d; SET b v PXAT %[1]d; HSET h f v; HPEXPIREAT h %[1]d FIELDS 1 f;", 4102444800000+shift)
	}
	a, _ := filledServer(t, script(0)+"SET y right; SET z v PXAT 4102444800000")
	b, atB := filledServer(t, script(7)+"SET y wrong; SET z v")
	sides := a + " " + b
	expectDiff(t, sides+" --limit 1", 1, "5 different", "1 in content and 4 only in deadlines", "up to 7ms", `"wrong"`,
		"and 4 more", "left out: users, functions, search indexes")
	expectDiff(t, sides+" --limit 2", 1, "z in db 0: other expiry", "and 3 more")
	expectDiff(t, sides+" --json", 1, `"different": 5`, `"other_expiry": 4`)
	expectDiff(t, sides+" --expiry-tolerance 6ms", 1, "0 equal")
	expectDiff(t, sides+" --expiry-tolerance 7ms", 1, "3 equal, 2 different", "3 only within the tolerance")
	atB("SET y right; DEL z; SET z v PXAT 4102444800000; SET due v EX 1000")
	expectDiff(t, sides+" --expiry-tolerance 1s", 1, "due in db 0: only in B")
	expectDiff(t, sides+" --expiry-tolerance 1h", 0, "6 equal")
}

func TestChoiceOfNoKeysGetsAWarning(t *testing.T) {
	t.Parallel()
	a, _ := filledServer(t, "SET user:1 a")
	b, _ := filledServer(t, "SET user:1 a")
	expectDiff(t, a+" "+b+" --keys user:*,order:*", 0, "warning: --keys", "repeat the flag")
	expectDiff(t, a+" "+b+" --keys user:* --keys order: --db 0 --db 3 --json", 0, `"warnings"`, `warning: --keys "order:"`, "--db 3 matches no")
	if _, stderr, _ := run(t, "diff", a, b, "--keys", "user:*", "--db", "0"); stderr != "" {
		t.Errorf("a choice that matches gives %q", stderr)
	}
	_, stderr, _ := run(t, "usage", a, "--keys", "user:")
	testenv.Contains(t, stderr, "a prefix needs a *")
}

func TestDiffOfOpenBuckets(t *testing.T) {
	t.Parallel()
	const create, rule = "TS.CREATE raw; TS.CREATE sums;", "TS.CREATERULE raw sums AGGREGATION sum 100;"
	a, _ := filledServer(t, create+rule+"TS.ADD raw 1 5; TS.ADD raw 2 1")
	b, _ := filledServer(t, create+"TS.ADD raw 1 5;"+rule+"TS.ADD raw 2 1")
	expectDiff(t, a+" "+b, 1, "1 equal, 1 different", `open-bucket="0 6"`, `open-bucket="0 1"`)
	expectDiff(t, a+" "+b+" --keys sums", 0, "1 equal")
}

func TestDiffLeavesOutOnlyTheImportsOwnKey(t *testing.T) {
	t.Parallel()
	a, _ := filledServer(t, "SET k v")
	b, atB := filledServer(t, "SET k v; HSET redoubt:import:live owner ABCDEFGHIJKLMNOPQRSTUVW234 source host:1")
	expectDiff(t, a+" "+b, 0, "1 equal")
	atB("HSET redoubt:import:live owner alice")
	expectDiff(t, a+" "+b, 1, "1 only in B")
	atB("SET redoubt:import:live mine")
	expectDiff(t, a+" "+b, 1, "1 only in B")
}

func TestDiffAndUsageOfAppendOnlyFiles(t *testing.T) {
	t.Parallel()
	addr, _ := filledServer(t, "SET n 2; SELECT 3; RPUSH l x")
	first := respclient.AppendCommand(nil, "SET", "n", "1")
	var second []byte
	for _, line := range []string{"INCR n", "SELECT 3", "RPUSH l x"} {
		second = respclient.AppendCommand(second, strings.Fields(line)...)
	}
	dir := t.TempDir()
	testenv.WriteFile(t, dir+"/base", first)
	testenv.WriteFile(t, dir+"/more", second)
	manifest := testenv.WriteFile(t, dir+"/a.manifest", "file base seq 1 type b\nfile more seq 1 type i\n")
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(append(first, second...))
	testenv.Must(t, err)
	testenv.Must(t, w.Close())
	for _, source := range []string{dir, manifest, testenv.WriteFile(t, dir+"/appendonly.aof", packed.Bytes())} {
		expectDiff(t, source+" "+addr, 0, "2 equal")
		stdout, _, _ := run(t, "usage", source)
		testenv.Contains(t, stdout, "in 2 keys")
	}
	piped := program(t.Context(), t, "diff", "-", addr)
	piped.Stdin = &packed
	output, err := piped.CombinedOutput()
	testenv.Contains(t, string(output), "the standard input", "2 equal")
	testenv.Must(t, err)
	expectDiff(t, "- "+addr, 2, "is empty")
	expectDiff(t, "- -", 2, "only one")

	testenv.WriteFile(t, dir+"/more", respclient.AppendCommand(second, "GRAPH.QUERY", "g", "x"))
	expectDiff(t, dir+" "+addr, 2, "1 not compared", "GRAPH.QUERY")
	testenv.WriteFile(t, dir+"/more", respclient.AppendCommand(second, "INCR", "l"))
	expectDiff(t, dir+" "+addr, 2, "1 commands of the file failed")
}

func TestDiffAndUsageWithFewRights(t *testing.T) {
	t.Parallel()
	script := fmt.Sprintf("SET user:1 %s PXAT %d; HSET h f v; RPUSH l x; SADD s x; ZADD z 1 x; XADD x 1-1 f v",
		strings.Repeat("v", 10240), time.Now().Add(time.Hour).UnixMilli())
	a, atA := filledServer(t, script)
	b, _ := filledServer(t, script)
	atA("ACL SETUSER reader on >s3cret ~* +@read -memory -pexpiretime -dump")
	reader := "redis://reader:s3cret@" + a
	expectDiff(t, reader+" "+b+" --settle 1s", 2, "6 equal", "cannot see the databases")
	expectDiff(t, reader+" "+b+" --settle 1s --db 0", 0, "6 equal", "A: its deadlines are estimated", "this machine's clock", "resets the idle times")
	stdout, stderr, _ := run(t, "usage", reader, "--all", "--db", "0")
	testenv.Contains(t, stdout+stderr, "in 6 keys", "10.1 KiB", "refuses MEMORY USAGE", "resets the idle times")
	expectDiff(t, reader+" "+a, 2, "the same server")
	atA("BF.ADD bloom x")
	expectDiff(t, reader+" "+b+" --keys bloom --db 0", 2, "only DUMP shows")
}
