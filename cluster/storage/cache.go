package storage

import (
	"errors"
	"io"
	"os"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// cacheName is the folder of the files that only save time. Nothing in it is synced, so readers must check what they
// find. An operator may delete it at any moment.
const cacheName = "cache"

func (d *Dir) cachePath(name string) dirfd.Path { return d.File(cacheName).Join(name) }

// WriteCache replaces a file of the cache with what write produces. Like a snapshot, it leaves the log's reserve free.
func (d *Dir) WriteCache(name string, write func(io.Writer) error) error {
	if err := d.guard.err(); err != nil {
		return err
	}
	if err := d.File(cacheName).Mkdir(); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	tmp := d.cachePath(name + tmpSuffix)
	f, err := openFile(tmp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
	if err != nil {
		return err
	}
	err = write(io.NewOffsetWriter(scratchFile{f, d.snaps}, 0))
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, tmp.Remove())
	}
	return tmp.Rename(d.cachePath(name))
}

// OpenCache opens a file of the cache.
func (d *Dir) OpenCache(name string) (io.ReadCloser, error) {
	f, err := openFile(d.cachePath(name), os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// PruneCache removes all files of the cache but those named. It must not run beside WriteCache.
func (d *Dir) PruneCache(keep []string) {
	files, _ := d.File(cacheName).ReadDir() // Most directories have no cache.
	for _, f := range files {
		if !slices.Contains(keep, f.Name()) {
			_ = d.cachePath(f.Name()).Remove() // The next call tries again.
		}
	}
}
