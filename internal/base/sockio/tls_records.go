package sockio

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// recordConn lies between crypto/tls and a socket. It is an ordinary connection until Handshake has succeeded. From
// then on it only collects the records that are written, because crypto/tls cannot resume a write, and because it
// also writes in the middle of a read, to answer a key update or to send an alert.
type recordConn struct {
	net.Conn
	socket *plainStream

	// While polling is set, reads do not wait, and take at most allowance bytes. drained is that of the last one.
	polling, drained bool
	allowance        int

	collecting atomic.Bool
	mu         sync.Mutex
	collected  *bytes.Buffer // nil if there are no records
}

// collectedBytesMax is reached only by a peer that keeps asking for key updates and gets no replies.
const collectedBytesMax = 2 * sealBytesMax

var errTooManyRecords = errors.New("too many TLS records wait to be sent")

// recordBuffers are shared, so that an idle connection has none.
var recordBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func (r *recordConn) Read(b []byte) (n int, err error) {
	if !r.polling {
		return r.socket.Read(b)
	}
	if r.allowance <= 0 {
		return 0, ErrWouldBlock
	}
	n, r.drained, err = r.socket.ReadNow(b)
	r.allowance -= n
	return n, err
}

func (r *recordConn) Write(b []byte) (int, error) {
	if !r.collecting.Load() {
		return r.socket.Write(b)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.collected == nil {
		r.collected = recordBuffers.Get().(*bytes.Buffer)
	}
	if r.collected.Len() > collectedBytesMax {
		return 0, errTooManyRecords
	}
	return r.collected.Write(b)
}

// take returns the records that were written since its last call, or nil.
func (r *recordConn) take() *bytes.Buffer {
	r.mu.Lock()
	defer r.mu.Unlock()
	records := r.collected
	r.collected = nil
	return records
}

// SetWriteDeadline keeps crypto/tls from ending all writes after its closing alert, which has not been sent by then.
func (r *recordConn) SetWriteDeadline(t time.Time) error {
	if r.collecting.Load() {
		return nil
	}
	return r.socket.SetWriteDeadline(t)
}

// NetConn returns the socket as package net has made it.
func (r *recordConn) NetConn() net.Conn { return r.Conn }
