package storage

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"time"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/readahead"
	"github.com/redoubtdb/redoubt/cluster/storage/internal/walformat"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// raft-wal v0.4.2 finds the end of its newest segment as we do below, but fails to repair two effects of a crash:
//
//   - The batch that fills a segment seals it with an index, and the segment table is updated only afterwards. A crash
//     or a full disk in between leaves a sealed segment that the table lists as open, and every later append fails.
//   - The bytes of a torn append stay after the last complete batch. A later, shorter batch overwrites only some of
//     them, and the next start may parse the rest as frames, even as an index.
//
// After a failed sync the tail may also exist only in the page cache (rewrite.go). Before raft-wal opens the log, we
// therefore rewrite the newest segment up to its last complete batch and, if it is sealed, update the table.

const walReadBytes = 256 << 10 // buffer size of usedAfter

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
	tail, err := walformat.ScanTail(new(readahead.Cache).Wrap(f))
	if err != nil {
		return err
	}
	last := newest.BaseIndex + tail.Entries - 1
	if last < durable {
		return nil
	}
	torn, err := usedAfter(f, tail.End)
	if err != nil {
		return err
	}
	if torn > 0 {
		logger.Warn("log: removing an unacknowledged append torn by a crash", "file", name.String(), "bytes", torn)
	}
	if torn > 0 || last > durable {
		if err := rewriteFile(name, tail.End); err != nil {
			return err
		}
	}
	if tail.Index == 0 {
		return nil
	}
	logger.Info("log: completing a segment rotation interrupted by a crash", "segment", name.String())
	now := time.Now()
	newest.SealTime, newest.MaxIndex, newest.IndexStart = now, last, uint64(tail.Index)
	table.Segments = append(table.Segments, types.SegmentInfo{
		ID: table.NextSegmentID, BaseIndex: last + 1, MinIndex: last + 1, SizeLimit: uint32(segmentBytes),
		Codec: wal.CodecBinaryV1, CreateTime: now,
	})
	table.NextSegmentID++
	return writeChecksummed(path, walMetaKind, walMetaVersion, &table)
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
