package storage

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/walformat"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// LogEntry is a log entry and its location on disk. Offset is -1 for raft-boltdb.
type LogEntry struct {
	raft.Log
	File   string
	Offset int64
}

// Log calls each for every entry starting at from, until each returns false. It stops at the first damage with an
// ErrDamaged that names the file and offset. A torn tail beyond the mark was never durable and is not damage.
func (v *View) Log(from uint64, each func(LogEntry) bool) error {
	durable, async, err := v.DurableIndex()
	if err != nil {
		return err
	}
	w := &logScanner{from: from, each: each}
	if bolt := v.file(logName, logBoltName); bolt.Exists() && v.live {
		err = w.scanBoltCopy(bolt)
	} else if bolt.Exists() {
		err = w.scanBolt(bolt)
	} else {
		err = w.scanWAL(v.file(logName))
	}
	switch {
	case w.stopped || async && errors.Is(err, ErrDamaged) && w.last >= durable:
		return nil
	case err == nil && w.last < durable:
		return damagedf(w.position(), "the log ends at entry %d here, but entry %d was durable", w.last, durable)
	}
	return err
}

// logScanner holds the state of one call of View.Log.
type logScanner struct {
	from    uint64
	each    func(LogEntry) bool
	last    uint64 // index of the last intact entry
	stopped bool   // each returned false
	file    string
	offset  int64
}

func (w *logScanner) position() string { return fmt.Sprintf("%s at byte %d", w.file, w.offset) }

// emit verifies an entry and passes it to the callback. It reports whether the scan should continue.
func (w *logScanner) emit(index uint64, l *raft.Log) (bool, error) {
	if err := stripTrailer(index, l); err != nil {
		return false, err
	}
	w.last = index
	if index >= w.from && !w.each(LogEntry{Log: *l, File: w.file, Offset: w.offset}) {
		w.stopped = true
	}
	return !w.stopped, nil
}

// scanBoltCopy reads a copy, because a running node keeps the file locked. If the node writes meanwhile, the copy may
// be damaged, which the checks of its pages and entries show.
func (w *logScanner) scanBoltCopy(path dirfd.Path) error {
	src, err := path.Open()
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := os.CreateTemp("", "redoubt-log-")
	if err != nil {
		return err
	}
	defer os.Remove(dst.Name())
	_, err = io.Copy(dst, src)
	if err = errors.Join(err, dst.Close()); err != nil {
		return err
	}
	return w.scanBolt(dirfd.ByName(dst.Name()))
}

func (w *logScanner) scanBolt(path dirfd.Path) error {
	w.file, w.offset = path.String(), -1
	db, err := openBoltReadOnly(path, true)
	if err != nil {
		return err
	}
	err = recoverPanic(func() error {
		first, last, err := logBounds(db)
		for index := first; err == nil && index <= last && index > 0; index++ {
			var l raft.Log
			if err = db.GetLog(index, &l); err != nil {
				return fmt.Errorf("entry %d: %w", index, err)
			}
			if more, err := w.emit(index, &l); err != nil || !more {
				return err
			}
		}
		return err
	})
	return classify(path, errors.Join(err, recoverPanic(db.Close)))
}

// scanWAL reads raft-wal's segments, whose format is described in package walformat.
func (w *logScanner) scanWAL(dir dirfd.Path) error {
	path := dir.Join(walMetaName)
	w.file = path.String()
	var table types.PersistentState
	if err := readChecksummed(path, walMetaKind, walMetaVersion, &table); err != nil {
		return missingIsDamage(path, err)
	}
	for i := range table.Segments {
		s := &table.Segments[i]
		newest := i == len(table.Segments)-1
		if !newest && !s.SealTime.IsZero() && s.MaxIndex < w.from {
			w.last = s.MaxIndex
			continue
		}
		if err := w.scanSegment(dir.Join(segment.FileName(*s)), s); err != nil {
			return err
		}
		switch {
		case w.stopped:
			return nil
		case !s.SealTime.IsZero() && w.last < s.MaxIndex:
			return damagedf(w.position(), "expected entry %d next", w.last+1)
		}
	}
	return nil
}

func (w *logScanner) scanSegment(path dirfd.Path, s *types.SegmentInfo) error {
	w.file, w.offset = path.String(), 0
	f, err := path.Open()
	if err != nil {
		return classify(path, err)
	}
	defer f.Close()
	end := int64(-1) // end of the last complete batch, if the segment is not sealed
	if s.SealTime.IsZero() {
		tail, err := walformat.ScanTail(f)
		if err != nil {
			return err
		}
		end = tail.End
	}
	w.offset = walformat.HeaderBytes
	for index := s.BaseIndex; s.SealTime.IsZero() || index <= s.MaxIndex; {
		if end >= 0 && w.offset >= end {
			return nil
		}
		typ, payload, next, err := walformat.ReadFrame(f, w.offset)
		if err != nil {
			return damaged(w.position(), err)
		}
		if typ == walformat.FrameEntry {
			more, err := w.decodeEntry(index, payload, index >= s.MinIndex)
			if err != nil || !more {
				return err
			}
			index++
		}
		w.offset = next
	}
	return nil
}

// decodeEntry decodes and emits an entry. It skips one that compaction has removed from the log (live is false).
func (w *logScanner) decodeEntry(index uint64, payload []byte, live bool) (more bool, err error) {
	if !live {
		return true, nil
	}
	var l raft.Log
	err = recoverPanic(func() error { return (&wal.BinaryCodec{}).Decode(payload, &l) })
	if err == nil {
		more, err = w.emit(index, &l)
	}
	if err != nil {
		return false, damaged(w.position(), err)
	}
	return more, nil
}
