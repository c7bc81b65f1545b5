package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// The high-water mark records the highest log index known to be durable. Both log stores treat a damaged or missing
// tail as a torn write and silently drop it, even if it held acknowledged entries. The mark lets Open detect that.
//
// It is written after the log is synced, but appends do not sync it. It is therefore exact after a process crash, and
// at most a second behind, never ahead, after a power loss. It is lowered and synced before a suffix of the log is
// deleted.
//
// Writes alternate between two slots in separate sectors, so a torn write leaves the previous value. Integers are
// little endian:
//
//	0      4         5       6        8      16      24      28   32
//	"RDMK" version=1 flags   reserved seq    index   CRC32C  zero
//
// Bit 0 of the flags means that appends were not synced individually, so entries above the index may be torn.
const (
	markName      = "mark"
	markMagic     = "RDMK"
	markVersion   = 1
	markSlotBytes = 32
	markSlotStep  = 512
	markFileBytes = 2 * markSlotStep
	markAsyncFlag = 1
)

type markSlot struct {
	seq   uint64
	index uint64
	async bool
}

func (s markSlot) encode() []byte {
	b := make([]byte, markSlotBytes)
	copy(b, markMagic)
	b[4] = markVersion
	if s.async {
		b[5] = markAsyncFlag
	}
	binary.LittleEndian.PutUint64(b[8:], s.seq)
	binary.LittleEndian.PutUint64(b[16:], s.index)
	binary.LittleEndian.PutUint32(b[24:], crc32.Checksum(b[:24], castagnoli))
	return b
}

// decodeMarkSlot returns ErrVersion for a slot that is intact but of a newer version.
func decodeMarkSlot(b []byte) (markSlot, error) {
	if len(b) < markSlotBytes || string(b[:4]) != markMagic ||
		binary.LittleEndian.Uint32(b[24:]) != crc32.Checksum(b[:24], castagnoli) {
		return markSlot{}, errMarkSlot
	}
	if b[4] > markVersion || b[5]&^markAsyncFlag != 0 {
		return markSlot{}, fmt.Errorf("%w: the durable index has version %d and flags %#x; this build reads version %d", ErrVersion, b[4], b[5], markVersion)
	}
	return markSlot{
		seq: binary.LittleEndian.Uint64(b[8:]), index: binary.LittleEndian.Uint64(b[16:]), async: b[5] == markAsyncFlag,
	}, nil
}

var errMarkSlot = errors.New("no slot has a matching checksum")

// decodeMark returns the newest intact slot. It fails if either slot has a newer version, since the other one is then
// stale.
func decodeMark(b []byte) (markSlot, error) {
	if len(b) != markFileBytes {
		return markSlot{}, errors.New("wrong size")
	}
	s0, err0 := decodeMarkSlot(b)
	s1, err1 := decodeMarkSlot(b[markSlotStep:])
	switch {
	case errors.Is(err0, ErrVersion):
		return markSlot{}, err0
	case errors.Is(err1, ErrVersion):
		return markSlot{}, err1
	case err0 == nil && (err1 != nil || s0.seq > s1.seq):
		return s0, nil
	}
	return s1, err1
}

type highWaterMark struct {
	f *os.File

	mu    sync.Mutex // guards the fields below
	cur   markSlot
	gen   uint64 // incremented by lower and reset, to invalidate a concurrent raise
	dirty bool   // written since the last sync
}

// openMark opens the mark file and creates it if it is missing.
func openMark(path dirfd.Path) (*highWaterMark, error) {
	if _, err := path.Stat(); errors.Is(err, os.ErrNotExist) {
		b := make([]byte, markFileBytes)
		copy(b, markSlot{seq: 2}.encode())
		copy(b[markSlotStep:], markSlot{seq: 1}.encode())
		if err := writeAtomic(path, b); err != nil {
			return nil, err
		}
	}
	cur, err := readMark(path)
	if err != nil {
		return nil, err
	}
	f, err := path.OpenFile(os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	path.RequireSame()
	return &highWaterMark{f: f, cur: cur}, nil
}

func readMark(path dirfd.Path) (markSlot, error) {
	b, err := readBounded(path, markFileBytes)
	if err != nil {
		return markSlot{}, err
	}
	slot, err := decodeMark(b)
	return slot, decodeError(path, err)
}

func (m *highWaterMark) get() (slot markSlot, gen uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cur, m.gen
}

// raise moves the mark up to index unless it has been lowered since gen was read. It does not sync.
func (m *highWaterMark) raise(index, gen uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if gen != m.gen || index <= m.cur.index {
		return nil
	}
	return m.putLocked(index, m.cur.async)
}

// lower moves the mark down to index, durably. It writes even if the mark is that low already, because a killed process
// may have lowered it without a sync.
func (m *highWaterMark) lower(index uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.gen++
	if err := m.putLocked(min(index, m.cur.index), m.cur.async); err != nil {
		return err
	}
	m.dirty = false
	return dirfd.Sync(m.f)
}

// reset durably sets the index and the mode. It writes even if neither has changed, for the reason given in rewrite.go.
func (m *highWaterMark) reset(index uint64, async bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.gen++
	if err := m.putLocked(index, async); err != nil {
		return err
	}
	m.dirty = false
	return dirfd.Sync(m.f)
}

func (m *highWaterMark) putLocked(index uint64, async bool) error {
	next := markSlot{seq: m.cur.seq + 1, index: index, async: async}
	if _, err := m.f.WriteAt(next.encode(), int64(next.seq%2)*markSlotStep); err != nil {
		return err
	}
	m.cur, m.dirty = next, true
	return nil
}

// sync makes the mark durable. It releases the lock first so that appends do not wait for the disk.
func (m *highWaterMark) sync() error {
	m.mu.Lock()
	dirty := m.dirty
	m.dirty = false
	m.mu.Unlock()
	if !dirty {
		return nil
	}
	return dirfd.Sync(m.f)
}

func (m *highWaterMark) close() error { return m.f.Close() }
