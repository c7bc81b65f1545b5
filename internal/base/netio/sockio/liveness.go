package sockio

import (
	"net"
	"time"
)

// tcpOf returns the TCP connection under a Stream, or nil.
func tcpOf(c net.Conn) *net.TCPConn {
	if s, ok := c.(Stream); ok {
		c = s.NetConn()
	}
	tcp, _ := c.(*net.TCPConn)
	return tcp
}

// ProbeOften makes TCP end an idle connection within six seconds of losing its peer. The peer's kernel answers the
// probes, so a busy process keeps its connection.
func ProbeOften(c net.Conn) {
	if tcp := tcpOf(c); tcp != nil {
		// If this fails, the connection keeps the slower probes that it has.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 3 * time.Second, Interval: time.Second, Count: 3})
	}
}

// DropUnsent makes Close discard the output that the kernel holds, which might otherwise arrive minutes later.
func DropUnsent(c net.Conn) {
	if tcp := tcpOf(c); tcp != nil {
		_ = tcp.SetLinger(0) // It fails only for a connection that is closed.
	}
}

// Delivery is the state of a connection's traffic. It is the zero value where the system does not tell.
type Delivery struct {
	// Pending is set while the peer's kernel has not acknowledged all output.
	Pending bool
	// Retries counts the attempts in a row that it has left unanswered. A peer that only reads slowly answers them.
	Retries int
	// InputAge is the time since the kernel last received data, whenever the process has read them.
	InputAge time.Duration
}
