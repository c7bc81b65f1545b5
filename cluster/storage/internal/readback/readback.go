// Package readback implements datafiles.Files for an open data directory (docs/adr/0061).
//
// It reads files by their names and past the page cache, as the next start would, and not through the descriptors that
// the stores hold. The stores go on writing and deleting meanwhile, so a file only counts as damaged if it is still in
// use after its read has failed.
package readback

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"syscall"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/walformat"
	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// Snapshot is the state file of a snapshot, with the size and the CRC32C that it was written with.
type Snapshot struct {
	State dirfd.Path
	Size  int64
	Sum   uint32
}

// Log describes the log at one moment.
type Log struct {
	Path        dirfd.Path // the folder of raft-wal, or the file of raft-boltdb
	First, Last uint64
	Segments    []types.SegmentInfo // nil for raft-boltdb
}

// Stores is the open directory. Its methods must be safe for concurrent use.
type Stores interface {
	// Usable is false once the directory has failed or is closed.
	Usable() bool
	// OnDamage is that of datafiles.Files, and Report calls its function.
	OnDamage(func(datafiles.Damage) bool)
	Report(datafiles.Damage)
	// NewestSnapshot returns the one that the next start would load. MarkSnapshot reports one and keeps it from being
	// used, and RemoveSnapshot deletes it.
	NewestSnapshot() (s Snapshot, ok bool)
	MarkSnapshot(name string, cause error)
	RemoveSnapshot(name string)
	Log() Log
	// CheckEntry returns the size of an entry, or why it cannot be read. One that need not exist has size 0.
	CheckEntry(index uint64) (bytes int, err error)
	// SealTail makes the newest segment end with its next append.
	SealTail()
	// CheckOthers returns the result of reading each of the small files that a start needs.
	CheckOthers() map[dirfd.Path]error
	// DropPages evicts a file from the page cache.
	DropPages(*os.File)
}

// Files checks the files of one directory.
type Files struct {
	Stores    Stores
	Snapshots dirfd.Path
	Kept      dirfd.Path // the folder for damaged files
}

var _ datafiles.Files = Files{}

// OnDamage implements datafiles.Files.
func (f Files) OnDamage(found func(datafiles.Damage) bool) { f.Stores.OnDamage(found) }

// ReadBack implements datafiles.Files.
func (f Files) ReadBack(pause func(bytes int) bool) {
	f.readSnapshot(pause)
	log := f.Stores.Log()
	if log.Segments == nil {
		f.readEntries(log, pause)
	}
	for _, s := range log.Segments {
		f.readSegment(log, s, pause)
	}
}

func (f Files) readSnapshot(pause func(int) bool) {
	s, ok := f.Stores.NewestSnapshot()
	if !ok {
		return
	}
	err := f.read(s.State, pause, func(r io.Reader) error {
		sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
		switch n, err := io.CopyBuffer(sum, r, make([]byte, bufferBytes)); {
		case err != nil:
			return err
		case n != s.Size:
			return fmt.Errorf("has %d bytes, not %d", n, s.Size)
		case sum.Sum32() != s.Sum:
			return errors.New("checksum does not match")
		}
		return nil
	})
	if IsDamage(err) {
		f.Stores.MarkSnapshot(s.State.Dir().Base(), err)
	}
}

func (f Files) readSegment(log Log, s types.SegmentInfo, pause func(int) bool) {
	end := log.end(s)
	if end < s.BaseIndex {
		return // Nothing has been appended to it, not even its header.
	}
	err := f.read(log.file(s), pause, func(r io.Reader) error {
		return walformat.Verify(r, end-s.BaseIndex+1, !s.SealTime.IsZero())
	})
	same := func(now types.SegmentInfo) bool { return now.ID == s.ID }
	if IsDamage(err) && slices.ContainsFunc(f.Stores.Log().Segments, same) {
		f.Stores.Report(datafiles.Damage{Kind: datafiles.DamagedLog, Path: log.file(s).String(), Cause: err.Error()})
	}
}

// entryBytesMin is what a small entry counts for in the pace, because each takes a transaction.
const entryBytesMin = 256

// readEntries reads the log of raft-boltdb, which has no checksums but those of the entries.
func (f Files) readEntries(log Log, pause func(int) bool) {
	for index := max(log.First, 1); index <= log.Last; index++ {
		bytes, err := f.Stores.CheckEntry(index)
		if IsDamage(err) {
			f.Stores.Report(log.EntryDamage(index, err))
		}
		if !pause(max(bytes, entryBytesMin)) {
			return
		}
	}
}

// EntryDamage attributes an entry that cannot be read to its file.
func (l Log) EntryDamage(index uint64, cause error) datafiles.Damage {
	path := l.Path
	for _, s := range l.Segments {
		if s.BaseIndex <= index {
			path = l.file(s)
		}
	}
	return datafiles.Damage{Kind: datafiles.DamagedLog, Path: path.String(), Entry: index, Cause: cause.Error()}
}

func (l Log) file(s types.SegmentInfo) dirfd.Path { return l.Path.Join(segment.FileName(s)) }

// end returns the last entry of a segment.
func (l Log) end(s types.SegmentInfo) uint64 {
	if s.SealTime.IsZero() {
		return l.Last
	}
	return s.MaxIndex
}

// LogEnd implements datafiles.Files. A segment has to go as a whole, because a start may read all of its frames.
func (f Files) LogEnd(d datafiles.Damage) uint64 {
	log := f.Stores.Log()
	if log.Segments == nil {
		if _, err := f.Stores.CheckEntry(d.Entry); err == nil {
			return 0
		}
		return d.Entry
	}
	for _, s := range log.Segments {
		if log.file(s).String() != d.Path {
			continue
		}
		if s.SealTime.IsZero() {
			f.Stores.SealTail()
		}
		return log.end(s)
	}
	return 0
}

// RemoveSnapshot implements datafiles.Files.
func (f Files) RemoveSnapshot(d datafiles.Damage) {
	f.Stores.RemoveSnapshot(dirfd.ByName(d.Path).Base())
}

// CheckOthers implements datafiles.Files.
func (f Files) CheckOthers() (all []datafiles.Damage, present bool) {
	for path, err := range f.Stores.CheckOthers() {
		if IsDamage(err) {
			all = append(all, datafiles.Damage{Kind: datafiles.DamagedOther, Path: path.String(), Cause: err.Error()})
		}
	}
	return all, f.Stores.Usable()
}

// IsDamage reports whether the error of a read says something about the file. That includes the errors of a bad sector.
func IsDamage(err error) bool {
	blameless := []error{errAbandoned, os.ErrClosed, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}
	return err != nil && !slices.ContainsFunc(blameless, func(e error) bool { return errors.Is(err, e) })
}

const bufferBytes = 128 << 10

var errAbandoned = errors.New("the read was abandoned")

// read passes a file to verify, at the pace that pause sets.
func (f Files) read(path dirfd.Path, pause func(int) bool, verify func(io.Reader) error) error {
	file, err := path.Open()
	if err != nil {
		return err
	}
	defer file.Close()
	f.Stores.DropPages(file)
	defer f.Stores.DropPages(file)
	return verify(pacedReader{path, file, pause})
}

type pacedReader struct {
	path  dirfd.Path
	file  *os.File
	pause func(int) bool
}

// Read gives up a file that has been deleted, whose space the open descriptor would hold.
func (r pacedReader) Read(b []byte) (int, error) {
	n, err := r.file.Read(b)
	if !r.pause(n) || !r.path.Exists() {
		return 0, errAbandoned
	}
	return n, err
}
