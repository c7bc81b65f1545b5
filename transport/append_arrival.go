package transport

import (
	"io"
	"sync/atomic"
)

// ArrivingBytes returns how much has been read of the inbound AppendEntries requests that are not answered yet. On a
// slow link it shows that a large one is on its way.
func (r *RaftTransport) ArrivingBytes() int64 { return r.arriving.Load() }

// arrivalReader adds what it reads of one stream to a total, until reset takes it out again.
type arrivalReader struct {
	io.Reader
	total *atomic.Int64
	read  int64
}

func (a *arrivalReader) Read(b []byte) (int, error) {
	n, err := a.Reader.Read(b)
	a.read += int64(n)
	a.total.Add(int64(n))
	return n, err
}

func (a *arrivalReader) reset() {
	a.total.Add(-a.read)
	a.read = 0
}
