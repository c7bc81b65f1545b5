package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// A node that starts over moves its files into a folder of its data directory, which is only a rename. The folder's
// name says what is to become of them. Older builds leave everything with keptPrefix alone.
const (
	// quarantineName waits for the proof that the cluster holds its writes.
	quarantineName = "before-rejoin"
	// keptPrefix and an instance name a folder for which there was no proof. Only an operator deletes it.
	keptPrefix = "lost-writes-"
	// uncheckedPrefix and a number name a further quarantine, of a node that had to start over again.
	uncheckedPrefix = keptPrefix + "unchecked-"
	// deletingName is a folder whose deletion has begun.
	deletingName = keptPrefix + "deleting"
	// whyKeptName is a text file in a kept folder.
	whyKeptName = "why-kept"
)

func isKept(name string) bool { return strings.HasPrefix(name, keptPrefix) }

// Quarantine moves the contents of an unused data directory into quarantine, so that it opens as a new one. The files
// in others (Options.IgnoredFiles) stay. It deletes nothing. The identity moves last, so its location shows whether an
// interrupted call had finished.
func Quarantine(path string, others ...string) (err error) {
	lock, err := takeLock(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	quarantine := nextQuarantine(path)
	if err := os.MkdirAll(quarantine, 0o700); err != nil {
		return err
	}
	move := func(name string) error { return os.Rename(filepath.Join(path, name), filepath.Join(quarantine, name)) }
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

// nextQuarantine returns the first folder for a quarantine that does not hold a complete one.
func nextQuarantine(path string) string {
	folder := filepath.Join(path, quarantineName)
	for n := 2; exists(filepath.Join(folder, identityName)); n++ {
		folder = filepath.Join(path, fmt.Sprint(uncheckedPrefix, n))
	}
	return folder
}

// QuarantineInterrupted reports whether a call of Quarantine has moved the log away, and not yet the identity.
func QuarantineInterrupted(path string) bool {
	return exists(filepath.Join(nextQuarantine(path), logName)) && !exists(filepath.Join(path, logName)) &&
		exists(filepath.Join(path, identityName))
}

// QuarantinePath returns the path of the quarantine, or "" if there is none.
func QuarantinePath(path string) string {
	if quarantine := filepath.Join(path, quarantineName); exists(quarantine) {
		return quarantine
	}
	return ""
}

// RemoveQuarantine deletes the quarantine.
func RemoveQuarantine(path string) error { return Former{filepath.Join(path, quarantineName)}.Delete() }

// KeepQuarantine ends the quarantine without deleting its files, and returns their new path. instance is that of the
// quarantined identity.
func KeepQuarantine(path, instance string) (string, error) {
	kept, err := Former{filepath.Join(path, quarantineName)}.Keep(instance, "")
	return kept.Path, err
}

// Former is a folder with the former data of a node. The tools read it like a data directory.
type Former struct{ Path string }

// ListFormer returns the former data in a data directory. It completes a deletion that was interrupted.
func ListFormer(path string) (all []Former, err error) {
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		switch folder := filepath.Join(path, e.Name()); {
		case e.Name() == deletingName:
			err = cmp.Or(err, os.RemoveAll(folder))
		case e.IsDir() && (e.Name() == quarantineName || isKept(e.Name())):
			all = append(all, Former{folder})
		}
	}
	return all, err
}

// Kept reports whether only an operator may delete the folder.
func (f Former) Kept() bool {
	name := filepath.Base(f.Path)
	return isKept(name) && !strings.HasPrefix(name, uncheckedPrefix)
}

// WhyKept returns the reason that Keep was given, or "".
func (f Former) WhyKept() string {
	const bytesMax = 4 << 10
	why, _ := readBounded(filepath.Join(f.Path, whyKeptName), bytesMax)
	return strings.TrimSpace(string(why))
}

// Keep leaves the folder to the operator, and returns it under its new name. instance is that of its identity, if that
// can be read.
func (f Former) Keep(instance, why string) (Former, error) {
	if why != "" {
		// A full disk must not prevent the renaming.
		_ = os.WriteFile(filepath.Join(f.Path, whyKeptName), []byte(why+"\n"), 0o600)
	}
	name := filepath.Join(filepath.Dir(f.Path), keptPrefix+cmp.Or(instance, "unknown"))
	kept := Former{name}
	for n := 2; exists(kept.Path); n++ {
		kept.Path = fmt.Sprint(name, "-", n)
	}
	return kept, renameDurably(f.Path, kept.Path)
}

// Delete deletes the folder. It is renamed first, so that a crash leaves nothing that could pass for damaged data.
func (f Former) Delete() error {
	deleting := filepath.Join(filepath.Dir(f.Path), deletingName)
	if err := os.RemoveAll(deleting); err != nil {
		return err
	}
	if err := renameDurably(f.Path, deleting); err != nil {
		return ignoreMissing(err)
	}
	return os.RemoveAll(deleting)
}
