// Package walformat reads the segments of raft-wal v0.4.2 without raft-wal, to repair, inspect and verify them.
//
// A segment is a header of 32 bytes followed by frames (raft-wal, segment/format.go):
//
//	0      1          4             8
//	type   reserved   length | CRC  payload, padded to 8 bytes
//
// Each append ends with a commit frame. That has no payload; its CRC32C is that of all bytes since the commit frame
// before it.
package walformat

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/hashicorp/raft-wal/segment"
)

// The sizes of a segment's header and of a frame's, and the types of frames.
const (
	HeaderBytes = 32
	FrameBytes  = 8

	FrameEntry  = 1
	FrameIndex  = 2
	FrameCommit = 3
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Tail describes the complete batches of a segment.
type Tail struct {
	Entries uint64
	End     int64 // offset after the last complete batch, or 0 if there is none
	Index   int64 // offset of the index's payload, or 0 if the segment is not sealed
}

// ScanTail reads a segment up to the first invalid frame. Only the last commit can be torn, so earlier batches are not
// verified here. Their entries have checksums of their own.
func ScanTail(f io.ReaderAt) (Tail, error) {
	var last, before Tail // at the last commit and the one before it
	var at Tail           // at the current frame
	var want uint32       // checksum in the last commit frame
	var frame [FrameBytes]byte
	for off := int64(HeaderBytes); ; {
		if _, err := f.ReadAt(frame[:], off); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return Tail{}, err
		}
		value := binary.LittleEndian.Uint32(frame[4:])
		size := int64(0)
		switch frame[0] {
		case FrameEntry:
			at.Entries++
			size = int64(value)
		case FrameIndex:
			at.Index = off + FrameBytes
			size = int64(value)
		case FrameCommit:
			at.End = off + FrameBytes
			before, last, want = last, at, value
		default:
			return lastValidCommit(f, before, last, at, want)
		}
		off = nextFrame(off, size)
	}
	return lastValidCommit(f, before, last, at, want)
}

// nextFrame returns the offset after the frame at off, whose payload has size bytes before padding.
func nextFrame(off, size int64) int64 {
	return off + FrameBytes + (size+FrameBytes-1)/FrameBytes*FrameBytes
}

// lastValidCommit applies raft-wal's rule: the last commit is valid if entries follow it or if its checksum matches.
func lastValidCommit(f io.ReaderAt, before, last, at Tail, want uint32) (Tail, error) {
	if last.End == 0 || last.Entries < at.Entries {
		return last, nil
	}
	sum := crc32.New(castagnoli)
	n := last.End - FrameBytes - before.End
	if _, err := io.Copy(sum, io.NewSectionReader(f, before.End, n)); err != nil {
		return Tail{}, err
	}
	if sum.Sum32() == want {
		return last, nil
	}
	return before, nil
}

// ReadFrame reads the frame at off. It also returns the offset of the next frame.
func ReadFrame(f io.ReaderAt, off int64) (typ byte, payload []byte, next int64, err error) {
	var head [FrameBytes]byte
	if _, err := f.ReadAt(head[:], off); err != nil {
		return 0, nil, 0, err
	}
	size := int64(binary.LittleEndian.Uint32(head[4:]))
	switch typ = head[0]; typ {
	case FrameCommit:
		return typ, nil, off + FrameBytes, nil
	case FrameEntry, FrameIndex:
	default:
		return 0, nil, 0, fmt.Errorf("a frame of type %d", typ)
	}
	if size > segment.MaxEntrySize {
		return 0, nil, 0, fmt.Errorf("a frame of %d bytes", size)
	}
	payload = make([]byte, size)
	if _, err := f.ReadAt(payload, off+FrameBytes); err != nil {
		return 0, nil, 0, fmt.Errorf("a frame of %d bytes: %w", size, err)
	}
	return typ, payload, nextFrame(off, size), nil
}
