package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
)

const (
	lockName       = dirpin.LockName
	lockTries      = 10
	lockRetryPause = 20 * time.Millisecond
	// restartPatience is how long a node that restarts by itself may be without its lock.
	restartPatience = 2 * time.Second
	restartPoll     = 100 * time.Millisecond
)

// takeLock locks the directory until the returned file is closed, also against a second Open in this process. The lock
// file is never removed, because two processes could then lock different files of the same name.
func takeLock(dir dirfd.Path) (*os.File, error) {
	f, err := dir.Join(lockName).OpenFile(os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	for try := 1; ; try++ { // CheckStopped holds the lock for a moment, which must not end a node that restarts.
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) || try == lockTries {
			break
		}
		time.Sleep(lockRetryPause)
	}
	if err != nil {
		defer f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("%w: %s (pid %s)", ErrLocked, dir, lockOwner(f))
		}
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	// The pid only serves error messages, so a failure to write it is ignored.
	if f.Truncate(0) == nil {
		_, _ = fmt.Fprintf(f, "%d\n", os.Getpid())
	}
	return f, nil
}

// anchorLock makes all later changes in dir fail once lock is no longer its lock file. It may have been replaced
// already, while takeLock waited for the disk.
func anchorLock(dir dirfd.Path, lock *os.File) error {
	path := dir.Join(lockName)
	if err := path.Anchor(); err != nil {
		return err
	}
	if !path.Is(lock) {
		return fmt.Errorf("%s %w", path, dirfd.ErrLost)
	}
	return nil
}

// CheckStopped returns ErrLocked if a node runs on path, or is just restarting there. Such a node gives up its lock for
// a moment, but keeps its process id. That id may also be another program's by now, so it only justifies a short wait.
func CheckStopped(path string) error {
	for began := time.Now(); time.Since(began) < restartPatience; time.Sleep(restartPoll) {
		f, err := dirfd.ByName(path).Join(lockName).Open()
		if err != nil {
			return nil // The caller's own attempt to open the directory names the cause.
		}
		owner := lockOwner(f)
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
		f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return fmt.Errorf("%w: %s (pid %s)", ErrLocked, path, owner)
		}
		if pid, _ := strconv.Atoi(owner); pid <= 0 || pid == os.Getpid() || errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			return nil
		}
	}
	return nil
}

func lockOwner(f *os.File) string {
	b, err := io.ReadAll(io.LimitReader(f, 32))
	b = bytes.TrimSpace(b)
	if err != nil || len(b) == 0 {
		return "unknown"
	}
	return string(b)
}
