package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/clusterclient/retry"
)

const (
	// A node has only one proposal per connection in flight, so a single connection would leave it idle during each
	// commit. Another one is used for every connCalls commands.
	sendConns = 4
	connCalls = 250
)

// shardLink holds the connections to the leader of one shard.
type shardLink struct {
	addr  string
	conns []*targetConn
	// silent has the client ids of connections to addr that have timed out. The node may still execute what they sent,
	// and would then overwrite newer values, so they are killed before anything else is sent.
	silent []string
}

type targetConn struct {
	*respclient.Conn
	id  string
	db  int
	buf []byte
}

func (l *shardLink) close() {
	for _, c := range l.conns {
		_ = c.Close()
	}
	l.conns = nil
}

// send sends some commands of a window once, and records their outcomes.
func (l *shardLink) send(ctx context.Context, a *clusterclient.Admin, w *window, calls []*call) error {
	if len(calls) == 0 {
		return nil
	}
	n := min(1+len(calls)/connCalls, sendConns)
	if w.ordered {
		n = 1
	}
	if err := l.connect(ctx, a, n); len(l.conns) == 0 { // Fewer will do if the node is at maxclients.
		return retryable(err)
	}
	n = min(n, len(l.conns))
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { errs[i] = l.conns[i].send(w, calls[i*len(calls)/n:(i+1)*len(calls)/n]) })
	}
	all.Wait()
	for i, err := range errs {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			l.silent = append(l.silent, l.conns[i].id)
		}
	}
	return cmp.Or(errs...)
}

func (l *shardLink) connect(ctx context.Context, a *clusterclient.Admin, conns int) error {
	if len(l.conns) == 0 {
		addr, err := a.LeaderAddr(ctx)
		if err != nil {
			return err
		}
		for ; len(l.silent) > 0 && addr == l.addr; l.silent = l.silent[1:] {
			if _, err := a.Do(ctx, addr, "CLIENT", "KILL", "ID", l.silent[0]); err != nil && !errors.As(err, new(*clusterclient.Refusal)) {
				return err
			}
		}
		l.addr, l.silent = addr, nil
	}
	for len(l.conns) < conns {
		c, err := clusterclient.DialForKeys(ctx, l.addr, a.Options)
		if err != nil {
			return err
		}
		c.Timeout = clusterclient.ReplyTimeout
		id, err := c.Do("CLIENT", "ID")
		if err != nil || errcode.OfValue(id).Is(errcode.MaxClients) {
			return errors.Join(err, clusterclient.ReplyError(id), c.Close())
		}
		l.conns = append(l.conns, &targetConn{Conn: c, id: id.Text()})
	}
	return nil
}

// send reads all replies even after a refusal, so that nothing is still running when commands are repeated.
func (c *targetConn) send(w *window, calls []*call) (err error) {
	if c.db != w.db {
		v, err := c.Do("SELECT", strconv.Itoa(w.db))
		if err != nil {
			return retryable(err)
		}
		if v.IsError() {
			return refusal("database "+strconv.Itoa(w.db), errcode.OfValue(v))
		}
		c.db = w.db
	}
	c.buf = c.buf[:0]
	if w.ordered {
		c.buf = respclient.AppendCommand(c.buf, "MULTI")
	}
	for _, call := range calls {
		c.buf = append(c.buf, w.buf[call.from:call.to]...)
	}
	if w.ordered {
		c.buf = respclient.AppendCommand(c.buf, "EXEC")
	}
	if err := c.SendRaw(c.buf); err != nil {
		return unanswered(calls, err)
	}
	if w.ordered {
		return c.confirmTxn(w, calls)
	}
	for i, call := range calls {
		if call.done = !call.question && c.SkipOK(); call.done {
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

func (c *targetConn) confirmTxn(w *window, calls []*call) (err error) {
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
		return refusal(w.describe(calls[0]), refused)
	}
	for i, call := range calls {
		w.unclaimed = w.unclaimed || v.Elems[i].Kind == respclient.Array && len(v.Elems[i].Elems) == 0
		err = cmp.Or(err, w.settle(call, v.Elems[i]))
	}
	return err
}

// unanswered records that the outcome of the commands is unknown.
func unanswered(calls []*call, err error) error {
	for _, c := range calls {
		c.unknown = true
	}
	return retryable(err)
}

var errLibraryExists = errors.New("redoubt import decides with --replace or --merge which library wins")

// settle records the reply to a command.
func (w *window) settle(c *call, v respclient.Value) error {
	switch refused := errcode.OfValue(v); {
	case c.question && !mayPass(refused):
	case !v.IsError():
		notRenamed := v.Int == 0 && bytes.HasPrefix(w.buf[c.from:], []byte("*3\r\n$8\r\nRENAMENX"))
		c.exists = v.Kind == respclient.Int && notRenamed
		c.kept = c.exists
	case refused.Is(errcode.BusyKey):
		c.exists = true
		c.kept = !c.unknown
	case c.unknown && isAlreadyApplied(refused), c.expires && refused.Is(errcode.NoSuchKey):
	case refused.Is(errcode.FilterFull): // RedisBloom replicates a BF.ADD that it has refused too.
	case w.global && refused.Is(errcode.LibraryExists):
		return fmt.Errorf("%w: %w", refusal(w.describe(c), refused), errLibraryExists)
	default:
		c.unknown = c.unknown || refused.Is(errcode.Unknown)
		return refusal(w.describe(c), refused)
	}
	c.done = true
	if c.reply != nil {
		*c.reply = v
	}
	return nil
}

func mayPass(r errcode.Reply) bool { return retry.JudgeReply(r) != retry.Lasting }

// refusal returns the error for an error reply.
func refusal(what string, r errcode.Reply) error {
	if mayPass(r) {
		return retryable(respclient.ReplyError(r))
	}
	return fmt.Errorf("the cluster refuses %s: %w", what, respclient.ReplyError(r))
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
