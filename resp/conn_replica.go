package resp

import (
	"context"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/commands"
)

// serveReplica uses the connection as a replication link, until that ends or the server closes.
func serveReplica(c *conn, id string, has int64, legacy bool) {
	ctx, cancel := context.WithCancel(c.Ctx)
	defer cancel()
	defer context.AfterFunc(c.srv.ctx, cancel)()
	_ = c.sock.Conn.SetReadDeadline(time.Time{})
	c.Shared.Replica.Store(true)
	c.srv.backlog.Serve(ctx, &replicaConn{Conn: c.sock.Conn, c: c}, c.AsReplica, id, has, legacy)
}

// replicaConn implements replication.Conn.
type replicaConn struct {
	net.Conn
	c     *conn
	alive func()
}

func (r *replicaConn) Read(p []byte) (n int, err error) {
	if n, err = r.Conn.Read(p); n > 0 {
		r.c.Shared.LastUsed.Store(r.c.srv.now().UnixNano())
		r.alive()
	}
	return n, err
}

func (r *replicaConn) Write(p []byte) (int, error) {
	r.c.setWriteTimeout(r.c.srv.cfg.Duration("repl-timeout"))
	return r.Conn.Write(p)
}

func (r *replicaConn) Commands(alive func()) func() ([][]byte, error) {
	r.alive = alive
	r.c.sock.ReadThrough(r)
	return r.c.rd.Next
}

func (r *replicaConn) Kill() bool {
	first := !r.c.Shared.Killed.Swap(true)
	if first {
		go r.c.kill() // It may block. Close waits for the connection that this ends.
	}
	return first
}

func (r *replicaConn) Closed() bool { return r.c.Closed() }

func (r *replicaConn) DumpFunctions() string {
	s := r.c.srv
	dump, _ := commands.Peek(s.backend, s.table, r.c.DB, s.now(), []byte("function"), []byte("dump"))
	return dump
}
