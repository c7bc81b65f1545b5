package clienttest

import (
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/initusers"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// programs returns one program per library.
func programs() []program {
	return []program{
		goProgram("TestGoRedis"), nodeProgram("ioredis"), nodeProgram("node-redis"), pythonProgram("redis_py"),
		nodeProgram("bullmq"), goProgram("TestAsynq"),
		nodeProgram("redlock"), goProgram("TestRedsync"),
		nodeProgram("sessions"), nodeProgram("rate-limiter"), goProgram("TestRedisRate"),
		goProgram("TestReplyShapes"),
	}
}

// TestClients runs the programs on a cluster, all at once, with the permissions that init gives to applications.
func TestClients(t *testing.T) {
	prepare(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	admin := c.Leader().Dial()
	talk.SendAll(t, admin, strings.Fields("ACL SETUSER admin on >secret ~* &* +@all"), strings.Fields("AUTH admin secret"),
		strings.Fields("ACL SETUSER default reset on nopass "+initusers.AppRules))
	runAll(t, c.Addrs())
	talk.SendAll(t, admin, strings.Fields("ACL SETUSER default +@all")) // The final checks of the cluster need that.
}

// TestClientsOnRedis validates the programs' expectations against real Redis.
func TestClientsOnRedis(t *testing.T) {
	testenv.FullOnly(t, "TestClients")
	prepare(t)
	runAll(t, []string{startRedis(t)})
}

func runAll(t *testing.T, addrs []string) {
	t.Run("programs", func(t *testing.T) {
		for _, p := range programs() {
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				p.start(t, addrs).awaitSuccess(t)
			})
		}
	})
}

func startRedis(t *testing.T) string {
	t.Helper()
	path, err := exec.LookPath("redis-server")
	if err != nil {
		t.Fatal("redis-server 7.0 is needed: scripts/test-deps.sh installs it")
	}
	addr, dir := testcluster.FreeAddr(t), t.TempDir()
	host, port, err := net.SplitHostPort(addr)
	testenv.Must(t, err)
	p := testcluster.Execute(t, "redis-server", filepath.Join(dir, "redis.log"), path, "--bind", host, "--port", port, "--save", "", "--dir", dir)
	testcluster.Await(t, "redis-server answers", func() bool {
		if !p.Running() {
			t.Fatal("redis-server has ended")
		}
		_, err := testcluster.Ask(addr, "PING")
		return err == nil
	})
	return addr
}

// TestClientsFailover kills the leader while the programs run. Each must continue on the next leader, and checks for
// lost and duplicated writes itself.
func TestClientsFailover(t *testing.T) {
	prepare(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	var all []*running
	programs := []program{
		goProgram("TestGoRedisFailover"), nodeProgram("ioredis-failover"), pythonProgram("redis_py_failover"),
		nodeProgram("node-redis-failover"), nodeProgram("bullmq-failover"), goProgram("TestRedsyncFailover"),
	}
	for _, p := range testenv.Size(programs[:3], programs) {
		all = append(all, p.start(t, c.Addrs()))
	}
	for _, r := range all {
		r.awaitReady(t)
	}
	killed := c.Leader()
	killed.Kill9()
	endAll(t, all)
	killed.Restart()
	c.AwaitVoters(len(c.Nodes))
}
