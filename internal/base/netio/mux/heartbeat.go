package mux

import (
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// A network can drop the packets of one connection without a word to either end, and TCP would go on trying for a
// quarter of an hour. So each end pings the other, and gives the connection up when nothing has arrived for a while.

// PingPeriod is the time between two pings.
const PingPeriod = 500 * time.Millisecond

// ErrSilent ends a connection on which nothing has arrived for Config.SilenceMax.
var ErrSilent = errors.New("nothing arrives on the connection")

// heartbeat has a goroutine of its own, so an end whose event loop is busy still gives signs of life. It counts
// periods and reads no clock, because a process that was stopped must not blame its peer for that time.
func (c *Conn) heartbeat() {
	ticker := time.NewTicker(PingPeriod)
	defer ticker.Stop()
	var silence, unexcused time.Duration
	for {
		select {
		case <-c.done:
			return
		case <-ticker.C:
		}
		c.ping()
		if !c.in.heard.Load() {
			c.Receive() // The input may be waiting for a busy event loop.
		}
		if c.in.heard.Swap(false) {
			silence, unexcused = 0, 0
			continue
		}
		silence += PingPeriod
		unexcused += PingPeriod
		if c.cfg.PeerRuns != nil && !c.cfg.PeerRuns() {
			unexcused = 0
		}
		switch {
		case unexcused >= c.cfg.SilenceMax:
			sockio.DropUnsent(c.nc)
			c.end(ErrSilent)
		case silence >= c.cfg.SilenceMax:
			c.Retire()
		}
	}
}

func (c *Conn) ping() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.queued.Len() == 0 { // Otherwise that output is the sign of life.
		c.queue(header{kind: kindPing}, nil)
		c.flush()
	}
}
