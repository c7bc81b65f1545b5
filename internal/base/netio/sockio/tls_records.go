package sockio

import (
	"bytes"
	"encoding/binary"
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
	// handshake is nil unless the connection comes from NewTLSListener, and its handshake has not ended.
	handshake atomic.Pointer[pacedHandshake]

	// While polled is set, reads go there, do not wait, and take at most allowance bytes. drained is that of the last one.
	polled    *plainStream
	drained   bool
	allowance int
	position  recordPosition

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
	h := r.handshake.Load()
	if h != nil {
		h.yield()
	}
	switch {
	case r.polled == nil:
		n, err = r.socket.Read(b)
	case r.allowance <= 0:
		err = ErrWouldBlock
	default:
		n, r.drained, err = r.polled.ReadNow(b)
		r.allowance -= n
	}
	if completed := r.position.advance(b[:n]); completed && h != nil {
		if err := h.awaitTurn(); err != nil {
			return 0, err
		}
	}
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
	if h := r.handshake.Load(); h != nil {
		h.noteDeadline(&h.writeBy, t)
	}
	return r.socket.SetWriteDeadline(t)
}

func (r *recordConn) SetReadDeadline(t time.Time) error {
	if h := r.handshake.Load(); h != nil {
		h.noteDeadline(&h.readBy, t)
	}
	return r.socket.SetReadDeadline(t)
}

func (r *recordConn) SetDeadline(t time.Time) error {
	return errors.Join(r.SetReadDeadline(t), r.SetWriteDeadline(t))
}

func (r *recordConn) Close() error {
	defer r.handshake.Load().finish()
	return r.Conn.Close()
}

// NetConn returns the socket as package net has made it.
func (r *recordConn) NetConn() net.Conn { return r.Conn }

// recordPosition follows the lengths of incoming records, because crypto/tls does not tell that it holds a part of one.
type recordPosition struct {
	header     [5]byte // type, version and length
	headerRead int
	bodyLeft   int
}

// advance reports whether b holds the end of a record that is not empty.
func (p *recordPosition) advance(b []byte) (completed bool) {
	for len(b) > p.bodyLeft {
		completed = completed || p.bodyLeft > 0
		n := copy(p.header[p.headerRead:], b[p.bodyLeft:])
		b = b[p.bodyLeft+n:]
		p.bodyLeft = 0
		p.headerRead += n
		if p.headerRead == len(p.header) {
			p.headerRead = 0
			p.bodyLeft = int(binary.BigEndian.Uint16(p.header[3:]))
		}
	}
	p.bodyLeft -= len(b)
	return completed || len(b) > 0 && p.bodyLeft == 0
}

func (p *recordPosition) inRecord() bool { return p.headerRead > 0 || p.bodyLeft > 0 }
