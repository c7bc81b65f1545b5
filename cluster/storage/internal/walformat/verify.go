package walformat

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
)

const bufferBytes = 128 << 10

// Verify returns nil if a segment holds at least so many entries, and its index if it is sealed, in appends whose sums
// match. It ignores what follows those, so the segment may grow meanwhile.
//
// The sums cover the header, the frames and the index too, which a start depends on and the checksums of the entries
// leave out.
func Verify(segment io.Reader, entries uint64, sealed bool) error {
	s := scanner{r: bufio.NewReaderSize(segment, bufferBytes)}
	if err := s.consume(HeaderBytes); err != nil {
		return err
	}
	for {
		if err := s.readAppend(); err != nil {
			return err
		}
		complete := s.indexed || !sealed
		if s.entries >= entries && complete {
			return nil
		}
	}
}

type scanner struct {
	r       *bufio.Reader
	offset  int64
	sum     uint32 // of the bytes since the last commit frame
	entries uint64
	indexed bool
}

// readAppend reads up to and including the next commit frame.
func (s *scanner) readAppend() error {
	for began := s.offset; ; {
		frame, err := s.r.Peek(FrameBytes)
		if err != nil {
			return fmt.Errorf("at byte %d: %w", s.offset, err)
		}
		value := binary.LittleEndian.Uint32(frame[4:])
		switch frame[0] {
		case FrameEntry:
			s.entries++
		case FrameIndex:
			s.indexed = true
		case FrameCommit:
			if value != s.sum {
				return fmt.Errorf("the checksum of bytes %d to %d does not match", began, s.offset)
			}
			err := s.consume(FrameBytes)
			s.sum = 0
			return err
		default:
			return fmt.Errorf("no frame begins at byte %d", s.offset)
		}
		if err := s.consume(nextFrame(0, int64(value))); err != nil {
			return err
		}
	}
}

// consume adds the next n bytes to the sum.
func (s *scanner) consume(n int64) error {
	for end := s.offset + n; s.offset < end; {
		b, err := s.r.Peek(int(min(end-s.offset, bufferBytes)))
		if err != nil {
			return fmt.Errorf("at byte %d: %w", s.offset+int64(len(b)), err)
		}
		s.sum = crc32.Update(s.sum, castagnoli, b)
		s.offset += int64(len(b))
		_, _ = s.r.Discard(len(b)) // They are buffered.
	}
	return nil
}
