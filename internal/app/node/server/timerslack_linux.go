package server

import (
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// timerSlack is how late the kernel may wake a thread. Linux defaults to 50 us.
	timerSlack = time.Millisecond
	// reexecEnv is set in the re-executed process and prevents a loop.
	reexecEnv = "REDOUBT_TIMER_SLACK"
)

// RelaxTimers applies timerSlack to every thread, including the Go runtime's sysmon. Sysmon polls every 20 us while any
// thread is blocked in a system call. A node that syncs every entry always has one, and spends a quarter of its CPU
// time on that polling (docs/adr/0034). Threads inherit the slack and sysmon starts before main, so the program has to
// re-exec itself. If that fails it continues unchanged.
func RelaxTimers() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(slack) >= timerSlack || os.Getenv(reexecEnv) != "" {
		return
	}
	program, err := ProgramPath()
	if err != nil || unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0) != nil {
		return
	}
	_ = execProgram(program, os.Args, append(os.Environ(), reexecEnv+"="+timerSlack.String()))
}
