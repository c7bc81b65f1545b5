package proxy

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// patience is how long a client that never pauses is still served when the proxy stops.
	patience = time.Second
	// queuedPatience replaces it while new connections wait in the kernel for the next process.
	queuedPatience = 300 * time.Millisecond
	// admitTimeMax is how long the handshakes and HTTP requests that are under way get before the clients are closed.
	admitTimeMax = 200 * time.Millisecond
	// lastCancelsTime is how long the last cancellations may take afterwards.
	lastCancelsTime = time.Second
	stopPollPause   = 5 * time.Millisecond
)

// Shutdown closes each client when its pipeline has been answered. When ctx ends, it closes the rest at once.
func (p *Proxy) Shutdown(ctx context.Context) {
	defer p.Close()
	defer context.AfterFunc(ctx, p.Close)()
	subscribers := p.connsWhere(func(c *conn, _ time.Time) bool { return c.router.EndsAsSubscriber() })
	if len(subscribers) > 0 && p.countShards((*shard).Led) > 0 {
		p.holdPops()
	}
	p.stopListening()
	if len(p.cfg.Activated) > 0 {
		drain(p.allConns(), queuedPatience)
	} else {
		drain(p.allConns(), patience)
	}
	p.served.Wait()
	poll(ctx, lastCancelsTime, func() bool { return p.shared.Cancellations.Standing() == 0 })
	// Only this process knows that these elements have reached no client, so it stays for as long as it may.
	poll(ctx, math.MaxInt64, func() bool { return p.shared.Cancellations.Pops() == 0 })
}

// finishLaggards closes the clients that would delay a Shutdown, while all others are still accepted and served. A
// service manager starts the next process only when this one has ended.
func (p *Proxy) finishLaggards(limit time.Duration) {
	laggards := p.connsWhere(func(c *conn, now time.Time) bool {
		return c.client.unsent() > 0 || c.router.Lags(now)
	})
	drain(laggards, patience)
	poll(p.running, limit, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		laggards = slices.DeleteFunc(laggards, func(c *conn) bool {
			_, open := p.conns[c]
			return !open
		})
		return len(laggards) == 0
	})
	for _, c := range laggards {
		c.abort()
	}
}

func (p *Proxy) connsWhere(holds func(c *conn, now time.Time) bool) []*conn {
	return slices.DeleteFunc(p.allConns(), func(c *conn) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return !holds(c, time.Now())
	})
}

func drain(conns []*conn, patience time.Duration) {
	for _, c := range conns {
		c.handle(func(now time.Time) { c.router.Drain(now, patience) })
	}
}

// poll waits for a condition, and reports whether it has come true in time.
func poll(ctx context.Context, limit time.Duration, holds func() bool) bool {
	for began := time.Now(); !holds(); {
		if time.Since(began) > limit || !tick.Sleep(ctx, stopPollPause) {
			return false
		}
	}
	return true
}

// stopListening returns when the connections that were accepted are being served.
func (p *Proxy) stopListening() {
	p.sockets.CloseAllBut(p.webListener)
	defer time.AfterFunc(admitTimeMax, p.stopAccepting).Stop()
	p.admitting.Wait()
	poll(p.accepting, admitTimeMax, func() bool { return p.api.Server == nil || p.api.Connections() == 0 })
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopAccepting()
}

// Close ends all connections at once, and waits for all goroutines. It may be called twice.
func (p *Proxy) Close() {
	p.closeOnce.Do(func() {
		p.stopListening()
		for _, c := range p.allConns() {
			c.abort()
		}
		p.stopRunning()
		if p.api.Server != nil {
			p.api.Close()
		}
		if p.web != nil {
			_ = p.web.Close()
		}
		p.wg.Wait()
		if left := p.shared.Cancellations.Pops(); left > 0 {
			p.cfg.Log.Warn("stopping before the cluster could be told that these pops have reached no client; "+
				"their elements may be lost", "pops", left)
		}
	})
}
