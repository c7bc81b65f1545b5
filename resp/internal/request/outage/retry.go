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
	// roundTimeMax is how long a read-index round may take without being counted against the timeout of a write.
	roundTimeMax = 50 * time.Millisecond
	// fullDiskTimeMax is how long after its last refusal a client remembers that a disk is full.
	fullDiskTimeMax = time.Minute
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
	// diskFullAt is when a full disk last refused a proposal for good, or zero.
	diskFullAt time.Time
}

func (r *retry) init(c *Client) {
	r.client = c
	r.onEnd = r.attemptEnded
	r.onPause = r.tryAgain
}

// Prepare must be called before a proposal is submitted. A connection has one at a time. It returns false if it has
// refused the proposal, which must then not be submitted.
//
// Unless since is zero, the writes have been waiting for a read-index round since that time. The client's library has
// been counting meanwhile, so a long round counts as a first attempt that was refused. Prepare then returns false too,
// and submits the proposal itself if there is time left.
func (c *Client) Prepare(p *command.Proposal, since time.Time) bool {
	if c == nil {
		return true
	}
	if c.Refusing() {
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
	if !since.IsZero() && r.began.Sub(since) > roundTimeMax {
		r.began = since
		p.Finish(command.Refused, 0, command.ErrNotConfirmed)
		return false
	}
	return true
}

// Passing reports whether a proposal was refused because of the cluster's state, and not for what it holds.
func Passing(p *command.Proposal) bool {
	if p.Outcome != command.Refused || errors.Is(p.Err, command.ErrPaused) { // A pause is no outage, and has no timeout.
		return false
	}
	_, rejected := errors.AsType[command.Rejection](p.Err)
	return !rejected && !errors.Is(p.Err, command.ErrTooLarge) && !errors.Is(p.Err, command.ErrRelayTooLarge)
}

// KnowsFullDisk reports whether the client has waited for room on a disk in vain, and has stored nothing since.
//
// One wait is worthwhile, because a leader whose disk fills up hands over to a node with room. Further waits would only
// hold up the reads and deletions behind them. This outlasts the pipeline, because a proxy sends one pipeline in many
// round trips. Each write still gets one attempt, so it succeeds as soon as there is room.
func (c *Client) KnowsFullDisk() bool {
	return c != nil && !c.retry.diskFullAt.IsZero() && time.Since(c.retry.diskFullAt) < fullDiskTimeMax
}

// ForgetFullDisk must be called when a write that needs room has been applied while KnowsFullDisk.
func (c *Client) ForgetFullDisk() { c.retry.diskFullAt = time.Time{} }

// metFullDisk reports whether a full disk has refused the last attempt. A blocking command does not count, because it
// is meant to wait, and its worker would send it again at once.
func (r *retry) metFullDisk() bool {
	return r.p.Outcome == command.Refused && errors.Is(r.p.Err, command.ErrDiskFull) && !r.p.MayBlock
}

// attemptEnded runs on the goroutine that finishes the proposal, and must not block.
func (r *retry) attemptEnded() {
	if r.lastTime || !Passing(r.p) || r.metFullDisk() && r.client.KnowsFullDisk() {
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
	if r.client.conn.Removed() {
		return true
	}
	if r.p.MayBlock {
		return waited >= r.timeout || r.p.Unblock.Load() != 0 || r.client.conn.Closing()
	}
	return waited >= r.timeout-r.timeout/reserveDivisor
}

// finish gives the proposal back to its submitter, with the outcome of the last attempt.
func (r *retry) finish() {
	if r.metFullDisk() {
		r.diskFullAt = time.Now()
	}
	p := r.p
	r.p = nil
	p.Ended = r.ended
	p.Finish(p.Outcome, p.Index, p.Err)
}
