package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	batchRecords    = 1000
	blockMillis     = 1000 // how long a read waits, and so how soon a new shard is noticed
	learnedAddrsMax = 256
)

// noFeed is the reply of a shard that lacks the feed.
type noFeed struct{ error }

// nodes has the addresses that the connections of one Run share. Learning them needs no special permission.
type nodes struct {
	feed    string
	options clusterclient.Options
	given   []string

	mu      sync.Mutex
	learned []string // the newest first; empty until a node has answered
}

func (n *nodes) learn(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	others := slices.DeleteFunc(n.learned, func(other string) bool { return other == addr })
	n.learned = slices.Insert(others[:min(len(others), learnedAddrsMax-1)], 0, addr)
}

// next returns an address that has not been tried, or "", and whether any node has ever answered.
func (n *nodes) next(tried map[string]bool) (addr string, reached bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, addr := range slices.Concat(n.learned, n.given) {
		if !tried[addr] {
			return addr, len(n.learned) > 0
		}
	}
	return "", len(n.learned) > 0
}

// connection is a stream at the leader of a shard. A follower has the same records, but one that is cut off would keep
// its readers waiting.
type connection struct {
	*nodes
	shard string

	conn    *respclient.Conn // nil until the first call
	addr    string           // of conn
	unwatch func() bool
	latest  map[string]string // the reply to FEED INFO
}

func (c *connection) close() {
	if c.conn != nil {
		c.unwatch()
		_ = c.conn.Close() // Nothing was left to send.
		c.conn = nil
	}
}

// do sends a command, and tells the errors that may pass from the others.
func (c *connection) do(args ...string) (respclient.Value, error) {
	v, err := c.conn.Do(args...)
	if err != nil {
		return v, retry.NotYet(err)
	}
	if !v.IsError() {
		return v, nil
	}
	switch reply := errcode.OfValue(v); reply.Code() {
	case errcode.FeedGap:
		return v, fmt.Errorf("%w %s", ErrGap, reply.Detail())
	case errcode.Ask, errcode.Moved:
		if to, ok := reply.Redirect(c.addr); ok {
			c.learn(to.Addr)
		}
	case errcode.Err, errcode.NoAuth, errcode.NoPerm:
		return v, clusterclient.NodeError(v)
	case errcode.NoFeed:
		// Only FEED INFO tells that a feed is gone. A stream may have been renamed.
		if args[0] == "FEED" && args[1] != "READ" {
			return v, noFeed{errors.New(v.Str)}
		}
	}
	return v, retry.NotYet(respclient.ReplyError(v.Str))
}

// connect tries the nodes, and those that they name, until one leads the shard.
func (c *connection) connect(ctx context.Context) error {
	failure := errors.New("no address was given")
	for tried := map[string]bool{}; c.conn == nil; {
		addr, reached := c.next(tried)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case addr == "" && reached:
			return retry.NotYet(failure)
		case addr == "": // A wrong address is more likely than a failure that will pass.
			return retry.Final(failure)
		}
		tried[addr] = true
		err := c.tryNode(ctx, addr)
		if err == nil {
			break
		}
		c.close()
		if !retry.MayPass(err) {
			return err
		}
		failure = fmt.Errorf("node at %s: %w", addr, err)
	}
	return nil
}

func (c *connection) tryNode(ctx context.Context, addr string) error {
	conn, err := clusterclient.Dial(ctx, addr, c.options)
	if err != nil {
		return retry.NotYet(err) // Even a refused login may pass, because a new shard gets its users later.
	}
	c.addr = addr
	c.conn, c.unwatch = conn, context.AfterFunc(ctx, func() { _ = conn.Close() })
	hello, err := c.do("HELLO", "2")
	if retry.MayPass(err) {
		return retry.NotYet(c.options.DiagnoseNoReply(ctx, addr, err))
	}
	if err != nil {
		return err
	}
	c.learn(addr)
	c.learnPeers()
	if hello.Fields()["role"] != "master" {
		return clusterclient.ErrNoLeader
	}
	if c.shard == "" {
		return nil
	}
	// Another shard replies with ASK, and so with the next address to try.
	if _, err := c.do("XLEN", changefeed.StreamName(c.feed, c.shard)); errcode.Is(err, errcode.Ask) {
		return err
	}
	in, err := c.info(ctx)
	if err == nil && in.shard != c.shard {
		return retry.NotYet(errors.New("it does not know shard " + c.shard))
	}
	return err
}

// learnPeers notes the other nodes of this one's shard, and last its leader. A port without Sentinel names none.
func (c *connection) learnPeers() {
	masters, _ := c.do("SENTINEL", "MASTERS")
	for _, master := range masters.Elems {
		peers, _ := c.do("SENTINEL", "SENTINELS", master.Fields()["name"])
		for _, node := range append(peers.Elems, master) {
			c.learn(net.JoinHostPort(node.Fields()["ip"], node.Fields()["port"]))
		}
	}
}

func (c *connection) info(ctx context.Context) (in info, err error) {
	if err := c.connect(ctx); err != nil {
		return in, err
	}
	v, err := c.do("FEED", "INFO", c.feed)
	if err != nil {
		return in, err
	}
	f := v.Fields()
	c.latest = f
	// After an unshard the stream keeps its place in a Position.
	shard := cmp.Or(f["shard"], f["former-shard"])
	in = info{
		shard: shard, epoch: f["epoch"], complete: f["records-added"] == f["length"], scanning: f["scanning"] == "1",
		identity: f["identity"],
	}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if v.Elems[i].Str == "streams" {
			for _, name := range v.Elems[i+1].Strings() {
				_, shard, _ := changefeed.ParseStreamName(name)
				in.shards = append(in.shards, cmp.Or(shard, in.shard))
			}
		}
	}
	err = cmp.Or(in.dropped.UnmarshalText([]byte(f["dropped-id"])), in.last.UnmarshalText([]byte(f["last-id"])))
	return in, err
}

func (c *connection) scan(ctx context.Context) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	_, err := c.do("FEED", "SCAN", c.feed)
	return err
}

func (c *connection) read(after ID, wait bool) (records []Record, err error) {
	options := []string{"XREAD", "COUNT", strconv.Itoa(batchRecords)}
	if wait {
		options = append(options, "BLOCK", strconv.Itoa(blockMillis))
	}
	for {
		v, err := c.do(append(options, "STREAMS", c.latest["stream"], after.String())...)
		if err != nil || len(v.Elems) == 0 {
			return nil, err
		}
		if len(v.Elems[0].Elems) != 2 {
			return nil, respclient.ErrProtocol
		}
		if records, err = c.appendRecords(records, v.Elems[0].Elems[1].Elems); err != nil {
			return nil, err
		}
		if len(records) == 0 || records[len(records)-1].Left == 0 {
			return records, nil
		}
		// COUNT has split a unit, so fetch just the rest of it.
		last := records[len(records)-1]
		options, after = []string{"XREAD", "COUNT", strconv.FormatInt(last.Left, 10)}, last.ID
	}
}

func (c *connection) appendRecords(records []Record, entries []respclient.Value) ([]Record, error) {
	for _, entry := range entries {
		r, err := parseRecord(entry)
		if err != nil {
			return nil, err
		}
		r.Shard = c.latest["shard"]
		r.NoValues = c.latest["values"] == "0"
		records = append(records, r)
	}
	return records, nil
}
