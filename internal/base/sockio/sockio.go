// Package sockio reads and writes non-blocking sockets at a lower cost than package net, which announces every system
// call to the scheduler (docs/adr/0034). Its functions are safe for concurrent use, and they honor deadlines and Close.
package sockio

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// ErrWouldBlock reports that a socket has no input, or no room for output, at the moment.
var ErrWouldBlock = errors.New("the socket is not ready")

// ReadNow reads without waiting for input. It returns 0, nil at the end of the stream.
func ReadNow(rc syscall.RawConn, b []byte) (int, error) { return transfer(rc, b, false, false) }

// WriteNow writes as much of b as the socket accepts without waiting.
func WriteNow(rc syscall.RawConn, b []byte) (int, error) { return transfer(rc, b, true, false) }

// WritevNow is like WriteNow for the concatenation of several buffers.
func WritevNow(rc syscall.RawConn, buffers ...[]byte) (n int, err error) {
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

// Conn is a TCP connection whose Read and Write use this package. Embedding keeps writev available to net.Buffers.
type Conn struct {
	*net.TCPConn
	raw syscall.RawConn
}

// Wrap returns a Conn for a TCP connection, and any other connection unchanged.
func Wrap(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return &Conn{tcp, raw}
		}
	}
	return c
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := transfer(c.raw, b, false, true)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (int, error) { return transfer(c.raw, b, true, true) }

// WriteNow writes as much of b as the socket accepts without waiting.
func (c *Conn) WriteNow(b []byte) (int, error) { return WriteNow(c.raw, b) }
