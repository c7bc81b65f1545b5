package server

import (
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// parentDeathSignal is what the parent wants this process to get when it dies. Only the first thread has that setting,
// and packages are initialized on it.
var parentDeathSignal = func() (signal int32) {
	_, _, _ = unix.RawSyscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&signal)), 0)
	return signal
}()

// execProgram is syscall.Exec, but keeps parentDeathSignal on whichever thread it runs. Without that, a node would
// outlive a redoubt dev that is killed.
func execProgram(program string, args, env []string) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(parentDeathSignal), 0, 0, 0) // The node works without it too.
	return syscall.Exec(program, args, env)
}
