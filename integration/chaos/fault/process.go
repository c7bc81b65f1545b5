package fault

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const exitTimeout = 20 * time.Second // for a clean shutdown

// process is one run of a node.
type process struct {
	cmd           *exec.Cmd
	exited        chan struct{} // closed when the process has ended
	exitRequested bool          // the harness requested the exit; guarded by the cluster's lock
	paused        bool          // guarded by the cluster's lock
	// injectors are the attached strace processes, guarded by the cluster's lock.
	injectors []*injector
}

// Exit records a process exit that the harness did not request.
type Exit struct {
	Node        string
	At          time.Time
	Code        int    // -1 if killed by a signal
	LastLogLine string // the last line of its log
	OutOfMemory bool   // it was killed for exceeding its memory limit
}

func (e Exit) String() string {
	if e.OutOfMemory {
		return fmt.Sprintf("%s %s was killed at its memory limit: %s", e.At.Format(time.TimeOnly), e.Node, e.LastLogLine)
	}
	return fmt.Sprintf("%s %s exited unexpectedly with status %d: %s", e.At.Format(time.TimeOnly), e.Node, e.Code, e.LastLogLine)
}

// Launch starts the node's process unless it is running. It does not wait for the node to be ready.
func (n *Node) Launch() error {
	c := n.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if n.proc.running() {
		return nil
	}
	f, err := os.OpenFile(n.logPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	memory, err := confine(c.o.MemoryLimit, c.o.Disk)
	if err != nil {
		return fmt.Errorf("limit the memory of %s: %w", n.ID, err)
	}
	cmd := memory.command(c.net.enter(n, append([]string{c.o.Binary}, n.args()...)))
	cmd.Stdout, cmd.Stderr = f, f
	cmd.SysProcAttr = testcluster.SysProcAttr()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", n.ID, errors.Join(err, memory.release()))
	}
	p := &process{cmd: cmd, exited: make(chan struct{})}
	n.proc = p
	c.wg.Go(func() {
		n.recordExit(p, memory.wait(cmd))
		close(p.exited)
		if err := memory.release(); err != nil {
			c.o.Log("%v", err)
		}
	})
	return nil
}

// recordExit records the exit of p unless it was requested.
func (n *Node) recordExit(p *process, outOfMemory bool) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if p.exitRequested && !outOfMemory {
		return
	}
	e := Exit{Node: n.ID, At: time.Now(), Code: p.cmd.ProcessState.ExitCode(), LastLogLine: n.lastLine()}
	e.OutOfMemory = outOfMemory
	n.c.exits = append(n.c.exits, e)
	n.c.o.Log("%s", e)
}

func (p *process) running() bool { return p != nil && !closed(p.exited) }

// current returns the node's running process, or nil.
func (n *Node) current() *process {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if !n.proc.running() {
		return nil
	}
	return n.proc
}

// Running reports whether the node's process exists, even if it is paused.
func (n *Node) Running() bool { return n.current() != nil }

// paused reports whether the node is stopped by Pause.
func (n *Node) paused() bool {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.proc.running() && n.proc.paused
}

// Kill9 sends SIGKILL to the node, if it is running, and waits for it to exit.
func (n *Node) Kill9() { _ = n.stop(syscall.SIGKILL) }

// Term sends SIGTERM, and returns an error unless the node exits cleanly and in time.
func (n *Node) Term() error { return n.stop(syscall.SIGTERM) }

func (n *Node) stop(s syscall.Signal) error {
	p := n.current()
	if p == nil {
		return nil
	}
	n.c.mu.Lock()
	p.exitRequested = true
	n.c.mu.Unlock()
	_ = p.cmd.Process.Signal(s) // it may have ended by itself just now
	if s == syscall.SIGKILL {
		n.killTracers(p)
	}
	select {
	case <-p.exited:
	case <-time.After(exitTimeout):
		_ = p.cmd.Process.Kill()
		<-p.exited
		return fmt.Errorf("%s did not end within %s of %s", n.ID, exitTimeout, s)
	}
	if code := p.cmd.ProcessState.ExitCode(); s == syscall.SIGTERM && code != 0 {
		return fmt.Errorf("%s stopped with exit status %d on %s: %s", n.ID, code, s, n.lastLine())
	}
	return nil
}

// killTracers kills the tracers of a killed process, because a thread that strace is delaying cannot exit.
func (n *Node) killTracers(p *process) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for _, i := range p.injectors {
		_ = i.cmd.Process.Kill() // it may have ended with the node
	}
}

// Pause freezes the process with SIGSTOP, as a hypervisor or heavy swapping would.
func (n *Node) Pause() error {
	p := n.current()
	if p == nil {
		return nil
	}
	n.setPaused(p, true)
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return fmt.Errorf("pause %s: %w", n.ID, err)
	}
	return await(n.c.ctx, toolTimeout, n.ID+" has stopped", func() bool {
		return testcluster.Stopped(p.cmd.Process.Pid) || !p.running()
	})
}

// Continue resumes a paused process.
func (n *Node) Continue() error {
	p := n.current()
	if p == nil {
		return nil
	}
	n.setPaused(p, false)
	if err := p.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		return fmt.Errorf("continue %s: %w", n.ID, err)
	}
	return nil
}

func (n *Node) setPaused(p *process, paused bool) {
	n.c.mu.Lock()
	p.paused = paused
	n.c.mu.Unlock()
}

// allThreads reports whether a predicate holds for the stat or status file of every thread of a process.
func allThreads(pid int, file string, holds func([]byte) bool) bool {
	paths, err := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task", "*", file))
	if err != nil || len(paths) == 0 {
		return false
	}
	for _, path := range paths {
		if b, err := os.ReadFile(path); err == nil && !holds(b) { // The thread may have exited since the Glob.
			return false
		}
	}
	return true
}

func (n *Node) lastLine() string {
	b, err := os.ReadFile(n.logPath())
	if err != nil {
		return err.Error()
	}
	b = bytes.TrimSpace(b)
	return string(b[bytes.LastIndexByte(b, '\n')+1:])
}
