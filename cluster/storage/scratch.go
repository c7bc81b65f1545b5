package storage

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
)

const scratchPrefix = "scratch-"

// ScratchFile is the same type as fsm.ScratchFile.
type ScratchFile = interface {
	io.ReaderAt
	io.WriterAt
}

// Scratch creates a file without a name in the directory. Its space is freed when it is garbage collected or the
// process ends. It is never synced, and its errors do not fail the directory.
func (d *Dir) Scratch() (ScratchFile, error) {
	path := d.File(scratchPrefix + rand.Text() + tmpSuffix) // Open removes it after a crash at this point.
	f, err := path.OpenFile(os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := path.Remove(); err != nil {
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
