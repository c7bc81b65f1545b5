// Package reject tells clients why they are turned away, with or without TLS, at a bounded cost.
package reject

import (
	"net"
	"sync/atomic"
	"time"
)

const (
	// Timeout is the usual time for a client to take its error.
	Timeout    = time.Second
	rejectsMax = 64 // concurrent handshakes; further clients are closed without a reply
)

// Rejecter turns connections away. Its zero value is ready, and any goroutine may use it.
type Rejecter struct{ running atomic.Int32 }

// Reject sends a reply and closes the connection. A TLS handshake gets a goroutine with a deadline, so that it cannot
// stall the accept loop. Nothing waits for it, so that a rejected client cannot delay shutdown.
func (r *Rejecter) Reject(nc net.Conn, reply []byte, timeout time.Duration) {
	_ = nc.SetDeadline(time.Now().Add(timeout))
	switch nc.(type) {
	case *net.TCPConn, *net.UnixConn: // The reply fits into any socket's buffer.
		_, _ = nc.Write(reply)
		_ = nc.Close()
		return
	}
	if r.running.Add(1) > rejectsMax {
		r.running.Add(-1)
		_ = nc.Close()
		return
	}
	go func() {
		_, _ = nc.Write(reply)
		_ = nc.Close()
		r.running.Add(-1)
	}()
}
