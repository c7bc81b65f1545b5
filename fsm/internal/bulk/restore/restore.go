// Package restore holds what a node has decoded of a staged backup (ADR 25). That is not replicated: a node that has
// decoded nothing does so when it applies the entry that swaps the backup in. Any goroutine may use the package.
package restore

import (
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/internal/bulk/spool"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// ErrNotRestoring is fsm.ErrNotRestoring.
var ErrNotRestoring = errors.New("no such restore is under way, or its backup is incomplete")

// Backup decodes a complete backup into a state S. Measure and Load each run once, and concurrent callers wait.
type Backup[S any] struct {
	// Measure returns a state that counts the keys but does not hold them.
	Measure func() (S, error)

	id   uint64
	load func() (S, error)
	// preloads is set once load may have begun. dropped makes both functions fail.
	preloads, dropped atomic.Bool
}

// Load returns the real state, and keeps it.
func (b *Backup[S]) Load() (S, error) {
	b.preloads.Store(true)
	return b.load()
}

// Dropped reports whether the cache has been reset since.
func (b *Backup[S]) Dropped() bool { return b.dropped.Load() }

// Cache holds one backup. The zero value is empty.
type Cache[S any] struct {
	mu   sync.Mutex
	last *Backup[S]
}

// Get returns the backup of restore id. Unless it is cached, it will be decoded from parts.
func (c *Cache[S]) Get(id uint64, parts spool.Spool, measure, load func(io.Reader) (S, error)) *Backup[S] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == nil || c.last.id != id {
		b := &Backup[S]{id: id}
		b.Measure = sync.OnceValues(func() (S, error) { return measure(droppableReader{parts.Reader(), &b.dropped}) })
		b.load = sync.OnceValues(func() (S, error) { return load(droppableReader{parts.Reader(), &b.dropped}) })
		c.last = b
	}
	return c.last
}

// Preloaded returns the backup of restore id if its Load has been called, or nil.
func (c *Cache[S]) Preloaded(id uint64) *Backup[S] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.last; b != nil && b.id == id && b.preloads.Load() {
		return b
	}
	return nil
}

// Reset frees what has been decoded, and ends a decoding that is in progress.
func (c *Cache[S]) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil {
		c.last.dropped.Store(true)
	}
	c.last = nil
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

// ChecksumValid verifies the checksum at the end of an RDB file.
func ChecksumValid(parts spool.Spool) bool {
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
