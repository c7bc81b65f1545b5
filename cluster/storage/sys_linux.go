package storage

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// datasync makes a file's content and length durable. Unlike fsync, it does not wait for the modification time to be
// journaled.
func datasync(f *os.File) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) {
		for err = unix.EINTR; err == unix.EINTR; {
			err = unix.Fdatasync(int(fd))
		}
	}); closed != nil {
		return closed
	}
	if err != nil {
		return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return nil
}

// preallocate gives a new file its size, and reserves the space if the file system can.
func preallocate(f *os.File, size int64) error {
	switch err := unix.Fallocate(int(f.Fd()), 0, 0, size); err {
	case nil:
		return nil
	case unix.ENOTSUP, unix.EINTR: // Some file systems are interrupted at every attempt.
		return f.Truncate(size)
	default:
		return &os.PathError{Op: "fallocate", Path: f.Name(), Err: err}
	}
}

// dropPages evicts the first n bytes of a synced file from the page cache, or all if n is 0. It ignores errors, since a
// kernel may lack fadvise.
func dropPages(f *os.File, n int64) { _ = unix.Fadvise(int(f.Fd()), 0, n, unix.FADV_DONTNEED) }

// startWriteback starts writing a file's dirty pages without waiting for them. The next sync reports any error.
func startWriteback(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
}

// blockBytes returns the unit of Blocks and Bavail. Bsize is the preferred I/O size, up to 256 times larger on FUSE and
// virtiofs, so it is only a fallback for kernels that do not set Frsize.
func blockBytes(st *syscall.Statfs_t) uint64 {
	if st.Frsize > 0 {
		return uint64(st.Frsize)
	}
	return uint64(st.Bsize)
}
