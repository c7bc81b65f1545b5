package simdisk

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/hashicorp/raft"
)

// errGap enforces raft-wal's rule that indexes are consecutive.
var errGap = errors.New("simulated disk: log entries with a gap")

// logFile holds the log as the process sees it, its synced state, and the writes between the two in order.
type logFile struct {
	Extent
	synced   Extent
	unsynced []logWrite
}

// Extent is a run of entries without a gap.
type Extent struct {
	First   uint64 // index of Entries[0]
	Entries []*raft.Log
}

// logWrite appends entries or, if it has none, deletes the range from lo to hi.
type logWrite struct {
	entries []*raft.Log
	lo, hi  uint64
}

func (x *Extent) last() uint64 {
	if len(x.Entries) == 0 {
		return 0
	}
	return x.First + uint64(len(x.Entries)) - 1
}

// Get returns an entry, or nil.
func (x *Extent) Get(index uint64) *raft.Log {
	if len(x.Entries) == 0 || index < x.First || index > x.last() {
		return nil
	}
	return x.Entries[index-x.First]
}

func (x *Extent) apply(w logWrite) error {
	if len(w.entries) == 0 {
		return x.truncate(w.lo, w.hi)
	}
	for _, e := range w.entries {
		switch {
		case len(x.Entries) == 0:
			x.First = e.Index
		case e.Index != x.last()+1:
			return fmt.Errorf("%w: %d after %d", errGap, e.Index, x.last())
		}
		x.Entries = append(x.Entries, e)
	}
	return nil
}

func (x *Extent) truncate(lo, hi uint64) error {
	last := x.last()
	switch {
	case len(x.Entries) == 0 || hi < x.First || lo > last:
	case lo <= x.First && hi >= last:
		x.Entries = nil
	case lo <= x.First:
		x.Entries = slices.Clone(x.Entries[hi+1-x.First:])
		x.First = hi + 1
	case hi >= last:
		x.Entries = slices.Clone(x.Entries[:lo-x.First])
	default:
		return fmt.Errorf("simulated disk: truncation %d to %d in the middle of %d to %d", lo, hi, x.First, last)
	}
	return nil
}

// write applies w without syncing it.
func (f *logFile) write(w logWrite) error {
	if err := f.apply(w); err != nil {
		return err
	}
	f.unsynced = append(f.unsynced, w)
	return nil
}

// afterCrash returns the synced log plus a random prefix of the later writes, the last one torn. complete reports
// whether every write survived.
func (f *logFile) afterCrash(rng *rand.Rand) (left logFile, complete bool) {
	x := Extent{f.synced.First, slices.Clone(f.synced.Entries)}
	kept := rng.IntN(len(f.unsynced) + 1)
	for _, w := range f.unsynced[:kept] {
		_ = x.apply(w)
	}
	if kept < len(f.unsynced) {
		_ = x.apply(f.unsynced[kept].torn(rng))
	}
	left = logFile{Extent: x, synced: Extent{x.First, slices.Clone(x.Entries)}}
	return left, kept == len(f.unsynced)
}

// torn returns the part of w that survives a crash. Entries have checksums, so a partial entry is dropped.
func (w logWrite) torn(rng *rand.Rand) logWrite {
	if len(w.entries) == 0 {
		return logWrite{lo: 1} // an empty range, because truncation is atomic
	}
	part := w.entries[:rng.IntN(len(w.entries)+1)]
	if len(part) == 0 {
		return logWrite{lo: 1}
	}
	return logWrite{entries: part}
}

// Open mirrors storage.Open, which empties a log that ends before the newest snapshot or conflicts with it.
func (d *Disk) Open() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.snapshots) == 0 || len(d.log.Entries) == 0 {
		return
	}
	meta := d.snapshots[len(d.snapshots)-1].meta
	e := d.log.Get(meta.Index)
	if d.log.last() < meta.Index || e != nil && e.Term != meta.Term {
		d.log = logFile{}
	}
}

// diskLog implements raft.LogStore with the rules of raft-wal.
type diskLog struct{ d *Disk }

var _ raft.MonotonicLogStore = diskLog{}

func (l diskLog) IsMonotonic() bool { return true }

func (l diskLog) FirstIndex() (uint64, error) {
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	if len(l.d.log.Entries) == 0 {
		return 0, nil
	}
	return l.d.log.First, nil
}

func (l diskLog) LastIndex() (uint64, error) {
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	return l.d.log.last(), nil
}

func (l diskLog) GetLog(index uint64, out *raft.Log) error {
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	e := l.d.log.Get(index)
	if e == nil {
		return raft.ErrLogNotFound
	}
	*out = *e
	return nil
}

func (l diskLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs appends entries and syncs them, unless the disk is lazy.
func (l diskLog) StoreLogs(logs []*raft.Log) error {
	w, bytes := logWrite{entries: make([]*raft.Log, len(logs))}, 0
	for i, e := range logs {
		w.entries[i] = CopyLog(e)
		bytes += len(e.Data)
	}
	return l.d.run(&diskWrite{op: "a log write", bytes: bytes, apply: func(d *Disk) error {
		if !d.orphan {
			d.Observer.Stored(d.owner, d.log.Extent, w.entries)
		}
		return d.writeLogLocked(w)
	}, applyTorn: func(d *Disk) {
		left := w.torn(d.rng)
		d.Observer.Stored(d.owner, d.log.Extent, left.entries)
		_ = d.log.write(left)
		d.syncLogLocked()
	}})
}

func (l diskLog) DeleteRange(lo, hi uint64) error {
	return l.d.write("a log truncation", func(d *Disk) error { return d.writeLogLocked(logWrite{lo: lo, hi: hi}) })
}

func (d *Disk) writeLogLocked(w logWrite) error {
	err := d.log.write(w)
	if !d.lazy {
		d.syncLogLocked()
	}
	return err
}

func (d *Disk) syncLogLocked() {
	for _, w := range d.log.unsynced {
		if !d.orphan {
			d.Observer.Synced(d.instance, w.entries)
		}
		_ = d.log.synced.apply(w) // the write was already accepted once
	}
	d.log.unsynced = nil
}

// CopyLog returns an entry that shares no memory with l.
func CopyLog(l *raft.Log) *raft.Log {
	c := *l
	c.Data, c.Extensions = bytes.Clone(l.Data), bytes.Clone(l.Extensions)
	return &c
}
