package main

import (
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const redisReadyLine = "* Ready to accept connections"

func redisServer(t *testing.T, dir string, args ...string) *exec.Cmd {
	cmd := program(context.Background(), t, args...)
	cmd.Args[0] = "redis-server"
	cmd.Dir = dir
	return cmd
}

func TestRedisServersSideBySide(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	servers := make([]*process, testenv.Size(2, 20))
	first := freePorts(t, len(servers))
	start := func(i int) *process {
		return launchCommand(t, redisServer(t, dir, "--port", strconv.Itoa(first+i), "--save", "", "--appendfsync", "no"))
	}
	// As tools do, it takes an open port for a server that is ready.
	increment := func(i int, want string) {
		t.Helper()
		var got string
		testenv.Eventually(t, "the port is open", func() bool {
			got = do(localAddr(first+i), "INCR", "n")
			return !strings.Contains(got, "connection refused")
		})
		if got != want {
			t.Fatalf("server %d: got %q, want %s", i, got, want)
		}
	}
	for i := range servers {
		servers[i] = start(i)
	}
	for i := range servers {
		increment(i, "1")
		servers[i].awaitOutput(redisReadyLine)
	}
	out, _ := redisServer(t, dir, "--port", strconv.Itoa(first)).Output()
	testenv.Contains(t, string(out), "Address already in use")

	servers[0].signal(syscall.SIGKILL)
	testenv.WriteFile(t, filepath.Join(dir, "dump.rdb"), "REDIS")
	again := start(0)
	increment(0, "2")
	again.awaitOutput("redoubt import ./dump.rdb")

	out, err := redisServer(t, dir, "server", "--check-config").CombinedOutput()
	testenv.Must(t, err)
	testenv.Contains(t, string(out), "redoubt import ./dump.rdb")
}

func TestRedisServerAsDaemon(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cmd := redisServer(t, dir, "-", "--daemonize", "yes", "--port", strconv.Itoa(freePorts(t, 1)))
	cmd.Stdin = strings.NewReader("pidfile pid\nunixsocket s\nunixsocketperm 700\nlogfile log\nrequirepass secret\n")
	out, err := cmd.Output()
	testenv.Must(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(testenv.ReadText(t, dir+"/pid")))
	testenv.Must(t, err)
	defer func() {
		testenv.Must(t, syscall.Kill(pid, syscall.SIGTERM))
		testenv.Eventually(t, "the pidfile is gone", func() bool { _, err := os.Stat(dir + "/pid"); return err != nil })
	}()
	testenv.Contains(t, string(out), redisReadyLine)
	testenv.Contains(t, testenv.ReadText(t, dir+"/log"), redisReadyLine, "for development only")

	conn, err := net.Dial("unix", dir+"/s")
	testenv.Must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "INCR n\nAUTH secret\nINCR n\nCLIENT INFO\nQUIT\n")
	testenv.Must(t, err)
	replies, err := io.ReadAll(conn)
	testenv.Must(t, err)
	testenv.Contains(t, string(replies), "-NOAUTH", "+OK\r\n:1\r\n", " addr=s:0 ")
}

// The entry point runs without Docker, with the Dockerfile's environment. It opens bind, so it gets a network of its own.
func TestDevelopmentEntryPoint(t *testing.T) {
	t.Parallel()
	const docker = "../../deploy/docker/"
	isolated := func(script string) *exec.Cmd {
		return exec.Command("unshare", "--map-root-user", "--net", "--pid", "--kill-child", "sh", "-ec",
			"ip link set lo up; ip addr add 192.0.2.1/32 dev lo; "+script)
	}
	if out, err := isolated("redis-cli --version").CombinedOutput(); err != nil {
		testenv.Skipf(t, "it needs namespaces, ip and redis-cli: %v: %s", err, out)
	}
	dir := t.TempDir()
	own := program(context.Background(), t)
	entryPoint, err := filepath.Abs(docker + "development-entrypoint.sh")
	testenv.Must(t, err)
	testenv.Must(t, os.Symlink(own.Path, dir+"/redis-server"))
	testenv.Must(t, os.Symlink(entryPoint, dir+"/entry"))
	variable := regexp.MustCompile(`(?m)^ENV (.*)`).FindStringSubmatch(testenv.ReadText(t, docker+"Dockerfile"))[1]
	cmd := isolated(`entry --save "" --daemonize yes; entry redis-cli ping; redis-cli -h 192.0.2.1 incrby n 41`)
	cmd.Dir = dir
	cmd.Env = append(own.Env, variable, "PATH="+dir+":"+os.Getenv("PATH"))
	out, _ := cmd.CombinedOutput()
	testenv.Contains(t, string(out), "for development only", "raft=127.0.0.1:", redisReadyLine, "\nPONG\n41\n")
}
