package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"log/slog"
	"time"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/internal/base/dirfd"
)

// raft-wal v0.4.2 finds the end of its newest segment as we do below, but fails to repair two effects of a crash:
//
//   - The batch that fills a segment seals it with an index, and the segment table is updated only afterwards. A crash
//     or a full disk in between leaves a sealed segment that the table lists as open, and every later append fails.
//   - The bytes of a torn append stay after the last complete batch. A later, shorter batch overwrites only some of
//     them, and the next start may parse the rest as frames, even as an index.
//
// After a failed sync the tail may also exist only in the page cache (rewrite.go). Before raft-wal opens the log, we
// therefore rewrite the newest segment up to its last complete batch and, if it is sealed, update the table. The format
// is raft-wal's (segment/format.go), a 32-byte header followed by frames:
//
//	0      1          4             8
//	type   reserved   length | CRC  payload, padded to 8 bytes
//
// A commit frame has no payload; its CRC32C is that of all bytes since the commit frame before it.
const (
	walHeaderBytes = 32
	walFrameBytes  = 8
	walFrameEntry  = 1
	walFrameIndex  = 2
	walFrameCommit = 3

	walReadBytes = 256 << 10 // buffer size of usedAfter
)

// walTail describes the complete batches of a segment.
type walTail struct {
	entries uint64
	end     int64 // offset after the last complete batch, or 0 if there is none
	index   int64 // offset of the index's payload, or 0 if the segment is not sealed
}

// repairTail repairs the newest segment. If entries up to durable are missing, it changes nothing and leaves it to
// checkLog to report the damage.
func repairTail(dir dirfd.Path, durable uint64, segmentBytes int, logger *slog.Logger) error {
	path := dir.Join(walMetaName)
	var table types.PersistentState
	if err := readChecksummed(path, walMetaKind, walMetaVersion, &table); err != nil || len(table.Segments) == 0 {
		return ignoreMissing(err) // a new log
	}
	newest := &table.Segments[len(table.Segments)-1]
	if !newest.SealTime.IsZero() {
		return nil
	}
	name := dir.Join(segment.FileName(*newest))
	f, err := name.Open()
	if err != nil {
		return ignoreMissing(err) // a crash preceded its creation, and raft-wal will create it
	}
	defer f.Close()
	tail, err := scanTail(f)
	if err != nil {
		return err
	}
	last := newest.BaseIndex + tail.entries - 1
	if last < durable {
		return nil
	}
	torn, err := usedAfter(f, tail.end)
	if err != nil {
		return err
	}
	if torn > 0 {
		logger.Warn("log: removing an unacknowledged append torn by a crash", "file", name.String(), "bytes", torn)
	}
	if torn > 0 || last > durable {
		if err := rewriteFile(name, tail.end); err != nil {
			return err
		}
	}
	if tail.index == 0 {
		return nil
	}
	logger.Info("log: completing a segment rotation interrupted by a crash", "segment", name.String())
	now := time.Now()
	newest.SealTime, newest.MaxIndex, newest.IndexStart = now, last, uint64(tail.index)
	table.Segments = append(table.Segments, types.SegmentInfo{
		ID: table.NextSegmentID, BaseIndex: last + 1, MinIndex: last + 1, SizeLimit: uint32(segmentBytes),
		Codec: wal.CodecBinaryV1, CreateTime: now,
	})
	table.NextSegmentID++
	return writeChecksummed(path, walMetaKind, walMetaVersion, &table)
}

// scanTail reads a segment up to the first invalid frame. Only the last commit can be torn, so earlier batches are not
// verified here. Their entries have checksums of their own.
func scanTail(f io.ReaderAt) (walTail, error) {
	var last, before walTail // at the last commit and the one before it
	var at walTail           // at the current frame
	var want uint32          // checksum in the last commit frame
	var frame [walFrameBytes]byte
	for off := int64(walHeaderBytes); ; {
		if _, err := f.ReadAt(frame[:], off); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return walTail{}, err
		}
		value := binary.LittleEndian.Uint32(frame[4:])
		size := int64(0)
		switch frame[0] {
		case walFrameEntry:
			at.entries++
			size = int64(value)
		case walFrameIndex:
			at.index = off + walFrameBytes
			size = int64(value)
		case walFrameCommit:
			at.end = off + walFrameBytes
			before, last, want = last, at, value
		default:
			return lastValidCommit(f, before, last, at, want)
		}
		off = nextWALFrame(off, size)
	}
	return lastValidCommit(f, before, last, at, want)
}

// nextWALFrame returns the offset after the frame at off, whose payload has size bytes before padding.
func nextWALFrame(off, size int64) int64 {
	return off + walFrameBytes + (size+walFrameBytes-1)/walFrameBytes*walFrameBytes
}

// lastValidCommit applies raft-wal's rule: the last commit is valid if entries follow it or if its checksum matches.
func lastValidCommit(f io.ReaderAt, before, last, at walTail, want uint32) (walTail, error) {
	if last.end == 0 || last.entries < at.entries {
		return last, nil
	}
	sum := crc32.New(castagnoli)
	n := last.end - walFrameBytes - before.end
	if _, err := io.Copy(sum, io.NewSectionReader(f, before.end, n)); err != nil {
		return walTail{}, err
	}
	if sum.Sum32() == want {
		return last, nil
	}
	return before, nil
}

// usedAfter returns the number of bytes after from, not counting the file's trailing zeros.
func usedAfter(f io.ReaderAt, from int64) (used int64, err error) {
	buf := make([]byte, walReadBytes)
	for off := from; ; {
		n, err := f.ReadAt(buf, off)
		if b := trimZeros(buf[:n]); len(b) > 0 {
			used = off + int64(len(b)) - from
		}
		off += int64(n)
		if errors.Is(err, io.EOF) {
			return used, nil
		}
		if err != nil {
			return 0, err
		}
	}
}

func trimZeros(b []byte) []byte { return bytes.TrimRight(b, "\x00") }
