package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// send makes one attempt to send some calls of the window to one leader, and records their outcomes. Unless the window
// is ordered, and so is sent as a transaction, the calls may be spread over several connections.
func (w *window) send(ctx context.Context, leader *clusterclient.Leader, calls []*call) error {
	// Spread divides a given number of commands among several connections. A transaction must stay on one connection,
	// so pass 1 as that number, and send all calls on the single connection that Spread then uses.
	if w.ordered && len(calls) > 0 {
		return leader.Spread(ctx, w.db, 1, func(c *clusterclient.LeaderConn, _, _ int) error { return w.pipeline(c, calls) })
	}
	return leader.Spread(ctx, w.db, len(calls), func(c *clusterclient.LeaderConn, from, to int) error {
		return w.pipeline(c, calls[from:to])
	})
}

// pipeline sends calls on one connection, as a transaction if the window is ordered, and records their outcomes. If the
// cluster refuses a call, pipeline still reads the replies to the remaining calls. Otherwise those calls could still be
// running in the cluster when the sender begins its next attempt.
func (w *window) pipeline(c *clusterclient.LeaderConn, calls []*call) (err error) {
	c.Buffer = c.Buffer[:0]
	if w.ordered {
		c.Buffer = respclient.AppendCommand(c.Buffer, "MULTI")
	}
	for _, call := range calls {
		c.Buffer = append(c.Buffer, w.buf[call.from:call.to]...)
	}
	if w.ordered {
		c.Buffer = respclient.AppendCommand(c.Buffer, "EXEC")
	}
	if err := c.SendRaw(c.Buffer); err != nil {
		return unanswered(calls, err)
	}
	if w.ordered {
		return w.confirmTxn(c, calls)
	}
	for i, call := range calls {
		if call.done = c.SkipOK(); call.done {
			continue
		}
		v, lost := c.Receive()
		if lost != nil {
			return unanswered(calls[i:], lost)
		}
		err = cmp.Or(err, w.settle(call, v))
	}
	return err
}

func (w *window) confirmTxn(c *clusterclient.LeaderConn, calls []*call) (err error) {
	var v respclient.Value
	var refused errcode.Reply
	for range len(calls) + 2 {
		if v, err = c.Receive(); err != nil {
			return unanswered(calls, err)
		}
		refused = cmp.Or(refused, errcode.OfValue(v).Cause())
	}
	switch {
	case refused.Is(errcode.Unknown):
		return unanswered(calls, respclient.ReplyError(refused))
	case refused != "" || len(v.Elems) != len(calls):
		return clusterclient.Refused(w.describe(calls[0]), refused)
	}
	for i, call := range calls {
		w.unclaimed = w.unclaimed || v.Elems[i].Kind == respclient.Array && len(v.Elems[i].Elems) == 0
		err = cmp.Or(err, w.settle(call, v.Elems[i]))
	}
	return err
}

// unanswered records that the calls may or may not have been applied, and returns err as an error that allows a retry.
func unanswered(calls []*call, err error) error {
	for _, c := range calls {
		c.unknown = true
	}
	return clusterclient.Retryable(err)
}

var errLibraryExists = errors.New("redoubt import decides with --replace or --merge which library wins")

// settle records the reply v to the call c, and marks the call as done if it has succeeded. If v is an error, settle
// returns an error, except in these cases, where the call also counts as done:
//
//   - The key exists already, and so keeps its value.
//   - An earlier attempt to send the call has an unknown outcome, and v is an error that a second execution would give.
//   - The call renames a large value from its temporary name, but the value has a deadline and has expired.
//   - The call adds an item to a Bloom filter that is full.
//   - The call deletes a function library that is already gone.
func (w *window) settle(c *call, v respclient.Value) error {
	switch refused := errcode.OfValue(v); {
	case !v.IsError():
		notRenamed := v.Int == 0 && bytes.HasPrefix(w.buf[c.from:], []byte("*3\r\n$8\r\nRENAMENX"))
		c.exists = v.Kind == respclient.Int && notRenamed
		c.kept = c.exists
	case refused.Is(errcode.BusyKey):
		c.exists = true
		c.kept = !c.unknown
	case c.unknown && isAlreadyApplied(refused), c.expires && refused.Is(errcode.NoSuchKey):
	// RedisBloom, the source's module for Bloom filters, replicates BF.ADD even if its own filter was full and refused
	// the item. So the same refusal in the cluster does not mean that data is lost.
	case refused.Is(errcode.FilterFull):
	case w.global && refused.Is(errcode.NoSuchLibrary):
	case w.global && refused.Is(errcode.LibraryExists):
		return fmt.Errorf("%w: %w", clusterclient.Refused(w.describe(c), refused), errLibraryExists)
	default:
		c.unknown = c.unknown || refused.Is(errcode.Unknown)
		return clusterclient.Refused(w.describe(c), refused)
	}
	c.done = true
	if c.reply != nil {
		*c.reply = v
	}
	return nil
}

// isAlreadyApplied reports whether an error reply is the expected result of applying a command twice.
func isAlreadyApplied(r errcode.Reply) bool {
	return r.Is(errcode.BusyGroup, errcode.NoSuchKey, errcode.StreamIDTooLow, errcode.AlreadyExists)
}

func (w *window) describe(c *call) string {
	args, _ := redisimport.NewCommandReader(bytes.NewReader(w.buf[c.from:c.to]), 0, len(w.buf)).Next()
	if len(args) < 2 || w.global {
		return fmt.Sprintf("%.32q", args[:min(len(args), 2)])
	}
	return fmt.Sprintf("%.32q of the key %.100q (database %d)", args[0], args[1], w.db)
}
