package backup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/cutoff"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// revertOf runs a deploy, and returns the command that takes it back.
func revertOf(t *testing.T, addr string, deploy func()) []string {
	nextMilli := func() string {
		last := time.Now().UnixMilli()
		testcluster.Await(t, "the clock moves on", func() bool { return time.Now().UnixMilli() > last+1 })
		return archive.FormatTime(last + 1)
	}
	since := nextMilli()
	deploy()
	return []string{"revert", "--addr", addr, "--keys", "a:*", "--yes", "--since", since, "--until", nextMilli()}
}

// sendLine pipelines commands that are separated by semicolons, and returns the texts of their replies.
func sendLine(t *testing.T, conn *respclient.Conn, line string) string {
	t.Helper()
	var calls [][]string
	for call := range strings.SplitSeq(line, ";") {
		calls = append(calls, strings.Fields(call))
	}
	var texts []string
	for _, reply := range talk.Pipeline(t, conn, calls) {
		if reply.IsError() {
			t.Fatalf("%.200s: %s", line, reply.Str)
		}
		texts = append(texts, reply.Flat()...)
	}
	return strings.Join(texts, ",")
}

func expectLine(t *testing.T, conn *respclient.Conn, line, want string) {
	t.Helper()
	if got := sendLine(t, conn, line); got != want {
		t.Errorf("%s: got %s, want %s", line, got, want)
	}
}

func awaitFirstExpiry(t *testing.T, n *testcluster.Node) {
	testcluster.Await(t, "the expired key is removed", func() bool { return n.InfoInt("stats", "expired_keys") > 0 })
}

func startArchived(t *testing.T, flags ...string) (*testcluster.Node, *respclient.Conn) {
	o := testnode.ArchivingTo(objstore.FolderURL(t.TempDir()))
	o.Flags = append(o.Flags, flags...)
	n := testcluster.Start(t, o).Leader()
	testnode.AwaitArchive(t, n)
	return n, talk.Dial(t, n.RespAddr)
}

func TestRevertOfABadDeploy(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "MSET a:from 100 a:to 100 a:count 5 a:good 1 a:left 1 a:lost 1 a:ttl 1 other 1")
	revert := revertOf(t, n.RespAddr, func() {
		sendLine(t, conn, "DECRBY a:from 10; INCRBY a:to 10; INCR a:count; DEL a:lost; PEXPIRE a:ttl 1; SET a:new 1; INCR other")
	})
	awaitFirstExpiry(t, n)
	sendLine(t, conn, "INCRBY a:from 10; INCR a:good; DEL a:left") // The deposit makes a:from look as if it were back.
	const all = "MGET a:from a:to a:count a:good a:left a:lost a:ttl a:new other"
	output, status := operator.Run(t, revert...)
	testenv.Contains(t, fmt.Sprint(output, "status ", status), "6 matching keys", "Good writes", "1 key will be DELETED", "a:new",
		"a:from (database 0)\n    before: string \"100\"\n    after:  string \"90\"\n    now:    string \"100\"", "--partial", "status 1")
	operator.MustRun(t, append(revert, "--partial", "--dry-run")...)
	expectLine(t, conn, all, "100,110,6,2,,,,1,2")
	testenv.Contains(t, operator.MustRun(t, append(revert, "--partial")...), "5 of 6 keys reverted; 1 key left")
	expectLine(t, conn, all, "100,100,5,2,,1,1,,2")
	testenv.Contains(t, n.Log(), "revert", "a:*", "state=incomplete", "written=5 left=1")
	sendLine(t, conn, "INCR a:count; SET a:new 1") // Both look as if they had never been reverted.
	testenv.Contains(t, operator.MustRun(t, append(revert, "--partial")...), "5 keys went back earlier")
	expectLine(t, conn, all, "100,100,6,2,,1,1,1,2")
}

// An undo finds the keys by the marks that the revert has left in the archive, so those are a format.
func TestUndoOfARevertByLastRelease(t *testing.T) {
	testenv.FullOnly(t, "TestRevertKeepsGroupsWhole")
	t.Parallel()
	last := testenv.LastRelease(t)
	o := testnode.ArchivingTo(objstore.FolderURL(t.TempDir()))
	o.Binary = last // Its tool cannot replay the log of a newer level.
	n := testcluster.Start(t, o).Leader()
	testnode.AwaitArchive(t, n)
	conn := talk.Dial(t, n.RespAddr)
	sendLine(t, conn, "SET a:k before")
	revert := revertOf(t, n.RespAddr, func() { sendLine(t, conn, "SET a:k after") })
	if out, err := exec.Command(last, revert...).CombinedOutput(); err != nil {
		t.Fatalf("the last release cannot revert: %v\n%s", err, out)
	}
	expectLine(t, conn, "GET a:k", "before")
	operator.MustRun(t, append(revert, "--undo")...)
	expectLine(t, conn, "GET a:k", "after")
}

func TestRevertKeepsGroupsWhole(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "MSET a:1 100 a:2 100 a:3 100 b:shop 0 a:moved 7; FT.CREATE index SCHEMA f TAG; XGROUP CREATE a:x g 0 MKSTREAM")
	revert := revertOf(t, n.RespAddr, func() {
		sendLine(t, conn, `MULTI; DECRBY a:1 40; SET a:escrow 40; EXEC; MULTI; DECRBY a:2 5; INCRBY b:shop 5; EXEC; MOVE a:moved 2;
			SET temporary 1; RENAME temporary a:3; FT.DROPINDEX index; XGROUP CREATECONSUMER a:x g worker`)
	})
	sendLine(t, conn, "UNLINK a:escrow") // A revert would send the same command.
	const all, damaged = "MGET a:1 a:2 a:3 b:shop a:moved; SELECT 2; GET a:moved; SELECT 0", "60,95,1,5,,OK,7,OK"
	output, status := operator.Run(t, append(revert, "--db", "0", "--skip-conflicts")...)
	testenv.Contains(t, fmt.Sprint(output, "status ", status), "2 other keys", "b:shop (database 0)", "a:moved (database 2)",
		"--db 2 --keys 'b:*'", "the search index index", "the consumer worker", "status 1")
	operator.MustFail(t, "1 key changed again", append(revert, "--allow-outside")...)
	expectLine(t, conn, all, damaged)
	revert = append(revert, "--keys", "b:*", "--skip-conflicts")
	testenv.Contains(t, operator.MustRun(t, revert...), "one transaction", "5 of 7 keys reverted; 2 keys left, with 1 conflict")
	expectLine(t, conn, all, "60,100,100,0,7,OK,,OK")
	testenv.Contains(t, operator.MustRun(t, append(revert, "--undo")...), "5 of 5 keys put back")
	expectLine(t, conn, all, damaged)
	// The revert and its undo are no conflicts for a wider window.
	operator.MustRun(t, append(revert, "--until", archive.FormatTime(time.Now().UnixMilli()))...)
	expectLine(t, conn, all, "100,100,100,0,7,OK,,OK")
}

func TestRevertBesideAJournal(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	revert := revertOf(t, n.RespAddr, func() {
		for i := range 4 {
			sendLine(t, conn, fmt.Sprintf("MULTI; DECR a:from%d; INCR a:to%[1]d; XADD journal * n 1; INCR a:count; EXEC", i))
		}
	})
	sendLine(t, conn, "INCR a:to0")
	revert = append(revert, "--skip-conflicts")
	output, status := operator.Run(t, append(revert, "--allow-outside")...)
	testenv.Contains(t, fmt.Sprint(output, "status ", status), "share 2 keys:\n  journal\n  a:count\n", "fee account",
		"6 keys would go back", "no key can go back; 9 keys left", "status 1")
	revert = append(revert, "--ignore", "journal", "--ignore", "a:c*")
	testenv.Contains(t, operator.MustRun(t, revert...), "6 of 8 keys reverted", "2 keys that the window has written will stay",
		"Phase 1 of 6", "Phase 2 of 6", "Phase 3 of 6", "Phase 4 of 6", "Phase 5 of 6", "Phase 6 of 6")
	const all = "MGET a:from0 a:to0 a:from1 a:to1 a:count; XLEN journal"
	expectLine(t, conn, all, "-1,2,,,4,4")
	testenv.Contains(t, operator.MustRun(t, revert...), "6 keys went back earlier")
	sendLine(t, conn, "INCR a:to3")
	if output := operator.MustRun(t, append(revert, "--undo")...); strings.Contains(output, "reverted") {
		t.Errorf("an undo speaks of reverted keys:\n%s", output)
	}
	expectLine(t, conn, all, "-1,2,-1,1,4,4")
}

// Each way past the conflict would leave a queue with jobs whose data are gone.
func TestRevertAdvisesNothingThatBreaksAQueue(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	for queue, c := range []struct {
		jobs    int
		enqueue string
	}{{1, "LPUSH Q:wait ID"}, {8, "LPUSH Q:wait job:ID"}, {8, "ZADD Q:wait NX 99 Q:job:ID"}} {
		add := func(id int) {
			names := strings.NewReplacer("Q", fmt.Sprint("a:", queue), "ID", strconv.Itoa(id))
			sendLine(t, conn, names.Replace("MULTI; INCR Q:count; HSET Q:job:ID data 1; "+c.enqueue+"; EXEC"))
		}
		revert := revertOf(t, n.RespAddr, func() {
			for id := range c.jobs {
				add(id)
			}
		})
		add(c.jobs)
		output, status := operator.Run(t, revert...)
		testenv.Contains(t, fmt.Sprint(output, "status ", status), fmt.Sprintf("an index:\n  a:%d:wait\n", queue), "status 1")
		if strings.Contains(output, "--ignore a:") || strings.Contains(output, "--partial alone") {
			t.Errorf("%d jobs by %s get harmful advice:\n%s", c.jobs, c.enqueue, output)
		}
		testenv.Contains(t, operator.MustRun(t, append(revert, "--partial", "--dry-run")...), "WITHOUT DATA", "SPLIT 1 group")
		revert[slices.Index(revert, "--keys")+1] = "a:*:job:*"
		operator.MustFail(t, "through the application. Choosing them adds 2 conflicts", revert...)
	}
}

// The later write shares the window's log entry and leaves the value as it was, so only a new replay can show it.
func TestRevertSeesAWriteInTheLastMillisecondOfItsWindow(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "SET k bad; SET k bad")
	_, rows, _ := strings.Cut(operator.MustRun(t, "archive", "history", "k", "--addr", n.RespAddr), "VALUE AFTER IT\n")
	at := strings.Fields(rows)[1]
	output, status := operator.Run(t, "revert", "--addr", n.RespAddr, "--keys", "k", "--yes", "--first", at, "--last", at)
	testenv.Contains(t, fmt.Sprint(output, "status ", status), "changed again", `"bad" when it was read`, "status 1")
}

func TestRevertFollowsAGroupThroughASwap(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "MSET a:1 100 b:1 100")
	revert := revertOf(t, n.RespAddr, func() {
		sendLine(t, conn, "SWAPDB 0 1; SELECT 1; MULTI; DECRBY a:1 5; INCRBY b:1 5; EXEC; SWAPDB 0 1; SELECT 0")
	})
	operator.MustFail(t, "changed together with chosen keys", revert...)
	operator.MustFail(t, "the other database of SWAPDB 0 1", append(revert, "--db", "0")...)
	sendLine(t, conn, "INCR b:1")
	operator.MustFail(t, "no key can go back", append(revert, "--keys", "b:*", "--skip-conflicts")...)
	expectLine(t, conn, "MGET a:1 b:1", "95,106")
}

func TestRevertSeesAKeyThatWasProlonged(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "SET a:payer 100")
	revert := revertOf(t, n.RespAddr, func() {
		sendLine(t, conn, "MULTI; DECRBY a:payer 40; SET a:hold 40 PX 2000; SET a:lapses 1 PX 2000; EXEC")
	})
	confirmed := sendLine(t, conn, "PERSIST a:hold") == "1" // A slow machine may come too late.
	awaitFirstExpiry(t, n)
	output, status := operator.Run(t, revert...)
	if got := sendLine(t, conn, "GET a:payer"); confirmed != (got == "60") || confirmed != (status == 1) {
		t.Errorf("confirmed: %t, but the payer has %s after status %d:\n%s", confirmed, got, status, output)
	}
}

func TestRevertKeepsTheOpenBucketOfARule(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "TS.CREATE a:raw; TS.CREATE sum; TS.CREATERULE a:raw sum AGGREGATION sum 1000; TS.ADD a:raw 10 500; TS.ADD a:raw 20 500")
	operator.MustRun(t, revertOf(t, n.RespAddr, func() { sendLine(t, conn, "TS.ADD a:raw 30 999") })...)
	expectLine(t, conn, "TS.ADD a:raw 40 1; TS.ADD a:raw 1500 1; TS.RANGE sum 0 0", "40,1500,0,1001")
}

// Two writes that cancel each other follow the plan, so no value shows them.
func TestRevertOfManyKeysIsOneTransaction(t *testing.T) {
	testenv.FullOnly(t, "TestRevertKeepsGroupsWhole")
	t.Parallel()
	const keys = 100_000
	n, conn := startArchived(t)
	setAll := func(value string) {
		talk.MustDo(t, conn, "EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'a:' .. i, ARGV[2]) end", "0", strconv.Itoa(keys), value)
	}
	setAll("5")
	revert := revertOf(t, n.RespAddr, func() {
		setAll("6")
		sendLine(t, conn, "SET a:alone 1")
	})
	first := testcluster.Execute(t, "revert", t.TempDir()+"/log", append([]string{testcluster.Binary(t)}, append(revert, "--password", "")...)...)
	testcluster.Await(t, "the plan is made", func() bool { return strings.Contains(first.Log(), "will be set back") || !first.Running() })
	seen := sendLine(t, conn, "MULTI; INCR a:7; DECR a:7; EXEC")
	first.Wait()
	if strings.HasSuffix(seen, ",5") { // The revert was faster.
		expectLine(t, conn, "MGET a:1 a:100000 a:alone", "5,5,")
		return
	}
	testenv.Contains(t, first.Log(), "one transaction", "0 of 100001 keys reverted")
	expectLine(t, conn, "MGET a:1 a:100000 a:alone", "6,6,1")
	var commands [][]string
	for line := range strings.Lines(first.Log()) {
		if rest, ok := strings.CutPrefix(line, "  redoubt "); ok {
			commands = append(commands, strings.Fields(strings.ReplaceAll(rest, "'", "")))
		}
	}
	if len(commands) != 2 || strings.Contains(first.Log(), "--password") {
		t.Fatalf("want two commands without a password:\n%s", first.Log())
	}
	operator.MustRun(t, commands[0]...)
	expectLine(t, conn, "MGET a:1 a:100000 a:alone", "6,6,")
	operator.MustRun(t, commands[1]...)
	expectLine(t, conn, "MGET a:1 a:100000 a:alone", "6,6,1")
}

func TestRevertWithSmallEntries(t *testing.T) {
	testenv.FullOnly(t, "TestRevertKeepsGroupsWhole")
	t.Parallel()
	n, conn := startArchived(t, "--raft-max-entry-bytes", "65536", "--batch-entry-bytes", "32768")
	revert := revertOf(t, n.RespAddr, func() {
		talk.MustDo(t, conn, "EVAL", "for i = 1, 3000 do redis.call('SET', 'a:' .. ('x'):rep(80) .. i, 1) end", "0")
	})
	testenv.Contains(t, operator.MustRun(t, revert...), "raft-max-entry-bytes", "cannot hold 1 group", "3000 of 3000 keys")
	expectLine(t, conn, "DBSIZE", "0")
}

func TestRevertRefusesAnArchiveThatStaysBehind(t *testing.T) {
	testenv.FullOnly(t, "TestRevertKeepsGroupsWhole")
	t.Parallel()
	folder, saved := t.TempDir(), t.TempDir()
	n := testcluster.Start(t, testnode.ArchivingTo(objstore.FolderURL(folder))).Leader()
	testnode.AwaitArchive(t, n)
	conn := talk.Dial(t, n.RespAddr)
	revert := revertOf(t, n.RespAddr, func() { sendLine(t, conn, "SET a:1 bad") })
	operator.MustRun(t, append(revert, "--dry-run")...)
	testenv.Must(t, os.CopyFS(saved, os.DirFS(folder)))
	sendLine(t, conn, "SET a:1 bad")
	operator.MustFail(t, "conflicts cannot be told", append(revert, "--archive", saved)...)
	expectLine(t, conn, "GET a:1", "bad")
}

func TestRevertRefusesTheArchiveOfAnotherCluster(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	other := testcluster.Start(t, testnode.ArchivingTo(objstore.FolderURL(folder))).Leader()
	testnode.AwaitArchive(t, other)
	n, conn := startArchived(t)
	revert := revertOf(t, n.RespAddr, func() { sendLine(t, conn, "SET a:1 bad") })
	operator.MustFail(t, "not the cluster at --addr", append(revert, "--archive", folder)...)
}

// The commands of a pipeline share a log entry, so both commands must look inside of one.
func TestHistoryAndRevertByPosition(t *testing.T) {
	testenv.FullOnly(t, "TestRevertOfABadDeploy")
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "SET k* 1; SET kx 1; INCR k*; INCR kx; MULTI; INCR k*; INCR k*; EXEC; SET ky 1")
	history := func() (positions []string, values string) {
		_, text, _ := strings.Cut(operator.MustRun(t, "archive", "history", "k*", "--addr", n.RespAddr), "VALUE AFTER IT\n")
		for line := range strings.Lines(text) {
			words := strings.Fields(line)
			positions = append(positions, words[1])
			values += words[2] + "=" + strings.Trim(words[len(words)-1], `"`) + " "
		}
		return positions, values
	}
	at, _ := history()
	revert := []string{"revert", "--addr", n.RespAddr, "--keys", "*", "--yes"}
	operator.MustFail(t, "ends before it begins", append(revert, "--first", at[3], "--last", at[1])...)
	operator.MustFail(t, "no write at", append(revert, "--first", at[1], "--last", at[3]+"0")...)
	operator.MustFail(t, "write it as", append(revert, "--first", at[1], "--until", "1s ago")...)
	operator.MustFail(t, "changed again", append(revert, "--first", at[1], "--last", at[1], "--dry-run")...)
	operator.MustRun(t, append(revert, "--first", at[1], "--last", at[3])...)
	expectLine(t, conn, "MGET k* kx ky; FLUSHALL; SET k* 9 PX 20", "1,1,1,OK,OK")
	awaitFirstExpiry(t, n)
	sendLine(t, conn, "SET other 1") // An expiry alone is not uploaded at once.
	_, values := history()
	testenv.Contains(t, values, "SET=1 INCR=2 INCR=- INCR=4 RESTORE=1 FLUSHALL=absent SET=", "(expired)=absent")
}

func TestRevertOfEveryType(t *testing.T) {
	testenv.FullOnly(t, "TestRevertOfABadDeploy")
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, `SELECT 3; HSET a:h f 1 g 2; HEXPIRE a:h 9000 FIELDS 1 f; RPUSH a:l x; EXPIRE a:l 9000; SADD a:s x; ZADD a:z 1 x;
		XADD a:x 1 f v; XGROUP CREATE a:x g 0; JSON.SET a:j $ [1]; BF.ADD a:b x; CF.ADD a:c x; CMS.INITBYDIM a:m 9 2; TOPK.RESERVE a:k 2;
		TDIGEST.CREATE a:d; FT.SUGADD a:g xx 1; TS.CREATE a:t; TS.CREATE a:u; TS.CREATERULE a:t a:u AGGREGATION sum 10; TS.ADD a:t 1 1`)
	talk.SendAll(t, conn, []string{"SET", "a:\xff large", incompressible(6 << 20)})
	const all = `HGETALL a:h; HPEXPIRETIME a:h FIELDS 2 f g; PEXPIRETIME a:l; SMEMBERS a:s; ZSCORE a:z x; XINFO GROUPS a:x; JSON.GET a:j;
		BF.CARD a:b; CF.COUNT a:c y; CMS.QUERY a:m x; TOPK.LIST a:k; TDIGEST.MAX a:d; FT.SUGLEN a:g; TS.RANGE a:t - +; DBSIZE`
	want := sendLine(t, conn, all)
	revert := revertOf(t, n.RespAddr, func() {
		sendLine(t, conn, `HPERSIST a:h FIELDS 1 f; PERSIST a:l; SET a:s x; ZADD a:z 2 x; XREADGROUP GROUP g c STREAMS a:x >; JSON.SET a:j $ 2;
			BF.ADD a:b y; CF.ADD a:c y; CMS.INCRBY a:m x 1; TOPK.ADD a:k x; TDIGEST.ADD a:d 1; FT.SUGADD a:g yy 1; TS.ADD a:t 2 5`)
		talk.SendAll(t, conn, []string{"DEL", "a:\xff large"})
	})
	sendLine(t, conn, "ACL SETUSER reader on >pw ~* +@all -restore; CONFIG SET maxmemory 5mb")
	operator.MustFail(t, "not enough memory", append(revert, "--dry-run")...)
	sendLine(t, conn, "CONFIG SET maxmemory 0")
	operator.MustFail(t, "NOPERM", append(revert, "--dry-run", "--user", "reader", "--password", "pw")...)
	testenv.Contains(t, operator.MustRun(t, revert...), "14 of 14 keys")
	expectLine(t, conn, all, want)
	testenv.Contains(t, sendLine(t, conn, "TS.INFO a:t"), "a:u,10")
	testenv.Contains(t, operator.MustRun(t, revert...), "14 keys went back earlier")
}

func TestRevertWithThePermissionsOfTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/operate/REVERT.md")
	testenv.Must(t, err)
	_, rest, _ := strings.Cut(string(page), "the user needs these permissions:\n`")
	permissions, _, _ := strings.Cut(rest, "`")
	n, conn := startArchived(t)
	sendLine(t, conn, "ACL SETUSER mender on >pw ~a:* "+permissions+"; SELECT 1; SET a:1 good EX 9000")
	revert := revertOf(t, n.RespAddr, func() { sendLine(t, conn, "MSET a:1 bad a:2 new") })
	output := operator.MustRun(t, append(revert, "--user", "mender", "--password", "pw")...)
	if strings.Contains(output, "NOPERM") {
		t.Error(output)
	}
	expectLine(t, conn, "MGET a:1 a:2", "good,")
}

func TestRevertWatchesConsumerGroups(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "XADD a:x 1 f v; XADD a:x 2 f v; XGROUP CREATE a:x g 0; XREADGROUP GROUP g c STREAMS a:x >")
	expectLine(t, conn, "WATCH a:x; XACK a:x g 1; MULTI; SET plain 1; EXEC; EXISTS plain", "OK,1,OK,QUEUED,OK,1")
	sendLine(t, conn, "CLIENT CAPA watch-groups; WATCH a:x; XACK a:x g 2; MULTI; SET whole 1; EXEC")
	expectLine(t, conn, "EXISTS whole", "0")

	sendLine(t, conn, "ACL SETUSER mender on >pw ~* +@all -client|capa")
	revert := revertOf(t, n.RespAddr, func() { sendLine(t, conn, "XADD a:x 3 f v") })
	operator.MustFail(t, "client|capa", append(revert, "--user", "mender", "--password", "pw")...)
	operator.MustRun(t, revert...)
	expectLine(t, conn, "XLEN a:x", "2")
}

func TestRevertNamesOnlyUsersWhoseRulesDiffer(t *testing.T) {
	t.Parallel()
	n, conn := startArchived(t)
	sendLine(t, conn, "ACL SETUSER same on +get; ACL SETUSER wider on +get")
	output := operator.MustRun(t, revertOf(t, n.RespAddr, func() {
		sendLine(t, conn, "SET a:1 bad; ACL DELUSER same; ACL SETUSER same on +get; ACL SETUSER wider +set")
	})...)
	testenv.Contains(t, output, "bring them back:\n  the user wider\n")
}

// The plan of add-shard names the applications that shards will break.
func TestToolsDoNotCountAsApplications(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	node, dump := c.Leader(), t.TempDir()+"/dump.rdb"
	app := talk.Dial(t, node.RespAddr)
	sendLine(t, app, "MSET a:1 good a:2 good")
	revert := revertOf(t, node.RespAddr, func() { sendLine(t, app, "MSET a:1 bad a:2 bad") })
	testenv.Contains(t, sendLine(t, app, "REDOUBT SHARDS CLIENTS"), "mset", "127.0.0.1")
	sendLine(t, app, "CONFIG RESETSTAT")
	none := sendLine(t, app, "REDOUBT SHARDS CLIENTS")
	for _, tool := range [][]string{
		append(revert, "--archive", node.Dir),
		{"export", dump, "--addr", node.RespAddr},
		{"import", dump, "--replace", "--addr", node.RespAddr},
		{"diff", dump, "redis://" + node.RespAddr},
		{"usage", "redis://" + node.RespAddr},
	} {
		operator.MustRun(t, tool...)
		if got := sendLine(t, app, "REDOUBT SHARDS CLIENTS"); got != none {
			t.Fatalf("%s has left %s", tool[0], got)
		}
	}
}

func TestRevertOverTLS(t *testing.T) {
	testenv.FullOnly(t, "TestRevertOfABadDeploy")
	t.Parallel()
	s := testnode.StartSecure(t)
	sendLine(t, s.Conn, "SET a:1 good")
	revert := revertOf(t, s.Addr, func() { sendLine(t, s.Conn, "SET a:1 bad") })
	operator.MustRun(t, append(revert, "--archive", s.Cluster.Nodes[0].Dir, "--password", "secret", "--tls",
		"--cacert", s.File("ca.crt"), "--cert", s.File("app.crt"), "--key", s.File("app.key"))...)
	expectLine(t, s.Conn, "GET a:1", "good")
}

// Deposits arrive all through a revert, and the leader dies in the middle of it. None may be lost.
func TestRevertBesideWritesAndAFailover(t *testing.T) {
	testenv.FullOnly(t, "the tests of package revert")
	t.Parallel()
	const keys, damage = 3000, 1000
	o := testnode.ArchivingTo(objstore.FolderURL(t.TempDir()))
	o.Nodes, o.Flags = 3, append(o.Flags, "--cluster-enabled", "yes", "--cluster-enforce-slots", "yes")
	c := testcluster.Start(t, o)
	leader := c.Leader()
	testnode.AwaitArchive(t, leader)
	forAll := func(command string, args ...string) []respclient.Value {
		var calls [][]string
		for i := range keys {
			calls = append(calls, append([]string{command, fmt.Sprint("a:", i)}, args...))
		}
		return talk.Pipeline(t, talk.Dial(t, c.Leader().RespAddr), calls)
	}
	forAll("SET", "0")
	revert := append(revertOf(t, c.Followers()[0].RespAddr, func() { forAll("INCRBY", strconv.Itoa(damage)) }), "--partial")
	first := testcluster.Execute(t, "revert", t.TempDir()+"/log", append([]string{testcluster.Binary(t)}, revert...)...)
	c.Await("it writes", func() bool { return leader.Info("commandstats", "cmdstat_restore") != "" || !first.Running() })
	want, conn := make([]int64, keys), talk.Dial(t, leader.RespAddr)
	for i := range 40 {
		want[i] = talk.MustDo(t, conn, "INCR", fmt.Sprint("a:", i)).Int
	}
	leader.Kill9()
	first.Wait()
	t.Log(first.Log())
	testnode.AwaitArchive(t, c.Leader())
	output := operator.MustRun(t, revert...)
	for i, got := range forAll("INCRBY", "0") {
		named := strings.Contains(output, fmt.Sprintf(" a:%d (database 0)\n", i))
		if got.Int != want[i] || got.Int > damage && !named {
			t.Errorf("a:%d is %d, want %d; named as a conflict: %t", i, got.Int, want[i], named)
		}
	}
}

func TestRevertIsCutOff(t *testing.T) {
	testenv.FullOnly(t, "TestRevertOfABadDeploy")
	t.Parallel()
	o := testnode.ArchivingTo(objstore.FolderURL(t.TempDir()))
	o.Password = "secret"
	s := testcluster.StartShards(t, 2, o)
	for _, shard := range s.All {
		testnode.AwaitArchive(t, shard.Leader())
	}
	want := map[string]string{"a:1": "", "a:2": "", "a:3": "", "a:4": ""}
	forAll := func(command string, args ...string) {
		for key := range want {
			s.Owner(key).Do(append([]string{command, key}, args...)...)
			want[key] = "5"
		}
	}
	addr := s.All[0].Leader().RespAddr
	cutoff.Sweep{
		First: 10, Later: 30,
		Prepare: func() []string {
			forAll("SET", "5")
			return append(revertOf(t, addr, func() { forAll("INCR") }), "--password", "secret")
		},
		Between: func(cutoff.Result) { // The application brings the reverted keys to the deploy's value again.
			for key := range want {
				if owner := s.Owner(key); owner.Do("GET", key).Str == "5" {
					want[key] = owner.Do("INCR", key).Text()
				}
			}
		},
		Check: func(last cutoff.Result) error {
			err := cutoff.Succeeded(last)
			for key := range want {
				if got := s.Owner(key).Do("GET", key).Str; got != want[key] {
					err = errors.Join(err, fmt.Errorf("%s is %s, want %s", key, got, want[key]))
				}
			}
			return err
		},
	}.Run(t)
	for _, shard := range s.All {
		shard.Do("FLUSHALL")
	}
	if output := operator.MustRun(t, "archive", "history", "a:1", "--addr", addr, "--password", "secret"); strings.Count(output, "FLUSHALL") != 1 {
		t.Errorf("only the flush of its own shard belongs to a key's history:\n%s", output)
	}
}

func TestRevertLosesNoRuleUnasked(t *testing.T) {
	t.Parallel()
	o := testnode.ArchivingTo(objstore.FolderURL(t.TempDir()))
	first, second := testcluster.Start(t, o).Leader(), testcluster.Start(t, o).Leader()
	testnode.AwaitArchive(t, first)
	conn := talk.Dial(t, first.RespAddr)
	sendLine(t, conn, "TS.CREATE a:raw; TS.CREATE a:sum; TS.CREATERULE a:raw a:sum AGGREGATION sum 10; TS.ADD a:raw 1 1")
	revert := revertOf(t, first.RespAddr, func() { sendLine(t, conn, "DEL a:raw a:sum") })
	operator.MustRun(t, "cluster", "add-shard", second.RespAddr, "--addr", first.RespAddr, "--yes")
	testnode.AwaitArchive(t, second)
	operator.MustFail(t, "--lose-series-rules", revert...)
	expectLine(t, conn, "EXISTS a:raw", "0")
	operator.MustRun(t, append(revert, "--lose-series-rules")...)
	expectLine(t, conn, "TS.GET a:raw", "1,1")
}
