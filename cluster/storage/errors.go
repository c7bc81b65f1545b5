package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// Match these errors with errors.Is. The wrapping errors name the file and the remedy, if there is one.
var (
	// ErrLocked means that the directory is already open, in this process or another.
	ErrLocked = errors.New("data directory is in use by another process")
	// ErrNodeIDChanged means that the directory belongs to a node with a different id.
	ErrNodeIDChanged = errors.New("node id differs from the one in the data directory")
	// ErrForeign means that the directory is not empty but has no identity file.
	ErrForeign = errors.New("directory is not empty and is not a Redoubt data directory")
	// ErrLogStoreChanged means that the log was written by the other kind of store.
	ErrLogStoreChanged = errors.New("log store differs from the one in the data directory")
	// ErrClusterIDChanged means that the directory belongs to another cluster.
	ErrClusterIDChanged = errors.New("cluster id differs from the one in the data directory")
	// ErrDamaged means that the data on disk differs from what was written.
	ErrDamaged = errors.New("data is damaged")
	// ErrVersion means that a file was written by a newer version of Redoubt.
	ErrVersion = errors.New("format is too new for this version of Redoubt")
	// ErrFailed means that a write or sync has failed. It is returned together with the first cause.
	ErrFailed = errors.New("storage has failed")
	// ErrDisplaced means that the open directory's path leads to another directory, or that its files were deleted or
	// overwritten. It is returned together with ErrFailed.
	ErrDisplaced = errors.New("the data directory was swapped or deleted under the running node")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("storage is closed")
	// ErrEntryTooBig means that an entry exceeds EntryBytesMax. Nothing was written, and the directory remains usable.
	ErrEntryTooBig = errors.New("log entry is too big")
	// ErrLowDiskSpace means that a snapshot was aborted to leave space for the log. The directory remains usable.
	ErrLowDiskSpace = errors.New("too little room on the disk")
	// ErrFsyncMode means that the log store does not support the requested mode.
	ErrFsyncMode = errors.New("fsync mode is not possible with this log store")
)

// IsDiskFull reports whether err means that the file system is full or a quota is exhausted.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

const rejoinAdvice = "start the node with --rejoin, which sets its files aside and copies the cluster's data (docs/operate/DISASTER.md)"

// damaged wraps cause in ErrDamaged, adding the file's name and the advice to rejoin. file is a path or a text.
func damaged(file any, cause error) error {
	if errors.Is(cause, ErrDamaged) || errors.Is(cause, ErrVersion) || errors.Is(cause, dirfd.ErrLinkOut) {
		return cause
	}
	return damageError{fmt.Errorf("%w: %s: %w; %s", ErrDamaged, file, cause, rejoinAdvice), cause}
}

type damageError struct {
	error
	cause error
}

func (e damageError) Unwrap() error { return e.error }

// causeOf returns an error without the file and the advice that damaged has added. A running node needs other advice.
func causeOf(err error) error {
	if damage, ok := errors.AsType[damageError](err); ok {
		return damage.cause
	}
	return err
}

func damagedf(file any, format string, args ...any) error {
	return damaged(file, fmt.Errorf(format, args...))
}

// decodeError attributes a decoding error to a file. Every error other than ErrVersion counts as damage.
func decodeError(file any, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrVersion):
		return fmt.Errorf("%s: %w", file, err)
	}
	return damaged(file, err)
}

// classify passes I/O errors (an errno) through and reports all others as damage. A missing file counts as damage too,
// because callers use it only for files that must exist.
func classify(file any, err error) error {
	var errno syscall.Errno
	if err == nil || errors.As(err, &errno) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return damaged(file, err)
}

func missingIsDamage(path any, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return damagedf(path, "is missing")
	}
	return err
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
