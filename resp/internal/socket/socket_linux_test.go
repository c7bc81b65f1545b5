package socket

import (
	"crypto/tls"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// tcp-keepalive 0 disables probes, and the setting also applies to TLS connections.
func TestKeepAlive(t *testing.T) {
	for _, seconds := range []time.Duration{0, 300} {
		for _, secured := range []bool{false, true} {
			_, accepted := pair(t)
			s := &Socket{Conn: accepted}
			if secured {
				s.Conn = tls.Server(accepted, &tls.Config{})
			}
			s.KeepAlive(seconds * time.Second)
			on := socketOption(t, accepted, syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
			idle := socketOption(t, accepted, syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE)
			if on != 0 != (seconds == 300) || on != 0 && idle != 300 {
				t.Errorf("tcp-keepalive %d, TLS %v: probes %d, after %d s", seconds, secured, on, idle)
			}
		}
	}
}

func socketOption(t *testing.T, nc net.Conn, level, option int) (value int) {
	t.Helper()
	raw, err := nc.(*net.TCPConn).SyscallConn()
	testenv.Must(t, err)
	cerr := raw.Control(func(fd uintptr) { value, err = syscall.GetsockoptInt(int(fd), level, option) })
	if cerr != nil || err != nil {
		t.Fatal(cerr, err)
	}
	return value
}
