package adminhttp

import (
	"net"
	"net/http"
	"testing"
)

type closable struct {
	net.Conn
	closed bool
}

func (c *closable) Close() error {
	c.closed = true
	return nil
}

func TestSilentConnectionsKeepNobodyOut(t *testing.T) {
	var all connections
	conns := make([]closable, connectionsMax+2)
	const silent, surplus = 7, connectionsMax + 1
	for i := range conns {
		all.track(&conns[i], http.StateNew)
		if i != silent {
			all.track(&conns[i], http.StateActive)
		}
	}
	for i, c := range conns {
		if c.closed != (i == silent || i == surplus) {
			t.Errorf("connection %d is closed: %v", i, c.closed)
		}
	}
}
