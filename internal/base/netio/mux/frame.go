package mux

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Version names the layout of the frames, which docs/internals/FORMATS.md describes.
const Version = 1

type kind uint8

const (
	kindOpen      kind = iota + 1
	kindData           // The header is followed by size bytes.
	kindCredit         // The receiver may send size more bytes.
	kindHalfClose      // The sender writes no more, but still reads.
	kindClose
	kindPing
	kindPong
	kindRetire
)

const (
	headerBytes = 8
	// dataBytesMax is the largest payload, and so the length of a stream's turn.
	dataBytesMax = 32 << 10
	// wholeConn takes the place of a stream's id in the frames that are about the connection.
	wholeConn = 0
)

// ErrProtocol ends a connection whose peer has broken the rules.
var ErrProtocol = errors.New("invalid frame")

type header struct {
	kind   kind
	size   int
	stream uint32
}

func (h header) encode() (b [headerBytes]byte) {
	binary.BigEndian.PutUint32(b[:], uint32(h.kind)<<24|uint32(h.size))
	binary.BigEndian.PutUint32(b[4:], h.stream)
	return b
}

func decodeHeader(b [headerBytes]byte) header {
	size := binary.BigEndian.Uint32(b[:]) & (1<<24 - 1)
	return header{kind: kind(b[0]), size: int(size), stream: binary.BigEndian.Uint32(b[4:])}
}

func (h header) valid() bool {
	switch h.kind {
	case kindData:
		return h.stream != wholeConn && h.size > 0 && h.size <= dataBytesMax
	case kindCredit:
		return h.stream != wholeConn
	case kindOpen, kindHalfClose, kindClose:
		return h.stream != wholeConn && h.size == 0
	case kindPing, kindPong:
		return h.size == 0
	case kindRetire:
		return h.stream == wholeConn && h.size == 0
	}
	return false
}

func (h header) refuse(why string) error {
	return fmt.Errorf("%w of kind %d and size %d for stream %d: %s", ErrProtocol, h.kind, h.size, h.stream, why)
}

// parser splits input into frames. It passes a payload on in the pieces in which it arrives, so it needs no buffer.
type parser struct {
	partial [headerBytes]byte
	filled  int
	current header
	missing int // is what is left of the current payload
}

func (p *parser) parse(input []byte, handle func(h header, payload []byte) error) error {
	for len(input) > 0 {
		if p.missing == 0 {
			n := copy(p.partial[p.filled:], input)
			input = input[n:]
			p.filled += n
			if p.filled < headerBytes {
				return nil
			}
			p.filled = 0
			p.current = decodeHeader(p.partial)
			if !p.current.valid() {
				return p.current.refuse("there is no such frame")
			}
			if p.current.kind == kindData {
				p.missing = p.current.size
				continue
			}
		}
		n := min(p.missing, len(input))
		if err := handle(p.current, input[:n]); err != nil {
			return err
		}
		p.missing -= n
		input = input[n:]
	}
	return nil
}
