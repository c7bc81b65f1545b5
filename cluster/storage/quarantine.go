package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// quarantineName is the subdirectory that holds the old files of a rejoining node. It is on the same file system, so
// moving them is only a rename.
const quarantineName = "before-rejoin"

// Quarantine moves the contents of an unused data directory into quarantine, so that it opens as a new one. The files
// in others (Options.IgnoredFiles) stay. If a complete quarantine already exists, the current contents come from a
// failed attempt to rejoin and are deleted instead. The identity moves last, so its location shows whether an
// interrupted call had finished.
func Quarantine(path string, others ...string) (err error) {
	lock, err := takeLock(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	quarantine := filepath.Join(path, quarantineName)
	if err := os.MkdirAll(quarantine, 0o700); err != nil {
		return err
	}
	move := func(name string) error { return os.Rename(filepath.Join(path, name), filepath.Join(quarantine, name)) }
	if exists(filepath.Join(quarantine, identityName)) {
		move = func(name string) error { return os.RemoveAll(filepath.Join(path, name)) }
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if isOther(path, e.Name(), others) || isKept(e.Name()) {
			continue
		}
		switch e.Name() {
		case lockName, quarantineName, identityName, "lost+found":
		default:
			if err := move(e.Name()); err != nil {
				return fmt.Errorf("set aside: %w", err)
			}
		}
	}
	if err := errors.Join(syncPath(quarantine), syncPath(path)); err != nil {
		return err
	}
	if err := move(identityName); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("set aside: %w", err)
	}
	return errors.Join(syncPath(quarantine), syncPath(path))
}

// QuarantinePath returns the path of the quarantine, or "" if there is none.
func QuarantinePath(path string) string {
	if quarantine := filepath.Join(path, quarantineName); exists(quarantine) {
		return quarantine
	}
	return ""
}

// RemoveQuarantine deletes the quarantine.
func RemoveQuarantine(path string) error { return os.RemoveAll(filepath.Join(path, quarantineName)) }

// keptPrefix starts the name of a former quarantine that only an operator may delete.
const keptPrefix = "lost-writes-"

func isKept(name string) bool { return strings.HasPrefix(name, keptPrefix) }

// KeepQuarantine ends the quarantine without deleting its files, and returns their new path. instance is that of the
// quarantined identity.
func KeepQuarantine(path, instance string) (string, error) {
	kept := filepath.Join(path, keptPrefix+instance)
	return kept, renameDurably(filepath.Join(path, quarantineName), kept)
}
