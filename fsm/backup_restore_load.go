package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/internal/spool"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// backupCache holds what this node has decoded of the staged backup. It is not replicated: a node that has not filled
// it decodes the parts when it applies the entry that swaps them in.
type backupCache struct {
	mu   sync.Mutex
	last *stagedBackup
}

// stagedBackup decodes a complete backup. Each of its functions runs once, and concurrent callers wait for the result.
type stagedBackup struct {
	id uint64
	// measure returns a state that counts the keys but does not hold them. load returns the real one.
	measure, load func() (state, error)
	// preloads is set once load may have begun. dropped makes both functions fail.
	preloads, dropped atomic.Bool
}

// ErrNotRestoring means that the restore has ended or that parts of its backup are still missing.
var ErrNotRestoring = errors.New("no such restore is under way, or its backup is incomplete")

// LoadBackup is PrepareBackup without the size.
func (m *Machine) LoadBackup(id uint64) error {
	_, err := m.PrepareBackup(id)
	return err
}

// PrepareBackup decodes the staged backup of restore id, checks that this cluster can use it, and returns what Memory
// will be afterwards. It keeps the keys if they fit beside the present ones, so that the switch takes no time.
// Concurrent callers share one decoding, during which the machine is not locked.
func (m *Machine) PrepareBackup(id uint64) (memory int64, err error) {
	b := m.completeBackup(id)
	if b == nil {
		return 0, ErrNotRestoring
	}
	var s state
	limit := m.resources.MemoryLimit
	if limit > 0 {
		s, err = b.measure()
	}
	if err == nil && (limit == 0 || m.Memory()+s.DBs[0].Total.Bytes <= Capacity(limit)) {
		b.preloads.Store(true)
		s, err = b.load()
	}
	if err != nil {
		return 0, err
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if b.dropped.Load() { // The keys may be the machine's own by now.
		return 0, ErrNotRestoring
	}
	if s.needsLevel > m.cluster.Level { // nodes of an older build would stop when they load it
		return 0, errors.New("the backup was made by a newer version than some nodes run; upgrade all nodes first")
	}
	return MemoryBase + s.DBs[0].Total.Bytes, m.checkDatabases(&s)
}

// completeBackup returns the backup of restore id, or nil. A shard owns the same slots throughout a restore.
func (m *Machine) completeBackup(id uint64) *stagedBackup {
	m.mu.RLock()
	defer m.mu.RUnlock()
	current, parts, into := m.restoring.current, m.restoring.parts, m.core.Slots
	if current == nil || current.ID != id || current.Received != current.Bytes || m.Loading() {
		return nil
	}
	c := &m.backups
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil && c.last.id == id {
		return c.last
	}
	b := &stagedBackup{id: id}
	b.load = sync.OnceValues(func() (state, error) { return loadParts(parts, &loader{into: into}, &b.dropped) })
	b.measure = sync.OnceValues(func() (state, error) {
		free := max(PeakCapacity(m.resources.MemoryLimit)-m.Memory(), valueBytesMin)
		s, err := loadParts(parts, &loader{into: into, measures: true, valueBytesMax: free}, &b.dropped)
		if errors.Is(err, rdb.ErrValueTooLarge) {
			err = fmt.Errorf("%w; it cannot be checked beside the present data, so delete some first", err)
		}
		return s, err
	})
	c.last = b
	return b
}

// valueBytesMin is the size of a value that even a full node checks.
const valueBytesMin = 1 << 20

// loadBackup returns the keys of the staged backup for the entry that swaps them in. The caller holds the lock. Under a
// memory limit, unless they were preloaded, the old keys go first, and the lock is released while the new ones load.
func (m *Machine) loadBackup(id uint64) (state, error) {
	if b := m.backups.preloaded(id); b != nil {
		return b.load()
	}
	m.backups.reset()
	parts, into := m.restoring.parts, m.core.Slots
	if m.resources.MemoryLimit > 0 {
		m.beginLoading()
		m.mu.Unlock()
		defer m.mu.Lock()
	}
	return loadParts(parts, &loader{into: into}, new(atomic.Bool))
}

func (c *backupCache) preloaded(id uint64) *stagedBackup {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.last; b != nil && b.id == id && b.preloads.Load() {
		return b
	}
	return nil
}

// reset frees what has been decoded, and ends a decoding that is in progress.
func (c *backupCache) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil {
		c.last.dropped.Store(true)
	}
	c.last = nil
}

func loadParts(parts spool.Spool, l *loader, dropped *atomic.Bool) (state, error) {
	s, err := l.run(droppableReader{parts.Reader(), dropped})
	if errors.Is(err, ErrSnapshotVersion) || errors.Is(err, rdb.ErrValueTooLarge) {
		if !checksumValid(parts) { // A flipped bit can look like a newer format or a huge value.
			err = fmt.Errorf("%w: its checksum does not match", ErrSnapshotCorrupt)
		}
	}
	return s, err
}

type droppableReader struct {
	src     io.Reader
	dropped *atomic.Bool
}

func (r droppableReader) Read(b []byte) (int, error) {
	if r.dropped.Load() {
		return 0, ErrNotRestoring
	}
	return r.src.Read(b)
}

// checksumValid verifies the checksum at the end of an RDB file.
func checksumValid(parts spool.Spool) bool {
	const sumBytes = 8
	var sum uint64
	var foot []byte // the last bytes so far
	err := parts.Each(func(p []byte) error {
		foot = append(foot, p...)
		n := max(0, len(foot)-sumBytes)
		sum = rdb.CRC64(sum, foot[:n])
		foot = append(foot[:0], foot[n:]...)
		return nil
	})
	return err == nil && len(foot) == sumBytes && sum == binary.LittleEndian.Uint64(foot)
}
