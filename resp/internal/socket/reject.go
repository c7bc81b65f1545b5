package socket

import (
	"net"
	"sync/atomic"
	"time"
)

const (
	// RejectTimeout is the usual time for a client to take its error.
	RejectTimeout = time.Second
	rejectsMax    = 64 // concurrent rejections; further clients are closed without a reply
)

// Rejecter turns connections away. Its zero value is ready, and any goroutine may use it.
type Rejecter struct{ running atomic.Int32 }

// Reject sends an error and closes the connection. It uses a goroutine with a deadline, so that a TLS handshake cannot
// stall the accept loop. Nothing waits for it, so that a rejected client cannot delay shutdown.
func (r *Rejecter) Reject(nc net.Conn, text string, timeout time.Duration) {
	if r.running.Add(1) > rejectsMax {
		r.running.Add(-1)
		_ = nc.Close()
		return
	}
	_ = nc.SetDeadline(time.Now().Add(timeout))
	go func() {
		_, _ = nc.Write([]byte("-" + text + "\r\n"))
		_ = nc.Close()
		r.running.Add(-1)
	}()
}
