package main

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// standIn is a server under Redis's name, which can be started again on its data.
type standIn struct {
	*process
	t         *testing.T
	dir, port string
}

func newStandIn(t *testing.T) *standIn {
	return &standIn{t: t, dir: t.TempDir(), port: strconv.Itoa(freePorts(t, 1))}
}

func (s *standIn) start(args ...string) *standIn {
	s.t.Helper()
	if s.process != nil {
		s.signal(syscall.SIGKILL)
	}
	s.process = launchCommand(s.t, redisServer(s.t, s.dir, append([]string{"--port", s.port}, args...)...))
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
