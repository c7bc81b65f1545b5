// Package inflow slows clients down that write faster than the cluster commits (ADR 1). It does so at two points:
//
//   - A large write is not read from its socket until there is memory for it, so TCP holds the client back.
//   - Writes are not proposed until they fit into a window of bytes that commit well within the write timeout.
//
// Small writes and all reads wait at neither. A write that waits has not been proposed, so no timeout runs for it.
package inflow

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/limits/quota"
)

const (
	// patience is how long a client may take to send what it has announced. After that only the memory that it really
	// occupies counts, so that slow clients cannot keep others out.
	patience = 250 * time.Millisecond
	// smallBytesMax is the largest proposal that bypasses the window.
	smallBytesMax = 4 << 10
	// windowBytesMin is the floor of the window, and half of its initial size.
	windowBytesMin = 1 << 20
	// timeoutDivisor divides the write timeout to get the commit time that the window aims at.
	timeoutDivisor = 4
)

// Config sizes a Control.
type Config struct {
	// InputBytes returns the limit for the large writes that have been read, wholly or in part, and not been answered.
	// Those of unknown size get half as much again.
	InputBytes func() int64
	// WindowBytesMax limits the window. Small proposals bypass it while they add up to less than the same amount.
	WindowBytesMax int64
	// WriteTimeout returns how long a proposal may take.
	WriteTimeout func() time.Duration
}

// Control holds the limits that all clients share. Any goroutine may use it.
type Control struct {
	cfg Config
	// Writes of unknown size, such as transactions, have a pool of their own. Many of them can fill it with their
	// beginnings, and then nobody else gets in until those have been completed one by one.
	sized, unsized, window *quota.Pool
	small                  atomic.Int64 // bytes of the proposals that have bypassed the window

	mu          sync.Mutex
	windowBytes int64
}

// New returns a Control.
func New(cfg Config) *Control {
	window := min(2*windowBytesMin, cfg.WindowBytesMax)
	return &Control{
		cfg: cfg, sized: quota.NewPool(0), unsized: quota.NewPool(0),
		window: quota.NewPool(window), windowBytes: window,
	}
}

// Waiting returns how many clients are held back.
func (f *Control) Waiting() int { return f.sized.Waiting() + f.unsized.Waiting() + f.window.Waiting() }

// adapt moves the window towards what commits in the time aimed at, given one proposal's size and duration.
func (f *Control) adapt(bytes int64, took time.Duration, applied bool) {
	late := took > f.cfg.WriteTimeout()/timeoutDivisor
	if late && !applied {
		// The cluster makes no progress. Waiters would only time out one after the other.
		f.window.Dismiss()
	}
	if !late && (!applied || f.window.Waiting() == 0) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if late {
		bytes = -bytes
	}
	f.windowBytes = min(max(f.windowBytes+bytes/2, windowBytesMin), f.cfg.WindowBytesMax)
	f.window.SetLimit(f.windowBytes)
}

// NewClient returns the state of one connection.
func (f *Control) NewClient() Client { return Client{control: f} }

// Client is one connection's part in a Control. It belongs to the connection's owner.
type Client struct {
	control *Control
	// sized, unsized and window are its shares of the Control's pools. isUnsized selects one of the first two.
	sized, unsized, window quota.Share
	isUnsized              bool
	// wanted and occupied are the arguments of the last call of Receive.
	wanted, occupied int64
	// slow is set once the client has run out of patience with its current write.
	slow bool

	proposed int64 // size of the proposal in flight
	since    time.Time
}

// input returns the pool and the share of the current large write.
func (c *Client) input() (*quota.Pool, *quota.Share) {
	if c.isUnsized {
		return c.control.unsized, &c.unsized
	}
	return c.control.sized, &c.sized
}

// Receive reports whether more of a large write may be read now. It will occupy the given bytes after this read, and
// is announced to grow to the second number, or further if unsized is set. If not, call AwaitInput.
func (c *Client) Receive(occupied, announced int64, unsized bool) bool {
	if !c.sized.Held() && !c.unsized.Held() {
		c.isUnsized = unsized
	}
	pool, share := c.input()
	limit := c.control.cfg.InputBytes()
	if c.isUnsized {
		limit /= 2
	}
	pool.SetLimit(limit)
	c.slow = c.slow || pool.Lapsed(share)
	c.wanted, c.occupied = max(occupied, announced), occupied
	if c.slow {
		c.wanted = occupied
	}
	if !pool.TryTake(share, c.wanted) {
		return false
	}
	pool.Lapse(share, patience, occupied)
	return true
}

// AwaitInput waits until the last call of Receive would succeed. It returns false if cancel is closed first.
func (c *Client) AwaitInput(cancel <-chan struct{}) bool {
	pool, share := c.input()
	if !pool.Take(share, c.wanted, cancel) {
		return false
	}
	pool.Lapse(share, patience, c.occupied)
	return true
}

// Received says that the client's write is complete, and that what it waits for now is not the client.
func (c *Client) Received() {
	pool, share := c.input()
	pool.KeepActive(share)
}

// EndInput says that the client occupies no memory for a large write any more. It is cheap if it did not.
func (c *Client) EndInput() {
	pool, share := c.input()
	pool.Release(share)
	c.slow = false
}

// TryPropose reports whether a proposal of the given size may be submitted now. If so, End must follow.
func (c *Client) TryPropose(bytes int) bool {
	f, n := c.control, int64(bytes)
	c.Received()
	if n <= smallBytesMax {
		if f.small.Add(n) <= f.cfg.WindowBytesMax {
			c.proposed = n
			return true
		}
		f.small.Add(-n)
	}
	if !f.window.TryTake(&c.window, n) {
		return false
	}
	c.proposed, c.since = n, time.Now()
	return true
}

// AwaitPropose waits until a proposal may be submitted, and then End must follow. It returns false if cancel is closed
// first, or if the cluster stops making progress.
func (c *Client) AwaitPropose(bytes int, cancel <-chan struct{}) bool {
	if c.TryPropose(bytes) {
		return true
	}
	if !c.control.window.Take(&c.window, int64(bytes), cancel) {
		return false
	}
	c.proposed, c.since = int64(bytes), time.Now()
	return true
}

// End says that the client's proposal has finished. It may also be called for one that was not announced.
func (c *Client) End(applied bool) {
	switch f := c.control; {
	case c.window.Held():
		f.adapt(c.proposed, time.Since(c.since), applied)
		f.window.Release(&c.window)
	case c.proposed > 0:
		f.small.Add(-c.proposed)
	}
	c.proposed = 0
	c.EndInput()
}
