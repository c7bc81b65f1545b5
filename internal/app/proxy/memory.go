package proxy

import (
	"cmp"
	"slices"
	"time"
)

// memoryStepBytes is the precision with which buffers are counted. Small ones do not touch the shared counter.
const memoryStepBytes = 4 << 10

// wholeReplyShare divides the memory of the proxy into the size of the largest reply that is passed on only when it is
// complete.
const wholeReplyShare = 8

const errMemory = "OOM the command was not executed: it does not fit into the memory of the proxy (--max-memory-mb)"

// account counts all that the client makes the proxy keep.
func (c *conn) account() {
	size := c.router.Memory() + c.waiting.Cap() + c.client.memory()
	for _, t := range c.transports {
		size += t.socket().memory()
	}
	counted := int64(size / memoryStepBytes * memoryStepBytes)
	before := c.memory.Load()
	if counted == before {
		return
	}
	c.memory.Store(counted)
	p := c.proxy
	if p.memory.Add(counted-before) > p.cfg.MemoryMax && counted > before && p.evictionDue.CompareAndSwap(false, true) {
		p.wg.Go(func() {
			p.evictionDue.Store(false)
			p.evict()
		})
	}
}

// evict closes the clients with the largest buffers, until the rest fits. Whoever reads sockets calls it too, and so
// takes in nothing more before there is room. The caller must hold no conn's lock.
func (p *Proxy) evict() {
	if p.memory.Load() <= p.cfg.MemoryMax {
		return
	}
	p.evicting.Lock()
	defer p.evicting.Unlock()
	type usage struct {
		conn *conn
		size int64
	}
	var all []usage
	for _, c := range p.allConns() {
		all = append(all, usage{c, c.memory.Load()})
	}
	slices.SortFunc(all, func(a, b usage) int { return cmp.Compare(b.size, a.size) })
	for _, u := range all {
		if p.memory.Load() <= p.cfg.MemoryMax {
			return
		}
		u.conn.evict()
	}
}

// evict frees the memory of a connection, and closes it. A client is told why if that needs little memory.
func (c *conn) evict() {
	c.handle(func(now time.Time) {
		if !c.evicted {
			c.evicted = true
			c.proxy.counts.evicted.Add(1)
			c.proxy.cfg.Log.Warn("closing the client with the largest buffers, to stay within --max-memory-mb",
				"client", cmp.Or(c.addr, "local"), "bytes", c.memory.Load(), "waiting_commands_bytes", c.waiting.Len())
		}
		switch {
		case int64(c.waiting.Len()) > c.memory.Load()/2:
			c.waiting.Reset()
			c.truncated = true
			c.router.Truncate(now, errMemory)
		case c.client.unsent() == 0 && c.router.Reject(errMemory):
		default:
			c.drop()
		}
	})
}
