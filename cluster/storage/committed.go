package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// The "committed" file holds the highest index that the node knew to be committed. A restarted node refuses to
// replace those entries, and after a majority is lost for good, operators see which of a survivor's entries were
// certainly committed. It is never synced, and it is ignored if missing or damaged. Integers are little endian:
//
//	0      4          8      16
//	"RDCI" version=1  index  CRC32C of what is before it
const (
	committedName    = "committed"
	committedMagic   = "RDCI"
	committedVersion = 1
	committedBytes   = 20
)

// SaveCommitted records that the entries up to index are committed. Calls must not overlap.
func (d *Dir) SaveCommitted(index uint64) error {
	if err := d.guard.err(); err != nil {
		return err
	}
	b := binary.LittleEndian.AppendUint32([]byte(committedMagic), committedVersion)
	b = binary.LittleEndian.AppendUint64(b, index)
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	f, err := d.File(committedName).OpenFile(os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	d.committed.Store(nil)
	_, err = f.WriteAt(b, 0)
	if err = errors.Join(err, f.Close()); err == nil {
		d.committed.Store(&index)
	}
	return err
}

// Committed returns the last index recorded by SaveCommitted, or 0 if it is unknown.
func (d *Dir) Committed() uint64 { return readCommitted(d.File(committedName)) }

// Committed returns the last index recorded by SaveCommitted, or 0 if it is unknown.
func (v *View) Committed() uint64 { return readCommitted(v.file(committedName)) }

func readCommitted(path dirfd.Path) uint64 {
	b, _ := readBounded(path, committedBytes) // What cannot be read is unknown.
	return decodeCommitted(b)
}

func decodeCommitted(b []byte) uint64 {
	if len(b) != committedBytes || string(b[:4]) != committedMagic ||
		binary.LittleEndian.Uint32(b[4:]) != committedVersion ||
		binary.LittleEndian.Uint32(b[16:]) != crc32.Checksum(b[:16], castagnoli) {
		return 0
	}
	return binary.LittleEndian.Uint64(b[8:])
}
