package resp

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestQueuedClientIsNotReset(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	client, err := net.Dial("tcp", l.Addr().String())
	testenv.Must(t, err)
	defer client.Close()
	hangUpOnQueued([]net.Listener{l})
	testenv.Must(t, l.Close())
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the client reads %v", err)
	}
}
