package cutoff

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const (
	traceOptions = unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACESYSGOOD | unix.PTRACE_O_EXITKILL
	// syscallStop is the signal of a thread that enters or leaves a system call.
	syscallStop = unix.SIGTRAP | 0x80
)

func (c Cut) trace(command []string, output *os.File) (Result, error) {
	runtime.LockOSThread() // Only the thread that has started a process may trace it.
	defer runtime.UnlockOSThread()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true, Setpgid: true}
	if err := cmd.Start(); errors.Is(err, unix.EPERM) {
		return Result{}, errCannotTrace
	} else if err != nil {
		return Result{}, err
	}
	defer cmd.Process.Release()
	stuck := time.AfterFunc(testcluster.AwaitTimeout, func() { _ = cmd.Process.Kill() })
	r, err := c.follow(cmd.Process.Pid)
	if !stuck.Stop() {
		err = errors.New("the command does not end")
	}
	return r, err
}

// follow steps all threads of a process from one system call to the next, until the process has ended. It ignores the
// errors of calls on a thread, because that may have been killed meanwhile.
func (c Cut) follow(pid int) (r Result, err error) {
	sending := senders{}
	for {
		var status unix.WaitStatus
		thread, err := unix.Wait4(-pid, &status, unix.WALL, nil)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return r, err
		case !status.Stopped() && thread == pid:
			r.Status = status.ExitStatus()
			return r, nil
		case !status.Stopped():
			continue
		}
		var deliver unix.Signal
		switch signal := status.StopSignal(); signal {
		case unix.SIGTRAP, unix.SIGSTOP: // The process or a thread begins.
			_ = unix.PtraceSetOptions(thread, traceOptions)
		case syscallStop:
			if sending.hasSent(thread) {
				r.Requests++
				if r.Requests == c.After {
					_ = unix.Kill(pid, c.Signal)
					if c.Meanwhile != nil {
						c.Meanwhile()
					}
				}
			}
		default:
			deliver = signal
		}
		resume := unix.PtraceSyscall
		if c.After != 0 && r.Requests >= c.After { // Stepping is slow, and nothing is left to count.
			resume = unix.PtraceCont
		}
		_ = resume(thread, int(deliver))
	}
}

// senders has the threads that are inside a write to a socket.
type senders map[int]bool

// hasSent reports whether a stopped thread is leaving a system call that has put bytes on a socket.
func (s senders) hasSent(thread int) bool {
	var info struct { // the beginning of struct ptrace_syscall_info
		op             uint8
		_              [23]byte
		numberOrResult int64
		fd             uint64
	}
	_, _, _ = unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GET_SYSCALL_INFO, uintptr(thread), unsafe.Sizeof(info),
		uintptr(unsafe.Pointer(&info)), 0, 0)
	if info.op != unix.PTRACE_SYSCALL_INFO_ENTRY {
		return s[thread] && info.numberOrResult > 0
	}
	isWrite := info.numberOrResult == unix.SYS_WRITE || info.numberOrResult == unix.SYS_WRITEV
	s[thread] = isWrite && isSocket(thread, info.fd)
	return false
}

func isSocket(thread int, fd uint64) bool {
	target, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", thread, fd))
	return strings.HasPrefix(target, "socket:")
}
