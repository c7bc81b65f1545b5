package security

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// checkReadOnlyUser checks that the user "reader" can only read r:*, also in scripts and transactions.
func checkReadOnlyUser(t *testing.T, n *testcluster.Node, leads bool) {
	t.Helper()
	c := logIn(t, n)
	defer c.Close()
	ask := func(args ...string) string {
		t.Helper()
		return fmt.Sprint(talk.MustDo(t, c, args...))
	}
	if got := ask("GET", "r:1"); !strings.Contains(got, "there") {
		t.Errorf("%s: it may not read: %s", n.ID, got)
	}
	const noKey, noScript = "NOPERM this user has no permissions to access one of the keys", "The user executing the script can't access"
	for _, x := range []struct {
		want string
		call []string
	}{
		{noKey, []string{"SET", "r:1", "x"}},
		{noKey, []string{"GET", "w:1"}},
		{noKey, []string{"EVAL", "return 1", "1", "r:1"}}, // EVAL might write its keys
		{noScript, []string{"EVAL", "return redis.call('set', 'r:1', 'x')", "0"}},
		{noScript, []string{"EVAL", "return redis.call('get', 'w:1')", "0"}},
		{noScript, []string{"EVAL", "redis.call('get', 'r:1') return redis.call('del', 'r:1')", "0"}},
	} {
		if got := ask(x.call...); !strings.Contains(got, x.want) {
			t.Errorf("%s: %q: %s", n.ID, x.call, got)
		}
	}
	ask("MULTI")
	if got := ask("SET", "r:1", "x"); !strings.Contains(got, noKey) {
		t.Errorf("%s: queued: %s", n.ID, got)
	}
	if got := ask("EXEC"); !strings.Contains(got, "EXECABORT") {
		t.Errorf("%s: EXEC: %s", n.ID, got)
	}
	if !leads {
		return
	}
	ask("MULTI") // PUBLISH makes this script go through the log
	ask("EVAL", "redis.call('publish', 'r', 'x') return redis.pcall('set', 'r:1', 'x')", "0")
	if got := ask("EXEC"); !strings.Contains(got, noScript) {
		t.Errorf("%s: a script in the log: %s", n.ID, got)
	}
}

func logIn(t *testing.T, n *testcluster.Node) *respclient.Conn {
	t.Helper()
	c := talk.Dial(t, n.RespAddr)
	talk.SendAll(t, c, []string{"AUTH", "reader", "secret"})
	return c
}

// TestACLUsersReplicate checks that ACL users apply on all nodes, and survive a failover and a full restart.
func TestACLUsersReplicate(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	c.Do("SET", "r:1", "there")
	c.Do("SET", "w:1", "there")
	first := c.Leader()
	first.Do("ACL", "SETUSER", "reader", "on", ">secret", "%R~r:*", "&r", "+@all")
	everywhere := func() {
		t.Helper()
		c.CheckDigests()
		lead := c.Leader()
		for _, n := range c.Up() {
			checkReadOnlyUser(t, n, n == lead)
		}
	}
	everywhere()

	first.Kill9()
	c.Await("another leader", func() bool { return c.Leader() != first })
	everywhere()
	first.Launch()
	c.AwaitVoters(3)

	follower := c.Followers()[0]
	follower.Do("ACL", "SETUSER", "other", "on", "nopass", "+ping") // goes to the leader
	if v := c.Leader().Do("ACL", "USERS"); !slices.Contains(v.Strings(), "other") {
		t.Errorf("the leader knows %v", v)
	}
	c.KillAll()
	c.LaunchAll()
	c.AwaitVoters(3)
	for _, n := range c.Nodes {
		n.AwaitCaughtUp()
	}
	everywhere()

	open := logIn(t, c.Leader())
	c.Do("ACL", "DELUSER", "reader")
	if v, err := open.Do("GET", "r:1"); err == nil {
		t.Errorf("a deleted user gets %v", v)
	}
}

// TestACLFileRolledOut edits the nodes' ACL file, whose user for nodes has only a Redis replica's rights.
func TestACLFileRolledOut(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(more string) {
		const base = "user default on nopass ~* +@all -redoubt|admin\nuser backup on >b +psync\n"
		testenv.Must(t, os.WriteFile(file, []byte(base+more), 0o600))
	}
	write("user node on >secret +ping\nuser gone on >g\n")
	c := testcluster.New(t, testcluster.Options{Flags: []string{"--aclfile", file, "--masterauth", "secret"}})
	first := c.Add()
	first.Flags = []string{"--bootstrap"}
	first.Launch()
	c.AwaitVoters(1)
	first.Do("ACL", "SETUSER", "manual", "on")
	first.Term()
	second := c.Join(first)
	second.AwaitUp() // It has read the old file.

	write("user node on >secret +psync +replconf +ping\n")
	first.Launch()
	c.AwaitVoters(2)
	if got := first.Do("ACL", "USERS").Strings(); !slices.Equal(got, []string{"backup", "default", "manual", "node"}) {
		t.Errorf("the users are %v", got)
	}
	c.Await("the status names the new node's old file", func() bool {
		return strings.Contains(first.Do("REDOUBT", "STATUS").Str, "not in effect for the users gone, node:")
	})
	talk.SendAll(t, talk.Dial(t, first.RespAddr), strings.Fields("AUTH node secret"), strings.Fields("REDOUBT STATUS"))
	for login, calls := range map[string][]string{
		"node secret": {"STATUS DETAIL", "ADMIN remove " + second.ID, "ADMIN drain " + first.ID, "ADMIN transfer", "BACKUP"},
		"backup b":    {"STATUS", "ADMIN join {}"},
	} {
		conn := talk.Dial(t, first.RespAddr)
		talk.SendAll(t, conn, strings.Fields("AUTH "+login))
		for _, call := range calls {
			if v := talk.MustDo(t, conn, strings.Fields("REDOUBT "+call)...); !strings.HasPrefix(v.Str, "NOPERM") {
				t.Errorf("%s: %s: %.100s", login, call, v.Str)
			}
		}
	}
}
