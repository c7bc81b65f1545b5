package proxy

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Some workers close all of their connections when their subscription ends, as those of Celery do. They would lose a
// job that is popped for them at that moment. The proxy cannot tell which connections belong to one worker, so it holds
// back the blocking pops of all its clients while it closes a subscriber that no other node can resume.

const (
	// popHoldTime is how long a worker has to notice the end of its subscription.
	popHoldTime = time.Second
	// popHoldSharedTime is how long a hold also serves further subscribers. Those of one node lose it at about the same
	// time, and each hold visits all connections.
	popHoldSharedTime = 100 * time.Millisecond
)

// holdPops returns when no element is on its way to a client. Pops go on after popHoldTime, or at once on new
// connections. If they cannot be settled within the timeout, it returns all the same.
func (p *Proxy) holdPops() {
	previous := <-p.lastPopHold
	if time.Since(previous) < popHoldSharedTime {
		p.lastPopHold <- previous
		return
	}
	conns := p.allConns()
	ended := make(chan struct{}, len(conns))
	for _, c := range conns {
		c.handle(func(now time.Time) {
			c.popEnded = ended
			c.router.HoldPops(now)
		})
	}
	ctx, cancel := context.WithTimeout(p.running, p.cfg.Timeout)
	defer cancel()
	for range conns {
		select {
		case <-ended:
		case <-ctx.Done():
		}
	}
	p.lastPopHold <- time.Now()
	p.wg.Go(func() {
		tick.Sleep(p.running, popHoldTime)
		for _, c := range conns {
			c.handle(c.router.ReleasePops)
		}
	})
}
