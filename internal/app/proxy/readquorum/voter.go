package readquorum

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

const (
	// silenceMax is how long a question may go unanswered before its connection is replaced.
	silenceMax = 2 * time.Second
	// dialPause is the least time between two connections to a voter.
	dialPause = time.Second
)

// voter is a follower of one Offer. Its Confirmer's lock guards it.
type voter struct {
	confirmer *Confirmer
	expected  link.TermReply
	// agreement is the last answer that was as expected, so that the next need not be decoded.
	agreement []byte
	// agrees is set while the voter is worth asking.
	agrees   bool
	distance Distance

	// cancel ends the connection or the attempt at one. It is nil once both have ended.
	cancel context.CancelFunc
	dialed time.Time
	conn   *conn // is nil unless it is open
	// questions are those that conn has yet to answer. A voter that lets them wait gets no more.
	questions []question
}

// question belongs to a round, or to none if it only tries the voter.
type question struct {
	round *Round
	sent  time.Time
}

func (v *voter) ask(now time.Time, r *Round) {
	v.questions = append(v.questions, question{r, now})
	v.conn.ask()
}

// try finds out whether the voter agrees, and how far away it is.
func (v *voter) try(ctx context.Context) {
	switch now := time.Now(); {
	case v.cancel == nil && now.Sub(v.dialed) >= dialPause:
		v.dialed = now
		ctx, v.cancel = context.WithCancel(ctx)
		v.confirmer.wg.Go(func() { v.connect(ctx) })
	case v.conn == nil:
	case len(v.questions) == 0:
		v.ask(now, nil)
	case now.Sub(v.questions[0].sent) > silenceMax:
		v.hangUp()
	}
}

func (v *voter) hangUp() {
	if v.cancel != nil {
		v.cancel()
	}
}

// connect returns when the connection has ended.
func (v *voter) connect(ctx context.Context) {
	c := v.confirmer
	defer v.disconnected()
	nc, err := c.cfg.Dial(ctx, v.expected.ID)
	if err != nil {
		return // The probes of the nodes log why.
	}
	conn := openConn(ctx, nc, c.cfg.Poll, v.take)
	c.mu.Lock()
	v.conn = conn
	v.ask(time.Now(), nil)
	c.mu.Unlock()
	conn.run()
}

func (v *voter) disconnected() {
	c := v.confirmer
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(v.questions, func(q question) bool { return q.round != nil && q.round.verdict == relay.Pending }) {
		c.giveUp()
	}
	v.cancel()
	v.cancel = nil
	v.conn = nil
	v.questions = nil
	v.agrees = false
}

// take gives an answer to the oldest question.
func (v *voter) take(from *conn, answer []byte) {
	c := v.confirmer
	c.mu.Lock()
	if from != v.conn || len(v.questions) == 0 {
		c.mu.Unlock()
		from.close()
		return
	}
	q := v.questions[0]
	v.questions = slices.Delete(v.questions, 0, 1)
	v.distance.Note(time.Since(q.sent))
	var waiters []Waiter
	if agrees := v.isExpected(answer); q.round == nil {
		v.agrees = agrees && c.offer != nil && time.Since(q.sent) < c.offer.patience()
	} else {
		waiters = c.count(q.round, agrees)
	}
	c.mu.Unlock()
	wake(waiters)
}

func (v *voter) isExpected(answer []byte) bool {
	if v.agreement != nil && bytes.Equal(answer, v.agreement) {
		return true
	}
	var reply link.TermReply
	if json.Unmarshal(answer, &reply) != nil || reply != v.expected {
		return false
	}
	v.agreement = bytes.Clone(answer)
	return true
}
