package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/recovery"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestRecover loses two of three nodes and checks what recover refuses, shows and does. When the lost nodes return,
// they must not run the old cluster next to the new one.
func TestRecover(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	n1 := nodes[0]
	n1.awaitReply("OK", "SET", "k", "v")

	runClusterFails(t, "in use by another process", "recover", n1.dir)
	n1.stop()
	recoverNow := []string{"cluster", "recover", n1.dir, "--yes"}
	runFails(t, recoverNow, "n2 and n3 answer, a majority of the 3 voters")
	nodes[1].signal(syscall.SIGKILL)
	runFails(t, recoverNow, "n3 and this node are a majority")
	nodes[2].signal(syscall.SIGKILL)

	if _, errs, code := run(t, "cluster", "recover", n1.dir); code != 1 || !strings.Contains(errs, "nothing was changed") {
		t.Errorf("without consent: exit status %d, %s", code, errs)
	}
	out := runCluster(t, "recover", n1.dir, "--dry-run")
	testenv.Contains(t, out, "last entry", "surely committed", "does not answer", "this directory", "Nothing was changed", "--yes")
	testenv.Contains(t, out, "to add an archive's newer writes, start this node")
	var s recovery.Survivor
	if err := json.Unmarshal([]byte(runCluster(t, "recover", n1.dir, "--dry-run", "--output", "json")), &s); err != nil || s.LastIndex == 0 ||
		s.Committed == 0 || len(s.Members) != 3 || s.Members[1].RespAddr != nodes[1].resp {
		t.Errorf("%+v, %v", s, err)
	}
	testenv.Contains(t, runCluster(t, "recover", n1.dir, "--yes"), "n1 is a cluster of its own now", ".2.", "--rejoin")
	runFails(t, recoverNow, "needs no recovery")

	n1.start(t)
	st := n1.awaitCluster("it leads alone", func(st *cluster.ClusterStatus) bool { return len(st.Members) == 1 })
	if !cluster.Supersedes(st.ClusterID, s.ClusterID) {
		t.Errorf("cluster %s after %s", st.ClusterID, s.ClusterID)
	}
	n1.awaitReply("v", "GET", "k")
	for _, n := range nodes[1:] {
		// The node learns of the recovery from n1, during startup or, if n1 is slow to answer, soon after.
		runFails(t, n.args(), "recovered without it", "--rejoin")
		// From then on its data directory remembers.
		assertStartRefused(t, n.args(), "recovered without it", "--rejoin")
	}
}

// A member that is put back from a copy answers, but has no vote, so with a third one lost no majority is left.
func TestRecoverBesideOldCopy(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	n1, n2 := nodes[0], nodes[1]
	n1.awaitReply("OK", "SET", "k", "v")
	nodes[2].signal(syscall.SIGKILL)
	n2.signal(syscall.SIGKILL)
	n2.start(t, "--old-copy", "--join", n1.resp+","+nodes[2].resp)
	awaitRecoverable(t, n1)
	n1.stop()
	testenv.Contains(t, runCluster(t, "recover", n1.dir, "--dry-run"), "but cannot vote")
	n1.start(t)
	awaitRecoverable(t, n1)
	runCluster(t, "recover", "--addr", n1.resp, "--yes")
	n1.awaitCluster("both vote", func(st *cluster.ClusterStatus) bool { return voters(st) == 2 && len(st.Members) == 2 })
	n2.awaitReply("v", "GET", "k")
}

// An old copy that has the most must not go on waiting for the lost members.
func TestRecoverFromOldCopy(t *testing.T) {
	testenv.FullOnly(t, "TestRecoverBesideOldCopy")
	t.Parallel()
	nodes := startCluster(t, 2)
	n1, n2 := nodes[0], nodes[1]
	n1.awaitReply("OK", "SET", "k", "v")
	n1.signal(syscall.SIGKILL)
	n2.signal(syscall.SIGKILL)
	n2.start(t, "--old-copy", "--join", n1.resp)
	runCluster(t, "recover", "--addr", n2.resp, "--yes", "--patience", "30s")
	n2.awaitReply("v", "GET", "k")
}

func TestRecoverFromWitness(t *testing.T) {
	testenv.FullOnly(t, "TestDecideWithoutZone")
	t.Parallel()
	n1 := startCluster(t, 1)[0]
	witness := newNode(t, "w").start(t, "--witness", "--join", n1.resp)
	n1.awaitCluster("the witness votes", func(st *cluster.ClusterStatus) bool { return voters(st) == 2 })
	n1.awaitReply("OK", "SET", "k", "v")
	n1.signal(syscall.SIGKILL)
	awaitRecoverable(t, witness)
	testenv.Contains(t, runCluster(t, "recover", "--addr", witness.resp, "--yes"), "w leads the cluster", "It is a witness")
	n2 := newNode(t, "n2").start(t, "--join", witness.resp)
	n2.awaitReply("OK", "SET", "other", "v")
	n2.awaitReply("v", "GET", "k")
}

func awaitRecoverable(t *testing.T, n *node) {
	t.Helper()
	n.await("recover has a plan", func() bool {
		_, _, code := run(t, "cluster", "recover", "--addr", n.resp, "--dry-run")
		return code == 0
	})
}

// TestRecoverRunningNodes loses one of two voters, and recovers the other one and a standby by several commands at once.
func TestRecoverRunningNodes(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	n1, n3 := nodes[0], nodes[2]
	runCluster(t, "demote", "n3", "--addr", n1.resp)
	n1.awaitReply("OK", "SET", "k", "v")
	runClusterFails(t, "needs no recovery", "recover", "--addr", n3.resp, "--yes")
	nodes[1].signal(syscall.SIGKILL)
	n1.await("the leader is missed", func() bool {
		_, _, code := run(t, "cluster", "recover", n1.dir, "--dry-run")
		return code == 0
	})

	outputs := make([]string, 3)
	var commands sync.WaitGroup
	for i, at := range []string{n1.dir, "--addr=" + n1.resp, "--addr=" + n3.resp} {
		commands.Go(func() {
			out, _ := program(t.Context(), t, "cluster", "recover", at, "--yes").CombinedOutput()
			outputs[i] = string(out)
		})
	}
	commands.Wait()
	st := n3.awaitCluster("the standby follows", func(st *cluster.ClusterStatus) bool {
		m, _ := st.Member("n3")
		// Until the standby has come to the new cluster, it may still describe the lost one, which n1 has led too.
		_, led := st.Leader()
		recovered := led && strings.Contains(st.ClusterID, ".2.")
		return recovered && m.State == "follower" && m.Standby && !m.Loading
	})
	all := strings.Join(outputs, "\n")
	if len(st.Members) != 2 || voters(st) != 1 || st.LeaderID != "n1" || strings.Count(all, "takes over") > 1 {
		t.Errorf("%+v\n%s", st, all)
	}
	testenv.Contains(t, all, "n1 leads the cluster "+st.ClusterID)
	n1.awaitReply("v", "GET", "k")
}

func TestRecoverOfAStoppedNodeMindsTheArchive(t *testing.T) {
	t.Parallel()
	url := "file://" + t.TempDir()
	n1 := newNode(t, "n1").start(t, "--bootstrap", "--archive-url", url)
	n1.awaitReply("OK", "SET", "k", "v")
	testenv.Eventually(t, "the node has announced its archive", func() bool {
		files, _ := filepath.Glob(filepath.Join(n1.dir, "*", "*.wal")) // The pattern is well formed.
		return slices.ContainsFunc(files, func(file string) bool { return strings.Contains(testenv.ReadText(t, file), url) })
	})
	n1.stop()
	recoverNow := []string{"cluster", "recover", n1.dir, "--yes", "--risk-two-clusters"}
	runFails(t, recoverNow, url, "start this node", "--no-archive")
	testenv.Contains(t, runCluster(t, "recover", n1.dir, "--dry-run", "--risk-two-clusters"), url+" is not used", "--no-archive --yes")
	testenv.Contains(t, runCluster(t, append(recoverNow[1:], "--no-archive")...), "a cluster of its own now")
}

func TestFormerFlagsNameTheirSuccessors(t *testing.T) {
	t.Parallel()
	for line, now := range map[string]string{
		"recover DIR --force": "--risk-two-clusters", "void-entry 1 --retire n3": "--retire-and-risk-writes",
		"remove-shard 3fa2 --force": "--lose-feed-records",
	} {
		if _, errs, code := run(t, strings.Fields("cluster "+line)...); code == 0 || !strings.Contains(errs, "its name is now "+now) {
			t.Errorf("%s: exit status %d, %s", line, code, errs)
		}
	}
}
