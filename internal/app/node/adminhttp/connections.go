package adminhttp

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
)

// connections enforces connectionsMax. A new connection displaces the oldest that has not sent a request yet, so that
// silent ones cannot keep a probe out. Its zero value is ready.
type connections struct {
	mu     sync.Mutex
	open   map[net.Conn]bool
	silent []net.Conn // oldest first
}

// track is a ConnState of http.Server.
func (c *connections) track(nc net.Conn, now http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silent = slices.DeleteFunc(c.silent, func(other net.Conn) bool { return other == nc })
	switch now {
	case http.StateNew:
		c.add(nc)
	case http.StateClosed, http.StateHijacked:
		delete(c.open, nc)
	}
}

func (c *connections) add(nc net.Conn) {
	if c.open == nil {
		c.open = make(map[net.Conn]bool)
	}
	c.open[nc] = true
	c.silent = append(c.silent, nc)
	if len(c.open) <= connectionsMax {
		return
	}
	oldest := c.silent[0]
	c.silent = slices.Delete(c.silent, 0, 1)
	delete(c.open, oldest)
	if secure, ok := oldest.(*tls.Conn); ok { // Its closing alert could hold up the listener.
		oldest = secure.NetConn()
	}
	_ = oldest.Close()
}
