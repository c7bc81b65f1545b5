package wire

import (
	"bytes"
	"fmt"
	"io"
	"testing"
)

// An event loop reads until the socket is empty. That must not make each large command grow a new buffer.
func TestEmptyReadsKeepALargeBuffer(t *testing.T) {
	const size = 2 * retainBufferBytes
	r := NewReader(bytes.NewReader(fmt.Appendf(nil, "*1\r\n$%d\r\n%s\r\n", size, make([]byte, size))), nil)
	r.SetAuthenticated(true)
	for _, want := range []error{nil, io.EOF, io.EOF} {
		if _, err := r.Next(); err != want || r.BufferBytes() < size {
			t.Fatalf("a buffer of %d bytes after %v", r.BufferBytes(), err)
		}
	}
}
