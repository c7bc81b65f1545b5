package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// staleMaxDefault is well above the eight seconds for which docs/start/GUARANTEES.md lets a cache be out of date.
const staleMaxDefault = 25 * time.Second

// cache keeps values as a library with client-side caching does, behind the proxy. Once a write is acknowledged, the
// cache must lose the former value: by an invalidation of the key or of all keys, or by the end of its connection.
//
// Only one client writes a key, and it waits for the invalidation before it goes on. So a value that is cached when its
// key's write begins is out of date when the write is acknowledged.
type cache struct {
	*run
	flushes, ends atomic.Int64
}

func newCache(r *run) Workload { return &cache{run: r} }

// cacher is a client with a cache. The values themselves do not matter, so holds has only their keys.
type cacher struct {
	*client
	w     *cache
	optIn bool
	holds map[string]bool
}

// Run implements Workload.
func (w *cache) Run(ctx context.Context) {
	w.drive(ctx, func(writer *client) {
		c := &cacher{client: newClient(ctx, w.run, writer.id), w: w, holds: map[string]bool{}}
		defer c.close()
		keys := w.ownKeys(writer)
		for number := 1; writer.begin(); number++ {
			if c.conn == nil && !c.track() {
				continue
			}
			set := []string{"SET", keys[writer.rng.IntN(len(keys))], strconv.Itoa(number)}
			if c.change(writer, keys, set) == check.Acked {
				c.awaitInvalidation(set[1])
			}
		}
	})
}

// track connects with an empty cache, in one of the modes of CLIENT TRACKING.
func (c *cacher) track() bool {
	clear(c.holds)
	if !c.connect(c.ctx, c.isLeader) {
		return false
	}
	on := []string{"CLIENT", "TRACKING", "ON"}
	mode := c.rng.IntN(4)
	c.optIn = mode == 1
	switch mode {
	case 1:
		on = append(on, "OPTIN")
	case 2:
		on = append(on, "OPTOUT")
	case 3:
		on = append(on, "BCAST")
		for _, key := range c.w.ownKeys(c.client) {
			on = append(on, "PREFIX", key)
		}
	}
	for _, words := range [][]string{{"HELLO", "3"}, on} {
		if c.pipeline(words) != check.Acked {
			c.disconnect()
			sleep(c.ctx, retryPause)
			return false
		}
	}
	return true
}

// change fills the cache, and then has the key written by the writer or by the cache's own connection. In the latter
// case the reads share a batch with the write, so that a failover makes the proxy settle them.
func (c *cacher) change(writer *client, keys, set []string) check.Outcome {
	var reads [][]string
	for _, key := range keys {
		if c.holds[key] {
			continue
		}
		if c.optIn {
			reads = append(reads, []string{"CLIENT", "CACHING", "YES"})
		}
		reads = append(reads, []string{"GET", key})
	}
	if c.rng.IntN(2) == 0 {
		outcome := c.pipeline(append(reads, set)...)
		c.countWrite(outcome)
		return outcome
	}
	c.pipeline(reads...)
	_, outcome, _ := writer.write(set...)
	return outcome
}

// pipeline follows the replies and the invalidations in their order. It returns the outcome of the last command.
func (c *cacher) pipeline(cmds ...[]string) (outcome check.Outcome) {
	var raw []byte
	for _, words := range cmds {
		raw = respclient.AppendCommand(raw, words...)
	}
	err := c.conn.SendRaw(raw)
	tracked := true
	for err == nil && len(cmds) > 0 {
		var v respclient.Value
		if v, err = c.receive(); err != nil || v.Kind == respclient.Push {
			continue
		}
		words := cmds[0]
		cmds = cmds[1:]
		outcome = c.outcomeOf(v, words)
		if words[0] == "GET" {
			c.countRead(outcome == check.Acked)
			c.holds[words[1]] = outcome == check.Acked && tracked
		}
		tracked = words[0] != "CLIENT" || outcome == check.Acked // A refused CLIENT CACHING leaves the next read untracked.
	}
	if err != nil {
		c.lose()
		return check.Unknown
	}
	return outcome
}

// receive returns the next reply or push, and obeys an invalidation.
func (c *cacher) receive() (respclient.Value, error) {
	v, err := c.conn.Receive()
	if err != nil || v.Kind != respclient.Push || len(v.Elems) != 2 || v.Elems[0].Str != "invalidate" {
		return v, err
	}
	if v.Elems[1].IsNull() {
		c.w.flushes.Add(1)
		clear(c.holds)
	}
	for _, key := range v.Elems[1].Elems {
		delete(c.holds, key.Str)
	}
	return v, nil
}

func (c *cacher) lose() {
	c.w.ends.Add(1)
	c.disconnect()
	clear(c.holds)
}

// awaitInvalidation sends nothing, because an application that finds all its values in the cache sends nothing either.
func (c *cacher) awaitInvalidation(key string) {
	written := c.seconds()
	for c.holds[key] {
		c.conn.Timeout = c.o.StaleMax
		v, err := c.receive()
		c.conn.Timeout = c.timeout()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.addViolations(fmt.Sprintf("%s: %s was written at %.1fs, and is still STALE in the cache", c.name, key, written))
		}
		if err != nil {
			c.lose()
		} else if v.Kind != respclient.Push {
			c.addViolations(fmt.Sprintf("%s: the reply %.100q answers no command", c.name, v.Flat()))
		}
	}
}

// Final implements Workload. The clients have waited for each invalidation.
func (w *cache) Final(context.Context) error { return nil }

// Check implements Workload.
func (w *cache) Check() Report {
	report := w.result()
	report.Details = fmt.Sprintf("%d caches were emptied, and %d lost their connection", w.flushes.Load(), w.ends.Load())
	return report
}
