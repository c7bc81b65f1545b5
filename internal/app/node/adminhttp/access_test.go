package adminhttp_test

import (
	"net"
	"net/http"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/node/adminhttp"
)

// farListener makes its clients seem to be on another machine.
type farListener struct{ net.Listener }

type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

func (l farListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return farConn{nc}, err
}

func TestLocalOnly(t *testing.T) {
	logIn := func(r *http.Request) { r.SetBasicAuth("default", "pw") }
	near := startWith(t, func(o *adminhttp.Options) { o.LocalOnly = true }, "requirepass pw")
	near.expect("/metrics", logIn, http.StatusOK, "figures")

	far := startWith(t, func(o *adminhttp.Options) {
		o.LocalOnly = true
		o.Listen = func(network, addr string) (net.Listener, error) {
			l, err := net.Listen(network, addr)
			return farListener{l}, err
		}
	}, "requirepass pw")
	for _, path := range []string{"/healthz", "/readyz", "/follower"} {
		far.expect(path, nil, http.StatusOK, "")
	}
	far.expect("/leader", nil, http.StatusServiceUnavailable, "")
	for _, path := range []string{"/", "/metrics", "/targets"} {
		far.expect(path, logIn, http.StatusForbidden, "set http-tls yes")
	}
	asJSON := func(r *http.Request) { r.Header.Set("Content-Type", "application/json") }
	far.post("/api/login", `{"password":"pw"}`, asJSON, http.StatusForbidden)
	far.open.Store(true)
	far.expect("/metrics", nil, http.StatusOK, "figures")
}
