package netpoll

import (
	"net"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// SocketOf returns the socket under a connection, or nil if it has none or is closed.
func SocketOf(nc net.Conn) syscall.RawConn {
	for {
		inner, ok := nc.(interface{ NetConn() net.Conn }) // TLS
		if !ok {
			break
		}
		nc = inner.NetConn()
	}
	if sc, ok := nc.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// Descriptor returns a socket's file descriptor, or -1 if the socket is nil or closed.
func Descriptor(rc syscall.RawConn) int64 {
	n := int64(-1)
	if rc != nil {
		_ = rc.Control(func(fd uintptr) { n = int64(fd) })
	}
	return n
}

// Discard drops the input that has arrived, without blocking. It returns false if the input has ended or failed, or if
// there were limit bytes or more.
func Discard(rc syscall.RawConn, limit int) bool {
	buf := make([]byte, 4<<10)
	for limit > 0 {
		n, err := sockio.ReadNow(rc, buf)
		if n == 0 {
			return err == sockio.ErrWouldBlock
		}
		limit -= n
	}
	return false
}
