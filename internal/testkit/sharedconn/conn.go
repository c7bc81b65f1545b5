package sharedconn

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// callersMax limits the calls in flight. Their commands fit into a socket's buffer, so one goroutine can take turns at
// sending and receiving.
const callersMax = 64

// Conn is a shared connection. It belongs to one goroutine at a time, on which it calls its hooks. They may be nil.
type Conn struct {
	// OnError is told of each error that was not provoked. Whatever is not UNKNOWN counts as a refusal, also the
	// proxy's NOTAPPLIED.
	OnError func(command []string, reply respclient.Value)
	// OnOutcome is told of each call.
	OnOutcome func(writes bool, outcome Outcome)
	// EndRefuses reports whether this end of the connection promises that the unanswered calls have not run.
	EndRefuses func(end error) bool

	trial    *Trial
	number   int
	conn     *respclient.Conn
	random   *rand.Rand
	calls    []*call
	finished int // counts the calls that have their outcome
	database int // is that of the first call in flight
}

// String returns the number with which the names of its calls begin, and the prefix of its keys.
func (c *Conn) String() string { return fmt.Sprintf("connection %03d of %s*", c.number, c.trial.keys) }

// Call makes count calls and waits for their replies. After an error the Conn must not be used again.
func (c *Conn) Call(count int) error {
	mix := c.drawMix()
	callers := 1 + c.random.IntN(min(count, callersMax))
	for goal := len(c.calls) + count; c.finished < goal; {
		err := c.send(mix, min(callers-c.inFlight(), goal-len(c.calls)))
		if err != nil {
			_ = c.receive(c.inFlight()) // Some replies may have come before the failure.
			return err
		}
		if err := c.receive(1 + c.random.IntN(c.inFlight())); err != nil {
			return err
		}
	}
	return nil
}

func (c *Conn) inFlight() int { return len(c.calls) - c.finished }

// drawMix often returns only a few kinds, because a mix of all would seldom have a long run of similar calls.
func (c *Conn) drawMix() []kind {
	switch c.random.IntN(5) {
	case 0:
		return []kind{plainRead, draw(c.random, readKinds)}
	case 1:
		return []kind{draw(c.random, writeKinds), draw(c.random, allKinds)}
	case 2:
		return []kind{plainWrite, draw(c.random, writeKinds), draw(c.random, readKinds), selection}
	default:
		return allKinds
	}
}

func draw[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func (c *Conn) send(mix []kind, count int) error {
	if count == 0 {
		return nil
	}
	var requests []byte
	for range count {
		next := &call{kind: draw(c.random, mix), conn: c.number, serial: len(c.calls), sent: c.trial.clock.Add(1)}
		if next.kind == selection {
			next.database = draw(c.random, Databases)
		}
		c.calls = append(c.calls, next)
		for _, command := range next.commands(c.trial.keys) {
			requests = respclient.AppendCommand(requests, command...)
		}
	}
	return c.conn.SendRaw(requests)
}

// receive finishes count calls, or all of them if the connection fails.
func (c *Conn) receive(count int) error {
	for _, next := range c.calls[c.finished:][:count] {
		if err := c.receiveReplies(next); err != nil {
			c.abandon(err)
			return err
		}
		c.finish(next, outcomeOf(next.reply))
	}
	return nil
}

func (c *Conn) receiveReplies(to *call) (err error) {
	for _, command := range to.commands(c.trial.keys) {
		to.reply, err = c.conn.Receive()
		if err != nil {
			return err
		}
		provoked := to.kind == abortedTransaction && slices.Contains([]string{"GET", "EXEC"}, command[0])
		if to.reply.IsError() && !provoked && c.OnError != nil {
			c.OnError(command, to.reply)
		}
	}
	return nil
}

func outcomeOf(reply respclient.Value) Outcome {
	switch {
	case !reply.IsError():
		return Acknowledged
	case strings.HasPrefix(reply.Str, "UNKNOWN"):
		return Unknown
	default:
		return Refused
	}
}

func (c *Conn) abandon(end error) {
	outcome := Unknown
	if c.EndRefuses != nil && c.EndRefuses(end) {
		outcome = Refused
	}
	for _, unanswered := range c.calls[c.finished:] {
		unanswered.reply = respclient.Value{Kind: respclient.Error, Str: end.Error()}
		c.finish(unanswered, outcome)
	}
}

func (c *Conn) finish(done *call, outcome Outcome) {
	c.finished++
	done.answered = c.trial.clock.Add(1)
	done.outcome = outcome
	switch {
	case done.kind != selection:
		done.database = c.database
	case outcome == Acknowledged:
		c.database = done.database
	case outcome == Unknown:
		c.database = anyDatabase
	}
	if c.OnOutcome != nil {
		c.OnOutcome(done.writes(), outcome)
	}
}
