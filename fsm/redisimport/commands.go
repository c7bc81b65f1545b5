package redisimport

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
)

const (
	argsMax      = 1 << 24 // per command, about what a client can send by default
	lineBytesMax = 64 << 10
	readBytes    = 64 << 10 // the most that is allocated ahead of the received data
)

// CommandReader parses an append-only file or a replication stream:
//
//	{ *args CRLF { $length CRLF bytes CRLF }*args | #annotation CRLF | CRLF }*
//
// Where possible, it rewrites the syntax of newer servers to an older equivalent.
type CommandReader struct {
	// KeepProducers leaves IDMP and IDMPAUTO in XADD. Only import log entries accept them with an explicit ID.
	KeepProducers bool
	// OnProtected, if set, is told each key that BLESS protects from eviction. The command itself is dropped.
	OnProtected func(key []byte)

	src   *bufio.Reader
	limit int
	at    int64
	// begun is the offset at which the current command starts.
	begun int64
	args  [][]byte
	buf   []byte
}

// NewCommandReader reads from src, whose first byte has the given offset. limit is the largest command in bytes.
func NewCommandReader(src io.Reader, offset int64, limit int) *CommandReader {
	return &CommandReader{src: bufio.NewReaderSize(src, lineBytesMax), limit: limit, at: offset}
}

// Offset returns the offset just after the last command read.
func (c *CommandReader) Offset() int64 { return c.at }

// StartOffset returns the offset at which the last command read starts.
func (c *CommandReader) StartOffset() int64 { return c.begun }

// Buffered reports whether part of the next command has already been received.
func (c *CommandReader) Buffered() bool { return c.src.Buffered() > 0 }

func (c *CommandReader) corrupt(format string, a ...any) error {
	return fmt.Errorf("%w: the command at offset %d: %s", ErrCorrupt, c.begun, fmt.Sprintf(format, a...))
}

// Next returns the next command, which is valid until the following call. It returns io.EOF if the source ends between
// commands.
func (c *CommandReader) Next() ([][]byte, error) {
	c.args, c.buf = c.args[:0], c.buf[:0]
	if cap(c.buf) > 16*readBytes {
		c.buf = nil
	}
	for {
		c.begun = c.at
		line, err := c.line()
		switch {
		case errors.Is(err, io.EOF) && len(line) == 0:
			return nil, io.EOF
		case err != nil:
			return nil, c.readError(err)
		case len(line) == 0, line[0] == '#':
			continue
		}
		n, err := c.number(line, '*')
		if err != nil {
			return nil, err
		}
		if n < 1 || n > argsMax {
			return nil, c.corrupt("%d arguments", n)
		}
		for ; n > 0; n-- {
			if err := c.arg(); err != nil {
				return nil, err
			}
		}
		if args := c.translate(c.args); args != nil {
			return args, nil
		}
		c.args, c.buf = c.args[:0], c.buf[:0]
	}
}

// readError adds the offset to a read error, and maps an unexpected end to ErrTruncated.
func (c *CommandReader) readError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w in the command at offset %d", ErrTruncated, c.begun)
	}
	return fmt.Errorf("read the command at offset %d: %w", c.begun, err)
}

// line reads a line and strips its terminator.
func (c *CommandReader) line() ([]byte, error) {
	line, err := c.src.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, c.corrupt("a line of more than %d bytes", lineBytesMax)
	}
	if err != nil {
		return line, err
	}
	c.at += int64(len(line))
	return bytes.TrimSuffix(line[:len(line)-1], []byte("\r")), nil
}

func (c *CommandReader) number(line []byte, mark byte) (int, error) {
	if len(line) < 2 || line[0] != mark {
		return 0, c.corrupt("found %.32q, expected a line that starts with %q", line, mark)
	}
	n, err := strconv.Atoi(string(line[1:]))
	if err != nil {
		return 0, c.corrupt("%.32q is not a number", line[1:])
	}
	return n, nil
}

func (c *CommandReader) arg() error {
	line, err := c.line()
	if err != nil {
		return c.readError(err)
	}
	n, err := c.number(line, '$')
	if err != nil {
		return err
	}
	if n < 0 {
		return c.corrupt("a length of %d", n)
	}
	if n > c.limit-len(c.buf) {
		return fmt.Errorf("%w: the command at offset %d, %.64q, has more than the %d bytes of a log entry (raft-max-entry-bytes)",
			ErrTooLarge, c.begun, c.args[:min(len(c.args), 2)], c.limit)
	}
	from := len(c.buf)
	for left := n; left > 0; {
		step := min(left, readBytes)
		at := len(c.buf)
		c.buf = append(c.buf, make([]byte, step)...)
		got, err := io.ReadFull(c.src, c.buf[at:])
		c.at += int64(got)
		if err != nil {
			return c.readError(err)
		}
		left -= step
	}
	c.args = append(c.args, c.buf[from:len(c.buf):len(c.buf)])
	end, err := c.line()
	if err != nil {
		return c.readError(err)
	}
	if len(end) > 0 {
		return c.corrupt("an argument is longer than its declared length")
	}
	return nil
}
