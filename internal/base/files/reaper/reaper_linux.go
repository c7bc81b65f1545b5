package reaper

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// With less than a freeShare of the disk free, or less than freeBytesMin, the node may be waiting for the space.
const (
	freeShare    = 8
	freeBytesMin = 4 << 30
)

// suitsDisk reports whether the file system of a path has room, and is known to keep a deleted file without a name
// while it is open. NFS and FUSE give it another name instead.
func suitsDisk(path dirfd.Path) bool {
	var st syscall.Statfs_t
	if path.Statfs(&st) != nil || st.Bavail < st.Blocks/freeShare || st.Bavail*uint64(st.Bsize) < freeBytesMin {
		return false
	}
	switch uint32(st.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
		return true
	}
	return false
}

// isLastReference reports whether a file has no name, and is open nowhere else. The kernel grants a lease for writing
// only to the sole opener of a file.
func isLastReference(f *os.File) bool {
	var st unix.Stat_t
	if unix.Fstat(int(f.Fd()), &st) != nil || st.Nlink != 0 {
		return false
	}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}
