package main

import (
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestHandover(t *testing.T) {
	bothways.RunParallel(t, testHandover)
}

func testHandover(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	other := testcluster.Start(t, testcluster.Options{Nodes: 1, StandalonePorts: true})
	dir := t.TempDir()
	socket, handover := filepath.Join(dir, "s"), filepath.Join(dir, "h")
	p := startEitherWay(t, c, "--listen", socket, "--handover", handover)
	command := func(of *testcluster.Cluster, flags ...string) []string {
		return slices.Concat([]string{
			testcluster.Binary(t), "proxy", "--listen", p.Addr + "," + socket, "--http", p.HTTPAddr, "--timeout", "20s",
			"--nodes", of.Nodes[0].StandaloneAddr,
		}, flags, bothways.ServerFlags(t, "--listen-cert", "--listen-key"))
	}
	for want, args := range map[string][]string{
		"already in use": command(c), "follows the cluster": command(other, "--handover", handover),
	} {
		out, _ := exec.Command(args[0], args[1:]...).CombinedOutput()
		testenv.Contains(t, string(out), want)
	}

	a := startApplication(t, nil, p.Addr)
	for range testenv.Size(1, 2) {
		a.awaitProgress()
		idle, laggard := dial(t, p.Addr), dial(t, p.Addr)
		idle.expect("PING", "PONG")
		testenv.Must(t, laggard.SendRaw([]byte("SET k 1\r\nINCR")))
		laggard.next("OK")
		next := testcluster.Execute(t, "proxy", filepath.Join(dir, "log"), command(c, "--handover", handover)...)
		idle.expectClosed()
		nc, err := net.Dial("unix", socket)
		wrap(t, nc, err).expect("GET k", "1")
		testenv.Must(t, laggard.SendRaw([]byte(" k\r\n")))
		laggard.next("2")
		c.Await("the old proxy exits", func() bool { return !p.Running() })
		p.Process = next
		p.AwaitNodes(1)
	}
	// go-redis does not send a transaction again that has crossed the close. The counts show that it has not run.
	wrong := a.finish()
	if others := slices.DeleteFunc(a.errors, func(err error) bool { return errors.Is(err, io.EOF) }); wrong+len(others) > 0 {
		t.Errorf("%d writes were doubled or lost; errors: %v", wrong, others)
	}
}

func TestSuccessorNeedsLogin(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1, Password: password})
	dir := t.TempDir()
	handover := filepath.Join(dir, "h")
	p := c.StartProxy("--handover", handover)
	command := []string{
		testcluster.Binary(t), "proxy", "--listen", p.Addr, "--http", p.HTTPAddr, "--handover", handover,
		"--nodes", c.Nodes[0].StandaloneAddr,
	}
	start := func(name, variable string) *testcluster.Process {
		return testcluster.Execute(t, name, filepath.Join(dir, name), slices.Concat([]string{"env", variable}, command)...)
	}
	for given, want := range map[string]string{"wrong": "refuse this proxy's user or password", "": "has no password"} {
		next := start("refused"+given, "REDOUBT_PASSWORD="+given)
		c.Await("one proxy exits", func() bool { return !next.Running() || !p.Running() })
		testenv.Contains(t, testenv.ReadText(t, filepath.Join(dir, "refused"+given)), want)
	}
	file := testenv.WriteFile(t, filepath.Join(dir, "password"), "\ufeff"+password+"\r\n")
	next := start("accepted", "REDOUBT_PASSWORD_FILE="+file)
	c.Await("the old proxy exits", func() bool { return !p.Running() })
	p.Process = next
	p.AwaitNodes(1)
}

// The test keeps the socket, as systemd does.
func TestSocketActivation(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testenv.Must(t, err)
	defer l.Close()
	file, err := l.File()
	testenv.Must(t, err)
	defer file.Close()
	for _, count := range []string{"1", "2"} {
		early := dial(t, l.Addr().String())
		early.send("INCR n")
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `LISTEN_PID=$$ LISTEN_FDS=1 exec "$0" proxy --timeout 20s --nodes "$1"`,
			testcluster.Binary(t), c.Nodes[0].StandaloneAddr)
		cmd.ExtraFiles = []*os.File{file}
		testenv.Must(t, cmd.Start())
		early.next(count)

		laggard := dial(t, l.Addr().String())
		testenv.Must(t, laggard.SendRaw([]byte("SET k 1\r\nINCR")))
		laggard.next("OK")
		testenv.Must(t, cmd.Process.Signal(syscall.SIGTERM))
		for range 20 {
			dial(t, l.Addr().String()).expect("GET k", "1")
		}
		testenv.Must(t, laggard.SendRaw([]byte(" k\r\n")))
		laggard.next("2")
		testenv.Must(t, laggard.Close())
		testenv.Must(t, cmd.Wait())
	}
}
