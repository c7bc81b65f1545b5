// Package searches has what the server adds to the searches of the state machine: waiting for an index that is being
// built, time limits, and a shard's part in a search of all shards (docs/adr/0053).
package searches

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/resp/internal/longread"
)

// Reads controls the searches of one client. It belongs to whoever owns the connection.
type Reads struct {
	command.SearchReads
	// slept is how long the current read has waited for indexes.
	slept time.Duration
}

// Init makes the searches end with ctx.
func (r *Reads) Init(ctx context.Context) {
	r.Watch = func(timeoutMillis int) func() bool {
		began, polls := time.Now(), 0
		return func() bool {
			const pollsPerClock = 16
			if polls++; polls%pollsPerClock != 0 {
				return false
			}
			return ctx.Err() != nil || timeoutMillis > 0 && time.Since(began).Milliseconds() >= int64(timeoutMillis)
		}
	}
}

// Begin prepares for a new read.
func (r *Reads) Begin() {
	r.Patient, r.Building, r.Alone, r.Since, r.slept = true, false, false, nil, 0
}

// How long a search waits before it gets LOADING: for an index that is being built, and for the queue of one that is
// behind. The second is the work that a write has been spared, and is bounded.
const (
	BuildWaitMax = 10 * time.Second
	QueueWaitMax = 50 * time.Second
)

// AwaitIndex waits for the next attempt at a read that has ended with Building.
func (r *Reads) AwaitIndex(ctx context.Context) {
	limit := BuildWaitMax
	if r.Behind {
		limit = QueueWaitMax
	}
	pause := min(time.Millisecond+r.slept/8, 50*time.Millisecond)
	r.slept += pause
	r.Patient, r.Building = tick.Sleep(ctx, pause) && r.slept < limit, false
}

// Backend is the leader of a shard. resp.Backend describes the methods.
type Backend interface {
	View(calls []command.Call, o command.ReadOptions, r command.Reply) bool
	Time() time.Time
	AdvanceTime() error
}

// Share runs this shard's part of a call on a leader that has confirmed a read. refusal is the error reply, if there
// is one. After an error the call may be repeated.
func Share(ctx context.Context, b Backend, lanes *longread.Limiter, call command.Call) (
	share command.SearchShare, refusal string, err error,
) {
	var reads Reads
	reads.Init(ctx)
	reads.Begin()
	reads.Share, reads.Alone = &share, true
	pass := lanes.NewPass()
	defer pass.Leave()
	o := command.ReadOptions{
		Clock: b.Time().UnixMilli(), LeaderClock: true, Seed: rand.Uint64(), Copies: &pass,
		Searches: &reads.SearchReads,
	}
	for err == nil {
		reply := &errorReply{Reply: command.Discard}
		if b.View([]command.Call{call}, o, reply) {
			return share, reply.text, nil
		}
		read, refused := pass.Refused()
		switch pass.Leave(); {
		case refused && !pass.Wait(read, ctx.Done()):
			err = errors.Join(command.ErrClosed, ctx.Err())
		case refused:
		case reads.Building:
			reads.AwaitIndex(ctx)
		default:
			err = b.AdvanceTime()
		}
	}
	return command.SearchShare{}, "", err
}

// errorReply keeps only the text of an error.
type errorReply struct {
	command.Reply
	text string
}

func (r *errorReply) Error(text string) { r.text = text }
