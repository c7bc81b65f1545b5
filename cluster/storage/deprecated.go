package storage

// This file keeps the names of release 0.1.0 for the programs that use them.

// Deprecated: Use [ErrLowDiskSpace].
var ErrNoRoom = ErrLowDiskSpace

// Deprecated: Use [QuarantinePath].
func Aside(path string) string { return QuarantinePath(path) }

// Deprecated: Use [IsDiskFull].
func DiskFull(err error) bool { return IsDiskFull(err) }

// Deprecated: Use [RemoveQuarantine].
func DropAside(path string) error { return RemoveQuarantine(path) }

// Deprecated: Use [DiskUsage].
func Size(path string) (int64, error) { return DiskUsage(path) }

// SetAside moves the contents of an unused data directory aside, so that it opens as a new one. If a copy is there
// already, the contents get a folder of their own. Release 0.1.0 deleted them, which could lose writes.
//
// Deprecated: Use [Quarantine].
func SetAside(path string) error { return Quarantine(path) }

// FreeBytes returns the available bytes of the file system that holds path.
//
// Deprecated: Use [DiskSpace].
func FreeBytes(path string) (uint64, error) {
	free, _, err := DiskSpace(path)
	return free, err
}

// FreeBytes returns the available bytes of the disk.
//
// Deprecated: Use [Dir.DiskSpace].
func (d *Dir) FreeBytes() (uint64, error) {
	free, _, err := d.DiskSpace()
	return free, err
}

// Deprecated: Use [View.DurableIndex].
func (v *View) Mark() (index uint64, weak bool, err error) { return v.DurableIndex() }
