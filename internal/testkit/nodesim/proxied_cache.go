package nodesim

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// The cacher behind the proxy keeps the values of a few counters until CLIENT TRACKING invalidates them, as rueidis
// does. The cacher increments the counters itself, on the same connection and on a second one.
//
// Each of its pipelines begins with the read of another key in the counters' slot. That read comes behind every write
// that was acknowledged before, and so behind their invalidations. Once it is answered, no cached value may be older
// than those writes.

const (
	cachedKeys  = 4
	cachePeriod = 2 * clerkPeriod / 3
	// incomingMax is far more than the messages that can arrive between two pipelines.
	incomingMax = 1 << 10
)

type cacher struct {
	a      *proxied
	random *rand.Rand
	writer *proxiedConn

	// conn is nil unless it is open. incoming has its replies and invalidations in their order, and is closed at its end.
	conn     *respclient.Conn
	incoming chan respclient.Value
	// alive is when the last pipeline that conn has answered was sent.
	alive time.Time

	// cached has the values in the cache, and written the highest that were acknowledged.
	cached, written map[string]int64
}

func (a *proxied) runCacher(random *rand.Rand) {
	c := &cacher{a: a, random: random, writer: a.newConn()}
	c.cached, c.written = map[string]int64{}, map[string]int64{}
	defer c.writer.close()
	defer c.close()
	for a.awaitTurn(cachePeriod) {
		history := a.history()
		if history == "" || c.conn == nil && !c.connect() {
			continue
		}
		c.refresh(history)
		key := cachedKey(history, random.IntN(cachedKeys))
		c.noteWrite(history, key, c.writer.exchange([][]string{{"INCR", key}}, func() {})[0])
	}
}

func cachedKey(history string, number int) string {
	return fmt.Sprintf("p:cached:{%s}:%d", history, number)
}

// connect chooses a mode of tracking.
func (c *cacher) connect() bool {
	conn, err := c.a.w.login().at(c.a.w.outside.dialProxy())
	if err != nil {
		return false
	}
	c.conn = conn
	tracking := []string{"CLIENT", "TRACKING", "ON"}
	if c.random.IntN(3) == 0 {
		tracking = append(tracking, "BCAST", "PREFIX", "p:cached:")
	}
	c.alive = time.Now()
	for _, command := range [][]string{{"HELLO", "3"}, tracking} {
		if _, err := respclient.Check(conn.Do(command...)); err != nil {
			c.close()
			return false
		}
	}
	c.a.w.notef("the cache sends %q", tracking)
	incoming := make(chan respclient.Value, incomingMax)
	c.incoming = incoming
	c.a.w.running.Go(func() { receiveAll(conn, incoming) })
	return true
}

func receiveAll(conn *respclient.Conn, into chan<- respclient.Value) {
	defer close(into)
	for {
		v, err := conn.Receive()
		if err != nil {
			return
		}
		into <- v
	}
}

// close empties the cache, as libraries do.
func (c *cacher) close() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
	c.conn = nil
	clear(c.cached)
}

// drawPipeline reads what the cache lacks. A write behind the reads takes them into the log, so they may be settled.
func (c *cacher) drawPipeline(history string) [][]string {
	commands := [][]string{{"EXISTS", cachedKey(history, cachedKeys)}}
	for i := range cachedKeys {
		if _, has := c.cached[cachedKey(history, i)]; !has {
			commands = append(commands, []string{"GET", cachedKey(history, i)})
		}
	}
	if c.random.IntN(2) == 0 {
		commands = append(commands, []string{"INCR", cachedKey(history, c.random.IntN(cachedKeys))})
	}
	return commands
}

func (c *cacher) refresh(history string) {
	commands := c.drawPipeline(history)
	var requests []byte
	for _, command := range commands {
		requests = respclient.AppendCommand(requests, command...)
	}
	sent := time.Now()
	_ = c.conn.SendRaw(requests) // After a failure, incoming is closed.
	for _, command := range commands {
		reply, open := c.nextReply()
		if !open {
			c.expectNoFailure(c.alive, "loses its connection")
			c.close()
			return
		}
		switch name, key := command[0], command[1]; {
		case reply.IsError():
			c.expectNoFailure(sent, "gets "+reply.Str)
		case name == "EXISTS":
			c.checkCache(history)
		case name == "GET":
			c.cached[key], _ = strconv.ParseInt(reply.Str, 10, 64) // A missing key counts as 0.
		default:
			c.noteWrite(history, key, reply)
		}
	}
	c.alive = sent
}

// nextReply applies the invalidations in front of the reply.
func (c *cacher) nextReply() (reply respclient.Value, open bool) {
	for v := range c.incoming {
		if v.Kind != respclient.Push {
			return v, true
		}
		keys := v.Elems[1]
		if keys.IsNull() {
			clear(c.cached)
		}
		for _, key := range keys.Strings() {
			delete(c.cached, key)
		}
	}
	return reply, false
}

func (c *cacher) noteWrite(history, key string, reply respclient.Value) {
	if !reply.IsError() && c.a.history() == history {
		c.written[key] = reply.Int
	}
}

func (c *cacher) checkCache(history string) {
	for i := range cachedKeys {
		key := cachedKey(history, i)
		if value, has := c.cached[key]; has && value < c.written[key] && c.a.history() == history {
			c.a.w.violatef("a stale cache behind the proxy: %s is %d, and nothing has told of %d", key, value, c.written[key])
			delete(c.cached, key)
		}
	}
}

// expectNoFailure judges a failure whose cause lies after that time.
func (c *cacher) expectNoFailure(since time.Time, what string) {
	if c.a.flawless.Load() || c.a.expectsNoErrors(since) {
		c.a.w.violatef("an error behind the proxy for one death: the cache %s", what)
	}
}
