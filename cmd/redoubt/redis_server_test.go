package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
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
	launcher.Reserve(t, len(servers))
	first := testport.Reserve(t, len(servers))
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

	out, err := redisServer(t, dir, append([]string{"server", "--check-config"}, launcher.DirFlags(dir)...)...).CombinedOutput()
	testenv.Must(t, err)
	testenv.Contains(t, string(out), "redoubt import ./dump.rdb")
}

func TestRedisServerAsDaemon(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cmd := redisServer(t, dir, "-", "--daemonize", "yes", "--port", strconv.Itoa(testport.Reserve(t, 1)))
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

// askSocket sends inline commands to a Unix socket, and returns all replies.
func askSocket(t *testing.T, path, commands string) string {
	t.Helper()
	conn, err := net.Dial("unix", path)
	testenv.Must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, commands+"\nQUIT\n")
	testenv.Must(t, err)
	replies, err := io.ReadAll(conn)
	testenv.Must(t, err)
	return string(replies)
}

func TestRedisServersWithoutPorts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func(socket string) *process {
		return launchCommand(t, redisServer(t, dir, "--port", "0", "--unixsocket", socket))
	}
	a, b := start("a"), start("b")
	a.awaitOutput(redisReadyLine)
	b.awaitOutput(redisReadyLine)
	out, _ := redisServer(t, dir, "--port", "0", "--unixsocket", "a").Output()
	testenv.Contains(t, string(out), "Address already in use")
	testenv.Contains(t, askSocket(t, dir+"/a", "INCR n"), ":1\r\n")
	testenv.Contains(t, askSocket(t, dir+"/b", "INCR n"), ":1\r\n")
	a.signal(syscall.SIGKILL)
	start("a").awaitOutput(redisReadyLine)
	testenv.Contains(t, askSocket(t, dir+"/a", "INCR n"), ":2\r\n")
}

func TestRedisDaemonGetsWhatWasRead(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"pipe":     `echo requirepass secret | redis-server /dev/stdin "$@"`,
		"redirect": `echo requirepass secret >f; redis-server /dev/stdin "$@" <f`,
		"fifo":     `mkfifo f; echo requirepass secret >f & redis-server f "$@"`,
		"include":  `echo include /dev/fd/3 >f; echo requirepass secret | redis-server f "$@" 3<&0`,
		"variable": `echo secret | REDOUBT_REQUIREPASS_FILE=/dev/stdin redis-server "$@"`,
		"option":   `redis-server --requirepass secret "$@"`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			own := program(context.Background(), t)
			testenv.Must(t, os.Symlink(own.Path, dir+"/redis-server"))
			cmd := exec.Command("sh", "-c", script, "sh", "--port", "0", "--unixsocket", "s", "--pidfile", "pid", "--daemonize", "yes")
			cmd.Dir, cmd.Env = dir, append(own.Env, "PATH="+dir+":"+os.Getenv("PATH"))
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			pid, err := strconv.Atoi(strings.TrimSpace(testenv.ReadText(t, dir+"/pid")))
			testenv.Must(t, err)
			defer func() {
				testenv.Must(t, syscall.Kill(pid, syscall.SIGTERM))
				testenv.Eventually(t, "the pidfile is gone", func() bool { _, err := os.Stat(dir + "/pid"); return err != nil })
			}()
			testenv.Contains(t, askSocket(t, dir+"/s", "INCR n\nAUTH secret\nINCR n"), "-NOAUTH", "+OK\r\n:1\r\n")
			if runtime.GOOS != "linux" {
				return
			}
			about := func(file string) string { return testenv.ReadText(t, fmt.Sprintf("/proc/%d/%s", pid, file)) }
			if about("comm") != "redis-server\n" || strings.Contains(about("cmdline"), "secret") {
				t.Errorf("the daemon is %q, with the arguments %q", about("comm"), about("cmdline"))
			}
		})
	}
}

// A full disk makes the program run again. The disk is a small one in a namespace, and has room once standard input ends.
func TestRedisServerKeepsAPipeAcrossAnExec(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	isolated := func(script string) *exec.Cmd {
		cmd := exec.Command("unshare", "--map-root-user", "--mount", "sh", "-ec",
			"mkdir -p disk; mount -t tmpfs -o size=40m none disk; "+script)
		cmd.Dir = dir
		return cmd
	}
	if out, err := isolated("true").CombinedOutput(); err != nil {
		testenv.Skipf(t, "it needs namespaces: %v: %s", err, out)
	}
	own := program(context.Background(), t)
	testenv.Must(t, os.Symlink(own.Path, dir+"/redis-server"))
	cmd := isolated(`head -c 40900k /dev/zero >disk/fill; exec 3<&0; (cat <&3; rm disk/fill) &
		mkfifo conf; (echo requirepass secret >conf; rm conf) &
		exec ./redis-server conf --dir disk --port 0 --unixsocket "$PWD/s"`)
	cmd.Env = own.Env
	makeRoom, err := cmd.StdinPipe()
	testenv.Must(t, err)
	p := launchCommand(t, cmd)
	t.Cleanup(func() { _ = makeRoom.Close() })
	p.awaitOutput("the disk is full")
	testenv.Must(t, makeRoom.Close())
	p.awaitOutput(redisReadyLine)
	testenv.Contains(t, askSocket(t, dir+"/s", "INCR n\nAUTH secret\nINCR n"), "-NOAUTH", "+OK\r\n:1\r\n")
}
