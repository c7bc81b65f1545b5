package adminhttp

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// credentials may be empty. An empty user means the default user.
type credentials struct{ user, password string }

// errHost guards against DNS rebinding. Without a password, access depends only on where the browser is in the network,
// which would also admit a foreign page whose domain resolves to this port. Such a page sends its domain as Host, so
// passwordless requests must use an IP address or localhost.
var errHost = errors.New("without a password, open this port by its IP address or as localhost")

const plainTextRefusal = "this node serves its clients only with TLS, so it takes no login in plain text from another " +
	"machine: set http-tls yes, or http-tls no if something else encrypts this traffic"

// isFromThisMachine also recognizes a client that has dialed one of the machine's outer addresses.
func isFromThisMachine(r *http.Request) bool {
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return remote.Addr().IsLoopback() || local != nil && local.AddrPort().Addr().Unmap() == remote.Addr()
}

// commandTimeout bounds a console command. It exceeds the 15 s that the node allows an operation.
const commandTimeout = 20 * time.Second

// connect opens an authenticated RESP connection on behalf of the request's client.
func (s *Server) connect(r *http.Request, c credentials) (*respclient.Conn, error) {
	peer, err := net.ResolveTCPAddr("tcp", r.RemoteAddr)
	if err != nil {
		return nil, err
	}
	nc, err := s.o.Connect(peer)
	if err != nil {
		return nil, respclient.ReplyError(err.Error())
	}
	conn := respclient.NewConn(nc)
	conn.Timeout = commandTimeout
	wanted, err := authenticate(conn, c)
	if err == nil && !wanted && !isIPOrLocalhost(r.Host) {
		err = errHost
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// authenticate sends the client's password, if any, and reports whether the server requires one. If it does not, a
// successful AUTH proves nothing.
func authenticate(conn *respclient.Conn, c credentials) (wanted bool, err error) {
	_, err = do(conn, "PING")
	wanted = err != nil && strings.HasPrefix(err.Error(), "NOAUTH")
	if c.password == "" {
		return wanted, nil // If a password is required, the next command fails.
	}
	words := []string{"AUTH", c.password}
	if c.user != "" {
		words = []string{"AUTH", c.user, c.password}
	}
	_, err = do(conn, words...)
	if err != nil && strings.Contains(err.Error(), "without any password configured") {
		err = nil
	}
	return wanted, err
}

// do sends a command. An error reply is a respclient.ReplyError.
func do(conn *respclient.Conn, words ...string) (respclient.Value, error) {
	return respclient.Check(conn.Do(words...))
}

// read is like do for a command that only reads. A follower with cluster-enabled serves it only after READONLY.
func read(conn *respclient.Conn, words ...string) (respclient.Value, error) {
	v, err := do(conn, words...)
	if !isMoved(v) {
		return v, err
	}
	if v, err = do(conn, "READONLY"); err != nil {
		return v, err
	}
	return do(conn, words...)
}

func isMoved(v respclient.Value) bool { return v.IsError() && strings.HasPrefix(v.Str, "MOVED ") }

// isIPOrLocalhost reports whether a Host header has an address or localhost, with or without a port.
func isIPOrLocalhost(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	return strings.EqualFold(host, "localhost") || net.ParseIP(host) != nil
}

// permit reports whether the request's client may run a command, and writes the error response if not. It uses basic
// authentication, as Prometheus and curl do. Browsers send that automatically, so it guards read-only endpoints only.
func (s *Server) permit(w http.ResponseWriter, r *http.Request, words ...string) bool {
	var c credentials
	c.user, c.password, _ = r.BasicAuth()
	err := s.authorize(r, c, words...)
	if err != nil {
		w.Header().Set("WWW-Authenticate", `Basic realm="redoubt", charset="UTF-8"`)
		writeError(w, err)
	}
	return err == nil
}

// authorize checks that the credentials permit a command, by running it.
func (s *Server) authorize(r *http.Request, c credentials, words ...string) error {
	conn, err := s.connect(r, c)
	if err == nil {
		_, err = do(conn, words...)
		_ = conn.Close()
	}
	return err
}

// writeError answers with an error's text and the status that fits it.
func writeError(w http.ResponseWriter, err error) {
	status := http.StatusBadGateway
	var refusal respclient.ReplyError
	switch {
	case errors.Is(err, errHost):
		status = http.StatusForbidden
	case errors.As(err, &refusal):
		status = http.StatusConflict
		switch code, _, _ := strings.Cut(string(refusal), " "); code {
		case "NOAUTH", "WRONGPASS":
			status = http.StatusUnauthorized
		case "NOPERM", "DENIED":
			status = http.StatusForbidden
		}
	}
	http.Error(w, err.Error(), status)
}
