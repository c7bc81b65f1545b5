package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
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
		c, err := clusterclient.Dial(ctx, l.addr, a.Options)
		if err != nil {
			return err
		}
		c.Timeout = clusterclient.ReplyTimeout
		id, err := c.Do("CLIENT", "ID")
		if err != nil || strings.HasPrefix(id.Str, "ERR max number") {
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
			return refusal("database "+strconv.Itoa(w.db), v.Str)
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
	refused := ""
	for range len(calls) + 2 {
		if v, err = c.Receive(); err != nil {
			return unanswered(calls, err)
		}
		if v.IsError() && refused == "" {
			refused = strings.TrimPrefix(v.Str, "EXECABORT Transaction discarded because of: ")
		}
	}
	switch {
	case strings.HasPrefix(refused, "UNKNOWN"):
		return unanswered(calls, errors.New(refused))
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
	switch {
	case c.question && !isRetryable(v.Str):
	case !v.IsError():
		notRenamed := v.Int == 0 && bytes.HasPrefix(w.buf[c.from:], []byte("*3\r\n$8\r\nRENAMENX"))
		c.exists = v.Kind == respclient.Int && notRenamed
		c.kept = c.exists
	case strings.HasPrefix(v.Str, "BUSYKEY"):
		c.exists = true
		c.kept = !c.unknown
	case c.unknown && isAlreadyApplied(v.Str), c.expires && strings.Contains(v.Str, "no such key"):
	case v.Str == "ERR non scaling filter is full": // RedisBloom replicates a BF.ADD that it has refused too.
	case w.global && strings.HasPrefix(v.Str, "ERR Library") && strings.HasSuffix(v.Str, "already exists"):
		return fmt.Errorf("%w: %w", refusal(w.describe(c), v.Str), errLibraryExists)
	case isRetryable(v.Str):
		c.unknown = c.unknown || strings.HasPrefix(v.Str, "UNKNOWN")
		return retryable(errors.New(v.Str))
	default:
		return refusal(w.describe(c), v.Str)
	}
	c.done = true
	if c.reply != nil {
		*c.reply = v
	}
	return nil
}

func isRetryable(text string) bool {
	return clusterclient.IsTransient(text) || strings.HasPrefix(text, "MOVED ")
}

// refusal returns the error for an error reply.
func refusal(what, text string) error {
	if isRetryable(text) {
		return retryable(errors.New(text))
	}
	return fmt.Errorf("the cluster refuses %s: %s", what, text)
}

// isAlreadyApplied reports whether an error reply is the expected result of applying a command twice.
func isAlreadyApplied(text string) bool {
	return strings.HasPrefix(text, "BUSYGROUP") || strings.Contains(text, "no such key") || strings.Contains(text, "ID specified in XADD is equal or smaller") ||
		strings.Contains(text, "already exists")
}

func (w *window) describe(c *call) string {
	args, _ := redisimport.NewCommandReader(bytes.NewReader(w.buf[c.from:c.to]), 0, len(w.buf)).Next()
	if len(args) < 2 || w.global {
		return fmt.Sprintf("%.32q", args[:min(len(args), 2)])
	}
	return fmt.Sprintf("%.32q of the key %.100q (database %d)", args[0], args[1], w.db)
}
