package bufpool

// pieceBytes is the size of the pieces of a Chain.
const pieceBytes = 128 << 10

// Chain is a queue of bytes that may become large. Unlike a Queue it grows without copying, and gives memory back while
// it is consumed. The zero value is an empty Chain.
type Chain struct {
	first Queue
	// rest follows first. All its pieces are full, apart from the last.
	rest      []Queue
	restBytes int
}

// Len returns the size of the contents.
func (c *Chain) Len() int { return c.first.Len() + c.restBytes }

// Cap returns how much memory the Chain holds.
func (c *Chain) Cap() int { return c.first.Cap() + len(c.rest)*pieceBytes }

// Append adds p at the end.
func (c *Chain) Append(p []byte) {
	if len(c.rest) == 0 && c.first.Len()+len(p) <= pieceBytes {
		c.first.Append(p)
		return
	}
	c.restBytes += len(p)
	for len(p) > 0 {
		if len(c.rest) == 0 || c.rest[len(c.rest)-1].Len() == pieceBytes {
			c.rest = append(c.rest, Queue{memory: allocate(pieceBytes)})
		}
		last := &c.rest[len(c.rest)-1]
		n := min(len(p), pieceBytes-last.Len())
		last.Append(p[:n])
		p = p[n:]
	}
	c.advance()
}

// First returns the beginning of the contents, which is valid until the next change.
func (c *Chain) First() []byte { return c.first.Bytes() }

// Discard removes the first n bytes of First.
func (c *Chain) Discard(n int) {
	c.first.Discard(n)
	c.advance()
}

// TakeFirst removes First, and gives it to the caller.
func (c *Chain) TakeFirst() Queue {
	piece := c.first
	c.first = Queue{}
	c.advance()
	return piece
}

// advance makes sure that first is empty only if the Chain is.
func (c *Chain) advance() {
	if c.first.Len() > 0 || len(c.rest) == 0 {
		return
	}
	c.first, c.rest[0] = c.rest[0], Queue{}
	c.restBytes -= c.first.Len()
	c.rest = c.rest[1:]
	if len(c.rest) == 0 {
		c.rest = nil
	}
}

// Reset empties the Chain.
func (c *Chain) Reset() {
	for c.Len() > 0 {
		c.Discard(c.first.Len())
	}
}
