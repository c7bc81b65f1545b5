package proxy

import (
	"github.com/redoubtdb/redoubt/internal/app/proxy/readquorum"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// confirmerOf returns the Confirmer of a shard for the clients of an event loop. The first call starts it.
func (p *Proxy) confirmerOf(s *shard, l *eventLoop) *readquorum.Confirmer {
	if known, ok := s.confirmers.Load(l); ok {
		return known.(*readquorum.Confirmer)
	}
	c := readquorum.New(readquorum.Config{Offer: s.Offer, Dial: s.DialMember, Poll: l.poll, Defer: l.flushLater})
	if known, lost := s.confirmers.LoadOrStore(l, c); lost {
		return known.(*readquorum.Confirmer)
	}
	p.wg.Go(func() { c.Run(s.watched) })
	return c
}

// AskVoters implements relay.Voters.
func (t *transport) AskVoters() (digest uint64) {
	p := t.conn.proxy
	if p.cfg.LeaderConfirmsReads || t.Misplaced(relay.AtLeader) {
		return 0
	}
	t.round = p.confirmerOf(t.shard, t.conn.loop).Join()
	t.awaitsRound = false
	if t.round == nil {
		return 0
	}
	return t.round.Digest()
}

// Verdict implements relay.Voters.
func (t *transport) Verdict() relay.Verdict {
	if t.awaitsRound {
		return t.round.Verdict(nil)
	}
	t.awaitsRound = true
	return t.round.Verdict(t.conn)
}

// RoundEnded implements readquorum.Waiter.
func (c *conn) RoundEnded() { c.handle(c.tick) }
