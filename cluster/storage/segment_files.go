package storage

import (
	"errors"
	"os"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// segmentFiles replaces raft-wal's own file system, which finds the log's folder by its name at every step. It ignores
// the folder that raft-wal passes.
type segmentFiles struct{ dir dirfd.Path }

func (s segmentFiles) ListDir(string) ([]string, error) {
	entries, err := s.dir.ReadDir()
	var names []string
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (s segmentFiles) Create(_, name string, size uint64) (types.WritableFile, error) {
	f, err := s.open(name, os.O_CREATE|os.O_EXCL|os.O_RDWR)
	if err != nil {
		return nil, err
	}
	if err := preallocate(f, int64(size)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &segmentFile{File: f, dir: s.dir}, nil
}

func (s segmentFiles) OpenReader(_, name string) (types.ReadableFile, error) {
	return s.open(name, os.O_RDONLY)
}

func (s segmentFiles) OpenWriter(_, name string) (types.WritableFile, error) {
	f, err := s.open(name, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	return &segmentFile{File: f, dir: s.dir}, nil
}

// open opens a segment, which raft-wal keeps open until it deletes it.
func (s segmentFiles) open(name string, flag int) (*os.File, error) {
	f, err := openFile(s.dir.Join(name), flag)
	if err == nil {
		s.dir.Join(name).RequireSame()
	}
	return f, err
}

func (s segmentFiles) Delete(_, name string) error {
	if err := s.dir.Join(name).Remove(); err != nil {
		return err
	}
	// No power cut can show this sync, because a start deletes the segments that the table does not list. It has the
	// file system release the space.
	return syncPath(s.dir)
}

// segmentFile is a segment whose first sync also makes its name durable.
type segmentFile struct {
	*os.File
	dir        dirfd.Path
	nameSynced atomic.Bool
}

func (f *segmentFile) Sync() error {
	if err := dirfd.Sync(f.File); err != nil || f.nameSynced.Load() {
		return err
	}
	err := syncPath(f.dir)
	f.nameSynced.Store(err == nil)
	return err
}
