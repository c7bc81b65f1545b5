package storage

// Probe rewrites a byte of the lock file and syncs it, so that the caller can time a disk that has nothing else to
// write. It does nothing unless appends wait for their syncs. Errors are ignored, because the file holds no data.
func (d *Dir) Probe() {
	var b [1]byte
	if FsyncMode(d.fsync.Load()) != FsyncAlways {
		return
	}
	if _, err := d.lock.ReadAt(b[:], 0); err != nil {
		return
	}
	if _, err := d.lock.WriteAt(b[:], 0); err == nil {
		_ = d.lock.Sync() // No power cut can show this sync, which is only timed.
	}
}
