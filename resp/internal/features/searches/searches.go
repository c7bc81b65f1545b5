// Package searches has what the server adds to the searches of the state machine: waiting for an index or for a turn
// among the long reads, time limits, and a shard's part in a search of all shards (docs/adr/0053).
package searches

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/limits/longread"
)

// Reads controls the searches of one client. It belongs to whoever owns the connection.
type Reads struct {
	command.SearchReads
	// began is when the current read first took time, or zero. Its current attempt has started waited after that.
	began  time.Time
	waited time.Duration
	// slept is how long it has waited for indexes.
	slept time.Duration
	// These are set from AwaitShares to DropShares.
	askShards     func() (refusal string)
	releaseShares func()
}

// Init makes the searches end with ctx.
func (r *Reads) Init(ctx context.Context) {
	r.Stopwatch = func() func() float64 {
		r.startClock()
		return func() float64 { return float64(time.Since(r.began)) / float64(time.Millisecond) }
	}
	r.Watch = func(timeoutMillis int) func() bool {
		r.startClock()
		began, polls := time.Now().Add(-r.waited), 0
		return func() bool {
			const pollsPerClock = 16
			if polls++; polls%pollsPerClock != 0 {
				return false
			}
			return ctx.Err() != nil || timeoutMillis > 0 && time.Since(began).Milliseconds() >= int64(timeoutMillis)
		}
	}
}

// Begin prepares for a new read. One that merges shares goes on with the clock of AwaitShares.
func (r *Reads) Begin() {
	r.Patient, r.Building, r.Alone, r.Since, r.slept = true, false, false, nil, 0
	r.TimeoutMillis, r.ExpiredMillis = 0, 0
	if r.Shares == nil {
		r.began, r.waited = time.Time{}, 0
	}
}

func (r *Reads) startClock() {
	if r.began.IsZero() {
		r.began = time.Now()
	}
}

// Deadline returns when the search that is running or has abandoned the read times out, or zero.
func (r *Reads) Deadline() time.Time {
	const millisMax = 1 << 40 // More would overflow.
	if r.TimeoutMillis == 0 {
		return time.Time{}
	}
	r.startClock()
	return r.began.Add(time.Duration(min(r.TimeoutMillis, millisMax)) * time.Millisecond)
}

// endWait prepares the next attempt, in which a search fails if the waits have used up its time.
func (r *Reads) endWait() {
	if at := r.Deadline(); !at.IsZero() && !time.Now().Before(at) {
		r.ExpiredMillis = r.TimeoutMillis
	}
	r.waited, r.TimeoutMillis = time.Since(r.began), 0
}

// AwaitShares sets Shares to the answers of all shards to a caller, or returns an error reply. Their time counts
// towards the TIMEOUT. DropShares must follow in either case.
func (r *Reads) AwaitShares(ctx context.Context, who caller.Caller, ask AskFunc) (refusal string) {
	r.began = time.Now()
	r.askShards = func() (refusal string) {
		who.Format, who.Wanted = seriesinfo.ShareFormatCells, r.Wanted
		ctx, cancel := context.WithCancel(caller.NewContext(ctx, who))
		r.releaseShares = cancel
		r.Shares, refusal = ask(ctx)
		r.waited = time.Since(r.began)
		return refusal
	}
	return r.askShards()
}

// AskFunc asks all shards on behalf of the caller.Caller of ctx, which lasts as long as the shares are needed.
type AskFunc func(ctx context.Context) (shares []command.SearchShare, refusal string)

// AwaitWantedShares replaces the shares of a read that has ended with Lacking, or returns an error reply.
func (r *Reads) AwaitWantedShares() (refusal string) {
	r.releaseShares()
	r.Shares, r.Lacking = nil, false
	return r.askShards()
}

// DropShares ends what AwaitShares has begun.
func (r *Reads) DropShares() {
	r.releaseShares()
	r.Shares, r.Lacking, r.Wanted, r.askShards, r.releaseShares = nil, false, nil, nil, nil
}

// AwaitTurn waits for the next attempt at a read that was refused a copy. It fails only with longread.ErrGone.
func (r *Reads) AwaitTurn(ctx context.Context, pass *longread.Pass, read command.LongRead) error {
	r.startClock()
	defer r.endWait()
	if err := pass.Wait(ctx, read); errors.Is(err, longread.ErrGone) {
		return err
	}
	return nil
}

// How long a search waits before it gets LOADING: for an index that is being built, and for the queue of one that is
// behind. The second is work that a write has been spared, and is bounded.
const (
	BuildWaitMax = 10 * time.Second
	QueueWaitMax = 50 * time.Second
)

// AwaitIndex waits for the next attempt at a read that has ended with Building.
func (r *Reads) AwaitIndex(ctx context.Context, client caller.Presence) {
	r.startClock()
	defer r.endWait()
	limit := BuildWaitMax
	if r.Behind {
		limit = QueueWaitMax
	}
	pause := min(time.Millisecond+r.slept/8, 50*time.Millisecond)
	r.slept += pause
	r.Patient, r.Building = client != caller.Gone && tick.Sleep(ctx, pause) && r.slept < limit, false
}

// Backend is the leader of a shard. resp.Backend describes the methods.
type Backend interface {
	View(calls []command.Call, o command.ReadOptions, r command.Reply) bool
	Time() time.Time
	AdvanceTime() error
}

// Share runs this shard's part of a call on a leader that has confirmed a read, for the caller.Caller of ctx. refusal
// is the error reply, if there is one. After an error the call may be repeated.
func Share(ctx context.Context, b Backend, lanes *longread.Limiter, call command.Call) (
	share command.SearchShare, refusal string, err error,
) {
	client := &remoteClient{ctx: ctx, caller: caller.FromContext(ctx)}
	client.Init(ctx)
	client.Begin()
	client.Share, client.Alone = &share, true
	client.Format, client.Wanted = client.caller.Format, client.caller.Wanted
	if c := client.caller; c.Restricted {
		client.MayRead = func(prefix string) bool { return acl.PatternsCover(c.Readable, prefix) }
	}
	pass := lanes.NewPass(client)
	defer pass.Leave()
	o := command.ReadOptions{
		Clock: b.Time().UnixMilli(), LeaderClock: true, Seed: rand.Uint64(), Copies: &pass, Searches: &client.SearchReads,
	}
	for err == nil {
		reply := &errorReply{Reply: command.Discard}
		if b.View([]command.Call{call}, o, reply) {
			return share, reply.text, nil
		}
		if read, refused := pass.Refused(); refused {
			err = client.AwaitTurn(ctx, &pass, read)
			continue
		}
		pass.Leave()
		if client.Building {
			client.AwaitIndex(ctx, client.Presence())
		} else {
			err = b.AdvanceTime()
		}
	}
	return command.SearchShare{}, "", err
}

// remoteClient is the longread.Client of a share.
type remoteClient struct {
	Reads
	ctx    context.Context
	caller caller.Caller
}

func (c *remoteClient) Presence() caller.Presence { return c.caller.Presence(c.ctx) }
func (*remoteClient) Paused(time.Duration)        {}

// errorReply keeps only the text of an error.
type errorReply struct {
	command.Reply
	text string
}

func (r *errorReply) Error(text string) { r.text = text }
