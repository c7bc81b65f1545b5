// Package atomicfile replaces a file so that a crash leaves either the old content or the new.
//
// Any goroutine may call it. Of concurrent writes to one path, the last to finish wins.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// Write has fill write a temporary file of mode 0600 next to path, and renames it once it is complete and synced.
func Write(path string, fill func(*os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".part-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // This does nothing after the rename.
	if err := errors.Join(fill(f), dirfd.Sync(f), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return dirfd.ByName(filepath.Dir(path)).Sync()
}
