package proxy

import (
	"cmp"
	"errors"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	cancelRetryPause = 20 * time.Millisecond
	// refusedLoginPause is how long a wrong password is not tried again.
	refusedLoginPause = 30 * time.Second
	// keepAlivePause is less than the shortest time after which a node can close idle clients.
	keepAlivePause = 750 * time.Millisecond
	// cancelLogPause is the time between two equal warnings.
	cancelLogPause = time.Minute
)

// canceller closes the batches that Sessions have given up at a shard (relay.Cancellations). All its writes wait for
// that, so it keeps its connection open: a new one may not be had when it is needed.
type canceller struct {
	proxy *Proxy
	shard *shard
	// conns has one connection that changes its login. If the proxy's certificate logs applications in, a second one
	// keeps that login, because no command returns to it.
	conns []*cancelConn
	// refused says when logins have failed. A node answers repeated failures ever more slowly, which also bounds the
	// map.
	refused map[relay.Login]time.Time
	warned  map[string]time.Time
	// busySince is when the oldest cancellations were first tried, or nil. Any goroutine may read it.
	busySince atomic.Pointer[time.Time]
}

func newCanceller(p *Proxy, s *shard) *canceller {
	cc := &canceller{proxy: p, shard: s, refused: map[relay.Login]time.Time{}, warned: map[string]time.Time{}}
	cc.conns = []*cancelConn{{proxy: p, shard: s}}
	if p.cfg.ShareCert == ShareLogin {
		cc.conns = append(cc.conns, &cancelConn{proxy: p, shard: s})
	}
	return cc
}

func (cc *canceller) run() {
	for _, c := range cc.conns {
		c.open()
		defer c.close()
	}
	keepAlive := time.NewTicker(keepAlivePause)
	defer keepAlive.Stop()
	for p := cc.proxy; cc.shard.watched.Err() == nil; {
		if cancellations, done := p.shared.Cancellations.Next(&cc.shard.relay); len(cancellations) > 0 {
			if outcomes, ended := cc.insist(cancellations); ended {
				cc.report(cancellations, outcomes)
				done()
			}
			continue
		}
		select {
		case <-cc.shard.relay.CancellationOrdered:
		case <-cc.shard.watched.Done():
		case <-keepAlive.C:
			for _, c := range cc.conns {
				c.keepAlive()
			}
		}
	}
}

// overdue reports whether a cancellation has stood for so long that writes are refused. Any goroutine may call it.
func (cc *canceller) overdue() bool {
	since := cc.busySince.Load()
	return since != nil && time.Since(*since) >= cc.proxy.cfg.Timeout
}

const cancelOverdue = "writes are refused, because one that was given up cannot be cancelled yet"

// insist tries until the batches are cancelled, or never can be. Time alone proves nothing, because a link does not
// expire while its pop waits. ended is false if the proxy stops first.
func (cc *canceller) insist(cancellations []relay.Cancellation) (_ []outcome, ended bool) {
	p := cc.proxy
	cc.busySince.Store(new(time.Now()))
	defer cc.busySince.Store(nil)
	for {
		outcomes, err := cc.try(cancellations)
		reply, isReply := errors.AsType[respclient.ReplyError](err)
		switch {
		case err == nil:
			p.counts.cancelled.Add(int64(len(cancellations)))
			return outcomes, true
		case isReply && relay.Lasting(string(reply)):
			p.counts.uncancelled.Add(int64(len(cancellations)))
			cc.warn("a node refuses to cancel writes that were given up, so they may still run; "+
				"their password may have changed, and the proxy then tries again when their user logs in", err)
			return nil, true
		case cc.overdue():
			cc.warn(cancelOverdue, err)
		}
		if !tick.Sleep(cc.shard.watched, cancelRetryPause) {
			return nil, p.running.Err() == nil
		}
	}
}

// report passes on what has become of the batches. outcomes may lack any of them.
func (cc *canceller) report(cancellations []relay.Cancellation, outcomes []outcome) {
	for i, cancellation := range cancellations {
		o := outcome{ran: -1}
		if i < len(outcomes) {
			o = outcomes[i]
		}
		cancellation.Ran(time.Now(), o.ran)
		if cancellation.Pops && (o.ran < 0 || o.lost > 0) {
			cc.warn("elements that were popped for a client that has left may not have been put back",
				errors.New("the node does not have the replies"))
		}
	}
}

// try sends cancellations that have one login. A link exists only for its user, but any password of that user will do.
// If the error says that none has worked, the cancellations come again after that user's next login.
func (cc *canceller) try(cancellations []relay.Cancellation) ([]outcome, error) {
	c, own, user := cc.conns[0], relay.Login{Command: cancellations[0].Login}, cancellations[0].User()
	if own.Command == "" {
		c = cc.conns[len(cc.conns)-1]
	}
	// RESET names no user, but is needed all the same, because it drops the login of a certificate.
	needsLogin := c.user != user || (user == "" && own.Command != "")
	all, user := &cc.proxy.shared.Cancellations, cmp.Or(user, "default")
	if newest := all.NewestLogin(user); newest.Command == own.Command {
		own = newest // If it is refused, it is not sent a second time below.
	}
	outcomes, err := cc.send(c, own, needsLogin, cancellations)
	if c != cc.conns[0] { // The certificate names the user, so no password stands for it.
		return outcomes, err
	}
	for needsPassword(err) {
		newest := all.NewestLogin(user)
		if newest.Command != "" {
			outcomes, err = cc.send(c, newest, true, cancellations)
		}
		if needsPassword(err) && all.Postpone(cancellations, user, newest) {
			break
		}
	}
	return outcomes, err
}

func needsPassword(err error) bool { return isReplyOf(err, "WRONGPASS ") || isReplyOf(err, "NOAUTH ") }

func (cc *canceller) send(c *cancelConn, login relay.Login, needsLogin bool, cancellations []relay.Cancellation) ([]outcome, error) {
	if needsLogin {
		if err := cc.logIn(c, login); err != nil {
			return nil, err
		}
	}
	return c.cancel(cancellations)
}

// logIn tries a refused password again at once if an application has logged in with it since.
func (cc *canceller) logIn(c *cancelConn, login relay.Login) error {
	maps.DeleteFunc(cc.refused, func(_ relay.Login, at time.Time) bool { return time.Since(at) >= refusedLoginPause })
	if _, refused := cc.refused[login]; refused {
		return respclient.ReplyError("WRONGPASS the password was refused a moment ago")
	}
	err := c.logIn(relay.Cancellation{Login: login.Command})
	if isReplyOf(err, "WRONGPASS ") {
		cc.refused[login] = time.Now()
	}
	return err
}

func isReplyOf(err error, prefix string) bool {
	reply, ok := errors.AsType[respclient.ReplyError](err)
	return ok && strings.HasPrefix(string(reply), prefix)
}

func (cc *canceller) warn(text string, err error) {
	if time.Since(cc.warned[text]) > cancelLogPause {
		cc.warned[text] = time.Now()
		cc.proxy.cfg.Log.Warn(text, "err", err)
	}
}
