package resp

import (
	"crypto/tls"
	"net"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// tcp-keepalive 0 disables probes, and the setting also applies to TLS connections.
func TestKeepAlive(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	defer listener.Close()
	for _, seconds := range []string{"0", "300"} {
		for _, secured := range []bool{false, true} {
			client, accepted := SocketPair(t, listener)
			cfg := config.New()
			testenv.Must(t, cfg.Set([][2]string{{"tcp-keepalive", seconds}}, true))
			c := &conn{nc: accepted, srv: &Server{cfg: cfg}}
			if secured {
				c.nc = tls.Server(accepted, &tls.Config{})
			}
			c.keepAlive()
			on, idle := socketOption(t, accepted, syscall.SOL_SOCKET, syscall.SO_KEEPALIVE), socketOption(t, accepted, syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE)
			if on != 0 != (seconds == "300") || on != 0 && idle != 300 {
				t.Errorf("tcp-keepalive %s, TLS %v: probes %d, after %d s", seconds, secured, on, idle)
			}
			_ = client.Close()
			_ = accepted.Close()
		}
	}
}

func socketOption(t *testing.T, nc net.Conn, level, option int) (value int) {
	t.Helper()
	raw, err := nc.(*net.TCPConn).SyscallConn()
	testenv.Must(t, err)
	if cerr := raw.Control(func(fd uintptr) { value, err = syscall.GetsockoptInt(int(fd), level, option) }); cerr != nil || err != nil {
		t.Fatal(cerr, err)
	}
	return value
}
