package simdisk

import (
	"errors"
	"math"
)

// errNoSpace means that a write exceeds the size of the disk. In the log it fails the disk, but a snapshot is only
// aborted.
var errNoSpace = errors.New("simulated disk: no space left on device")

// entryOverhead is the disk space of an entry in addition to its data.
const entryOverhead = 64

// SetFree overrides the reported free space without affecting writes. Zero removes the override.
func (d *Disk) SetFree(bytes uint64) { store(&d.mu, &d.free, bytes) }

// Occupy sets the number of bytes that other programs use on a disk of limited size.
func (d *Disk) Occupy(bytes int) { store(&d.mu, &d.occupied, bytes) }

// DiskSpace returns the free and total bytes of the disk.
func (d *Disk) DiskSpace() (free, total uint64, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	free, total = math.MaxUint64, math.MaxUint64
	if d.size > 0 {
		free, total = uint64(max(d.size-d.usedLocked(), 0)), uint64(d.size)
	}
	if d.free > 0 {
		free = d.free
	}
	return free, total, nil
}

func (d *Disk) usedLocked() int {
	used := d.log.bytes() + d.unfinished + d.occupied
	for _, s := range d.snapshots {
		used += len(s.data)
	}
	return used
}

func (d *Disk) fitsLocked(bytes int) bool {
	return d.size == 0 || bytes == 0 || d.orphan || d.usedLocked()+bytes <= d.size
}

func (x *Extent) bytes() (n int) {
	for _, e := range x.Entries {
		n += len(e.Data) + entryOverhead
	}
	return n
}

// LogBytes returns the size of the log.
func (d *Disk) LogBytes() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return int64(d.log.bytes())
}

// DropOldSnapshots removes all snapshots but the newest one.
func (d *Disk) DropOldSnapshots() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.snapshots = d.snapshots[max(0, len(d.snapshots)-1):]
}
