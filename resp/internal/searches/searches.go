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
type Reads struct{ command.SearchReads }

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

// Begin returns the options for an attempt at a read.
func (r *Reads) Begin() *command.SearchReads {
	r.Patient, r.Building = true, false
	return &r.SearchReads
}

// WaitMax is how long a search waits for an index before it gets LOADING.
const WaitMax = 10 * time.Second

// Wait is the time that one read has waited for an index.
type Wait time.Duration

// Sleep waits for the next attempt, and reports whether there may be another after that.
func (w *Wait) Sleep(ctx context.Context) bool {
	pause := min(time.Millisecond+time.Duration(*w)/8, 50*time.Millisecond)
	*w += Wait(pause)
	return tick.Sleep(ctx, pause) && time.Duration(*w) < WaitMax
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
	var building Wait
	reads.Init(ctx)
	reads.Share = &share
	pass := lanes.NewPass()
	defer pass.Leave()
	o := command.ReadOptions{
		Clock: b.Time().UnixMilli(), LeaderClock: true, Seed: rand.Uint64(), Copies: &pass, Searches: reads.Begin(),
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
			reads.Begin().Patient = building.Sleep(ctx)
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
