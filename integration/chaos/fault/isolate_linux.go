package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// insideEnv tells the program that it runs in namespaces of its own.
const insideEnv = "REDOUBT_CHAOS_INSIDE"

// stopGrace is how long the isolated program may take to exit after an interrupt.
const stopGrace = 60 * time.Second

// Inside reports whether this process runs in namespaces that Isolated made.
func Inside() bool { return os.Getenv(insideEnv) == "1" }

// Isolation returns nil if namespaces are available, and otherwise the reason why not.
func Isolation() error {
	if Inside() {
		return nil
	}
	return isolation()
}

var isolation = sync.OnceValue(func() error {
	if os.Geteuid() != 0 {
		return errors.New("namespaces need root")
	}
	if t := missing("ip", "nft", "nsenter"); t != "" {
		return fmt.Errorf("%s is not installed: %w", t, exec.ErrNotFound)
	}
	try := exec.Command("ip", "link")
	try.SysProcAttr = &syscall.SysProcAttr{Cloneflags: cloneFlags}
	if err := try.Run(); err != nil { // Root in a container may lack the capability.
		return fmt.Errorf("namespaces are refused: %w", err)
	}
	return nil
})

const cloneFlags = syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID

// Isolated runs cmd in new mount, network and PID namespaces and returns its exit status. The program must call Enter
// first. However it exits, the kernel kills its children and removes its networks and mounts. It is interrupted when
// ctx is done, and killed if this process dies.
func Isolated(ctx context.Context, cmd *exec.Cmd) (int, error) {
	cmd.Env = append(cmd.Environ(), insideEnv+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: cloneFlags,
		Setpgid:    true, // Ctrl-C reaches it only through this process.
		Pdeathsig:  syscall.SIGKILL,
	}
	runtime.LockOSThread() // Pdeathsig fires when the parent thread exits.
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("start in namespaces: %w", err)
	}
	stop := context.AfterFunc(ctx, func() {
		_ = cmd.Process.Signal(os.Interrupt)
		time.AfterFunc(stopGrace, func() { _ = cmd.Process.Kill() }) // This does nothing once Wait has returned.
	})
	defer stop()
	err := cmd.Wait()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		return 0, err
	}
	return cmd.ProcessState.ExitCode(), nil
}

// Enter sets up the new namespaces with private mounts, their own /proc and /run/netns, and loopback.
func Enter() error {
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("private mounts: %w", err)
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	if err := os.MkdirAll("/run/netns", 0o755); err != nil {
		return err
	}
	if err := syscall.Mount("tmpfs", "/run/netns", "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mount /run/netns: %w", err)
	}
	return tool("ip", "link", "set", "lo", "up")
}
