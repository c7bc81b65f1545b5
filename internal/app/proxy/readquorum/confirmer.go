// Package readquorum makes the rounds with which the proxy confirms reads in the leader's place. docs/adr/0085 has the
// argument, of which this package keeps two rules:
//
//   - A read joins only a round whose questions have not left. Each connection answers in order, so an answer counts
//     only for the round that has asked for it.
//   - An answer counts only if it names the leadership and the voter just as the leader does. A round asks each voter
//     once, and needs all whom it asks.
//
// Everything else, and all that depends on time, only decides whether a round is worth trying.
//
// A Confirmer serves one shard for one event loop. All methods are safe for concurrent use, and only Run blocks.
package readquorum

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// detourSlack is how much longer than the way through the leader a voter may usually take.
	detourSlack = 5 * time.Millisecond
	// lateAfter is how long a round may take on top of twice the way through the leader.
	lateAfter = 25 * time.Millisecond
	// Rounds overlap if the voters are farther away than this. Otherwise larger rounds save more.
	overlapAfter = time.Millisecond
	// idlePause is the time between two questions while nobody reads. It is below any timeout for idle clients.
	idlePause = 700 * time.Millisecond
	// roundsMax limits the rounds in flight.
	roundsMax = 256
)

// Offer is what the leader has last said. It must not be changed.
type Offer struct {
	*link.ReadQuorum
	// Digest is that of the ReadQuorum.
	Digest uint64
	// Detour is the usual time of a read that the leader confirms.
	Detour time.Duration
}

// patience returns how long a round may take.
func (o *Offer) patience() time.Duration { return 2*o.Detour + lateAfter }

// Config configures a Confirmer.
type Config struct {
	// Offer returns nil while the proxy should confirm no reads.
	Offer func() *Offer
	// Dial returns a connection to a member, on which the proxy has logged in.
	Dial func(ctx context.Context, id string) (net.Conn, error)
	// Poll has an event loop call read whenever a socket gets input. It returns nil if that cannot be done.
	Poll func(nc net.Conn, read func(peerClosed bool)) (stop func())
	// Defer reports whether the event loop is busy, and will call Flush when it has served all its sockets.
	Defer func(*Confirmer) bool
}

// Confirmer asks the voters of a shard.
type Confirmer struct {
	cfg Config
	wg  sync.WaitGroup
	// reviewSoon tells Run that reads have begun, or that the Offer has changed.
	reviewSoon chan struct{}

	// mu guards what follows, the Rounds and the voters. No Waiter is called while it is held.
	mu     sync.Mutex
	offer  *Offer   // is nil until the first read
	voters []*voter // the nearest first
	next   *Round   // has the reads whose questions have not left, or is nil
	flying []*Round // the oldest first
	// wanted is set if a read has come since the last review, and watching while a timer looks after flying.
	wanted, watching bool
	tried            time.Time
}

// New returns a Confirmer without connections. The caller must call Run.
func New(cfg Config) *Confirmer { return &Confirmer{cfg: cfg, reviewSoon: make(chan struct{}, 1)} }

// Join returns a round whose questions leave after the call, or nil if too few voters are known to answer in time.
func (c *Confirmer) Join() *Round {
	offer := c.cfg.Offer()
	if offer == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wanted = true
	if c.offer == nil || c.offer.Digest != offer.Digest {
		select {
		case c.reviewSoon <- struct{}{}:
		default:
		}
		return nil
	}
	if c.next != nil {
		return c.next
	}
	var scratch [4]*voter
	if c.choose(scratch[:0]) == nil {
		return nil
	}
	r := &Round{confirmer: c, offer: c.offer}
	c.next = r
	c.flushSoon()
	return r
}

// choose appends the nearest voters that complete a majority. It returns nil if there are too few.
func (c *Confirmer) choose(chosen []*voter) []*voter {
	for _, v := range c.voters {
		if v.agrees && time.Duration(v.distance) <= c.offer.Detour+detourSlack {
			chosen = append(chosen, v)
			if len(chosen) == c.offer.Need {
				return chosen
			}
		}
	}
	return nil
}

// flushSoon lets the other reads of the event loop's turn join first.
func (c *Confirmer) flushSoon() {
	if c.next != nil && !c.cfg.Defer(c) {
		c.flush()
	}
}

// Flush sends the questions of the next round, unless that should wait for an earlier one.
func (c *Confirmer) Flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flush()
}

func (c *Confirmer) flush() {
	if c.next == nil || len(c.flying) >= roundsMax {
		return
	}
	var scratch [4]*voter
	chosen := c.choose(scratch[:0])
	if chosen == nil {
		c.giveUp()
		return
	}
	if farthest := chosen[len(chosen)-1]; len(c.flying) > 0 && time.Duration(farthest.distance) < overlapAfter {
		return
	}
	r := c.next
	c.next = nil
	now := time.Now()
	r.missing = r.offer.Need
	r.deadline = now.Add(r.offer.patience())
	c.flying = append(c.flying, r)
	for _, v := range chosen {
		v.ask(now, r)
	}
	c.watch()
}

// watch gives up when the oldest round is late. All rounds share a timer, because starting one wakes another thread.
func (c *Confirmer) watch() {
	if c.watching || len(c.flying) == 0 {
		return
	}
	left := time.Until(c.flying[0].deadline)
	if left <= 0 {
		c.giveUp()
		return
	}
	c.watching = true
	time.AfterFunc(left, func() { // It finds no round if it fires after Run.
		c.mu.Lock()
		defer c.mu.Unlock()
		c.watching = false
		c.watch()
	})
}

// giveUp ends all rounds as unconfirmed. Each voter must answer anew before the next, so that several silent ones cost
// only one wait.
func (c *Confirmer) giveUp() {
	var waiters []Waiter
	for _, r := range append(c.flying, c.next) {
		if r != nil {
			waiters = append(waiters, r.end(relay.Unconfirmed)...)
		}
	}
	c.flying = nil
	c.next = nil
	for _, v := range c.voters {
		v.agrees = false
	}
	if len(waiters) > 0 {
		c.wg.Go(func() { wake(waiters) }) // The caller may be one of them.
	}
}

// count takes a voter's answer to a round. It returns whom to wake.
func (c *Confirmer) count(r *Round, agrees bool) []Waiter {
	if r.verdict != relay.Pending {
		return nil
	}
	if !agrees {
		c.giveUp()
		return nil
	}
	r.missing--
	if r.missing > 0 {
		return nil
	}
	c.flying = slices.DeleteFunc(c.flying, func(other *Round) bool { return other == r })
	c.flushSoon()
	return r.end(relay.Confirmed)
}

// Run looks after the connections. It returns when the context has ended, and all of them are closed.
func (c *Confirmer) Run(ctx context.Context) {
	defer c.wg.Wait()
	var again <-chan time.Time
	for {
		select {
		case <-c.reviewSoon:
		case <-again:
		case <-ctx.Done():
			c.review(ctx, nil)
			return
		}
		offer := c.cfg.Offer()
		c.review(ctx, offer)
		if offer != nil {
			again = tick.After(tick.Busy)
		}
	}
}

// review follows the leader's Offer, which may be nil. It also tries the voters that are not in use.
func (c *Confirmer) review(ctx context.Context, offer *Offer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if offer == nil || c.offer == nil || offer.Digest != c.offer.Digest {
		c.replaceVoters(offer)
	}
	c.offer = offer
	if !c.wanted && time.Since(c.tried) < idlePause {
		return
	}
	c.tried = time.Now()
	c.wanted = false
	for _, v := range c.voters {
		v.try(ctx)
	}
	slices.SortStableFunc(c.voters, func(a, b *voter) int { return cmp.Compare(a.distance, b.distance) })
}

func (c *Confirmer) replaceVoters(offer *Offer) {
	c.giveUp()
	for _, v := range c.voters {
		v.hangUp()
	}
	c.voters = nil
	if offer == nil {
		return
	}
	for _, follower := range offer.Followers {
		if !slices.ContainsFunc(c.voters, func(v *voter) bool { return v.expected.ID == follower.ID }) {
			c.voters = append(c.voters, &voter{confirmer: c, expected: link.TermReply{Voter: follower, Leadership: offer.Leadership}})
		}
	}
}
