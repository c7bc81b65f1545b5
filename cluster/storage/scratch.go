package storage

import (
	"errors"
	"io"
	"os"
)

// ScratchFile is the same type as fsm.ScratchFile.
type ScratchFile = interface {
	io.ReaderAt
	io.WriterAt
}

// Scratch creates a file without a name in the directory. Its space is freed when it is garbage collected or the
// process ends. It is never synced, and its errors do not fail the directory.
func (d *Dir) Scratch() (ScratchFile, error) {
	f, err := os.CreateTemp(d.opts.Path, "scratch-*"+tmpSuffix) // Open removes it after a crash at this point.
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return scratchFile{f, d.snaps}, nil
}

type scratchFile struct {
	*os.File
	snaps *snapshotStore
}

// WriteAt leaves the log's reserve free, as a snapshot does. It starts the writeback at once, because dirty pages count
// against a container's memory limit.
func (f scratchFile) WriteAt(b []byte, at int64) (int, error) {
	if err := f.snaps.checkReserve(len(b)); err != nil {
		return 0, err
	}
	defer startWriteback(f.File)
	return f.File.WriteAt(b, at)
}
