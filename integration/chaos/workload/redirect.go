package workload

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// redirectsMax is how often an operation follows MOVED before it counts as refused.
const redirectsMax = 3

// Tag returns the hash tag of all keys of the named workload. They share a slot, so that transactions can span them.
// Only the workloads that test the proxy have further Tags.
func Tag(name string) string { return "{" + name + "}" }

func (r *run) sharded() bool { return r.o.Owners != nil }

// roundTrip sends commands and follows MOVED, as a cluster client does. It does not resend a transaction that depends
// on a WATCH, which the new connection would lack.
func (c *client) roundTrip(cmds ...[]string) ([]respclient.Value, check.Span, error) {
	watching := c.watching
	c.watching = false
	if !watching && c.usesHTTP(cmds) {
		return c.exchangeHTTP(cmds)
	}
	for redirects := 0; ; redirects++ {
		replies, span, err := c.exchange(cmds...)
		if err != nil || watching || redirects == redirectsMax || !c.follow(movedTo(replies)) {
			return replies, span, err
		}
	}
}

// movedTo returns the address to which an operation was redirected as a whole, or "".
func movedTo(replies []respclient.Value) string {
	last := len(replies) - 1
	if !strings.HasPrefix(replies[last].Str, "EXECABORT ") { // Otherwise a queued command has the reason.
		replies = replies[last:]
	}
	for _, v := range replies {
		if v.IsError() && strings.HasPrefix(v.Str, "MOVED ") {
			return v.Str[strings.LastIndexByte(v.Str, ' ')+1:]
		}
	}
	return ""
}

// isRedirection reports whether a reply says where a command belongs, which is no concern of a proxy's client.
func isRedirection(v respclient.Value) bool {
	code, _, _ := strings.Cut(v.Str, " ")
	return v.IsError() && (code == "MOVED" || code == "ASK" || code == "ELSEWHERE" || code == "SKIPPED")
}

// follow connects to addr, unless it is empty, and reports whether that succeeded.
func (c *client) follow(addr string) bool {
	if addr == "" {
		return false
	}
	c.disconnect()
	c.turn++ // If the redirection is stale, another node may know better.
	c.try(c.ctx, addr, anyNode)
	return c.conn != nil
}

func anyNode(*respclient.Conn) bool { return true }

// dialLocal opens a connection for reads of a node's own state.
func (r *run) dialLocal(ctx context.Context, addr string, timeout time.Duration) (*respclient.Conn, error) {
	conn, err := r.dial(ctx, addr, timeout)
	if err != nil || !r.sharded() {
		return conn, err
	}
	if _, err := conn.Do("READONLY"); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// holders returns the nodes that have the workload's keys at the end of the run.
func (r *run) holders() []string {
	if r.sharded() {
		return r.o.Owners(r.prefix)
	}
	return r.o.Nodes()
}
