// Package rollcall puts a question to all other members, and does not wait for those that are down (ADR 58).
//
// An answer may take long because it is large, so time alone does not tell a busy member from a frozen one. A member
// whose answer is late is therefore pinged. If it misses the ping too, it is silent: it is left out at once, and pinged
// in the background until it responds.
//
// A Caller is safe for concurrent use. It does not look into questions and answers.
package rollcall

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// The methods of the peer port. cluster/internal/peerrpc has the others.
const (
	methodQuestion = 34
	methodPing     = 35
)

const (
	// checkPeriod is how often a caller that has no answer yet checks on the member.
	checkPeriod = 50 * time.Millisecond
	// checksMax is how many checks in a row a member may miss. Checks are counted and not timed, so that a stall of this
	// process does not count against the member.
	checksMax = 7
)

// ErrSilent is returned for a member that responds to nothing.
var ErrSilent = errors.New("the member does not respond")

// Peers is the peer port; see transport.Transport.
type Peers interface {
	Go(to transport.Target, method byte, req []byte, deadline time.Time,
		done func(resp []byte, peer transport.Identity, err error))
	Handle(method byte, h func(peer transport.Identity, req []byte) ([]byte, error))
	HandleFast(method byte, h func(peer transport.Identity, req, dst []byte) ([]byte, error))
}

// Config configures a Caller. All fields are required.
type Config struct {
	Peers Peers
	// Others returns the members other than this node.
	Others func() []transport.Target
	// Answer answers the question of another member.
	Answer func(question []byte) ([]byte, error)
}

// Caller is a node's side of all roll calls.
type Caller struct {
	cfg Config

	mu sync.Mutex
	// silent has the silent members. The value is set while a ping is under way.
	silent map[transport.Target]bool
	// fellSilent wakes Run. Its capacity is 1.
	fellSilent chan struct{}
}

// New returns a Caller, which answers other members from now on. Its owner must start Run.
func New(cfg Config) *Caller {
	cfg.Peers.Handle(methodQuestion, func(_ transport.Identity, question []byte) ([]byte, error) {
		return cfg.Answer(question)
	})
	cfg.Peers.HandleFast(methodPing, func(_ transport.Identity, _, dst []byte) ([]byte, error) { return dst, nil })
	return &Caller{cfg: cfg, silent: map[transport.Target]bool{}, fellSilent: make(chan struct{}, 1)}
}

// Each calls talk for every other member at the same time, and returns when all these calls have. ask sends a question
// to that member and waits for its answer.
func (c *Caller) Each(ctx context.Context, talk func(ask func(question []byte) ([]byte, error))) {
	var talks sync.WaitGroup
	for _, to := range c.cfg.Others() {
		talks.Go(func() {
			talk(func(question []byte) ([]byte, error) { return c.ask(ctx, to, question) })
		})
	}
	talks.Wait()
}

func (c *Caller) ask(ctx context.Context, to transport.Target, question []byte) ([]byte, error) {
	if c.isSilent(to) {
		return nil, ErrSilent
	}
	type result struct {
		answer []byte
		err    error
	}
	done := make(chan result, 1)
	c.cfg.Peers.Go(to, methodQuestion, question, time.Time{}, func(answer []byte, _ transport.Identity, err error) {
		done <- result{slices.Clone(answer), err}
	})
	checks := time.NewTicker(checkPeriod)
	defer checks.Stop()
	var pong chan bool // nil while no ping is under way
	for missed := 0; missed < checksMax; {
		select {
		case r := <-done:
			return r.answer, r.err
		case <-ctx.Done():
			return nil, ctx.Err()
		case responded := <-pong:
			pong = nil
			if responded {
				missed = 0
			}
		case <-checks.C:
			missed++
			if pong == nil {
				sent := make(chan bool, 1)
				c.ping(to, func(responded bool) { sent <- responded })
				pong = sent
			}
		}
	}
	c.noteSilent(to)
	return nil, ErrSilent
}

// ping calls done once, on the transport's goroutine. An error from the member is a response too, since that is what
// an earlier build sends.
func (c *Caller) ping(to transport.Target, done func(responded bool)) {
	c.cfg.Peers.Go(to, methodPing, nil, time.Time{}, func(_ []byte, _ transport.Identity, err error) {
		_, remote := errors.AsType[*transport.RemoteError](err)
		done(err == nil || remote)
	})
}

// Run pings the silent members until they respond, one ping at a time for each. It returns when ctx ends.
func (c *Caller) Run(ctx context.Context) {
	for {
		select {
		case <-c.fellSilent:
		case <-ctx.Done():
			return
		}
		for c.pingSilent() {
			if !tick.Sleep(ctx, checkPeriod) {
				return
			}
		}
	}
}

// pingSilent forgets former members and pings the other silent ones. It reports whether there are any.
func (c *Caller) pingSilent() bool {
	others := c.cfg.Others()
	var due []transport.Target
	c.mu.Lock()
	for to, pinged := range c.silent {
		if !slices.Contains(others, to) {
			delete(c.silent, to)
		} else if !pinged {
			c.silent[to] = true
			due = append(due, to)
		}
	}
	left := len(c.silent)
	c.mu.Unlock()
	for _, to := range due {
		c.ping(to, func(responded bool) { c.notePong(to, responded) })
	}
	return left > 0
}

func (c *Caller) notePong(to transport.Target, responded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if responded {
		delete(c.silent, to)
	} else if _, silent := c.silent[to]; silent {
		c.silent[to] = false
	}
}

func (c *Caller) noteSilent(to transport.Target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, silent := c.silent[to]; !silent {
		c.silent[to] = false
	}
	select {
	case c.fellSilent <- struct{}{}:
	default:
	}
}

func (c *Caller) isSilent(to transport.Target) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, silent := c.silent[to]
	return silent
}
