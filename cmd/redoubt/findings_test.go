package main

import (
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func TestStrictCheck(t *testing.T) {
	t.Parallel()
	port := testport.Reserve(t, 2)
	n1 := newNode(t, "n1").start(t, "--bootstrap", "--standalone-port", strconv.Itoa(port))
	n2 := newNode(t, "n2").start(t, "--join", n1.resp)
	n3 := newNode(t, "n3").start(t, "--join", n1.resp, "--standalone-port", strconv.Itoa(port+1))
	testenv.Contains(t, runCluster(t, "check", "--addr", n1.resp, "--voters", "3", "--patience", "1m"), "warning: n2: ")
	strict := []string{"cluster", "check", "--strict", "--addr", n1.resp}
	runFails(t, strict, "check: n2: ", "`standalone-port "+strconv.Itoa(port)+"`")
	runCluster(t, "check", "--strict", "--except", "settings", "--addr", n1.resp, "--patience", "1m")
	runCluster(t, "transfer-leader", "--addr", n1.resp)
	if st := n2.awaitCluster("another leads", func(st *cluster.ClusterStatus) bool { return st.LeaderID != "n1" }); st.LeaderID != "n3" {
		t.Fatalf("%s has taken over", st.LeaderID)
	}

	nc, err := net.Dial("tcp", n3.resp)
	testenv.Must(t, err)
	defer nc.Close()
	_, err = respclient.Check(respclient.NewConn(nc).Do("CONFIG", "SET", "maxclients", "1"))
	testenv.Must(t, err)
	testenv.Contains(t, runCluster(t, "status", "--addr", n2.resp), "n3: it has reached maxclients (1)")
	// On a busy machine n3 may be silent for a moment, and the check then fails for that reason.
	n2.await("the check blames the write", func() bool {
		out, errs, code := run(t, "cluster", "check", "--addr", n2.resp)
		if code != 1 || out != "" || strings.Count(errs, "\n") != 1 {
			t.Fatalf("exit status %d, %q, %q", code, out, errs)
		}
		return strings.Contains(errs, "check: n3 leads, but a write fails")
	})
}

func TestMemberThatRefusesIsAlive(t *testing.T) {
	testenv.FullOnly(t, "TestFaultsFound of package nodesim, and TestStrangerIsToldFromMember")
	t.Parallel()
	nodes := startCluster(t, 3)
	n1, n2, n3 := nodes[0], nodes[1], nodes[2]
	n1.awaitReply("OK", "SET", "k", "v")
	n3.awaitReply("v", "GET", "k")
	n3.stop()
	n3.start(t, "--masterauth", "another")
	for _, at := range []*node{n1, n3} {
		at.await("the status names the secret", func() bool {
			out, _, _ := run(t, "cluster", "status", "--addr", at.resp)
			return strings.Contains(out, "REFUSES") && strings.Contains(out, "masterauth") && !strings.Contains(out, "DISASTER")
		})
		runClusterFails(t, "n3 cannot authenticate with n1", "roll", "--addr", at.resp)
	}
	recoverNow := []string{"cluster", "recover", "--addr", n3.resp, "--yes"}
	runFails(t, recoverNow, "n3 cannot authenticate")

	// Strangers get the addresses of lost members. One is seen to be that, and the other wants a password.
	n1.signal(syscall.SIGKILL)
	n2.signal(syscall.SIGKILL)
	n1.dir, n2.dir = t.TempDir(), t.TempDir()
	n1.start(t, "--bootstrap")
	awaitRecoverable(t, n3)
	n2.start(t, "--bootstrap", "--requirepass", "theirs")
	runFails(t, recoverNow, n2.resp, "--risk-two-clusters")
	runCluster(t, "recover", "--addr", n3.resp, "--yes", "--risk-two-clusters")
	n3.awaitReply("v", "GET", "k")
}

func TestDumpInTheDataDirectory(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1")
	dump := testenv.WriteFile(t, filepath.Join(n.dir, "dump.rdb"), "REDIS0010")
	testenv.Contains(t, lastLine(runFails(t, n.args("--bootstrap"))), "choose an empty directory", "redoubt import "+dump)
}
