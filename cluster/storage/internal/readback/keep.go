package readback

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// whyName is a text file beside the damaged one.
const whyName = "why"

// Keep implements datafiles.Files. Nothing is synced, because nothing depends on these files.
func (f Files) Keep(d datafiles.Damage, copyBytesMax int64) (string, error) {
	folder := f.Kept.Join(string(d.Kind))
	if err := errors.Join(f.Kept.EnsureDir(), folder.RemoveAll(), folder.Mkdir()); err != nil {
		return "", err
	}
	why := fmt.Sprintf("%s %s: %s\n", time.Now().UTC().Format(time.RFC3339), d.Path, d.Cause)
	err := create(folder.Join(whyName), strings.NewReader(why))
	files, linkable := f.filesOf(d)
	for _, file := range files {
		to := folder.Join(file.Base())
		if !linkable || file.Link(to) != nil {
			err = errors.Join(err, copyFile(file, to, copyBytesMax))
		}
	}
	return folder.String(), err
}

// filesOf returns the files that make up the damage. The one file of raft-boltdb is not linkable, since it stays in use
// and its damage will be overwritten.
func (f Files) filesOf(d datafiles.Damage) (files []dirfd.Path, linkable bool) {
	name := dirfd.ByName(d.Path).Base()
	if d.Kind == datafiles.DamagedSnapshot {
		folder := f.Snapshots.Join(name)
		entries, _ := folder.ReadDir() // It may be missing.
		for _, e := range entries {
			files = append(files, folder.Join(e.Name()))
		}
		return files, true
	}
	log := f.Stores.Log()
	if log.Segments == nil {
		return []dirfd.Path{log.Path}, false
	}
	return []dirfd.Path{log.Path.Join(name)}, true
}

func copyFile(from, to dirfd.Path, bytesMax int64) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	if info.Size > bytesMax {
		return fmt.Errorf("%s is too large to copy", from)
	}
	source, err := from.Open()
	if err != nil {
		return err
	}
	defer source.Close()
	return create(to, io.LimitReader(source, info.Size))
}

// create writes a new file, or leaves none.
func create(path dirfd.Path, content io.Reader) error {
	file, err := path.OpenFile(os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, path.Remove())
	}
	return nil
}

// KeptBytes implements datafiles.Files.
func (f Files) KeptBytes() (bytes int64) {
	for _, kind := range []datafiles.DamageKind{datafiles.DamagedSnapshot, datafiles.DamagedLog} {
		folder := f.Kept.Join(string(kind))
		entries, _ := folder.ReadDir() // Most directories have none.
		for _, e := range entries {
			info, _ := folder.Join(e.Name()).Stat()
			bytes += info.DiskBytes
		}
	}
	return bytes
}

// DropKept implements datafiles.Files.
func (f Files) DropKept() error { return f.Kept.RemoveAll() }
