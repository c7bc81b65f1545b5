package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// backupCache caches the decoded backup, so that the entry which swaps it in is fast. The cache is not replicated: a
// node that has not filled it decodes the parts when it applies that entry.
type backupCache struct {
	mu   sync.Mutex
	last *cachedBackup
}

type cachedBackup struct {
	id   uint64
	load func() (state, error) // runs once; concurrent callers wait for the result
}

// ErrNotRestoring means that the restore has ended or that parts of its backup are still missing.
var ErrNotRestoring = errors.New("no such restore is under way, or its backup is incomplete")

// LoadBackup decodes the staged backup of restore id and checks that this cluster can use it. Concurrent callers share
// one decoding, during which the machine is not locked.
func (m *Machine) LoadBackup(id uint64) error {
	m.mu.RLock()
	current, parts := m.restoring.current, m.restoring.parts
	if current == nil || current.ID != id || current.Received != current.Bytes {
		m.mu.RUnlock()
		return ErrNotRestoring
	}
	load := m.backups.get(id, parts, m.core.Slots)
	m.mu.RUnlock()
	s, err := load()
	if err != nil {
		return err
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	if s.needsLevel > m.cluster.Level { // nodes of an older build would stop when they load it
		return errors.New("the backup was made by a newer version than some nodes run; upgrade all nodes first")
	}
	return m.checkDatabases(&s)
}

// get returns the function that decodes the backup of restore id. A shard owns the same slots throughout a restore.
func (l *backupCache) get(id uint64, parts [][]byte, into *slots.State) func() (state, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last == nil || l.last.id != id {
		l.last = &cachedBackup{id, sync.OnceValues(func() (state, error) { return loadParts(parts, into) })}
	}
	return l.last.load
}

func loadParts(parts [][]byte, into *slots.State) (state, error) {
	readers := make([]io.Reader, len(parts))
	for i, part := range parts {
		readers[i] = bytes.NewReader(part)
	}
	s, err := load(io.MultiReader(readers...), into)
	if errors.Is(err, ErrSnapshotVersion) && !checksumValid(parts) { // a flipped bit can look like a newer format
		err = fmt.Errorf("%w: its checksum does not match", ErrSnapshotCorrupt)
	}
	return s, err
}

// checksumValid verifies the checksum at the end of an RDB file.
func checksumValid(parts [][]byte) bool {
	const sumBytes = 8
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	var sum uint64
	var foot []byte
	for _, p := range parts {
		n := max(0, min(size-sumBytes, len(p)))
		sum, foot, size = rdb.CRC64(sum, p[:n]), append(foot, p[n:]...), size-len(p)
	}
	return len(foot) == sumBytes && sum == binary.LittleEndian.Uint64(foot)
}

func (l *backupCache) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = nil
}
