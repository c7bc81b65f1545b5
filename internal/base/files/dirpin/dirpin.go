// Package dirpin tells whether a path still leads to the data directory that it led to earlier. A step that decides
// about a directory, waits, and then changes it by its path must not hit a volume that was mounted meanwhile
// (docs/adr/0060).
package dirpin

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// LockName is the lock file of a data directory. No node moves or replaces it, so it stands for the contents.
const LockName = "LOCK"

// ErrReplaced refuses a step that was decided on other files than the path leads to now.
var ErrReplaced = errors.New("the data directory is not as it was read; make sure that the right one is at its path, and start again")

// Pin keeps a directory open, so that no other can get its inode. It takes no lock.
type Pin struct {
	root *dirfd.Root
	err  error // says why there is no root
}

// New pins the directory at path. If that cannot be opened, as at a node's first start, Check fails.
func New(path string) *Pin {
	root, err := dirfd.Open(path)
	if err != nil {
		return &Pin{err: err}
	}
	_ = root.Path().Join(LockName).Anchor() // A new directory has no lock file, and a copy may lack it.
	return &Pin{root: root}
}

// Check fails if the directory or its contents were swapped, moved or deleted. Call it right before the change.
func (p *Pin) Check() error {
	if p.err != nil {
		return p.err
	}
	if err := cmp.Or(p.root.CheckFiles(), p.root.CheckName()); err != nil {
		return fmt.Errorf("%w, so %w", err, ErrReplaced)
	}
	return nil
}

// Close releases the directory.
func (p *Pin) Close() {
	if p.root != nil {
		_ = p.root.Close() // Nothing was written.
	}
}
