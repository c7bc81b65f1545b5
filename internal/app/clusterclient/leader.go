package clusterclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	// A node has only one proposal per connection in flight, so a single connection would leave it idle during each
	// commit. Another one is used for every connCommands commands.
	spreadConnsMax = 4
	connCommands   = 250
)

// Leader holds numbered connections to the leader of one shard. It never repeats a command or replaces a connection
// by itself, so the caller alone decides what follows an unknown outcome. After a failure the connections are in no
// known state, and the caller must Close them before it goes on.
//
// Goroutines may call Conn at once with different numbers. Spread and Close must not overlap any other call.
type Leader struct {
	mu    sync.Mutex // guards the rest between calls of Addr and Conn
	admin *Admin
	addr  string
	found bool // addr has been looked up since the last Close
	conns map[int]*LeaderConn
	// silent has the client ids of Spread's connections to addr that have timed out. The node may still execute what
	// they sent, and would then overwrite newer values, so they are killed before anything else is sent.
	silent []string
}

// LeaderConn is a connection that belongs to a Leader. It waits ReplyTimeout for a reply.
type LeaderConn struct {
	*respclient.Conn
	// Buffer keeps the memory of one pipeline for the next.
	Buffer []byte

	id string // the reply to CLIENT ID, once Spread has asked
	db int
}

// NewLeader returns a Leader for the Admin's shard, which the caller must close. It sends nothing.
func NewLeader(a *Admin) *Leader { return &Leader{admin: a, conns: map[int]*LeaderConn{}} }

// Close closes the connections. The next use looks for the leader again.
func (l *Leader) Close() {
	for _, c := range l.conns {
		_ = c.Close() // Every command has been answered or given up.
	}
	clear(l.conns)
	l.found = false
}

// Addr returns the address that all connections go to until Close. The first call waits for a leader.
func (l *Leader) Addr(ctx context.Context) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.found {
		return l.addr, nil
	}
	addr, err := l.admin.LeaderAddr(ctx)
	if err != nil {
		return "", err
	}
	for ; len(l.silent) > 0 && addr == l.addr; l.silent = l.silent[1:] {
		if _, err := l.admin.Do(ctx, addr, "CLIENT", "KILL", "ID", l.silent[0]); err != nil && !as[*Refusal](err) {
			return "", err
		}
	}
	l.addr = addr
	l.found = true
	l.silent = nil
	return addr, nil
}

// Conn returns the connection with a number, and dials it if necessary.
func (l *Leader) Conn(ctx context.Context, number int) (*LeaderConn, error) {
	addr, err := l.Addr(ctx)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	held := l.conns[number]
	l.mu.Unlock()
	if held != nil {
		return held, nil
	}
	conn, err := DialForKeys(ctx, addr, l.admin.Options)
	if err != nil {
		return nil, err
	}
	conn.Timeout = ReplyTimeout
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[number] = &LeaderConn{Conn: conn}
	return l.conns[number], nil
}

// Spread divides a number of commands among a few connections to a database, and calls send for all ranges at once.
// If one of them times out, it is killed at the node before the Leader connects to that node again.
func (l *Leader) Spread(ctx context.Context, db, commands int, send func(c *LeaderConn, from, to int) error) error {
	if commands == 0 {
		return nil
	}
	conns, err := l.killableConns(ctx, min(1+commands/connCommands, spreadConnsMax))
	if len(conns) == 0 { // Fewer will do if the node is at maxclients.
		return Retryable(err)
	}
	errs := make([]error, len(conns))
	var all sync.WaitGroup
	for i, c := range conns {
		all.Go(func() {
			if errs[i] = c.Select(db); errs[i] == nil {
				errs[i] = send(c, i*commands/len(conns), (i+1)*commands/len(conns))
			}
		})
	}
	all.Wait()
	for i, err := range errs {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			l.silent = append(l.silent, conns[i].id)
		}
	}
	return cmp.Or(errs...)
}

// killableConns returns n connections with their client ids, or fewer and the reason.
func (l *Leader) killableConns(ctx context.Context, n int) (conns []*LeaderConn, _ error) {
	for i := range n {
		c, err := l.Conn(ctx, i)
		if err != nil {
			return conns, err
		}
		if c.id == "" {
			id, err := c.Do("CLIENT", "ID")
			if err != nil || errcode.OfValue(id).Is(errcode.MaxClients) {
				delete(l.conns, i)
				return conns, errors.Join(err, ReplyError(id), c.Close())
			}
			c.id = id.Text()
		}
		conns = append(conns, c)
	}
	return conns, nil
}

// Select changes the database if necessary. A caller that uses it must not send SELECT itself.
func (c *LeaderConn) Select(db int) error {
	if c.db == db {
		return nil
	}
	v, err := c.Do("SELECT", strconv.Itoa(db))
	if err != nil {
		return Retryable(err)
	}
	if v.IsError() {
		return Refused("database "+strconv.Itoa(db), errcode.OfValue(v))
	}
	c.db = db
	return nil
}

// Retryable marks an error with ErrRetry, unless only an upgrade can end it.
func Retryable(err error) error {
	if errors.Is(err, ErrOlder) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrRetry, err)
}

// Refused returns the error for an error reply in a pipeline. It is Retryable if the refusal may pass, and otherwise
// names what was refused.
func Refused(what string, r errcode.Reply) error {
	if retry.JudgeReply(r) != retry.Lasting {
		return Retryable(respclient.ReplyError(r))
	}
	return fmt.Errorf("the cluster refuses %s: %w", what, respclient.ReplyError(r))
}
