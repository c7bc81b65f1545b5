package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// runMainEnv makes the test binary behave as the program, so that tests run real processes of what was just compiled.
const runMainEnv = "REDOUBT_TEST_RUN_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(runMainEnv) != "" {
		main()
	}
	// These tests mostly wait for elections and timeouts, so more of them can run at once than there are cores. An
	// explicit -parallel is parsed later and wins.
	err := errors.Join(flag.Set("test.parallel", "12"), os.Unsetenv(clusterclient.PasswordEnv), os.Unsetenv(redisPasswordEnv),
		os.Unsetenv(urlEnv), os.Unsetenv(userEnv))
	if err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

const (
	processTimeout = time.Minute
	awaitTimeout   = time.Minute
	awaitPause     = 50 * time.Millisecond
)

func program(ctx context.Context, t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	exe, err := os.Executable()
	testenv.Must(t, err)
	cmd := exec.CommandContext(ctx, exe, args...)
	// By default a process built with the race detector sleeps for a second when it exits.
	cmd.Env = append(os.Environ(), runMainEnv+"=1", "GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	return cmd
}

// run runs the program to completion.
func run(t testing.TB, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), processTimeout)
	defer cancel()
	var out, errs bytes.Buffer
	// Starting a process is slow under the race detector, so commands that handle no signals and lock no directory run
	// in this one.
	if args[0] == "cert" || args[0] == "cluster" && args[1] != "recover" {
		cmd := root()
		cmd.SetContext(ctx)
		cmd.SetOut(&out)
		cmd.SetErr(&errs)
		code = executeArgs(cmd, args)
		return out.String(), errs.String(), code
	}
	cmd := program(ctx, t, args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || ctx.Err() != nil) {
		t.Fatalf("%q: %v, %v\n%s%s", args, err, ctx.Err(), &out, &errs)
	}
	return out.String(), slowDiskWarning.ReplaceAllString(errs.String(), ""), cmd.ProcessState.ExitCode()
}

// slowDiskWarning depends on the machine's load, so it does not count as a command's error output.
var slowDiskWarning = regexp.MustCompile(`.*WARN still opening the data directory.*\n`)

// runFails runs the program and expects exit status 1 with an error that contains all the given texts.
func runFails(t *testing.T, args []string, want ...string) (stderr string) {
	t.Helper()
	out, stderr, code := run(t, args...)
	if code != 1 {
		t.Errorf("%q: exit status %d\n%s%s", args, code, out, stderr)
	}
	testenv.Contains(t, stderr, want...)
	return stderr
}

// do sends one command on a new connection and returns the text of the reply or of the error. The elements of an array
// are joined by spaces.
func do(addr string, words ...string) string {
	c, err := respclient.Dial(addr)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	v, err := c.Do(words...)
	if err != nil {
		return err.Error()
	}
	return v.Text() + strings.Join(v.Strings(), " ")
}

// process is a program that runs until it is stopped or the test ends.
type process struct {
	t    testing.TB
	cmd  *exec.Cmd
	out  *testenv.Output
	done <-chan struct{}
}

func launch(t testing.TB, args ...string) *process {
	t.Helper()
	return launchCommand(t, program(context.Background(), t, args...))
}

func launchCommand(t testing.TB, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{t: t, cmd: cmd, out: new(testenv.Output)}
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	p.done = launcher.Start(t, cmd, nodesRunBy(cmd))
	t.Cleanup(func() {
		p.stop()
		if t.Failed() {
			t.Logf("output of %q:\n%s", cmd.Args[1:], p.out)
		}
	})
	return p
}

func nodesRunBy(cmd *exec.Cmd) int {
	switch {
	case cmd.Args[0] == "redis-server", cmd.Args[1] == "server":
		return 1
	case cmd.Args[1] == "dev":
		return launcher.UsualNodes
	}
	return 0
}

// stop ends the process as an operator would, and waits.
func (p *process) stop() { p.signal(syscall.SIGTERM) }

func (p *process) signal(s os.Signal) {
	_ = p.cmd.Process.Signal(s)
	select {
	case <-p.done:
	case <-time.After(processTimeout):
		_ = p.cmd.Process.Kill()
		<-p.done
		p.t.Errorf("the process did not stop at %v", s)
	}
}

// await polls until ok returns true. It fails the test if the process exits first.
func (p *process) await(what string, ok func() bool) {
	p.t.Helper()
	tick := time.NewTicker(awaitPause)
	defer tick.Stop()
	limit := time.After(awaitTimeout)
	for !ok() {
		select {
		case <-tick.C:
		case <-p.done:
			p.t.Fatalf("waiting until %s: the process has ended\n%s", what, p.out)
		case <-limit:
			p.t.Fatalf("not in time: %s\n%s", what, p.out)
		}
	}
}

// awaitOutput waits until the process has printed the text.
func (p *process) awaitOutput(text string) {
	p.t.Helper()
	p.await("it prints "+strconv.Quote(text), func() bool { return strings.Contains(p.out.String(), text) })
}

// node is a server process.
type node struct {
	*process
	id, dir, resp, raft string
}

func newNode(t testing.TB, id string) *node {
	port := testport.Reserve(t, 2)
	return &node{id: id, dir: t.TempDir(), resp: localAddr(port), raft: localAddr(port + 1)}
}

func (n *node) args(more ...string) []string {
	// The long write timeout keeps a stalled machine from turning replies into UNKNOWN.
	return append(n.minimalArgs("--node-id", n.id, "--write-timeout-ms", "20000"), more...)
}

// start starts the process and waits until it answers.
func (n *node) start(t testing.TB, more ...string) *node {
	t.Helper()
	n.process = launch(t, n.args(more...)...)
	n.await(n.id+" answers", func() bool {
		reply := n.ask("PING")
		return reply == "PONG" || strings.HasPrefix(reply, "NOAUTH")
	})
	return n
}

func (n *node) ask(words ...string) string { return do(n.resp, words...) }

// expect sends a command once and checks its reply.
func (n *node) expect(want string, words ...string) {
	n.t.Helper()
	if got := n.ask(words...); got != want {
		n.t.Fatalf("%q: got %q, want %q", words, got, want)
	}
}

// awaitReply repeats an idempotent command until it gets the wanted reply.
func (n *node) awaitReply(want string, words ...string) {
	n.t.Helper()
	n.await(strings.Join(words, " ")+" returns "+want, func() bool { return n.ask(words...) == want })
}

func (n *node) admin() *clusterclient.Admin {
	return &clusterclient.Admin{Addr: n.resp}
}

// awaitCluster waits until there is a leader and ok holds.
func (n *node) awaitCluster(what string, ok func(*cluster.ClusterStatus) bool) (st *cluster.ClusterStatus) {
	n.t.Helper()
	n.await(what, func() bool {
		var err error
		if st, err = n.admin().Status(context.Background(), n.resp); err != nil {
			return false
		}
		_, led := st.Leader()
		return led && ok(st)
	})
	return st
}

func voters(st *cluster.ClusterStatus) int {
	n := 0
	for _, m := range st.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// startCluster starts n nodes and waits until each sees all of them as voters. It uses the WAN profile so that a busy
// machine does not cause an election in the middle of a test.
func startCluster(t testing.TB, n int) []*node {
	t.Helper()
	launcher.Reserve(t, n)
	first := newNode(t, "n1").start(t, "--bootstrap", "--raft-profile", "wan", "--stabilization-ms", "50")
	first.awaitCluster("n1 leads", anyStatus) // A join that comes too early backs off.
	nodes := []*node{first}
	for i := 2; i <= n; i++ {
		nodes = append(nodes, newNode(t, "n"+strconv.Itoa(i)).start(t, "--join", nodes[0].resp, "--raft-profile", "wan", "--stabilization-ms", "50"))
	}
	for _, node := range nodes {
		node.awaitCluster("all nodes vote", func(st *cluster.ClusterStatus) bool { return voters(st) == n })
	}
	return nodes
}

func lastLine(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	return lines[len(lines)-1]
}

const localHost = "127.0.0.1"

func localAddr(port int) string { return net.JoinHostPort(localHost, strconv.Itoa(port)) }

func anyStatus(*cluster.ClusterStatus) bool { return true }
