package simload

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/feedcheck"
)

// FeedConn implements feedcheck.Conn.
type FeedConn struct {
	// Shards returns the shards by the names of their streams.
	Shards func() map[string]*simtest.Sim
	// Writes sends a write to the owner of the writer's keys.
	Writes func(words ...string) command.Outcome
}

func (c FeedConn) Write(words ...string) command.Outcome { return c.Writes(words...) }

func (c FeedConn) Streams() (names []string) {
	for name := range c.Shards() {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func (c FeedConn) Do(r feedcheck.Request) (respclient.Value, bool) {
	s := c.Shards()[r.Stream]
	if s == nil {
		return respclient.Value{}, false
	}
	call := simtest.Call(r.Words...)
	call.DB = r.DB
	if call.Spec.Is(command.Write) {
		w := anyMember(s).Propose(call).Wait()
		return valueOf(w.Replies), w.Outcome == command.Applied
	}
	m, how := anyMember(s), simtest.Follower
	if all := s.Members(); r.Stale {
		m, how = all[s.Rand(len(all))], simtest.Stale
	}
	replies, err := m.ReadCall(how, call)
	return valueOf(replies), err == nil
}

func (c FeedConn) Everywhere(words ...string) bool {
	for _, stream := range c.Streams() {
		reply, ok := c.Do(feedcheck.Request{Stream: stream, Words: words})
		if !ok || reply.IsError() && !changefeed.ChangeIsDone(words[1], reply.Str) {
			return false
		}
	}
	return true
}

// valueOf converts a simtest.Reply.
func valueOf(replies []string) respclient.Value {
	var next func() respclient.Value
	next = func() respclient.Value {
		if len(replies) == 0 {
			return respclient.Value{}
		}
		v := respclient.Value{Kind: respclient.Kind(replies[0][0]), Str: replies[0][1:]}
		replies = replies[1:]
		n, _ := strconv.Atoi(v.Str)
		switch v.Kind {
		case respclient.Int:
			v.Int = int64(n)
		case respclient.Bool:
			if v.Str == "true" {
				v.Int = 1
			}
		case respclient.Map:
			n *= 2
			fallthrough
		case respclient.Array, respclient.Set:
			v.Str = ""
			for range n {
				v.Elems = append(v.Elems, next())
			}
		}
		return v
	}
	return next()
}

// finishLimit is the virtual time in which the consumers must catch up.
const finishLimit = 3 * time.Minute

// StartFeed runs a feed's workload. stop ends it, and may be called again. finish does that too, and checks it.
func StartFeed(o feedcheck.Options) (f *feedcheck.Feed, stop, finish func()) {
	f = feedcheck.New(o)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { f.Run(ctx) })
	stop = func() {
		cancel()
		wg.Wait()
	}
	return f, stop, func() {
		stop()
		ctx, cancel := context.WithTimeout(context.Background(), finishLimit)
		defer cancel()
		if err := f.Finish(ctx); err != nil {
			o.Violation("%v", err)
		}
	}
}
