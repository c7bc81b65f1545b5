package integration

import (
	"bytes"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startRedoubt starts a cluster of one node and returns its address.
func startRedoubt(t testing.TB) string {
	t.Helper()
	return testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0].RespAddr
}

// startRedis starts the oracle, which runs until the test ends, and returns its address.
func startRedis(t testing.TB, more ...string) string {
	t.Helper()
	return runRedis(t, func(host, port, dir string) []string {
		return append([]string{
			"--port", port, "--bind", host, "--dir", dir, "--save", "", "--repl-diskless-sync-delay", "0",
		}, more...)
	})
}

var redisVersion = sync.OnceValues(exec.Command("redis-server", "--version").Output)

// runRedis runs redis-server until the test ends, with the arguments that args returns.
func runRedis(t testing.TB, args func(host, port, dir string) []string) string {
	t.Helper()
	if version, err := redisVersion(); !bytes.Contains(version, []byte("v=7.0.")) {
		t.Fatalf("redis-server 7.0 is needed: scripts/test-deps.sh installs it (found: %s, %v)", version, err)
	}
	return runOracle(t, "redis-server", args)
}

// runOracle runs any version of redis-server or valkey-server until the test ends, and returns its address.
func runOracle(t testing.TB, program string, args func(host, port, dir string) []string) string {
	t.Helper()
	addr, dir := testcluster.FreeAddr(t), t.TempDir()
	host, port := splitAddr(t, addr)
	command := append([]string{program}, args(host, port, dir)...)
	p := testcluster.Execute(t, "redis-server at "+addr, filepath.Join(dir, "redis.log"), command...)
	testcluster.Await(t, "redis-server answers", func() bool {
		if !p.Running() {
			t.Fatal("redis-server has exited")
		}
		return answers(addr)
	})
	return addr
}

func answers(addr string) bool {
	_, err := testcluster.Ask(addr, "PING")
	return err == nil
}

// runRedoubt runs the binary and returns its combined output and exit status.
func runRedoubt(t *testing.T, args ...string) (output string, status int) {
	t.Helper()
	cmd := exec.Command(testcluster.Binary(t), args...)
	out, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	t.Logf("redoubt %q: %s", args, out)
	return string(out), cmd.ProcessState.ExitCode()
}

func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	output, status := runRedoubt(t, args...)
	if status != 0 {
		t.Fatalf("redoubt %q: exit status %d", args, status)
	}
	return output
}

// cli runs "redoubt cluster ..." against a node, as an operator would.
func cli(t *testing.T, n *testcluster.Node, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := exec.Command(testcluster.Binary(t), append(append([]string{"cluster"}, args...), "--addr", n.RespAddr)...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// mustCLI runs a cluster command that must succeed, and returns its output.
func mustCLI(t *testing.T, n *testcluster.Node, args ...string) string {
	t.Helper()
	out, errs, code := cli(t, n, args...)
	if code != 0 || errs != "" {
		t.Fatalf("redoubt cluster %q at %s: exit status %d\n%s%s", args, n.ID, code, out, errs)
	}
	return out
}

// refusedCLI runs a cluster command that must fail with a one-line error that contains why.
func refusedCLI(t *testing.T, n *testcluster.Node, why string, args ...string) {
	t.Helper()
	out, errs, code := cli(t, n, args...)
	if code != 1 || out != "" || strings.Count(errs, "\n") != 1 || !strings.Contains(errs, why) {
		t.Errorf("redoubt cluster %q at %s: exit status %d, want 1 and a line with %q\n%s%s", args, n.ID, code, why, out, errs)
	}
}

// mustNotStart launches a node that must refuse to start, and returns its output.
func mustNotStart(t *testing.T, n *testcluster.Node, flags ...string) string {
	t.Helper()
	from := len(n.Log())
	n.Launch(flags...)
	exit := n.Wait()
	output := n.Log()[from:]
	if exit.Code != 1 {
		t.Errorf("%s: exit status %d\n%s", n.ID, exit.Code, output)
	}
	return output
}

func mustStatus(t *testing.T, n *testcluster.Node) *testcluster.Status {
	t.Helper()
	st, err := n.Status()
	testenv.Must(t, err)
	return st
}

func logs(c *testcluster.Cluster) (all string) {
	for _, n := range c.Nodes {
		all += n.Log()
	}
	return all
}
