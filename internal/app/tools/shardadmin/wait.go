package shardadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
)

const (
	// Each poll makes a node ask the leaders of all shards, so a long wait polls slowly.
	pollMin, pollMax = 10 * time.Millisecond, 500 * time.Millisecond
	// quietWait is how long a wait lasts before its reason is printed, and the least time between two reasons.
	quietWait = 2 * time.Second
)

// notYetf returns an error that is expected to go away.
func notYetf(format string, args ...any) error { return retry.NotYet(fmt.Errorf(format, args...)) }

// errProgress tells await that the work is unfinished but has advanced. Unlike after retry.ErrProgress, it pauses.
var errProgress = notYetf("in progress")

// await repeats try until it succeeds, fails for good, or has made no progress for --patience. It says why it waits.
// The requests about shards are safe to repeat.
func (o *Operation) await(ctx context.Context, try func() error) error {
	// With a single try, progress would end a wait that has no patience.
	loop := retry.Loop{Patience: o.Patience, Tries: 2, Pause: pollMin, PauseMax: pollMax, Idempotent: true, Quiet: true}
	printedAt, printed, first := time.Now(), "", true
	loop.OnRetry = func(err error) {
		if errors.Is(err, errProgress) {
			printedAt = time.Now()
		} else if !first && time.Since(printedAt) > quietWait && err.Error() != printed {
			printedAt, printed = time.Now(), err.Error()
			o.printf("Waiting: %s", printed)
		}
		first = false
	}
	err := loop.Run(ctx, func() error {
		err := try()
		if errors.Is(err, errProgress) {
			loop.Advanced()
		} else if !o.reached && errors.As(err, new(*net.OpError)) {
			return retry.Final(err) // A node that has never answered is more likely a wrong address.
		}
		return err
	})
	if errors.Is(err, retry.ErrGaveUp) {
		return fmt.Errorf("gave up after %s: %w", o.Patience, err)
	}
	return err
}

// AwaitStart repeats connect while the cluster is starting. Later failures to connect are retried as well.
func (o *Operation) AwaitStart(ctx context.Context, connect func() error) error {
	o.reached = true
	return o.await(ctx, connect)
}

// awaitStatus calls try with a fresh status until it succeeds or fails for good. It returns the last status.
func (o *Operation) awaitStatus(ctx context.Context, try func(*slots.Status) error) (st *slots.Status, err error) {
	err = o.await(ctx, func() (err error) {
		if st, err = Status(ctx, o.Admin); err != nil {
			return err
		}
		o.reached = true
		return try(st)
	})
	return st, err
}

// request sends a request until it is accepted. The status before each try finds a node that is up.
func (o *Operation) request(ctx context.Context, req slots.Request) error {
	_, err := o.awaitStatus(ctx, func(*slots.Status) error { return o.ChangeShards(ctx, req) })
	return err
}

var errGone = errors.New("is no longer in the cluster")

// checkAnswers returns an error unless the status has current data about a shard.
func checkAnswers(st *slots.Status, id string) error {
	switch s := clusterclient.FindShard(st, id); {
	case s == nil:
		return fmt.Errorf("shard %s %w", Name(id), errGone)
	case s.Error != "":
		// Only the innermost cause is of interest. What wraps it is long and changes from one try to the next.
		causes := strings.Split(s.Error, ": ")
		return notYetf("shard %s is unavailable: %s", Name(id), causes[len(causes)-1])
	}
	return nil
}

func checkUnfenced(s *slots.ShardStatus) error {
	if s.Fenced {
		return notYetf("shard %s is fenced until it hears from %s, which may be down or follow another generation of it",
			Name(s.Shard), cmp.Or(names(s.WaitingFor), "all other shards"))
	}
	return nil
}
