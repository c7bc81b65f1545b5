package outage

import (
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

const (
	// An attempt begins only while the timeout divided by reserveDivisor is left. With less, a write that could have
	// been refused would end as unknown.
	reserveDivisor = 8
	// overrunMin is how late an attempt must end to show that the node was frozen or busy. That time does not count.
	overrunMin = time.Second
)

// retry submits a proposal again for as long as it is refused for a passing reason. Only a refused proposal is ever
// repeated, so none is applied twice. The fields belong to whoever holds the proposal.
type retry struct {
	client *Client
	// onEnd and onPause cache method values, so that a write allocates nothing.
	onEnd, onPause func()

	p        *command.Proposal
	ended    func() // the submitter's p.Ended
	began    time.Time
	timeout  time.Duration
	pause    time.Duration
	lastTime bool // there is no further attempt
}

func (r *retry) init(c *Client) {
	r.client = c
	r.onEnd = r.attemptEnded
	r.onPause = r.tryAgain
}

// Prepare must be called before a proposal is submitted. A connection has one at a time. It returns false if it has
// refused the proposal, which must then not be submitted.
func (c *Client) Prepare(p *command.Proposal) bool {
	if c == nil {
		return true
	}
	if c.refusing() {
		p.Finish(command.Refused, 0, errBehindFailure)
		return false
	}
	r := &c.retry
	r.p = p
	r.ended = p.Ended
	r.began = time.Now()
	r.pause = pauseMin
	r.lastTime = c.pipeline.spent
	r.timeout = c.writeTimeout()
	if p.MayBlock {
		r.timeout = c.BlockedTimeout()
	}
	p.Timeout = r.timeout
	p.Ended = r.onEnd
	return true
}

// Passing reports whether a proposal was refused because of the cluster's state, and not for what it holds.
func Passing(p *command.Proposal) bool {
	if p.Outcome != command.Refused {
		return false
	}
	_, rejected := errors.AsType[command.Rejection](p.Err)
	return !rejected && !errors.Is(p.Err, command.ErrTooLarge) && !errors.Is(p.Err, command.ErrRelayTooLarge)
}

// attemptEnded runs on the goroutine that finishes the proposal, and must not block.
func (r *retry) attemptEnded() {
	if r.lastTime || !Passing(r.p) {
		r.finish()
		return
	}
	if time.Since(r.began) > r.timeout+overrunMin {
		r.began = time.Now().Add(-hangUpCountsAfter) // The client may have given up meanwhile.
	}
	pause := r.pause
	r.pause = min(2*pause, pauseMax)
	time.AfterFunc(pause, r.onPause)
}

func (r *retry) tryAgain() {
	c, p := r.client, r.p
	waited := time.Since(r.began)
	if r.over(waited) || c.ctx.Err() != nil || c.gaveUp(waited) {
		r.finish()
		return
	}
	p.Outcome = command.Pending
	p.Err = nil
	p.Since = time.Time{}
	if !p.MayBlock {
		p.Timeout = r.timeout - waited
	}
	c.conn.Submit(p)
}

// over reports whether the time for attempts is over.
func (r *retry) over(waited time.Duration) bool {
	if r.p.MayBlock {
		return waited >= r.timeout || r.p.Unblock.Load() != 0 || r.client.conn.Closing()
	}
	return waited >= r.timeout-r.timeout/reserveDivisor
}

// finish gives the proposal back to its submitter, with the outcome of the last attempt.
func (r *retry) finish() {
	p := r.p
	r.p = nil
	p.Ended = r.ended
	p.Finish(p.Outcome, p.Index, p.Err)
}
