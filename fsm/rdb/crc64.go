package rdb

import (
	"bufio"
	"encoding/binary"
	"hash/crc64"
	"io"
)

// crcTables are slicing-by-8 tables for the reflected Jones polynomial: crcTables[k][b] is the CRC of b followed by k
// zero bytes. hash/crc64 caches such tables only for two other polynomials.
var crcTables = func() (t [8][256]uint64) {
	t[0] = *crc64.MakeTable(0x95AC9329AC4BC9B5)
	for b := range 256 {
		for k := 1; k < 8; k++ {
			s := t[k-1][b]
			t[k][b] = t[0][byte(s)] ^ s>>8
		}
	}
	return t
}()

// CRC64 updates the CRC-64 that ends files and payloads. It starts at 0 and is not inverted.
func CRC64(sum uint64, b []byte) uint64 {
	for ; len(b) >= 8; b = b[8:] {
		s := sum ^ binary.LittleEndian.Uint64(b)
		sum = crcTables[7][byte(s)] ^ crcTables[6][byte(s>>8)] ^ crcTables[5][byte(s>>16)] ^ crcTables[4][byte(s>>24)] ^
			crcTables[3][byte(s>>32)] ^ crcTables[2][byte(s>>40)] ^ crcTables[1][byte(s>>48)] ^ crcTables[0][s>>56]
	}
	for _, c := range b {
		sum = crcTables[0][byte(sum)^c] ^ sum>>8
	}
	return sum
}

// CopyWithChecksum copies an RDB file, and replaces the checksum that ends it.
func CopyWithChecksum(dst io.Writer, src io.Reader) error {
	const bufferBytes, checksumBytes = 64 << 10, 8
	in, sum := bufio.NewReaderSize(src, bufferBytes), uint64(0)
	for {
		piece, readErr := in.Peek(bufferBytes)
		if readErr != nil && readErr != io.EOF {
			return readErr
		}
		piece = piece[:max(len(piece)-checksumBytes, 0)]
		sum = CRC64(sum, piece)
		if _, err := dst.Write(piece); err != nil {
			return err
		}
		if readErr == io.EOF {
			_, err := dst.Write(binary.LittleEndian.AppendUint64(nil, sum))
			return err
		}
		_, _ = in.Discard(len(piece)) // These bytes are in the buffer.
	}
}
