package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
)

// syncIntervalBytes is how much is written between two syncs.
const syncIntervalBytes = 8 << 20

// syncedWriter syncs a large file incrementally. A single sync at the end could keep the disk busy for so long that a
// node with its log on the same disk misses heartbeats and the leader steps down.
type syncedWriter struct {
	file  *os.File
	dirty int
}

// Write implements io.Writer.
func (f *syncedWriter) Write(p []byte) (int, error) {
	n, err := f.file.Write(p)
	if f.dirty += n; err == nil && f.dirty >= syncIntervalBytes {
		f.dirty = 0
		err = f.file.Sync()
	}
	return n, err
}

// writeAtomically has write fill a temporary file next to path, and renames that file once it is complete and synced.
func writeAtomically(ctx context.Context, path string, write func(context.Context, *syncedWriter) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".part-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // This does nothing after the rename.
	if err := errors.Join(write(ctx, &syncedWriter{file: f}), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
