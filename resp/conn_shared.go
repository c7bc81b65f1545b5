package resp

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/internal/clients/streams"
)

// A proxy's clients share a few connections: docs/adr/0075-shared-connections.md.

// CarryStreams implements linkcmd.Client.
func (v connView) CarryStreams() bool {
	if v.sock.Stream != nil {
		return false
	}
	v.handoff = func() { serveShared(v.conn) }
	return true
}

// serveShared admits the streams of a connection until that ends. The connection itself is no client any more, so
// nothing that closes clients can reach it.
func serveShared(c *conn) {
	s, loop := c.srv, c.ev.loop
	c.unlink()
	s.life.mu.Lock()
	delete(s.life.conns, c.ID())
	s.life.mu.Unlock()
	_ = c.sock.Conn.SetDeadline(time.Time{})
	shared := &streams.Shared{
		Conn: c.sock.Conn, TLS: sockio.TLSState(c.sock.Conn), Accepted: c.Shared.Created,
		Admit: func(client *streams.Client) { s.admitTo(loop, client) },
	}
	if loop != nil {
		shared.Poll = func(conn *mux.Conn) { loop.shared.Store(c.ID(), conn) }
		defer loop.shared.Delete(c.ID())
	}
	s.life.streams.Serve(s.ctx, shared)
}
