package testcluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
)

const (
	exitTimeout  = 20 * time.Second // by default the handover may take 5 s and the shutdown 10 s
	logBytesShow = 16 << 10         // printed per process when a test fails
)

// Process is a program that a test runs. It can be restarted, and all runs append to the same log.
type Process struct {
	Name string

	t       T
	log     string // path of the log file
	command []string
	nodes   int             // 1 for a node, and 0 for any other program
	cmd     *exec.Cmd       // the latest run, or nil before the first
	exited  <-chan struct{} // closed when cmd has exited
	paused  bool
}

// Execute starts a program that is killed when the test ends. Its output goes to the file log.
func Execute(t T, name, log string, command ...string) *Process {
	t.Helper()
	p := &Process{Name: name, t: t, log: log, command: command}
	t.Cleanup(func() {
		if p.Running() {
			p.KillGroup() // redis-server ignores SIGTERM while a child of its rewrites the AOF.
		}
		if t.Failed() {
			t.Logf("log of %s:\n%s", name, p.logTail())
		}
	})
	p.Relaunch()
	return p
}

// Relaunch starts the process again with the same command line, without waiting for it. It must not be running.
func (p *Process) Relaunch() {
	p.t.Helper()
	if p.Running() {
		p.t.Fatalf("%s runs already", p.Name)
	}
	f, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		p.t.Fatal(err)
	}
	defer f.Close()
	cmd := exec.Command(p.command[0], p.command[1:]...)
	cmd.Stdout, cmd.Stderr = f, f
	p.exited = launcher.Start(p.t, cmd, p.nodes)
	p.cmd, p.paused = cmd, false
}

// SysProcAttr shields a child process from Ctrl-C. On Linux it also makes the kernel kill it when its parent dies.
func SysProcAttr() *syscall.SysProcAttr { return launcher.SysProcAttr() }

// Launch starts the node without waiting for it. The extra flags apply to this run only.
func (n *Node) Launch(extra ...string) {
	n.c.t.Helper()
	n.command = slices.Concat(n.Wrapper, []string{cmp.Or(n.c.o.Binary, Binary(n.c.t))}, n.args(), extra)
	n.Relaunch()
}

func (n *Node) args() []string {
	args := []string{
		"server", "--node-id", n.ID, "--data-dir", n.Dir, "--resp-addr", n.RespAddr, "--raft-addr", n.RaftAddr,
		"--stabilization-ms", "1",
	}
	if n.c.o.Password != "" {
		args = append(args, "--requirepass", n.c.o.Password, "--masterauth", n.c.o.Password)
	}
	if _, port, err := net.SplitHostPort(n.SentinelAddr); err == nil {
		args = append(args, "--sentinel-port", port)
	}
	if _, port, err := net.SplitHostPort(n.StandaloneAddr); err == nil {
		args = append(args, "--standalone-port", port)
	}
	if _, port, err := net.SplitHostPort(n.HTTPAPIAddr); err == nil {
		args = append(args, "--http-api-port", port)
	}
	if !n.c.o.DefaultTimeouts {
		args = append(args, "--raft-profile", "wan", "--write-timeout-ms", "7000")
	}
	return slices.Concat(args, launcher.DirFlags(n.Dir), n.c.o.Flags, n.Flags)
}

// Running reports whether the process has been started and has not exited. A paused process counts as running.
func (p *Process) Running() bool {
	if p.cmd == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Pid returns the process ID of the latest run.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Exit describes how a process ended.
type Exit struct {
	Code int // -1 if a signal killed it
	Took time.Duration
}

// Kill9 sends SIGKILL and waits until the process has exited.
func (p *Process) Kill9() {
	p.t.Helper()
	p.signal(syscall.SIGKILL)
	p.Wait()
}

// KillGroup is like Kill9, but also kills the children of the process.
func (p *Process) KillGroup() {
	p.t.Helper()
	_ = syscall.Kill(-p.Pid(), syscall.SIGKILL) // They may all have ended just now.
	p.Wait()
}

// Term sends SIGTERM and waits until the process has exited.
func (p *Process) Term() Exit {
	p.t.Helper()
	start := time.Now()
	p.signal(syscall.SIGTERM)
	e := p.Wait()
	e.Took = time.Since(start)
	return e
}

// Wait waits until the process has exited.
func (p *Process) Wait() Exit {
	p.t.Helper()
	start := time.Now()
	select {
	case <-p.exited:
	case <-time.After(exitTimeout):
		_ = p.cmd.Process.Kill()
		p.t.Fatalf("%s did not end within %s", p.Name, exitTimeout)
	}
	return Exit{p.cmd.ProcessState.ExitCode(), time.Since(start)}
}

// Pause freezes the process with SIGSTOP, as a hypervisor or heavy swapping would.
func (p *Process) Pause() {
	p.t.Helper()
	p.paused = true
	AwaitWithin(p.t, AwaitTimeout, p.Name+" has stopped", func() bool {
		p.signal(syscall.SIGSTOP) // A process that has only just been launched can miss the signal.
		return Stopped(p.Pid())
	})
}

// Stopped reports whether all threads of a process have stopped, which happens some time after SIGSTOP was sent. It
// returns true on systems without /proc.
func Stopped(pid int) bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil || len(threads) == 0 {
		return true
	}
	for _, path := range threads {
		b, err := os.ReadFile(path)
		if i := bytes.LastIndexByte(b, ')'); err == nil && i+2 < len(b) && b[i+2] != 'T' && b[i+2] != 't' {
			return false
		}
	}
	return true
}

// Continue resumes a paused process.
func (p *Process) Continue() {
	p.t.Helper()
	p.signal(syscall.SIGCONT)
	p.paused = false
}

func (p *Process) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Fatalf("%s: %s: %v", p.Name, s, err)
	}
}

// Restart launches the node and waits until it answers. The extra flags apply to this run only.
func (n *Node) Restart(extra ...string) {
	n.c.t.Helper()
	n.Launch(extra...)
	n.AwaitUp()
}

// Log returns the output of all runs of the process.
func (p *Process) Log() string {
	b, err := os.ReadFile(p.log)
	if errors.Is(err, os.ErrNotExist) {
		return "" // it has never run
	}
	if err != nil {
		return fmt.Sprintf("(%v)", err)
	}
	return string(b)
}

func (p *Process) logTail() string {
	text := p.Log()
	return text[max(0, len(text)-logBytesShow):]
}
