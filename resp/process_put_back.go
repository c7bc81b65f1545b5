package resp

import (
	"bytes"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

// A pop takes a commit, not microseconds as in Redis, and a client that leaves meanwhile would lose the elements. So
// the Writer keeps a receipt with each such reply, and the elements go back if no byte of them was sent
// (docs/adr/0017).

// mayHaveLeftPops reports whether replies with popped elements wait for a client that has closed its connection, or
// only its sending side.
func (c *conn) mayHaveLeftPops() bool {
	if !c.w.HoldsPops() {
		return false
	}
	if c.Shared.HungUp.Load() {
		return true
	}
	if c.ev.loop == nil || c.sock.Stream != nil {
		return c.sock.Presence() != caller.Present
	}
	c.ev.mu.Lock()
	defer c.ev.mu.Unlock()
	return c.ev.hungUp
}

// rescuePops puts back the elements in the unsent replies if their client reads no more. It may block.
//
// As in Redis, a half-closed client gets its replies. Only sending shows whether the client still reads, and the first
// byte gives nothing away.
func (c *conn) rescuePops() {
	if !c.mayHaveLeftPops() || c.w.Len() == 0 {
		return
	}
	c.putBack(c.w.TakeWithheldPops())
	pops, replies := c.w.TakePops(), bytes.Clone(c.w.Bytes())
	c.w.Truncate(1)
	if c.send() && c.sock.Delivered() {
		c.w.Raw(replies[1:])
		return
	}
	c.sock.SendFailed = true
	c.awaitPutBack(pops)
}

// putBack must get only pops whose replies will never be sent.
func (c *conn) putBack(pops []receipt.Receipt) {
	if len(pops) > 0 {
		c.srv.backend.PutBack(pops...)
	}
}

// awaitPutBack is putBack for a connection that ends. It waits briefly, so that a node which stops is still there to
// log the put-back.
func (c *conn) awaitPutBack(pops []receipt.Receipt) {
	if len(pops) == 0 {
		return
	}
	select {
	case <-c.srv.backend.PutBack(pops...):
	case <-time.After(killTimeout):
	}
}
