package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/readback"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// logStore adds checksums, the guard against failing disks and the high-water mark to raft-wal or raft-boltdb. It
// implements raft.LogStore and raft.MonotonicLogStore.
type logStore struct {
	guard       *guard
	raw         raft.LogStore // wrapped by Options.WrapLog
	closeRaw    func() error
	flush       func() error // syncs asynchronous appends
	setRawAsync func(bool)   // switches the raw store's sync mode
	path        dirfd.Path   // for error messages
	mustSync    func(*raft.Log) bool
	committed   func() uint64 // is Dir.Committed
	async       atomic.Bool   // appends return before they are synced; written under mu
	last        atomic.Uint64 // index of the last entry, or 0 if the log is empty; written under mu
	wal         *walLog       // nil for raft-boltdb
	gapEnd      uint64        // the result of findBoltGap at Open; 0 for raft-wal
	mark        *highWaterMark
	applyMark   *ApplyMark // may be nil

	mu sync.Mutex // serializes writes and guards the fields below
	// These buffers hold the copied entries of one append. They can be reused because both stores encode entries before
	// they return.
	logs []raft.Log
	ptrs []*raft.Log
	exts []byte
}

// IsMonotonic makes raft empty the log after installing a snapshot. raft-wal needs that because it refuses gaps.
// raft-boltdb would accept a gap, but the entries in front of the gap may never have been committed. As a leader, the
// node would send such entries to a follower that lags, and the follower would apply them.
func (s *logStore) IsMonotonic() bool { return true }

// FirstIndex returns 0 for an empty log.
func (s *logStore) FirstIndex() (uint64, error) { return s.bound(s.raw.FirstIndex) }

// LastIndex returns 0 for an empty log.
func (s *logStore) LastIndex() (uint64, error) { return s.bound(s.raw.LastIndex) }

func (s *logStore) bound(get func() (uint64, error)) (index uint64, err error) {
	err = recoverPanic(func() error {
		index, err = get()
		return err
	})
	return index, s.readError(err)
}

func logBounds(s raft.LogStore) (first, last uint64, err error) {
	if first, err = s.FirstIndex(); err == nil {
		last, err = s.LastIndex()
	}
	return first, last, err
}

// GetLog reads and verifies an entry. It returns raft.ErrLogNotFound if it is absent and ErrDamaged if it is corrupt.
// A corrupt entry that the node can do without counts as absent.
func (s *logStore) GetLog(index uint64, out *raft.Log) error {
	l, err := s.read(index)
	corrupt := readback.IsDamage(err) && !errors.Is(err, raft.ErrLogNotFound)
	if corrupt && s.guard.report(s.describe().EntryDamage(index, err)) {
		return raft.ErrLogNotFound
	}
	if err != nil {
		return s.readError(err)
	}
	*out = l
	return nil
}

// read reads and verifies an entry. An error does not fail the directory.
func (s *logStore) read(index uint64) (l raft.Log, err error) {
	err = recoverPanic(func() error { return s.raw.GetLog(index, &l) })
	if err == nil {
		err = stripTrailer(index, &l)
	} else if !errors.Is(err, raft.ErrLogNotFound) {
		err = fmt.Errorf("entry %d: %w", index, err)
	}
	if err != nil && s.wal != nil {
		s.wal.files.reads.Drop() // A bad read must not be repeated from memory.
	}
	return l, err
}

// readError fails the directory for any error but raft.ErrLogNotFound, which it unwraps because raft compares it with
// ==.
func (s *logStore) readError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrLogNotFound):
		return raft.ErrLogNotFound
	case s.guard.closed.Load():
		return ErrClosed
	}
	err = classify(s.path, err)
	_ = s.guard.fail(opLogRead, err)
	return err
}

func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries. It does not modify them, since raft caches and replicates them concurrently. A crash may
// leave a prefix of them. If one exceeds EntryBytesMax, nothing is written.
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	for _, l := range logs {
		if n := len(l.Data) + len(l.Extensions); n > EntryBytesMax {
			return fmt.Errorf("%w: entry %d of %d bytes: at most %d", ErrEntryTooBig, l.Index, n, EntryBytesMax)
		}
	}
	if len(logs) == 0 {
		return s.guard.err()
	}
	return s.guard.write(opLogAppend, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		for rest := logs; len(rest) > 0; {
			n := batchLen(rest)
			if err := s.appendLocked(rest[:n]); err != nil {
				return err
			}
			rest = rest[n:]
		}
		return nil
	})
}

// batchLen returns how many entries fit into one append of the raw store. The first always does.
func batchLen(logs []*raft.Log) int {
	size := 0
	for i, l := range logs {
		if size += len(l.Data) + len(l.Extensions); size > batchBytesMax && i > 0 {
			return i
		}
	}
	return len(logs)
}

func (s *logStore) appendLocked(logs []*raft.Log) error {
	if err := s.copyLocked(logs); err != nil {
		return err
	}
	s.applyMark.appending(logs[len(logs)-1].Index)
	err := s.raw.StoreLogs(s.ptrs)
	clear(s.logs) // do not keep the data alive
	if err != nil {
		return fmt.Errorf("%s: %w", s.path, err) // bbolt's errors name no file
	}
	s.last.Store(logs[len(logs)-1].Index)
	if s.async.Load() {
		if !slices.ContainsFunc(logs, s.mustSync) {
			return nil // syncTick raises the mark after the next sync
		}
		if err := s.flush(); err != nil {
			return err
		}
	}
	_, gen := s.mark.get()
	return s.mark.raise(s.last.Load(), gen)
}

// mustSync selects the entries that force a sync in every mode. Membership changes are rare, and if a power loss took
// them from all nodes, no node would know the voters and no leader could ever be elected.
func (o *Options) mustSync(l *raft.Log) bool {
	return l.Type == raft.LogConfiguration || o.MustSync != nil && o.MustSync(l)
}

// copyLocked fills s.logs and s.ptrs with copies of the entries that have a trailer.
func (s *logStore) copyLocked(logs []*raft.Log) error {
	need := 0
	for _, l := range logs {
		need += len(l.Extensions) + trailerBytes
	}
	if cap(s.exts) < need {
		s.exts = make([]byte, 0, need)
	}
	s.exts, s.logs, s.ptrs = s.exts[:0], s.logs[:0], s.ptrs[:0]
	for _, l := range logs {
		c := *l
		if hasTrailer(l) {
			// The leader sent the entry with its trailer, so verify it end to end.
			if err := stripTrailer(l.Index, &c); err != nil {
				return damaged("entry from the leader", err)
			}
		}
		from := len(s.exts)
		s.exts = append(s.exts, c.Extensions...)
		s.exts = appendTrailer(s.exts, &c, c.Extensions)
		c.Extensions = s.exts[from:len(s.exts):len(s.exts)]
		s.logs = append(s.logs, c)
	}
	for i := range s.logs {
		s.ptrs = append(s.ptrs, &s.logs[i])
	}
	return nil
}

// DeleteRange deletes the entries from lo to hi inclusive: a prefix or a suffix of the log.
func (s *logStore) DeleteRange(lo, hi uint64) error {
	return s.guard.write(opLogTruncate, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.deleteLocked(lo, hi)
	})
}

func (s *logStore) deleteLocked(lo, hi uint64) error {
	first, last, err := logBounds(s.raw)
	if err != nil {
		return err
	}
	if first == 0 || lo > hi || hi < first || lo > last {
		return nil
	}
	if hi >= last {
		if err := s.keepCut(max(lo, first, s.committed()+1), last); err != nil {
			return err
		}
		// Lower the mark first, or a crash in between would look like a lost tail.
		end := uint64(0)
		if lo > first {
			end = lo - 1
		}
		if err := s.mark.lower(end); err != nil {
			return err
		}
		s.last.Store(end)
	}
	if err := s.raw.DeleteRange(lo, hi); err != nil {
		return fmt.Errorf("%s: %w", s.path, err)
	}
	return nil
}

// setAsync switches between synchronous and asynchronous appends. The mark's async flag is durable before the first
// unsynced append, and is cleared only after the last one has been synced.
func (s *logStore) setAsync(async bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if async == s.async.Load() {
		return nil
	}
	s.setRawAsync(async)
	if !async {
		if err := s.flush(); err != nil {
			return err
		}
	}
	if err := s.mark.reset(s.last.Load(), async); err != nil {
		return err
	}
	s.async.Store(async)
	return nil
}

// syncTick syncs asynchronous appends, then raises and syncs the mark.
func (s *logStore) syncTick() error {
	if s.async.Load() {
		s.mu.Lock()
		last := s.last.Load()
		_, gen := s.mark.get()
		s.mu.Unlock()
		if err := s.flush(); err != nil {
			return err
		}
		if err := s.mark.raise(last, gen); err != nil {
			return err
		}
	}
	return s.mark.sync()
}

// close makes everything durable, unless the directory has failed, and closes the files.
func (s *logStore) close(failed bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	if !failed {
		if err = s.flush(); err == nil && s.last.Load() > 0 {
			_, gen := s.mark.get()
			err = s.mark.raise(s.last.Load(), gen)
		}
		if err == nil {
			err = s.mark.sync()
		}
	}
	return errors.Join(err, recoverPanic(s.closeRaw), s.mark.close())
}

// Neither log store detects flipped bits, so we append an 8-byte trailer to raft.Log.Extensions when an entry is
// stored, and verify and remove it when the entry is read:
//
//	0    1   2   3          4
//	0xC5 'R' 'D' version=1  CRC32C, big endian
//
// The checksum covers the index, term, type, data length, data and preceding extensions. It omits AppendedAt, which is
// only informative and which a codec may round.
const (
	trailerBytes   = 8
	trailerVersion = 1
)

var trailerMagic = []byte{0xC5, 'R', 'D'}

// entryChecksum computes the checksum of l. ext holds its extensions without the trailer.
func entryChecksum(l *raft.Log, ext []byte) uint32 {
	var h [25]byte
	binary.BigEndian.PutUint64(h[:], l.Index)
	binary.BigEndian.PutUint64(h[8:], l.Term)
	h[16] = byte(l.Type)
	binary.BigEndian.PutUint64(h[17:], uint64(len(l.Data)))
	sum := crc32.Checksum(h[:], castagnoli)
	sum = crc32.Update(sum, castagnoli, l.Data)
	return crc32.Update(sum, castagnoli, ext)
}

func appendTrailer(dst []byte, l *raft.Log, ext []byte) []byte {
	dst = append(dst, trailerMagic...)
	dst = append(dst, trailerVersion)
	return binary.BigEndian.AppendUint32(dst, entryChecksum(l, ext))
}

func hasTrailer(l *raft.Log) bool {
	n := len(l.Extensions) - trailerBytes
	return n >= 0 && bytes.HasPrefix(l.Extensions[n:], trailerMagic)
}

// stripTrailer verifies that l is the intact entry at index, and removes its trailer.
func stripTrailer(index uint64, l *raft.Log) error {
	if l.Index != index {
		return fmt.Errorf("entry %d: found entry %d in its place", index, l.Index)
	}
	if !hasTrailer(l) {
		return fmt.Errorf("entry %d: no checksum", index)
	}
	n := len(l.Extensions) - trailerBytes
	trailer, ext := l.Extensions[n:], l.Extensions[:n:n]
	if v := trailer[3]; v != trailerVersion {
		// The checksum does not cover the version, so a newer version looks like damage. Both refuse the directory.
		return fmt.Errorf("entry %d: the checksum has version %d and this build reads version %d: it is damaged, or a newer version of Redoubt wrote it",
			index, v, trailerVersion)
	}
	if binary.BigEndian.Uint32(trailer[4:]) != entryChecksum(l, ext) {
		return fmt.Errorf("entry %d: checksum does not match", index)
	}
	l.Extensions = ext
	if n == 0 {
		l.Extensions = nil
	}
	return nil
}
