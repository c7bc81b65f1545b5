package main

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The certificate has no CA, and is not for the nodes' address, as one for clients may be.
func TestNodesTurnToTLSOneByOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key := testcert.SelfSigned(t, "ca", time.Hour).IssueFor("node", "db.example").Write(dir+"/crt", dir+"/key")
	files := []string{"--tls-cert-file", cert, "--tls-key-file", key}
	nodes := startCluster(t, 3)
	first, last := nodes[0], nodes[2]
	restart := func(n *node, flags ...string) {
		n.signal(syscall.SIGKILL) // A node that is told to stop would wait while the majority needs it.
		n.start(t, append(flags, "--raft-profile", "wan", "--stabilization-ms", "50")...)
	}
	awaitCheck := func(want string) {
		t.Helper()
		first.await("the strict check says: "+want, func() bool {
			out, errs, _ := run(t, "cluster", "check", "--strict", "--addr", first.resp)
			return strings.Contains(out+errs, want)
		})
	}
	awaitStatus := func(n *node, want string) (text string) {
		t.Helper()
		n.await("the status says: "+want, func() bool {
			out, errs, _ := run(t, "cluster", "status", "--addr", n.resp)
			text = out + errs
			return strings.Contains(text, want)
		})
		return text
	}
	restart(first, files...)
	awaitCheck("it talks to n2, n3 in plain text")
	awaitStatus(first, "traffic between nodes: partly plain text at n1; plain text at n2, n3")
	restart(nodes[1], files...)
	awaitCheck("it talks to n3 in plain text")
	restart(last, files...)
	for _, n := range nodes {
		n.awaitOutput("refuses plain text from now on")
	}
	awaitCheck("the cluster is healthy")
	awaitStatus(first, "traffic between nodes: TLS only\n")
	testenv.Contains(t, first.ask("INFO", "raft"), "raft_peer_traffic:tls-only")

	// The refusal lasts through a restart, during which the member without TLS cannot be asked.
	restart(last, "--node-tls", "no")
	restart(first, files...)
	st := first.awaitCluster("n3 is refused", func(st *cluster.ClusterStatus) bool {
		m, _ := st.Member(last.id)
		return m.Refuses
	})
	refused, _ := st.Member(last.id)
	testenv.Contains(t, strings.Join(refused.Problems, "; "), "plain text is refused", "CONFIG SET node-allow-plain-text yes")
	for _, n := range []*node{first, last} {
		status := awaitStatus(n, "plain text is refused")
		_, roll, _ := run(t, "cluster", "roll", "--addr", n.resp, "--restart-command", "false")
		testenv.Contains(t, roll, "plain text is refused")
		if text := status + roll; strings.Contains(text, "secret") || strings.Contains(text, "ROTATION") {
			t.Errorf("a secret is blamed:\n%s", text)
		}
	}

	nodes[1].expect("OK", "CONFIG", "SET", "node-allow-plain-text", "yes")
	first.awaitOutput("takes plain text again")
	awaitCheck("node-allow-plain-text")
	awaitCheck("it talks to n3 in plain text")
}
