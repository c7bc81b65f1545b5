package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// In these tests an operator works on the cluster for longer than the proxy waits. So its clients get errors, and each
// reply must be true.

const (
	shortTimeout = "3s"
	password     = "secret"
)

func operate(t *testing.T, command ...string) (output string) {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", command, err, out)
	}
	return string(out)
}

// The survivor lacks acknowledged writes, and the batches that the proxy asks it about.
func TestRecoveryUnderProxy(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	bothways.RunParallel(t, testRecoveryUnderProxy)
}

func testRecoveryUnderProxy(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3, Password: password})
	p := startEitherWay(t, c, "--timeout", "30s")
	w := startWitnesses(t, p.Addr)
	w.awaitAcks()
	survivor := c.Followers()[0]
	w.mayLose.Store(true)
	survivor.AwaitCaughtUp()
	survivor.Kill9()
	w.awaitAcks()
	lost := c.Up()
	testcluster.Kill9(lost...)
	w.mayLose.Store(false)

	operate(t, testcluster.Binary(t), "cluster", "recover", survivor.Dir, "--yes")
	survivor.Flags = nil
	survivor.Restart()
	w.awaitAcks()
	for _, n := range lost {
		testenv.Must(t, os.RemoveAll(n.Dir))
		n.Flags = []string{"--join", survivor.RespAddr}
		n.Launch()
	}
	c.AwaitVoters(3)
	p.AwaitNodes(3)
	survivor.Kill9()
	w.awaitAcks()
	if seen := w.finish(c); seen.lost == 0 || seen.unknown == 0 {
		t.Errorf("the recovery has lost nothing, or the proxy claims to know all writes: %+v", seen)
	}
}

func TestRestoreUnderProxy(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	bothways.RunParallel(t, testRestoreUnderProxy)
}

func testRestoreUnderProxy(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3, Password: password})
	w := startWitnesses(t, startEitherWay(t, c, "--timeout", shortTimeout).Addr)
	file := filepath.Join(t.TempDir(), "backup")
	for _, flags := range [][]string{nil, {"--drop-first"}} {
		connection := []string{"--addr", c.Leader().RespAddr, "--password", password}
		w.awaitAcks()
		w.mayLose.Store(true)
		operate(t, append([]string{testcluster.Binary(t), "backup", "-o", file}, connection...)...)
		w.awaitAcks()
		operate(t, append([]string{testcluster.Binary(t), "restore", file, "--yes"}, append(connection, flags...)...)...)
		w.mayLose.Store(false)
		testenv.Must(t, os.Remove(file))
	}
	w.awaitAcks()
	c.Leader().Kill9()
	w.awaitAcks()
	if seen := w.finish(c); seen.lost == 0 {
		t.Errorf("the restores have undone nothing: %+v", seen)
	}
}

// A node that has loaded for two seconds answers LOADING to everything, even to AUTH, at its main port. Its
// standalone port takes connections, and is silent until the node has loaded.
func TestSlowRestartUnderProxy(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	bothways.RunParallel(t, testSlowRestartUnderProxy)
}

func testSlowRestartUnderProxy(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 3, Password: password})
	for part := range 100 {
		command := []string{"MSET"}
		for key := range 10_000 {
			command = append(command, fmt.Sprint(part, ":", key), "value")
		}
		c.Do(command...)
	}
	for _, n := range c.Nodes {
		n.AwaitCaughtUp()
		n.Do("SAVE")
	}
	p := startEitherWay(t, c, "--timeout", shortTimeout)
	w := startWitnesses(t, p.Addr)
	w.awaitAcks()
	c.KillAll()
	c.LaunchAll()
	reports := func(n *testcluster.Node) bool { return strings.Contains(n.Log(), "the node is starting") }
	for deadline := time.Now().Add(testcluster.AwaitTimeout); !reports(c.Nodes[0]) && time.Now().Before(deadline); {
		slowDown(c.Nodes)
	}
	for range 8 { // This outlasts the proxy's timeout.
		slowDown(c.Nodes)
	}
	if v, err := testcluster.Ask(c.Nodes[0].RespAddr, "AUTH", password); !strings.Contains(fmt.Sprint(v.Str, err), "LOADING") {
		t.Errorf("the node has loaded too fast for this test: %v, %v", v, err)
	}
	w.awaitAcks()
	w.finish(c)
	if p.Metric("timeouts_total") == 0 {
		t.Error("the proxy has never given up")
	}
}

// slowDown lets the nodes run for a moment and stops them for much longer, as if their snapshots were far larger.
func slowDown(nodes []*testcluster.Node) {
	time.Sleep(3 * time.Millisecond)
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(n.Pause)
	}
	wg.Wait()
	time.Sleep(400 * time.Millisecond)
	for _, n := range nodes {
		n.Continue()
	}
}

// Proxies of the last release and of this one serve side by side, while the nodes go from that release to this one,
// back, and forward for good. No call may fail or run twice.
func TestUpgradeAndRollbackUnderBothProxies(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPause")
	last, this := testenv.LastRelease(t), testcluster.Binary(t)
	installed := filepath.Join(t.TempDir(), "redoubt")
	testenv.Must(t, os.Symlink(last, installed))
	c := startCluster(t, testcluster.Options{
		Nodes: 3, Password: password, Binary: installed, Flags: []string{"--auto-finalize-upgrade", "no"},
	})
	var clients []*witnesses
	for _, program := range []string{last, this} {
		p := testcluster.StartProxy(t, testcluster.ProxyOptions{
			Nodes: []string{c.Nodes[0].StandaloneAddr}, Flags: []string{"--password", password, "--timeout", "20s"},
			Binary: program,
		})
		p.AwaitNodes(3)
		clients = append(clients, startWitnesses(t, p.Addr))
	}
	restart := func(n *testcluster.Node) {
		n.Restart()
		c.AwaitVoters(3)
		for _, w := range clients {
			w.awaitAcks()
		}
	}
	for _, program := range []string{this, last, this} {
		testenv.Must(t, os.Remove(installed))
		testenv.Must(t, os.Symlink(program, installed))
		for _, n := range append(c.Followers(), c.Leader()) {
			n.Term()
			restart(n)
		}
	}
	for _, n := range c.Nodes {
		n.Do("CONFIG", "SET", "auto-finalize-upgrade", "yes")
	}
	c.Await("the upgrade is final", func() bool { return levelOf(t, c) == int(fsm.LevelNewest) })
	leader := c.Leader()
	leader.Kill9()
	restart(leader)
	for _, w := range clients {
		if seen := w.finish(c); seen.refused+seen.unknown > 0 {
			t.Errorf("calls have failed: %+v", seen)
		}
	}
	c.CheckDigests()
}

func levelOf(t *testing.T, c *testcluster.Cluster) int {
	t.Helper()
	status, err := c.Leader().Status()
	testenv.Must(t, err)
	return int(status.Level)
}
