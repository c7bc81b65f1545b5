package resp

import (
	"github.com/redoubtdb/redoubt/resp/internal/limits/clientmem"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// memory returns the size of the connection's buffers. Any goroutine may call it.
func (c *conn) memory() int64 {
	return c.buffers.Load() + c.sock.Out.Bytes.Load() + c.pushes.Bytes.Load() + c.sock.UnreadBytes()
}

// connBaseBytes estimates a connection's memory besides its buffers: its structs and a goroutine's stack.
const connBaseBytes = 10 << 10

// publishBuffers makes the buffer sizes visible to CLIENT LIST. The owner calls it before it sends or waits.
func (c *conn) publishBuffers() { c.publishSizes(int64(c.rd.Pending()), 0) }

// publishCall publishes the buffer sizes including the current command, as Redis reports them.
func (c *conn) publishCall(args [][]byte) {
	c.publishSizes(int64(c.rd.Pending())+wire.RequestBytes(args), int64(transaction.ArgBytes(args)))
}

func (c *conn) publishSizes(query, args int64) {
	queryCap, reply := int64(c.rd.BufferBytes()+c.sock.AheadBytes()), int64(c.w.Cap())
	b := &c.Shared.Buffers
	b.Query.Store(query)
	b.QueryCap.Store(queryCap)
	b.Args.Store(args)
	b.Queued.Store(c.Txn.Memory)
	b.Reply.Store(reply)
	if more := queryCap + args + c.Txn.Memory + reply - c.buffers.Load(); more != 0 {
		c.buffers.Grow(more)
		c.srv.memory.Check()
	}
	if reply > b.Peak.Load() {
		b.Peak.Store(reply)
	}
}

// evictable implements clientmem.Config.Clients.
func (s *Server) evictable() (all []clientmem.Client) {
	s.forEachConn(func(c *conn) {
		if c.Shared.Killed.Load() { // Its memory is about to be released.
			return
		}
		one := clientmem.Client{Bytes: c.memory()}
		if !c.Shared.NoEvict.Load() && !c.Shared.Replica.Load() {
			one.Evict = func() { c.closeSlowClient(clientsLimitText) }
		}
		all = append(all, one)
	})
	return append(all, s.life.streams.Evictable()...)
}
