package simdisk

// This file keeps the names of release 0.1.0 for the programs that use them.

// FreeBytes returns the available bytes of the disk.
//
// Deprecated: Use [Disk.DiskSpace].
func (d *Disk) FreeBytes() (uint64, error) {
	free, _, err := d.DiskSpace()
	return free, err
}
