package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
)

const lockName = dirpin.LockName

// takeLock locks the directory until the returned file is closed, also against a second Open in this process. The lock
// file is never removed, because two processes could then lock different files of the same name.
func takeLock(dir dirfd.Path) (*os.File, error) {
	f, err := dir.Join(lockName).OpenFile(os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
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

func lockOwner(f *os.File) string {
	b, err := io.ReadAll(io.LimitReader(f, 32))
	b = bytes.TrimSpace(b)
	if err != nil || len(b) == 0 {
		return "unknown"
	}
	return string(b)
}
