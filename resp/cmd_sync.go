package resp

import (
	"bytes"
	"context"
	"net"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// SYNC, PSYNC and REPLCONF let an external Redis or tool replicate from this node, whatever its role. Such a replica is
// not a member of the cluster, and no write waits for it.
var syncCommands = []entry{
	serverEntry("sync", 1, command.Admin|command.NoScript|command.NoMulti|command.NoAsyncLoading, "1.0.0", func(c *conn, _ [][]byte) { c.becomeReplica("", 0, true) },
		"Starts replication with a full sync.").withComplexity("O(N) for N keys"),
	serverEntry("psync replicationid offset",
		-3, command.Admin|command.NoScript|command.NoMulti|command.NoAsyncLoading, "2.8.0", psync,
		"Resumes replication at an offset, or starts with a full sync.").
		withComplexity("O(N) for N keys"),
	serverEntry("replconf", -1, adminAnyTime|command.AllowBusy, "3.0.0", replconf,
		"Configures a replication link."),
}

func psync(c *conn, args [][]byte) {
	at, ok := c.parseInt(args[2])
	if !ok {
		return
	}
	if id := string(args[1]); id != "?" {
		c.becomeReplica(id, at-1, false)
		return
	}
	c.becomeReplica("", 0, false)
}

// becomeReplica turns the connection into a replication link once the earlier replies have been sent.
func (c *conn) becomeReplica(id string, has int64, legacy bool) {
	if c.srv.backend.Loading() || c.srv.backend.Removed() {
		c.w.Error("NOMASTERLINK Can't SYNC while this node does not have the cluster's data")
		return
	}
	c.handoff = func() {
		ctx, cancel := context.WithCancel(c.Ctx)
		defer cancel()
		defer context.AfterFunc(c.srv.ctx, cancel)()
		_ = c.nc.SetReadDeadline(time.Time{})
		c.Shared.Replica.Store(true)
		c.srv.backlog.Serve(ctx, &replicaConn{Conn: c.nc, c: c}, c.AsReplica, id, has, legacy)
	}
	c.Quit = true
}

// replconf records a replica's options. ACK and GETACK have no reply.
func replconf(c *conn, args [][]byte) {
	if len(args)%2 == 0 {
		c.w.Error(command.ErrSyntax)
		return
	}
	o := &c.AsReplica
	for i := 1; i < len(args); i += 2 {
		value := args[i+1]
		switch name := strings.ToLower(string(args[i])); name {
		case "listening-port", "rdb-only":
			n, ok := command.ParseInt(value)
			if !ok || n < 0 || n > portMax {
				c.w.Error(command.ErrNotInteger)
				return
			}
			if name == "rdb-only" {
				o.RDBOnly = n == 1
			} else {
				o.Port = n
			}
		case "ip-address":
			if len(value) > hostBytesMax {
				c.w.Error("ERR REPLCONF ip-address provided by replica instance is too long")
				return
			}
			o.Host = string(value)
		case "capa":
			o.EOF = o.EOF || command.IsWord(value, "eof")
			o.PSync2 = o.PSync2 || command.IsWord(value, "psync2")
		case "rdb-filter-only":
			o.RDBNoData, o.RDBFunctions = true, false
			for _, what := range bytes.Fields(value) {
				if !command.IsWord(what, "functions") {
					c.w.Error("ERR Unsupported rdb-filter-only option: " + clipText(what))
					return
				}
				o.RDBFunctions = true
			}
		case "ack", "getack":
			return
		default:
			c.w.Error("ERR Unrecognized REPLCONF option: " + clipText(args[i]))
			return
		}
	}
	c.w.Simple("OK")
}

const hostBytesMax = 255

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
	r.alive, r.c.in.raw, r.c.in.nc = alive, nil, r // reads block from now on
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
	dump, _ := r.c.peek("function|dump", []byte("function"), []byte("dump"))
	return dump
}
