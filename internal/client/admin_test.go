package client

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testenv"
)

// A client that already uses TLS has nothing to probe for, and must not open a connection.
func TestNoProbeWithTLS(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	defer l.Close()
	if err := (Options{TLS: true}).DiagnoseNoReply(t.Context(), l.Addr().String(), io.EOF); err != io.EOF {
		t.Error(err)
	}
	marker, err := net.Dial("tcp", l.Addr().String())
	testenv.Must(t, err)
	defer marker.Close()
	first, err := l.Accept()
	testenv.Must(t, err)
	defer first.Close()
	if first.RemoteAddr().String() != marker.LocalAddr().String() {
		t.Error("a probe connection was opened")
	}
}

func TestRefusalText(t *testing.T) {
	err := error(&Refusal{Text: "ERR remote: refused: node n1 is the last voter "})
	var r *Refusal
	if !errors.As(err, &r) || r.Error() != "refused: node n1 is the last voter" {
		t.Error(r)
	}
}
