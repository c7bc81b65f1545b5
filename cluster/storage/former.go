package storage

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// A node that starts over moves its files into a folder of its data directory, which is only a rename. The folder's
// name says what is to become of these former data. Older builds leave everything with keptPrefix alone. The exported
// functions call the folder a quarantine.
const (
	// formerName waits for the proof that the cluster holds its writes.
	formerName = "before-rejoin"
	// keptPrefix and an instance name a folder for which there was no proof. Only an operator deletes it.
	keptPrefix = "lost-writes-"
	// uncheckedPrefix and a number name further former data, of a node that had to start over again.
	uncheckedPrefix = keptPrefix + "unchecked-"
	// deletingName is a folder whose deletion has begun.
	deletingName = keptPrefix + "deleting"
	// whyKeptName is a text file in a kept folder.
	whyKeptName = "why-kept"
)

func isKept(name string) bool { return strings.HasPrefix(name, keptPrefix) }

// Quarantine turns the node's files in an unused data directory into former data, so that it opens as a new one. All
// other files stay, as do those in others (Options.IgnoredFiles). It deletes nothing. The log moves first and the
// identity last, so their locations show whether an interrupted call had begun, and whether it had finished.
func Quarantine(path string, others ...string) error { return QuarantineIf(anyPath, path, others...) }

// QuarantineIf is Quarantine, but goes on only while check returns nil. See Options.CheckPath.
func QuarantineIf(check func() error, path string, others ...string) (err error) {
	root, err := dirfd.Open(path)
	if err != nil {
		return cmp.Or(check(), err)
	}
	defer root.Close()
	root.AnchorBy(check)
	dir := root.Path()
	lock, err := takeLock(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if err := anchorLock(dir, lock); err != nil { // The contents may be swapped during the syncs below.
		return err
	}
	former := nextFormerFolder(dir)
	if err := former.EnsureDir(); err != nil {
		return err
	}
	if err := syncPath(dir); err != nil {
		return err
	}
	entries, err := dir.ReadDir()
	if err != nil {
		return err
	}
	var first, rest, last []string
	for _, e := range entries {
		if !isOwn(e.Name()) || isOther(path, e.Name(), others) {
			continue
		}
		switch e.Name() {
		case lockName:
		case logName:
			first = append(first, e.Name())
		case identityName:
			last = append(last, e.Name())
		default:
			rest = append(rest, e.Name())
		}
	}
	for _, names := range [][]string{first, rest, last} {
		if err := moveDurably(dir, former, names); err != nil {
			return fmt.Errorf("set aside: %w", err)
		}
	}
	return nil
}

func moveDurably(from, to dirfd.Path, names []string) error {
	for _, name := range names {
		if err := from.Join(name).Rename(to.Join(name)); err != nil {
			return err
		}
	}
	return errors.Join(syncPath(to), syncPath(from))
}

// nextFormerFolder returns the first folder for former data that a call of Quarantine has not completed.
func nextFormerFolder(dir dirfd.Path) dirfd.Path {
	folder := dir.Join(formerName)
	for n := 2; folder.Join(identityName).Exists(); n++ {
		folder = dir.Join(fmt.Sprint(uncheckedPrefix, n))
	}
	return folder
}

// QuarantineInterrupted reports whether a call of Quarantine has moved the log away, and not yet the identity.
func QuarantineInterrupted(path string) bool {
	dir := dirfd.ByName(path)
	return nextFormerFolder(dir).Join(logName).Exists() && !dir.Join(logName).Exists() && dir.Join(identityName).Exists()
}

// QuarantinePath returns the path of the former data that wait for their proof, or "" if there are none.
func QuarantinePath(path string) string {
	if former := dirfd.ByName(path).Join(formerName).String(); dirfd.ByName(former).Exists() {
		return former
	}
	return ""
}

// Former is a folder with the former data of a node. The tools read it like a data directory.
type Former struct {
	Path string
	in   *Dir // if it is set, the folder is found in this directory, wherever Path leads
}

func (f Former) folder() dirfd.Path {
	if f.in == nil {
		return dirfd.ByName(f.Path)
	}
	return f.in.File(filepath.Base(f.Path))
}

// OpenView is the function of that name for the folder.
func (f Former) OpenView() (*View, error) { return openView(f.folder()) }

// DiskUsage returns the bytes that the folder takes on the disk.
func (f Former) DiskUsage() (int64, error) { return diskBytes(f.folder()) }

// ListFormer returns the former data in a data directory. It completes a deletion that was interrupted.
func ListFormer(path string) (all []Former, err error) { return listFormer(dirfd.ByName(path), nil) }

// ListFormer is the function of that name for an open directory.
func (d *Dir) ListFormer() ([]Former, error) { return listFormer(d.root.Path(), d) }

func listFormer(dir dirfd.Path, in *Dir) (all []Former, err error) {
	entries, err := dir.ReadDir()
	for _, e := range entries {
		switch folder := dir.Join(e.Name()); {
		case e.Name() == deletingName:
			err = cmp.Or(err, folder.RemoveAll())
		case e.IsDir() && (e.Name() == formerName || isKept(e.Name())):
			all = append(all, Former{folder.String(), in})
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
	why, _ := readBounded(f.folder().Join(whyKeptName), bytesMax)
	return strings.TrimSpace(string(why))
}

// Keep leaves the folder to the operator, and returns it under its new name. instance is that of its identity, if that
// can be read.
func (f Former) Keep(instance, why string) (Former, error) {
	if why != "" {
		// A full disk must not prevent the renaming.
		_ = writeAtomic(f.folder().Join(whyKeptName), []byte(why+"\n"))
	}
	name := filepath.Join(filepath.Dir(f.Path), keptPrefix+cmp.Or(instance, "unknown"))
	kept := Former{name, f.in}
	for n := 2; kept.folder().Exists(); n++ {
		kept.Path = fmt.Sprint(name, "-", n)
	}
	return kept, renameDurably(f.folder(), kept.folder())
}

// Delete deletes the folder, except for files that no node has written, which return to the data directory. The folder
// is renamed first, so that a crash leaves nothing that could pass for damaged data.
func (f Former) Delete() error {
	if err := returnOthers(f.folder()); err != nil {
		return err
	}
	deleting := f.folder().Dir().Join(deletingName)
	if err := deleting.RemoveAll(); err != nil {
		return err
	}
	if err := renameDurably(f.folder(), deleting); err != nil {
		return ignoreMissing(err)
	}
	return deleting.RemoveAll()
}
