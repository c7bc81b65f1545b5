// Package oracle runs the real servers that tests compare Redoubt with: Redis, its Sentinel and Valkey.
package oracle

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// StartRedis starts the oracle, which runs until the test ends, and returns its address.
func StartRedis(t testing.TB, more ...string) string {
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
	return Run(t, "redis-server", args)
}

// Run runs any version of redis-server or valkey-server until the test ends, and returns its address.
func Run(t testing.TB, program string, args func(host, port, dir string) []string) string {
	t.Helper()
	addr, dir := testcluster.FreeAddr(t), t.TempDir()
	host, port := talk.SplitAddr(t, addr)
	command := append([]string{program}, args(host, port, dir)...)
	p := testcluster.Execute(t, "redis-server at "+addr, filepath.Join(dir, "redis.log"), command...)
	testcluster.Await(t, "redis-server answers", func() bool {
		if !p.Running() {
			t.Fatal("redis-server has exited")
		}
		return talk.Answers(addr)
	})
	return addr
}

// Start starts a redis-server or valkey-server in a script's mode. In cluster mode it owns all slots.
func Start(t *testing.T, program, mode string) string {
	if mode == "sentinel" {
		return StartSentinel(t, StartRedis(t))
	}
	addr := Run(t, program, func(host, port, dir string) []string {
		args := []string{"--port", port, "--bind", host, "--dir", dir, "--save", ""}
		if mode == "cluster" {
			_, bus := talk.SplitAddr(t, testcluster.FreeAddr(t))
			args = append(args, "--cluster-enabled", "yes", "--cluster-port", bus)
		}
		return args
	})
	if mode == "cluster" {
		c := talk.Dial(t, addr)
		talk.SendAll(t, c, []string{"CLUSTER", "ADDSLOTSRANGE", "0", "16383"})
		testcluster.Await(t, "the cluster is up", func() bool {
			return strings.Contains(talk.MustDo(t, c, "CLUSTER", "INFO").Str, "cluster_state:ok")
		})
	}
	return addr
}

// DirOf returns the directory of a redis-server.
func DirOf(t *testing.T, redis *respclient.Conn) string {
	t.Helper()
	return talk.MustDo(t, redis, "CONFIG", "GET", "dir").Elems[1].Str
}

// LoadRDB checks an RDB file with redis-check-rdb and loads it into a running redis-server.
func LoadRDB(t *testing.T, redis *respclient.Conn, b []byte) {
	t.Helper()
	to := filepath.Join(DirOf(t, redis), "dump.rdb")
	testenv.Must(t, os.WriteFile(to, b, 0o600))
	if output, err := exec.Command("redis-check-rdb", to).CombinedOutput(); err != nil {
		t.Errorf("redis-check-rdb: %v\n%s", err, output)
	}
	talk.SendAll(t, redis, []string{"FUNCTION", "FLUSH"}, []string{"DEBUG", "RELOAD", "NOSAVE"})
}
