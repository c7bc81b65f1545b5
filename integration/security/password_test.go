package security

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// say sends commands on a new connection, and returns the last reply.
func say(addr string, commands ...string) (reply string) {
	conn, err := respclient.Dial(addr)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	conn.Timeout = testcluster.AwaitTimeout
	for _, line := range commands {
		v, err := conn.Do(strings.Fields(line)...)
		if err != nil {
			return err.Error()
		}
		reply = talk.FlatText(v)
	}
	return reply
}

func mustSay(t *testing.T, addr, want string, commands ...string) {
	t.Helper()
	if got := say(addr, commands...); !strings.HasPrefix(got, want) {
		t.Fatalf("%q at %s: got %q, want %q", commands, addr, got, want)
	}
}

// accepted returns those of the passwords of these tests that get a client in. "open" stands for none.
func accepted(addr string) string {
	if say(addr, "ECHO x") == "x" {
		return "open"
	}
	var all []string
	for _, password := range []string{"first", "own", "second", "third"} {
		if say(addr, "AUTH "+password) == "OK" {
			all = append(all, password)
		}
	}
	return strings.Join(all, " ")
}

func awaitPasswords(t *testing.T, want string, nodes ...*testcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		var got string
		testcluster.Await(t, n.ID+" accepts "+want, func() bool { got = accepted(n.RespAddr); return got == want },
			func() string { return got })
	}
}

// restartWith restarts nodes in turn with other flags.
func restartWith(t *testing.T, password string, flags []string, nodes ...*testcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		n.Term()
		n.Flags = flags
		n.Launch()
		testcluster.Await(t, n.ID+" serves", func() bool { return say(n.RespAddr, "AUTH "+password, "EXISTS k") == "0" })
	}
}

var withSecret = []string{"--masterauth", "of-the-nodes"}

func TestRestartedNodeWithoutALeaderIsNotOpen(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Unchecked: true, Flags: withSecret})
	early := c.Followers()[0].Dial()
	talk.MustDo(t, early, "GET", "k")
	mustSay(t, c.Followers()[0].RespAddr, "OK", "CONFIG SET requirepass first")
	awaitPasswords(t, "first", c.Nodes...)
	if v := talk.MustDo(t, early, "EXISTS", "k"); v.IsError() {
		t.Errorf("a connection from before the password gets %v", v)
	}
	n := c.Nodes[2]
	testcluster.Await(t, "the node has noted the password", func() bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(testenv.Contents(t, n.Dir))), func(text string) bool {
			return strings.Contains(text, `"kept":true`) && strings.Contains(text, acl.Hash("first"))
		})
	})
	c.KillAll()
	n.Launch()
	awaitPasswords(t, "first", n) // Without a leader, it cannot have learnt that from the log.
}

func TestLoginAtANodeThatMissedTheChangeEnds(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Unchecked: true, Flags: withSecret})
	late, others := c.Nodes[2], c.Nodes[:2]
	late.Term()
	mustSay(t, c.Leader().RespAddr, "OK", "SET k secret", "CONFIG SET requirepass first")
	testcluster.Kill9(others...)
	late.Launch()
	testcluster.Await(t, "the node answers", func() bool { return talk.Answers(late.RespAddr) })
	reader, monitor := talk.Dial(t, late.RespAddr), talk.Dial(t, late.RespAddr)
	talk.MustDo(t, reader, "ECHO", "in")
	talk.MustDo(t, monitor, "MONITOR")
	for _, n := range others {
		n.Launch()
	}
	testcluster.Await(t, "the node serves", func() bool { return say(late.RespAddr, "AUTH first", "GET k") == "secret" })
	if v, err := reader.Do("GET", "k"); err == nil && !v.IsError() {
		t.Errorf("the reader gets %v", v)
	}
	for v, err := monitor.Receive(); !errors.Is(err, io.EOF); v, err = monitor.Receive() {
		if err != nil {
			t.Fatalf("the monitor stays connected: %v, %v", v, err)
		}
	}
}

func TestEditsOfThePassword(t *testing.T) {
	t.Parallel()
	with := func(password string) []string { return []string{"--requirepass", password} }
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Unchecked: true, Password: "first"})
	restartWith(t, "second", with("second"), c.Nodes[0])
	awaitPasswords(t, "first second", c.Nodes[0])
	awaitPasswords(t, "first", c.Nodes[1:]...)
	restartWith(t, "second", with("second"), c.Nodes[1])
	awaitPasswords(t, "second", c.Nodes...)

	check := []string{"cluster", "check", "--strict", "--password", "second", "--addr", c.Nodes[0].RespAddr}
	restartWith(t, "second", with("first"), c.Nodes[:2]...)
	testcluster.Await(t, "the check names the old line", func() bool {
		out, _ := operator.Run(t, check...)
		return strings.Contains(out, "has retired")
	})
	awaitPasswords(t, "second", c.Nodes...)
}

func TestReplicaHasAPasswordOfItsOwn(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Unchecked: true, Password: "first"})
	master, replica := c.Nodes[0], c.Add()
	host, port := talk.SplitAddr(t, master.RespAddr)
	replica.Launch("--requirepass", "own", "--replicaof", host+" "+port)
	testcluster.Await(t, "the replica serves", func() bool { return say(replica.RespAddr, "AUTH own", "EXISTS k") == "0" })
	awaitPasswords(t, "first own", replica)

	mustSay(t, replica.RespAddr, "OK", "AUTH own", "CONFIG SET requirepass third")
	awaitPasswords(t, "first third", replica)
	awaitPasswords(t, "first", master)

	mustSay(t, master.RespAddr, "OK", "AUTH first", "CONFIG SET requirepass second")
	awaitPasswords(t, "second third", replica)
	mustSay(t, replica.RespAddr, "ERR", "AUTH third", "CONFIG SET requirepass first")
}

func TestShardsHaveTheSameUsers(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1, Unchecked: true, Flags: withSecret})
	first, second := s.All[0].Nodes[0], s.All[1].Nodes[0]
	mustSay(t, second.RespAddr, "OK", "ACL SETUSER app on >x +set ~a (+get ~a)")
	mustSay(t, first.RespAddr, "OK", "AUTH app x")
	for _, n := range []*testcluster.Node{first, second} { // as a cluster client does
		mustSay(t, n.RespAddr, "OK", "ACL SETUSER app <x >y (+get ~a)")
	}
	if a, b := say(first.RespAddr, "ACL LIST"), say(second.RespAddr, "ACL LIST"); a != b || strings.Count(a, "+get") != 1 {
		t.Errorf("the shards have\n%s\n%s", a, b)
	}
	mustSay(t, second.RespAddr, "OK", "CONFIG SET requirepass first")
	if got := accepted(first.RespAddr); got != "first" {
		t.Errorf("the first shard accepts %q", got)
	}

	second.Term()
	mustSay(t, first.RespAddr, "UNKNOWN", "AUTH first", "ACL DELUSER app")
	second.Flags = []string{"--requirepass", "second"}
	second.Launch()
	testcluster.Await(t, "the shard refuses the deleted user", func() bool {
		if got := say(second.RespAddr, "AUTH app y", "SET a stolen"); got == "OK" {
			t.Fatal("the deleted user has written")
		}
		return strings.HasPrefix(say(second.RespAddr, "AUTH app y"), "WRONGPASS")
	})
	awaitPasswords(t, "second", first, second)
}

// Release 1.2.0 lets a replica without a password join a master that has one.
func TestUpgradeTakesNoPasswordFromAReplica(t *testing.T) {
	t.Parallel()
	installed := filepath.Join(t.TempDir(), "redoubt")
	testenv.Must(t, os.Symlink(testenv.LastRelease(t), installed))
	c := testcluster.New(t, testcluster.Options{Binary: installed, Unchecked: true, Flags: []string{"--masterauth", "first"}})
	master := c.Add()
	master.Flags = []string{"--requirepass", "first", "--maxmemory-policy", "allkeys-lru", "--timeout", "600"}
	master.Launch("--bootstrap")
	host, port := talk.SplitAddr(t, master.RespAddr)
	for range 2 {
		n := c.Add()
		n.Flags = []string{"--replicaof", host + " " + port, "--timeout", "600"}
		n.Launch()
	}
	testcluster.Await(t, "all vote", func() bool { return strings.Contains(say(master.RespAddr, "AUTH first", "INFO raft"), "raft_voters:3") })
	testenv.Must(t, os.Remove(installed))
	testenv.Must(t, os.Symlink(testcluster.Binary(t), installed))
	replica := c.Nodes[1]
	for _, n := range slices.Backward(c.Nodes) {
		restartWith(t, "first", n.Flags, n)
		if n == replica {
			mustSay(t, n.RespAddr, "ERR this node has no password", "ACL SETUSER visitor on >x +@all")
		}
	}
	testcluster.Await(t, "the cluster keeps what all have", func() bool {
		var view keptsettings.View
		_, text, _ := strings.Cut(say(replica.RespAddr, "CONFIG GET "+keptsettings.ViewName), " ")
		_ = json.Unmarshal([]byte(text), &view)
		_, kept := view.State.Kept("timeout")
		return kept
	})
	awaitPasswords(t, "first", master)
	awaitPasswords(t, "open", c.Nodes[1:]...)
	mustSay(t, replica.RespAddr, "maxmemory-policy noeviction", "CONFIG GET maxmemory-policy")
	mustSay(t, replica.RespAddr, "ERR this node has no password", "ACL SETUSER visitor on >x +@all")
	mustSay(t, replica.RespAddr, "ERR this node has no password", "CONFIG SET maxmemory 1gb")
	out, _ := operator.Run(t, "cluster", "check", "--strict", "--password", "first", "--addr", master.RespAddr)
	testenv.Contains(t, out, "cluster config set requirepass PASSWORD",
		"in maxmemory-policy: run `redoubt cluster config set maxmemory-policy allkeys-lru")

	mustSay(t, master.RespAddr, "OK", "AUTH first", "CONFIG SET requirepass first")
	awaitPasswords(t, "first", c.Nodes...)
}

// Until the upgrade is final, the log cannot give a new node the password.
func TestNodeWithoutThePasswordCannotJoinDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	installed := filepath.Join(t.TempDir(), "redoubt")
	testenv.Must(t, os.Symlink(testenv.LastRelease(t), installed))
	c := testcluster.New(t, testcluster.Options{Binary: installed, Unchecked: true, Flags: withSecret})
	member, flags := c.Add(), []string{"--requirepass", "first", "--auto-finalize-upgrade", "no"}
	member.Flags = flags
	member.Launch("--bootstrap")
	testcluster.Await(t, "it serves", func() bool { return say(member.RespAddr, "AUTH first", "SET a b") == "OK" })
	testenv.Must(t, os.Remove(installed))
	testenv.Must(t, os.Symlink(testcluster.Binary(t), installed))
	restartWith(t, "first", flags, member)

	n := c.Add()
	n.Launch("--join", member.RespAddr)
	testcluster.Await(t, "the join is refused", func() bool { return strings.Contains(n.Log(), "REFUSES THIS NODE'S LOGIN") })
	mustSay(t, member.RespAddr, "OK", "AUTH first", "CONFIG SET auto-finalize-upgrade yes")
	testcluster.Await(t, "it joins", func() bool { return say(n.RespAddr, "AUTH first", "GET a") == "b" })
	awaitPasswords(t, "first", n)
}
