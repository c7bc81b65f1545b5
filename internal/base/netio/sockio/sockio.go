// Package sockio reads and writes non-blocking sockets at a lower cost than package net, which announces every system
// call to the scheduler (docs/adr/0034). Its functions are safe for concurrent use, and they honor deadlines and Close.
// It also lets event loops read and write TLS without waiting (docs/adr/0070).
package sockio

import (
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// ErrWouldBlock reports that a socket has no input, or no room for output, at the moment.
var ErrWouldBlock error = wouldBlock{}

// wouldBlock is a temporary net.Error, because crypto/tls resumes a read only after one of those.
type wouldBlock struct{}

func (wouldBlock) Error() string   { return "the socket is not ready" }
func (wouldBlock) Timeout() bool   { return true }
func (wouldBlock) Temporary() bool { return true }

// ReadNow reads without waiting for input. It returns 0, nil at the end of the stream.
func ReadNow(rc syscall.RawConn, b []byte) (int, error) { return transfer(rc, b, false, false) }

// writevNow writes as much of the buffers as the socket accepts without waiting.
func writevNow(rc syscall.RawConn, buffers ...[]byte) (n int, err error) {
	if closed := rc.Write(func(fd uintptr) bool {
		for err = syscall.EINTR; err == syscall.EINTR; {
			n, err = unix.SendmsgBuffers(int(fd), buffers, nil, nil, 0)
		}
		return true
	}); closed != nil {
		return 0, closed
	}
	if err == syscall.EAGAIN {
		return 0, ErrWouldBlock
	}
	return n, os.NewSyscallError("sendmsg", err)
}

// operation is one read or write. Operations are pooled, because a closure for each would take three allocations.
type operation struct {
	b           []byte
	write, wait bool
	n           int
	err         error
	try         func(fd uintptr) bool
}

var operations = sync.Pool{New: func() any {
	op := new(operation)
	op.try = op.attempt
	return op
}}

// attempt makes progress on the operation. It returns false if it has to be called again once the socket is ready.
func (op *operation) attempt(fd uintptr) bool {
	call := read
	if op.write {
		call = write
	}
	for {
		n, err := call(int(fd), op.b[op.n:])
		op.n, op.err = op.n+max(n, 0), err
		partial := err == nil && op.write && op.wait && op.n < len(op.b)
		if err != syscall.EINTR && !partial {
			return err != syscall.EAGAIN || !op.wait
		}
	}
}

func transfer(rc syscall.RawConn, b []byte, write, wait bool) (int, error) {
	name, access := "read", syscall.RawConn.Read
	if write {
		name, access = "write", syscall.RawConn.Write
	}
	op := operations.Get().(*operation)
	defer operations.Put(op)
	*op = operation{b: b, write: write, wait: wait, try: op.try}
	err := access(rc, op.try)
	op.b = nil
	switch {
	case err != nil || op.err == nil:
		return op.n, err
	case op.err == syscall.EAGAIN:
		return 0, ErrWouldBlock
	}
	return op.n, &net.OpError{Op: name, Net: "tcp", Err: os.NewSyscallError(name, op.err)}
}
