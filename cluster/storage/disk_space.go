package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ErrDiskSizeUnknown means that a file system does not report its size. Some network and FUSE file systems do not.
var ErrDiskSizeUnknown = errors.New("the file system does not report its size")

// DiskSpace returns the available and total bytes of the data directory's file system.
func (d *Dir) DiskSpace() (free, total uint64, err error) { return DiskSpace(d.opts.Path) }

// DiskSpace returns the available and total bytes of the file system that holds path. If path does not exist yet, its
// nearest existing ancestor is used.
func DiskSpace(path string) (free, total uint64, err error) {
	var st syscall.Statfs_t
	err = syscall.Statfs(path, &st)
	for p := filepath.Clean(path); errors.Is(err, fs.ErrNotExist) && p != filepath.Dir(p); {
		p = filepath.Dir(p)
		err = syscall.Statfs(p, &st)
	}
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
	n, err := diskBytes(filepath.Join(d.opts.Path, logName))
	return LogStats{FirstIndex: first, LastIndex: last, DiskBytes: n}, err
}

func diskBytes(dir string) (int64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	var n int64
	for _, e := range entries {
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // the segment was deleted concurrently
		}
		if err != nil {
			return 0, err
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			n += st.Blocks * 512
		}
	}
	return n, nil
}

// DiskUsage returns the disk usage of a data directory in bytes, without the former data in it.
func DiskUsage(path string) (n int64, err error) {
	err = filepath.WalkDir(path, func(p string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || !e.IsDir():
			return err
		case p != path && (e.Name() == quarantineName || isKept(e.Name())):
			return fs.SkipDir
		case e.Name() == "lost+found": // Only root may read it.
			return fs.SkipDir
		}
		own, err := diskBytes(p)
		n += own
		return err
	})
	return n, err
}

// Usage returns the bytes that the log and the snapshots take on the disk.
func (d *Dir) Usage() (log, snapshots int64, err error) {
	if log, err = diskBytes(filepath.Join(d.opts.Path, logName)); err == nil {
		snapshots, err = DiskUsage(filepath.Join(d.opts.Path, snapshotsName))
	}
	return log, snapshots, err
}
