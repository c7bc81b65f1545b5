// Package putback reverses a blocking pop whose client has left, if no client of any node can have seen the pop
// (docs/adr/0017).
//
// The leader holds writes back for a moment, and asks every member whether the pop is unseen at the end of the log. A
// member that agrees serves no read of the key until it has applied the next entry. The put-back takes effect only if
// it is that entry. Safety rests on these two rules alone; holding writes back only makes success likely.
package putback

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Leader is what the Coordinator needs from the leading node. One goroutine at a time calls it.
type Leader interface {
	// Unseen reports whether every member has answered fsm.Machine.PopUnseen with true.
	Unseen(ctx context.Context, q Question) bool
	// HoldWrites waits for the writes in flight and holds later ones back. It returns the last index of the log.
	// release must be called even if ok is false.
	HoldWrites(ctx context.Context) (last uint64, release func(), ok bool)
	// Submit hands an entry to Raft without waiting for it. wait returns its index once it is applied.
	Submit(kind fsm.EntryKind, body []byte) (wait func() (uint64, error))
}

// Question has the arguments of fsm.Machine.PopUnseen.
type Question struct {
	Key   []byte `json:"key"`
	Index uint64 `json:"index"`
	After uint64 `json:"after,omitempty"`
}

const (
	// attemptsMax limits the attempts when entries other than writes, such as expiry, get in between.
	attemptsMax = 3
	// restFactor is how many times longer writes flow than they were held, however many clients hang up.
	restFactor = 4
	// turnTimeout is how long a put-back waits for earlier ones.
	turnTimeout = time.Second
)

// Coordinator runs put-backs on the leader, one at a time. Any goroutine may call it.
type Coordinator struct {
	leader  Leader
	timeout time.Duration
	turn    chan struct{} // full while a put-back runs, and during the rest that follows it
}

// New returns a Coordinator. timeout limits how long one attempt holds writes back.
func New(l Leader, timeout time.Duration) *Coordinator {
	return &Coordinator{leader: l, timeout: timeout, turn: make(chan struct{}, 1)}
}

// Run puts elements back. The outcome is Refused if a client may have seen the pop, or if a member does not answer.
func (c *Coordinator) Run(p fsm.PutBack) command.Outcome {
	select {
	case c.turn <- struct{}{}:
	case <-time.After(turnTimeout):
		return command.Refused
	}
	var held time.Duration
	defer func() { time.AfterFunc(restFactor*held, func() { <-c.turn }) }()
	for range attemptsMax {
		// Asking beforehand keeps a busy key or a member that is down from delaying any write.
		if !c.unseenSoFar(p) {
			break
		}
		start := time.Now()
		after, wait := c.attempt(p)
		held += time.Since(start)
		if wait == nil {
			continue
		}
		if index, err := wait(); err != nil {
			return command.Unknown
		} else if index == after+1 {
			return command.Applied
		}
	}
	return command.Refused
}

func (c *Coordinator) unseenSoFar(p fsm.PutBack) bool {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	return c.leader.Unseen(ctx, Question{Key: p.Key, Index: p.Index})
}

// attempt submits the put-back as the successor of after. wait is nil if it was not submitted.
func (c *Coordinator) attempt(p fsm.PutBack) (after uint64, wait func() (uint64, error)) {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	after, release, ok := c.leader.HoldWrites(ctx)
	defer release()
	if !ok {
		return 0, nil
	}
	if !c.leader.Unseen(ctx, Question{Key: p.Key, Index: p.Index, After: after}) {
		c.leader.Submit(fsm.EntryTick, nil) // The members that agreed are waiting for the next entry.
		return 0, nil
	}
	return after, c.leader.Submit(fsm.EntryPutBack, fsm.AppendPutBack(nil, after, p.Units))
}
