package proxy

import (
	"errors"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

const (
	fenceRetryPause = 20 * time.Millisecond
	// refusedLoginPause is how long a wrong password is not tried again.
	refusedLoginPause = 30 * time.Second
	// keepAlivePause is less than the shortest time after which a node can close idle clients.
	keepAlivePause = 750 * time.Millisecond
	// fenceLogPause is the time between two equal warnings.
	fenceLogPause = time.Minute
)

// fencer closes the batches that Sessions have given up at a shard (relay.Fences). All its writes wait for that, so it
// keeps its connection open: a new one may not be had when it is needed.
type fencer struct {
	proxy *Proxy
	shard *shard
	// conns has one connection that changes its login. If the proxy's certificate logs applications in, a second one
	// keeps that login, because no command returns to it.
	conns []*fenceConn
	// refused says when logins have failed. A node answers repeated failures ever more slowly, which also bounds the map.
	refused map[string]time.Time
	warned  map[string]time.Time
	// busySince is when the oldest fences were first tried, or nil. Any goroutine may read it.
	busySince atomic.Pointer[time.Time]
}

func newFencer(p *Proxy, s *shard) *fencer {
	f := &fencer{proxy: p, shard: s, refused: map[string]time.Time{}, warned: map[string]time.Time{}}
	f.conns = []*fenceConn{{proxy: p, shard: s}}
	if p.cfg.ShareCert == ShareLogin {
		f.conns = append(f.conns, &fenceConn{proxy: p, shard: s})
	}
	return f
}

func (f *fencer) run() {
	for _, c := range f.conns {
		c.open()
		defer c.close()
	}
	keepAlive := time.NewTicker(keepAlivePause)
	defer keepAlive.Stop()
	for p := f.proxy; f.shard.watched.Err() == nil; {
		if fences, done := p.shared.Fences.Next(&f.shard.relay); len(fences) > 0 {
			f.insist(fences)
			done()
			continue
		}
		select {
		case <-f.shard.relay.FenceOrdered:
		case <-f.shard.watched.Done():
		case <-keepAlive.C:
			for _, c := range f.conns {
				c.keepAlive()
			}
		}
	}
}

// overdue reports whether a fence has stood for so long that writes are refused. Any goroutine may call it.
func (f *fencer) overdue() bool {
	since := f.busySince.Load()
	return since != nil && time.Since(*since) >= f.proxy.cfg.Timeout
}

const fenceOverdue = "writes are refused, because one that was given up cannot be fenced yet"

// insist tries until the batches are fenced, or never can be. Time alone proves nothing, because a link does not expire
// while its pop waits.
func (f *fencer) insist(fences []relay.Fence) {
	p := f.proxy
	f.busySince.Store(new(time.Now()))
	defer f.busySince.Store(nil)
	for {
		err := f.try(fences)
		reply, isReply := errors.AsType[respclient.ReplyError](err)
		switch {
		case err == nil:
			p.counts.fenced.Add(int64(len(fences)))
			return
		case isReply && relay.Lasting(string(reply)), !p.Protected():
			p.counts.unfenced.Add(int64(len(fences)))
			f.warn("a node refuses to fence writes that were given up, so they may still run; "+
				"it may be older than 0.6.0, or their password may have changed", err)
			return
		case f.overdue():
			f.warn(fenceOverdue, err)
		}
		if !tick.Sleep(f.shard.watched, fenceRetryPause) {
			return
		}
	}
}

// try sends fences that have one login. A link exists only for its user, but any password of that user will do.
func (f *fencer) try(fences []relay.Fence) error {
	c := f.conns[0]
	if fences[0].Login == "" {
		c = f.conns[len(f.conns)-1]
	}
	// RESET names no user, but is needed all the same, because it drops the login of a certificate.
	if user := fences[0].User(); c.user != user || (user == "" && fences[0].Login != "") {
		if err := f.logIn(c, fences[0]); err != nil {
			return err
		}
	}
	return c.fence(fences)
}

func (f *fencer) logIn(c *fenceConn, fence relay.Fence) error {
	maps.DeleteFunc(f.refused, func(_ string, at time.Time) bool { return time.Since(at) >= refusedLoginPause })
	if _, refused := f.refused[fence.Login]; refused {
		return respclient.ReplyError("WRONGPASS the password was refused a moment ago")
	}
	err := c.logIn(fence)
	if isReplyOf(err, "WRONGPASS ") {
		f.refused[fence.Login] = time.Now()
	}
	return err
}

func isReplyOf(err error, prefix string) bool {
	reply, ok := errors.AsType[respclient.ReplyError](err)
	return ok && strings.HasPrefix(string(reply), prefix)
}

func (f *fencer) warn(text string, err error) {
	if time.Since(f.warned[text]) > fenceLogPause {
		f.warned[text] = time.Now()
		f.proxy.cfg.Log.Warn(text, "err", err)
	}
}
