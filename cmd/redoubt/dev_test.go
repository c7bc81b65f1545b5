package main

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

var (
	devLeads  = regexp.MustCompile(`Ready: 3 nodes, n(\d) leads`)
	devLeader = regexp.MustCompile(`(?m)^  n\d  leader .* pid (\d+)$`)
)

// startDev starts dev and waits until it is ready; it returns the number of the leading node and its pid.
func startDev(t *testing.T, args ...string) (p *process, leader, pid int) {
	t.Helper()
	p = launch(t, append([]string{"dev", "--http-port", "0"}, args...)...)
	p.awaitOutput("Ctrl-C stops")
	out := p.out.String()
	l, pids := devLeads.FindStringSubmatch(out), devLeader.FindStringSubmatch(out)
	if l == nil || pids == nil {
		t.Fatalf("who leads?\n%s", out)
	}
	leader, _ = strconv.Atoi(l[1])
	pid, _ = strconv.Atoi(pids[1])
	return p, leader, pid
}

func (p *process) assertCleanStop(t *testing.T) {
	t.Helper()
	p.signal(os.Interrupt)
	if code := p.cmd.ProcessState.ExitCode(); code != 0 || !strings.Contains(p.out.String(), "All nodes have stopped.") {
		t.Fatalf("exit status %d\n%s", code, p.out)
	}
}

//test:race
func TestDev(t *testing.T) {
	t.Parallel()
	dir, port := filepath.Join(t.TempDir(), "play ground"), testport.Reserve(t, 9)
	p, leader, pid := startDev(t, "--dir", dir, "--port", strconv.Itoa(port), "--raft-port", strconv.Itoa(port+6))

	if status := runCluster(t, "status", "--addr", localAddr(port)); strings.Contains(status, "bootstrap") {
		t.Errorf("a newcomer is told to change a node:\n%s", status)
	}
	_, stderr, code := run(t, "dev", "--http-port", "0", "--dir", filepath.Join(t.TempDir(), "x"), "--port", strconv.Itoa(port+2), "--raft-port", strconv.Itoa(port+6))
	if code != 1 || strings.Count(stderr, "\n") != 1 || !strings.Contains(stderr, "already in use") {
		t.Errorf("a port in use: %d, %s", code, stderr)
	}
	takesWrite := func(key, value string) bool {
		for i := range 3 {
			if do(localAddr(port+(leader-1+i)%3), "SET", key, value) == "OK" {
				return true
			}
		}
		return false
	}
	p.await("the leader takes writes", func() bool { return takesWrite("k", "v") })
	testenv.Must(t, syscall.Kill(pid, syscall.SIGKILL))
	p.awaitOutput("signal: killed")
	p.awaitOutput("server --node-id n" + strconv.Itoa(leader) + " --data-dir '" + dir)
	p.await("another node takes writes", func() bool { return takesWrite("k2", "v2") })
	p.assertCleanStop(t)

	// The next run finds the ports and the data, and a node whose directory is gone joins again.
	lost := filepath.Join(dir, "n"+strconv.Itoa(leader))
	testenv.Must(t, os.RemoveAll(lost))
	// Another process has taken the first port, so the cluster moves to the next ones. The first node leads again.
	l, err := net.Listen("tcp", localAddr(port))
	testenv.Must(t, err)
	defer l.Close()
	p, first, _ := startDev(t, "--dir", dir)
	port++
	runFails(t, []string{"dev", "--dir", dir}, "a node is already running in that directory")
	if first != 1 {
		t.Errorf("n%d leads:\n%s", first, p.out)
	}
	testenv.Contains(t, p.out.String(), "has lost its data")
	again := localAddr(port + leader - 1)
	p.await("the lost node has all data", func() bool {
		return do(again, "GET", "k") == "v" && do(again, "GET", "k2") == "v2"
	})
	// A removed node must not block later runs.
	runCluster(t, "remove", "n3", "--addr", localAddr(port))
	p.assertCleanStop(t)
	p, _, _ = startDev(t, "--dir", dir)
	testenv.Contains(t, p.out.String(), "n3 was removed from the cluster and stays out")
	p.assertCleanStop(t)
}

//test:race
func TestDevReportsStartFailure(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), testport.Reserve(t, 2)
	testenv.WriteFile(t, filepath.Join(dir, "n1", "thesis.tex"), "")
	runFails(t, []string{"dev", "--http-port", "0", "--nodes", "1", "--dir", dir, "--port", strconv.Itoa(port), "--raft-port", strconv.Itoa(port + 1)},
		"n1 did not start", "thesis.tex")
}
