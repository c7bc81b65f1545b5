package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// minimalArgs returns server arguments that give only the directory and the addresses.
func (n *node) minimalArgs(more ...string) []string {
	args := []string{"server", "--data-dir", n.dir, "--resp-addr", n.resp, "--raft-addr", n.raft}
	return slices.Concat(args, launcher.DirFlags(n.dir), more)
}

// A server without settings forms a single-node cluster, and no flag on a later start makes it lose data.
func TestServerWithoutSettings(t *testing.T) {
	t.Parallel()
	first, second, third := newNode(t, ""), newNode(t, ""), newNode(t, "")
	launched := func(n *node, more ...string) {
		t.Helper()
		n.process = launch(t, n.minimalArgs(more...)...)
	}
	of := func(n *node, members int) *cluster.ClusterStatus {
		t.Helper()
		return n.awaitCluster("it is in a cluster", func(st *cluster.ClusterStatus) bool { return len(st.Members) == members && st.ClusterID != "" })
	}
	launched(first)
	launched(second)
	launched(third)
	began := of(first, 1)
	first.awaitReply("OK", "SET", "k", "v")
	if !strings.HasPrefix(began.LeaderID, "node-") || !strings.Contains(strings.Join(began.Problems, ""), cluster.SingleNodeWarning) {
		t.Errorf("%+v\n%s", began, first.out)
	}

	// The test's directory may be in memory.
	out := strings.ReplaceAll(first.out.String(), `level=WARN msg="the data directory is in memory`, "")
	if strings.Contains(out, "level=WARN") || strings.Contains(out, "level=ERROR") {
		t.Errorf("a healthy start warns:\n%s", out)
	}

	// A node that was started alone by mistake can still join, as long as nothing was written to it.
	alone := of(second, 1)
	second.stop()
	launched(second, "--join", first.resp)
	joined := of(second, 2)
	// Other machines may have copies of the unused directory, so the node gives up the id that it had made up.
	if joined.ClusterID != began.ClusterID || joined.NodeID == alone.NodeID {
		t.Errorf("%+v, then %+v", alone, joined)
	}
	second.awaitReply("v", "GET", "k")

	// A node that has taken writes keeps them, and logs why it does not join.
	apart := of(third, 1)
	third.awaitReply("OK", "SET", "own", "v")
	third.stop()
	launched(third, "--join", first.resp)
	third.awaitOutput("does not join the cluster that join names")
	third.awaitReply("v", "GET", "own")
	if now := of(third, 1); now.ClusterID != apart.ClusterID {
		t.Errorf("%+v, then %+v", apart, now)
	}

	// A member never bootstraps again. It waits for the others.
	first.stop()
	second.stop()
	launched(second)
	second.awaitReply("PONG", "PING")
	if second.ask("SET", "k", "w") == "OK" {
		t.Error("a member of a cluster of two takes writes alone")
	}
	launched(first)
	if again := of(second, 2); again.ClusterID != began.ClusterID {
		t.Errorf("%+v, then %+v", began, again)
	}
}

// A node that other machines can reach must not guess whether it is the first of its cluster.
func TestReachableServerNeedsBootstrapOrJoin(t *testing.T) {
	t.Parallel()
	n := newNode(t, "")
	n.dir = filepath.Join(n.dir, "data")
	raft := n.raft
	n.raft = "0.0.0.0:7379" // The start is refused before anything listens here.
	assertStartRefused(t, n.minimalArgs(), "--bootstrap", "--join")
	n.raft, n.id = raft, "n1"
	n.start(t)
	n.awaitOutput("is not in a cluster")
}

// The error for a port in use names the flag that changes it.
func TestPortsInUse(t *testing.T) {
	t.Parallel()
	there, n := newNode(t, "n1"), newNode(t, "n2")
	http := testport.Addr(t)
	there.start(t, "--bootstrap", "--http-port", http[len(localHost)+1:])
	for _, c := range []struct {
		flag, value string
	}{{"--port", there.resp[len(localHost)+1:]}, {"--raft-addr", there.raft}, {"--http-port", http[len(localHost)+1:]}} {
		assertStartRefused(t, n.args(c.flag, c.value), "already in use", "with "+c.flag)
	}
}

// A node that cannot join logs the reason itself.
func TestRefusedNodeSaysWhy(t *testing.T) {
	t.Parallel()
	member := newNode(t, "n1").start(t, "--bootstrap", "--masterauth", "one")
	member.awaitCluster("n1 leads", anyStatus)
	protected := resptest.Fake(t, func([]string) string { return "-DENIED Redoubt is running in protected mode\r\n" })
	redis := resptest.Fake(t, func(words []string) string {
		if words[0] == "PING" {
			return "+PONG\r\n"
		}
		return "-ERR unknown command 'REDOUBT', with args beginning with: 'ADMIN' \r\n"
	})
	for _, c := range []struct{ what, join, why string }{
		{"protected mode", protected, "running in protected mode"},
		{"a Redis", redis, "this is a Redis server, not Redoubt"},
		{"a peer port", member.raft, "not its raft-addr"},
		// This comes last: if the node stops during a retry, the leader finds it merely unreachable and adds it.
		{"another secret", member.resp, "secrets (masterauth) differ"},
	} {
		n := newNode(t, "n2").start(t, "--join", c.join, "--masterauth", "two")
		n.awaitOutput(c.why)
		testenv.Contains(t, n.ask("SET", "k", "v"), "READONLY this node is not in a cluster yet")
		if strings.Contains(n.out.String(), "joined the cluster") {
			t.Errorf("%s:\n%s", c.what, n.out)
		}
		if st := member.awaitCluster("n1 leads", anyStatus); len(st.Members) != 1 {
			t.Errorf("%+v", st.Members)
		}
		n.stop()
	}
}
