// Package dirpin tells whether a path still leads to the data directory that it led to earlier. A step that decides
// about a directory, waits, and then changes it by its path must not hit a volume that was mounted meanwhile, or files
// that were copied there (docs/adr/0060).
package dirpin

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

const (
	// LockName is the lock file of a data directory. No node moves or replaces it, so it stands for the contents.
	LockName = "LOCK"
	// IdentityName is the file that has the directory's instance, which no node changes.
	IdentityName = "identity"
	// instanceWithinBytes is enough for all that precedes the instance in that file.
	instanceWithinBytes = 4 << 10
)

// instancePattern ignores the file's checksum, because a node that rejoins may have a damaged identity.
var instancePattern = regexp.MustCompile(`"instance":"\w*"`)

// ErrReplaced refuses a step that was decided on other files than the path leads to now.
var ErrReplaced = errors.New("the data directory is not as it was read; make sure that the right one is at its path, and start again")

// Refusal turns the evidence of a replacement into an ErrReplaced.
func Refusal(evidence error) error {
	if evidence == nil || errors.Is(evidence, ErrReplaced) {
		return evidence
	}
	return fmt.Errorf("%w, so %w", evidence, ErrReplaced)
}

// Pin keeps a directory open, so that no other can get its inode. It takes no lock.
type Pin struct {
	root     *dirfd.Root
	err      error  // says why there is no root
	instance string // empty if there was none to be read
}

// New pins the directory at path. If that cannot be opened, as at a node's first start, Check fails.
func New(path string) *Pin {
	root, err := dirfd.Open(path)
	if err != nil {
		return &Pin{err: err}
	}
	p := &Pin{root: root}
	_ = root.Path().Join(LockName).Anchor() // A new directory has no lock file, and a copy may lack it.
	p.instance, _ = p.readInstance()
	return p
}

func (p *Pin) readInstance() (string, error) {
	head, err := p.root.Path().Join(IdentityName).ReadHead(instanceWithinBytes)
	return string(instancePattern.Find(head)), err
}

// Check fails if the directory or its contents were swapped, moved or deleted, or if another node's identity was copied
// into it. Call it right before each change. Any goroutine may do so.
func (p *Pin) Check() error {
	if p.err != nil {
		return p.err
	}
	return Refusal(cmp.Or(p.root.CheckFiles(), p.root.CheckName(), p.checkInstance()))
}

// checkInstance accepts a missing identity, because the step itself may have set it aside.
func (p *Pin) checkInstance() error {
	if instance, err := p.readInstance(); err == nil && instance != p.instance {
		return fmt.Errorf("%s has changed", p.root.Path().Join(IdentityName))
	}
	return nil
}

// Close releases the directory.
func (p *Pin) Close() {
	if p.root != nil {
		_ = p.root.Close() // Nothing was written.
	}
}
