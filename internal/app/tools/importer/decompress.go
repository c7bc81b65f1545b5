package importer

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Valkey's "rdbcompression lz4" and "zstd" put a file into one frame behind an envelope:
//
//	"VCS"  version u8: 1  codec u8  0 u8  kind u8: 1 for an RDB file
const (
	envelopeLZ4  = "VCS\x01\x01\x00\x01"
	envelopeZstd = "VCS\x01\x02\x00\x01"
)

// decompress returns a reader of the file's content, or nil if the file is not compressed in a known way.
func decompress(file *bufio.Reader) (_ io.Reader, err error) {
	var content io.Reader
	switch head, _ := file.Peek(len(envelopeLZ4)); {
	case bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return gzip.NewReader(file)
	case string(head) == envelopeLZ4:
		_, err = file.Discard(len(head))
		content = lz4.NewReader(file)
	case string(head) == envelopeZstd:
		if _, err = file.Discard(len(head)); err == nil {
			content, err = zstd.NewReader(file, zstd.WithDecoderConcurrency(1))
		}
	default:
		return nil, nil
	}
	return checkedFrame{bufio.NewReader(content)}, err
}

// checkedFrame withholds the last bytes of a frame unless its checksum is right. That checksum replaces the one of the
// RDB file, whose reader would stop just short of it.
type checkedFrame struct{ content *bufio.Reader }

func (f checkedFrame) Read(p []byte) (int, error) {
	n, err := f.content.Read(p)
	if err == nil {
		if _, err := f.content.Peek(1); err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
	}
	return n, err
}
