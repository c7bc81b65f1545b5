package sockio

import (
	"crypto/tls"
	"io"
	"net"
	"syscall"
)

// Stream is a connection, with or without TLS, that can also be used without waiting. One goroutine may read while
// another writes. Any goroutine may call Close, which never waits for the peer.
type Stream interface {
	net.Conn
	// ReadNow returns input or an error, which is ErrWouldBlock if it has none yet. Unless drained is set, more input may
	// be left, of which no poller will tell. The end of the stream may be left in any case.
	ReadNow(b []byte) (n int, drained bool, err error)
	// WriteNow writes as much of b as the socket accepts. The next write must begin with the rest.
	WriteNow(b []byte) (int, error)
	// WritevNow is WriteNow for the concatenation of several buffers.
	WritevNow(buffers ...[]byte) (int, error)
	CloseWrite() error
	// NetConn returns the socket as package net has made it.
	NetConn() net.Conn
}

// socket is a TCP or Unix connection.
type socket interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
}

var (
	_ socket = (*net.TCPConn)(nil)
	_ socket = (*net.UnixConn)(nil)
	_ Stream = (*plainStream)(nil)
)

// plainStream is a Stream without TLS.
type plainStream struct {
	socket
	raw syscall.RawConn
}

// Wrap returns a Stream for a socket, or for a *tls.Conn on top of UnderTLS. It returns any other connection unchanged.
func Wrap(c net.Conn) net.Conn {
	switch c := c.(type) {
	case socket:
		if raw, err := c.SyscallConn(); err == nil {
			return &plainStream{c, raw}
		}
	case *tls.Conn:
		if records, ok := c.NetConn().(*recordConn); ok {
			return &tlsStream{Conn: records.Conn, secure: c, records: records}
		}
	}
	return c
}

// Writev writes the buffers with as few system calls as the connection allows.
func Writev(c net.Conn, buffers net.Buffers) (err error) {
	switch s := c.(type) {
	case *tlsStream:
		_, err = s.write((*plainStream).Write, buffers...)
	case *plainStream:
		_, err = buffers.WriteTo(s.socket)
	default:
		_, err = buffers.WriteTo(c)
	}
	return err
}

func (s *plainStream) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	return withEOF(transfer(s.raw, b, false, true))
}

func (s *plainStream) ReadNow(b []byte) (n int, drained bool, err error) {
	n, err = withEOF(ReadNow(s.raw, b))
	return n, n < len(b), err
}

func withEOF(n int, err error) (int, error) {
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (s *plainStream) Write(b []byte) (int, error) { return transfer(s.raw, b, true, true) }

func (s *plainStream) WriteNow(b []byte) (int, error) {
	return asShortWrite(transfer(s.raw, b, true, false))
}

func (s *plainStream) WritevNow(buffers ...[]byte) (int, error) {
	return asShortWrite(writevNow(s.raw, buffers...))
}

func asShortWrite(n int, err error) (int, error) {
	if err == ErrWouldBlock {
		return 0, nil
	}
	return n, err
}

func (s *plainStream) NetConn() net.Conn { return s.socket }
