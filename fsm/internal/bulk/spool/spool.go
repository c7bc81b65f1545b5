// Package spool keeps a sequence of byte strings in a file instead of in memory. The file is scratch space: it need not
// survive the process, and nothing is synced. Where a part is kept is local to a node, and never changes what is read.
package spool

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// File is scratch space that is freed once nothing refers to it. Reads may overlap each other and a write.
type File = interface {
	io.ReaderAt
	io.WriterAt
}

// ErrRead means that a part could not be read back as it was written.
var ErrRead = errors.New("a scratch file on this node's disk is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Spool is append-only, so a copy is a snapshot that any goroutine may read while the original grows. The zero value is
// empty.
type Spool struct {
	file  File
	end   int64 // of the bytes in file
	parts []part
}

type part struct {
	at    int64
	bytes int
	sum   uint32
	kept  []byte // the bytes themselves, unless they are in the file
}

// Append adds a copy of b. It calls create, which may be nil, if it has no file yet. A part that cannot be written
// stays in memory, because the entry that carries it is committed and must be applied.
func (s *Spool) Append(b []byte, create func() (File, error)) {
	if s.file == nil && create != nil {
		if f, err := create(); err == nil {
			s.file = f
		}
	}
	if s.file != nil {
		if _, err := s.file.WriteAt(b, s.end); err == nil {
			s.parts = append(s.parts, part{at: s.end, bytes: len(b), sum: crc32.Checksum(b, castagnoli)})
			s.end += int64(len(b))
			return
		}
	}
	s.parts = append(s.parts, part{kept: slices.Clone(b)})
}

// Each calls f with every part in order. The bytes are valid only during the call.
func (s Spool) Each(f func(part []byte) error) error {
	for r := (reader{s: s}); ; {
		b, err := r.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = f(b)
		}
		if err != nil {
			return err
		}
	}
}

// Reader returns a reader of all parts as one stream.
func (s Spool) Reader() io.Reader { return &reader{s: s} }

type reader struct {
	s           Spool // the parts that are left
	buf, unread []byte
}

func (r *reader) next() ([]byte, error) {
	if len(r.s.parts) == 0 {
		return nil, io.EOF
	}
	p := r.s.parts[0]
	if p.bytes == 0 {
		r.s.parts = r.s.parts[1:]
		return p.kept, nil
	}
	r.buf = slices.Grow(r.buf[:0], p.bytes)[:p.bytes]
	if n, err := r.s.file.ReadAt(r.buf, p.at); n < p.bytes {
		return nil, fmt.Errorf("%w: %v", ErrRead, err) // not wrapped, since io.EOF would look like the regular end
	}
	if crc32.Checksum(r.buf, castagnoli) != p.sum {
		return nil, fmt.Errorf("%w: wrong checksum at byte %d", ErrRead, p.at)
	}
	r.s.parts = r.s.parts[1:]
	return r.buf, nil
}

func (r *reader) Read(b []byte) (n int, err error) {
	for len(r.unread) == 0 && err == nil {
		r.unread, err = r.next()
	}
	n = copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, err
}
