package resp

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

// newClusterServer speaks the cluster protocol. Its table has a SET.
func newClusterServer(t *testing.T, f *fakeRoles) *roleServer {
	t.Helper()
	s := newRoleServer(t, f)
	s.roles.Cluster = true // the setting is read at the start
	return s
}

func TestClusterCommands(t *testing.T) {
	n1, n2, n3 := topology.NodeID("n1"), topology.NodeID("n2"), topology.NodeID("n3")
	leader, follower := newClusterServer(t, fakeLeader()).dial(), newClusterServer(t, fakeFollower()).dial()
	plain := newRoleServer(t, fakeLeader()).dial()
	slots := "[[0 16383 [127.0.0.1 1 " + n1 + " []] [127.0.0.1 2 " + n2 + " []] [127.0.0.1 3 " + n3 + " []]]]"
	for _, c := range []struct{ cmd, want string }{
		{"CLUSTER SLOTS", slots},
		{"CLUSTER MYID", n1},
		{"CLUSTER KEYSLOT foo", "12182"},
		{"CLUSTER COUNT-FAILURE-REPORTS " + n2, "0"},
		{"CLUSTER COUNT-FAILURE-REPORTS x", "-ERR Unknown node x"},
		{"CLUSTER REPLICAS " + n2, "-ERR The specified node is not a master"},
		{"CLUSTER LINKS", "[]"},
		{"CLUSTER RESET", "-ERR CLUSTER RESET is not supported: add and remove members with 'redoubt cluster' (REDOUBT ADMIN)"},
		{"CLUSTER ADDSLOTS 1", "-ERR CLUSTER ADDSLOTS is not supported: move slots with 'redoubt cluster rebalance', " +
			"CLUSTER MIGRATESLOTS or CLUSTER MIGRATION IMPORT"},
		{"CLUSTER FAILOVER", "-ERR You should send CLUSTER FAILOVER to a replica"},
		{"CLUSTER FAILOVER x", "-ERR syntax error"},
		{"CLUSTER COUNTKEYSINSLOT x", "-ERR value is not an integer or out of range"},
		{"CLUSTER COUNTKEYSINSLOT 16384", "-ERR Invalid slot"},
		{"CLUSTER GETKEYSINSLOT 0 -1", "-ERR Invalid slot or number of keys"},
		{"SELECT 0", "OK"},
		{"SELECT 1", "-ERR SELECT is not allowed in cluster mode"},
		{"SET foo 1", "OK"},
		{"READONLY", "OK"}, {"READWRITE", "OK"}, {"ASKING", "OK"},
	} {
		if got := do(t, leader, strings.Fields(c.cmd)...); got != c.want {
			t.Errorf("%s = %q, want %q", c.cmd, got, c.want)
		}
	}
	for _, cmd := range []string{"CLUSTER INFO", "CLUSTER MYID", "READONLY", "READWRITE", "ASKING"} {
		if got := do(t, plain, strings.Fields(cmd)...); got != "-ERR This instance has cluster support disabled" {
			t.Errorf("without cluster-enabled %s = %q", cmd, got)
		}
	}
	for _, cmd := range []string{"SET foo 1", "SET foo 2"} {
		if got := do(t, follower, strings.Fields(cmd)...); got != "-MOVED 12182 127.0.0.1:1" {
			t.Errorf("%s on a follower = %q", cmd, got)
		}
	}
	if got := do(t, follower, "GET", "a{foo}"); got != "-MOVED 12182 127.0.0.1:1" {
		t.Error("a read without READONLY:", got)
	}
	if got := do(t, follower, "CLUSTER", "FAILOVER", "TAKEOVER"); got != "OK" {
		t.Error(got)
	}
}

func TestClusterNodes(t *testing.T) {
	f := fakeFollower()
	f.replicas[0].Lag = time.Second
	f.replicas[1].Online, f.replicas[1].Lag = false, time.Second
	c := newClusterServer(t, f).dial()
	lines := strings.Split(strings.TrimSpace(do(t, c, "CLUSTER", "NODES")), "\n")
	want := []string{
		topology.NodeID("n2") + " 127.0.0.1:2@11 myself,slave " + topology.NodeID("n1") + " 0 0 3 connected",
		topology.NodeID("n1") + " 127.0.0.1:1@0 master - 0 * 3 connected 0-16383",
		topology.NodeID("n3") + " 127.0.0.1:3@0 slave,fail " + topology.NodeID("n1") + " 0 * 3 disconnected",
	}
	for i, l := range lines {
		words := strings.Fields(l)
		if pong, err := strconv.ParseInt(words[5], 10, 64); i > 0 && err == nil && pong > 0 {
			words[5] = "*"
		}
		if got := strings.Join(words, " "); i >= len(want) || got != want[i] {
			t.Errorf("line %d: %s", i, got)
		}
	}
	if len(lines) != len(want) {
		t.Errorf("%d lines", len(lines))
	}
	if got := do(t, c, "CLUSTER", "SLOTS"); strings.Contains(got, topology.NodeID("n3")) || !strings.HasPrefix(got, "[[0 16383 [127.0.0.1 1 "+topology.NodeID("n1")) {
		t.Errorf("CLUSTER SLOTS: %s", got)
	}
	if got := do(t, c, "CLUSTER", "INFO"); !strings.Contains(got, "cluster_state:ok\r\n") {
		t.Error(got)
	}
	f.set(func(f *fakeRoles) { f.linkUp, f.node.LeaderID, f.leader = false, "", "" })
	if got := do(t, c, "CLUSTER", "INFO"); !strings.Contains(got, "cluster_state:fail\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:0\r\n") {
		t.Error(got)
	}
	if got := do(t, c, "CLUSTER", "NODES"); !strings.Contains(got, " master,fail - ") {
		t.Errorf("the last leader is not named: %s", got)
	}
}

// A write that finds no leader waits for the election to end.
func TestNoLeaderYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fakeFollower()
		c := unservedConn(t, f)
		c.srv.roles.Cluster = true
		for _, step := range []struct {
			leader    string
			meanwhile func(f *fakeRoles)
			want      string
		}{
			{"", func(*fakeRoles) {}, "-" + role.ErrNoLeader},
			{"", func(f *fakeRoles) { f.leader = "127.0.0.1:3" }, "-MOVED 12182 127.0.0.1:3"},
			{"127.0.0.1:2", func(f *fakeRoles) { f.leading = true }, "+OK"}, // elected, but not serving yet
		} {
			f.set(func(f *fakeRoles) { f.leader = step.leader })
			time.AfterFunc(role.LeaderRetry*5/2, func() { f.set(step.meanwhile) })
			if got := process(c, "SET foo 1"); got != step.want {
				t.Errorf("%q, want %q", got, step.want)
			}
		}
	})
}

func TestRedirects(t *testing.T) {
	refusing := newRoleServer(t, fakeFollower()).dial()
	redirecting := newRoleServer(t, fakeFollower(), [2]string{"follower-writes", "redirect"}).dial()
	for _, c := range []struct {
		got, want string
	}{
		{do(t, refusing, "SET", "foo", "1"), "-READONLY You can't write against a read only replica."},
		{do(t, redirecting, "SET", "foo", "1"), "-MOVED 12182 127.0.0.1:1"},
		{do(t, refusing, "CLIENT", "CAPA", "other", "REDIRECT"), "OK"},
		{do(t, refusing, "SET", "foo", "1"), "-REDIRECT 127.0.0.1:1"},
		{do(t, refusing, "GET", "foo"), "-REDIRECT 127.0.0.1:1"},
		{do(t, refusing, "READONLY"), "OK"},
		{do(t, refusing, "SET", "foo", "1"), "-REDIRECT 127.0.0.1:1"},
		{do(t, refusing, "RESET"), "RESET"},
		{do(t, refusing, "SET", "foo", "1"), "-READONLY You can't write against a read only replica."},
	} {
		if c.got != c.want {
			t.Errorf("%q, want %q", c.got, c.want)
		}
	}
}

// newlyElected begins to lead after it has been asked a number of times whether it does.
type newlyElected struct {
	*fakeRoles
	after int
}

func (b *newlyElected) Leading() bool { b.after--; return b.after < 0 }

func TestNoRedirectToSelf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for after := range 10 {
			c := unservedConn(t, &newlyElected{fakeLeader(), after})
			c.srv.roles.Cluster = true
			if got := process(c, "SET foo 1"); got != "+OK" {
				t.Errorf("leading after %d checks: %q", after, got)
			}
		}
	})
}
