package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// ErrDiskSizeUnknown means that a file system does not report its size. Some network and FUSE file systems do not.
var ErrDiskSizeUnknown = errors.New("the file system does not report its size")

// DiskSpace returns the available and total bytes of the data directory's file system.
func (d *Dir) DiskSpace() (free, total uint64, err error) { return diskSpace(d.root.Path()) }

// DiskSpace returns the available and total bytes of the file system that holds path. If path does not exist yet, its
// nearest existing ancestor is used.
func DiskSpace(path string) (free, total uint64, err error) {
	free, total, err = diskSpace(dirfd.ByName(path))
	for p := filepath.Clean(path); errors.Is(err, fs.ErrNotExist) && p != filepath.Dir(p); {
		p = filepath.Dir(p)
		free, total, err = diskSpace(dirfd.ByName(p))
	}
	return free, total, err
}

func diskSpace(path dirfd.Path) (free, total uint64, err error) {
	var st syscall.Statfs_t
	err = path.Statfs(&st)
	if err == nil {
		free, total, err = diskSpaceOf(&st)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", path, err)
	}
	return free, total, nil
}

func diskSpaceOf(st *syscall.Statfs_t) (free, total uint64, err error) {
	if st.Blocks == 0 {
		return 0, 0, ErrDiskSizeUnknown
	}
	return st.Bavail * blockBytes(st), st.Blocks * blockBytes(st), nil
}

// LogStats is the size of the log.
type LogStats struct {
	FirstIndex, LastIndex uint64 // both 0 if the log is empty
	DiskBytes             int64  // allocated, preallocation included
}

// LogStats returns the log's bounds and disk usage.
func (d *Dir) LogStats() (LogStats, error) {
	first, last, err := logBounds(d.log)
	if err != nil {
		return LogStats{}, err
	}
	n, err := diskBytes(d.File(logName))
	return LogStats{FirstIndex: first, LastIndex: last, DiskBytes: n}, err
}

// diskBytes returns the disk usage of a folder, without the former data in it.
func diskBytes(dir dirfd.Path) (int64, error) {
	entries, err := dir.ReadDir()
	if err != nil {
		return 0, err
	}
	var n int64
	for _, e := range entries {
		info, err := dir.Join(e.Name()).Lstat()
		n += info.DiskBytes
		isFormer := e.Name() == formerName || isKept(e.Name())
		if err == nil && info.IsDir && !isFormer && e.Name() != "lost+found" { // Only root may read lost+found.
			var below int64
			below, err = diskBytes(dir.Join(e.Name()))
			n += below
		}
		if ignoreMissing(err) != nil { // The node may delete a file at any time.
			return 0, err
		}
	}
	return n, nil
}

// DiskUsage returns the disk usage of a data directory in bytes, without the former data in it.
func DiskUsage(path string) (n int64, err error) { return diskBytes(dirfd.ByName(path)) }

// Usage returns the bytes that the log and the snapshots take on the disk.
func (d *Dir) Usage() (log, snapshots int64, err error) {
	if log, err = diskBytes(d.File(logName)); err == nil {
		snapshots, err = diskBytes(d.File(snapshotsName))
	}
	return log, snapshots, err
}
