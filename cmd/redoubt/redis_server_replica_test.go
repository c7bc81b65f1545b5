package main

import (
	"cmp"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// standIn is a server under Redis's name, which can be started again on its data.
type standIn struct {
	*process
	t         *testing.T
	dir, port string
	binary    string // replaces this build, unless it is empty
}

func newStandIn(t *testing.T) *standIn {
	return &standIn{t: t, dir: t.TempDir(), port: strconv.Itoa(testport.Reserve(t, 1))}
}

func (s *standIn) start(args ...string) *standIn {
	s.t.Helper()
	if s.process != nil {
		s.signal(syscall.SIGKILL)
	}
	cmd := redisServer(s.t, s.dir, append([]string{"--port", s.port}, args...)...)
	cmd.Path = cmp.Or(s.binary, cmd.Path)
	s.process = launchCommand(s.t, cmd)
	s.awaitOutput(redisReadyLine)
	return s
}

// ask sends commands that are separated by semicolons over one connection, and returns the last reply.
func (s *standIn) ask(commands string) string {
	s.t.Helper()
	c, err := respclient.Dial(localHost + ":" + s.port)
	testenv.Must(s.t, err)
	defer c.Close()
	var reply respclient.Value
	for command := range strings.SplitSeq(commands, ";") {
		reply, err = c.Do(strings.Fields(command)...)
		testenv.Must(s.t, err)
	}
	return flatText(reply)
}

func flatText(v respclient.Value) string {
	words := []string{v.Text()}
	for _, element := range v.Elems {
		words = append(words, flatText(element))
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

func (s *standIn) expect(commands, pattern string) {
	s.t.Helper()
	if got := s.ask(commands); !regexp.MustCompile(pattern).MatchString(got) {
		s.t.Fatalf("%s: got %q, want %s", commands, got, pattern)
	}
}

func (s *standIn) awaitReply(commands, want string) {
	s.t.Helper()
	s.await(commands+" gives "+want, func() bool { return s.ask(commands) == want })
}

func TestRedisServerAsReplica(t *testing.T) {
	t.Parallel()
	master, replica := newStandIn(t), newStandIn(t)
	follow := []string{"--replicaof", localHost, master.port, "--masterauth", "secret"}
	replica.start(follow...)
	replica.expect("SET k own", "^READONLY")
	replica.expect("DBSIZE", "^0$")
	replica.expect("ROLE", "^slave "+localHost+" "+master.port+" connect ")

	master.start("--requirepass", "secret")
	master.expect("AUTH secret; SET k 1; WAIT 1 0", "^1$")
	master.expect("AUTH secret; SET k 2; WAIT 1 0", "^1$")
	replica.expect("GET k", "^2$")
	replica.expect("WAIT 1 10", "^ERR WAIT cannot be used with replica")
	master.expect("AUTH secret; WAIT 2 10", "^1$")
	master.expect("AUTH secret; FAILOVER", "^ERR FAILOVER is not supported under the name")
	master.expect("AUTH secret; INFO replication", "connected_slaves:1\r\nslave0:ip=.*,port="+replica.port+",state=online")
	replica.await("the offsets are equal", func() bool {
		return strings.Fields(master.ask("AUTH secret; ROLE"))[1] == strings.Fields(replica.ask("ROLE"))[4]
	})

	replica.stop()
	master.expect("AUTH secret; SET k 3; WAIT 1 10", "^0$")
	replica.start(follow...).awaitReply("GET k", "3")
	master.start("--requirepass", "secret").expect("AUTH secret; SET k 4", "^OK$")
	replica.awaitReply("GET k", "4")

	replica.start().awaitOutput("was a replica in an earlier run")
	replica.expect("INCRBY k 100", "^104$")
	replica.start(follow...).awaitReply("GET k", "4")
	saved, _ := filepath.Glob(filepath.Join(replica.dir, "redoubt-data", replica.port+"-*.rdb"))
	if len(saved) != 1 {
		t.Fatalf("the replica's own data are in %q", saved)
	}
	replica.awaitOutput(filepath.Base(saved[0]))
}

func TestRedisServerChangesItsMaster(t *testing.T) {
	t.Parallel()
	first, second, replica := newStandIn(t).start(), newStandIn(t), newStandIn(t).start()
	follow := func(master *standIn) string { return "REPLICAOF " + localHost + " " + master.port }
	replica.expect(follow(second), "^OK$")
	replica.expect("REPLICAOF NO ONE; SET own 1", "^OK$")
	replica.expect(follow(first), "FLUSHALL")
	replica.expect("DEL own", "^1$")
	for _, self := range []string{localHost, "localhost", "0.0.0.0"} {
		replica.expect("REPLICAOF "+self+" "+replica.port, "^ERR .* this server itself")
	}

	first.expect("SET k first", "^OK$")
	replica.expect("CONFIG SET masterauth unused", "^OK$")
	replica.expect(follow(first), "^OK$")
	replica.awaitReply("GET k", "first")
	replica.expect(follow(second), "^OK$")
	replica.expect("GET k", "^first$")
	replica.expect("CONFIG GET replicaof", second.port+"$")
	second.start().expect("SET k second", "^OK$")
	replica.awaitReply("GET k", "second")

	replica.expect("REPLICAOF NO ONE; APPEND k !", "^7$")
	replica.expect("CONFIG GET replicaof", "^replicaof$")
	replica.expect("ROLE", "^master")
}

func TestRedisServerIsNotPromotedWithPartOfACopy(t *testing.T) {
	t.Parallel()
	master, replica := newStandIn(t).start(), newStandIn(t)
	master.expect("HSETEX large EX 1000 FIELDS 1 f "+strings.Repeat("v", 40_000), "^1$")
	replica.start("--replicaof", localHost, master.port, "--raft-max-entry-bytes", "65536", "--batch-entry-bytes", "4096")
	replica.await("the copy has failed", func() bool { return strings.Contains(replica.ask("INFO replication"), "cannot copy") })
	replica.expect("INFO replication", "master_link_status:down")
	replica.expect("REPLICAOF NO ONE", "^ERR .* only part of its master's data")
	replica.start().awaitOutput("goes on as an empty master")
	replica.expect("SET k own", "^OK$")
}

func TestRedisServerWarnsOfAnEarlierRun(t *testing.T) {
	t.Parallel()
	s := newStandIn(t).start()
	s.expect("ACL SETUSER default >first", "^OK$")
	if strings.Contains(s.out.String(), "earlier run") {
		t.Error("the first run warns of an earlier one")
	}
	s.start("--databases", "32", "--requirepass", "second")
	advice := "; for a new server, stop this one and delete .*/redoubt-data/" + s.port
	for _, warning := range []string{"16 databases of an earlier run, instead of 32", "passwords of an earlier run"} {
		if !regexp.MustCompile(warning + advice).MatchString(s.out.String()) {
			t.Errorf("the start does not warn of the %s", warning)
		}
	}
	s.expect("AUTH first; CONFIG GET databases", "^databases 16$")
	s.expect("AUTH first; CONFIG GET requirepass", "^requirepass$")
}

func TestRedisServerDoesNotStartAsItsOwnReplica(t *testing.T) {
	t.Parallel()
	s := newStandIn(t)
	p := launchCommand(t, redisServer(t, s.dir, "--port", s.port, "--replicaof", "localhost", s.port))
	pollUntil(t, "it ends or is ready", func() bool { return isClosed(p.done) || strings.Contains(p.out.String(), redisReadyLine) })
	if out := p.out.String(); strings.Contains(out, redisReadyLine) || !strings.Contains(out, "this server itself") {
		t.Errorf("it has not refused to start:\n%s", out)
	}
}

func TestRedisServerAppliesEditedUsersBeforeItIsReady(t *testing.T) {
	t.Parallel()
	user := func(name string) []string { return []string{"--user", name, "on", ">p", "~*", "+@all"} }
	s := newStandIn(t).start(append(user("al"), "--requirepass", "a")...)
	s.expect("AUTH al p; ACL SETUSER al on", "^OK$") // The log has the users after this.
	s.start(append(user("bo"), "--requirepass", "b")...)
	s.expect("AUTH b; ACL USERS", "^bo default$")
	if strings.Contains(s.out.String(), "this server keeps") {
		t.Errorf("a warning without cause:\n%s", s.out)
	}
	s.start().expect("ACL USERS", "^bo default$")
	if out := s.out.String(); strings.Contains(out, "passwords of an earlier run") || !strings.Contains(out, "left them: bo;") {
		t.Errorf("the warning must name bo alone:\n%s", out)
	}
}

// newerWrites make data that Redis 7.0 has no place for, and newerReads show them. Each key ends with @.
const (
	newerWrites = "HSETEX h@ PXAT 9000000000000 FIELDS 3 a 1 b 2 c 3; HINCRBY h@ a 1; HPERSIST h@ FIELDS 1 b;" +
		"HPEXPIREAT h@ 9000000000001 FIELDS 1 c; COPY h@ copy@;" +
		"XGROUP CREATE s@ g 0 MKSTREAM; XCFGSET s@ IDMP-MAXSIZE 7; XADD s@ IDMP p i * f 1; XADD s@ IDMP p i * f 1;" +
		"XADD s@ IDMPAUTO p * f 2; XGROUP CREATE n@ g 0 MKSTREAM; XADD n@ 1 f 1; XREADGROUP GROUP g c STREAMS n@ >;" +
		"XNACK n@ g FAIL IDS 1 1-0; JSON.SET j@ $ [1]; JSON.ARRAPPEND j@ $ 2; FT.CREATE i@ PREFIX 1 h@ SCHEMA a NUMERIC;" +
		"XADD n@ 2 f 2; XREADGROUP GROUP g c NOACK STREAMS n@ >; XTRIM n@ MAXLEN 0 ACKED"
	newerReads = "HPEXPIRETIME h@ FIELDS 3 a b c; HPEXPIRETIME copy@ FIELDS 3 a b c; XINFO STREAM s@; XINFO STREAM n@;" +
		"XPENDING n@ g; JSON.GET j@; FT._LIST"
)

func TestRedisServerReplicasLoseNothing(t *testing.T) {
	t.Parallel()
	checkChainLosesNothing(t, "")
}

func TestRedisServerReplicatesWithLastRelease(t *testing.T) {
	testenv.FullOnly(t, "TestRedisServerReplicasLoseNothing")
	t.Parallel()
	checkChainLosesNothing(t, testenv.LastRelease(t))
}

// checkChainLosesNothing has three servers follow each other. The middle one, which is both a replica and a master,
// runs the given binary. In the end this build takes over its data.
func checkChainLosesNothing(t *testing.T, middle string) {
	a, b, c := newStandIn(t).start(), newStandIn(t), newStandIn(t)
	b.binary = middle
	write := func(suffix string) {
		for command := range strings.SplitSeq(strings.ReplaceAll(newerWrites, "@", suffix), ";") {
			a.expect(command, `^(OK|\d|n`+suffix+`)`)
		}
	}
	compare := func(suffix string) {
		for command := range strings.SplitSeq(strings.ReplaceAll(newerReads, "@", suffix), ";") {
			b.awaitReply(command, a.ask(command))
			c.awaitReply(command, a.ask(command))
		}
	}
	write("copied")
	b.start("--replicaof", localHost, a.port).awaitReply("EXISTS jcopied", "1")
	c.start("--replicaof", localHost, b.port)
	compare("copied")
	write("streamed")
	compare("streamed")
	a.expect("INFO stats", "sync_full:1\r\n")
	b.expect("INFO stats", "sync_full:1\r\n")

	b.binary = ""
	b.start()
	compare("copied")
	compare("streamed")
}

func TestRedisServerKeepsTheStreamForRedis(t *testing.T) {
	t.Parallel()
	master := newStandIn(t).start("--repl-lose-field-ttls", "yes")
	newStandIn(t).start("--replicaof", localHost, master.port)
	master.expect("SET k 1; WAIT 1 0", "^1$")
	redis, err := net.Dial("tcp", localHost+":"+master.port)
	testenv.Must(t, err)
	defer redis.Close()
	testenv.Must(t, redis.SetDeadline(time.Now().Add(awaitTimeout)))
	_, err = io.WriteString(redis, "SYNC\r\n")
	testenv.Must(t, err)
	master.await("both are listed", func() bool { return strings.Contains(master.ask("INFO replication"), "connected_slaves:2") })
	master.expect("HSETEX h EX 100 FIELDS 1 a 1; SET last 1", "^OK$")
	var got []byte
	for piece := make([]byte, 4096); !strings.Contains(string(got), "\r\nlast\r\n"); {
		n, err := redis.Read(piece)
		testenv.Must(t, err)
		got = append(got, piece[:n]...)
	}
	if !strings.Contains(string(got), "\r\nHSET\r\n") || strings.Contains(string(got), "HPEXPIREAT") {
		t.Errorf("Redis gets %q", got)
	}
}
