// Package readahead serves small sequential reads of files from a few buffers. raft-wal makes two system calls for each
// entry that it reads, and a restart reads every entry three times. Everything here is safe for concurrent use.
package readahead

import (
	"io"
	"sync"
	"sync/atomic"
)

const (
	// windowsMax suits four readers of the log, each of which follows the entries and the index of a segment.
	windowsMax = 8
	// A window begins small, so that a lone read costs little more than without it. It is full size once it moves on.
	windowBytesMin = 4 << 10
	windowBytesMax = 128 << 10
	// readBytesMax is the longest read that is worth a second copy.
	readBytesMax = 8 << 10
)

// Cache holds the buffers that some files share. The zero Cache is ready.
type Cache struct {
	drops atomic.Uint64

	mu      sync.Mutex
	windows [windowsMax]window
	turn    int // the window that is replaced next
}

// Drop makes the next reads go to the files. It is for a caller who has found damage in what it has read.
func (c *Cache) Drop() { c.drops.Add(1) }

// window is a copy of part of a file, as of one of its versions.
type window struct {
	file    *File
	version uint64
	offset  int64
	data    []byte
}

func (w *window) end() int64 { return w.offset + int64(len(w.data)) }

// File is an io.ReaderAt that reads through a Cache.
type File struct {
	cache  *Cache
	source io.ReaderAt
	writes atomic.Uint64
}

// Wrap returns a reader of source.
func (c *Cache) Wrap(source io.ReaderAt) *File { return &File{cache: c, source: source} }

// Invalidate must be called after each write to the file, before anybody relies on reading what was written.
func (f *File) Invalidate() { f.writes.Add(1) }

func (f *File) version() uint64 { return f.writes.Load() + f.cache.drops.Load() }

// ReadAt implements io.ReaderAt. Errors come only from reading exactly what was asked for, so a bad sector further on
// fails no read.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) <= readBytesMax && f.cache.read(f, p, offset) {
		return len(p), nil
	}
	return f.source.ReadAt(p, offset)
}

// read reports whether it has filled p. It never waits for another reader, who may be waiting for the disk.
func (c *Cache) read(f *File, p []byte, offset int64) bool {
	if !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	w := c.find(f, offset)
	switch {
	case w == nil:
		w = &c.windows[c.turn]
		c.turn = (c.turn + 1) % windowsMax
		w.fill(f, offset, max(len(p), windowBytesMin))
	case offset+int64(len(p)) > w.end():
		w.fill(f, offset, windowBytesMax)
	}
	return copy(p, w.data[offset-w.offset:]) == len(p)
}

// find returns a valid window that contains an offset or ends shortly before it, or nil.
func (c *Cache) find(f *File, offset int64) *window {
	for i := range c.windows {
		w := &c.windows[i]
		if w.file == f && w.version == f.version() && w.offset <= offset && offset < w.end()+windowBytesMin {
			return w
		}
	}
	return nil
}

func (w *window) fill(f *File, offset int64, size int) {
	if cap(w.data) < size {
		w.data = make([]byte, size)
	}
	w.file, w.offset = f, offset
	w.version = f.version()                        // It comes first, so that a write during the read invalidates it.
	n, _ := f.source.ReadAt(w.data[:size], offset) // If too little came, ReadAt asks again and gets the error.
	w.data = w.data[:n]
}
