// Package feedcheck is the workload for change feeds that the simulations and the chaos runs share. It defines a feed
// of all keys, whoever writes them, and follows it as docs/build/FEEDS.md says: with XREAD and with FEED READ at any
// node, and with XREADGROUP. The consumers lose replies and send their commands again, as libraries do. They are killed
// now and then, resume from the position that they have saved with their data, and start over after FEEDGAP. A writer
// of its own numbers its writes, each of which also moves money between two accounts.
//
// These are violations:
//
//   - a record that does not fit the consumer's mirror (package feedmirror), or a mirror that differs from the data in
//     the end;
//   - a record that names another predecessor than the last one that the consumer has got;
//   - an ID under which two consumers find different records, or before which they do;
//   - an acknowledged write that is missing, repeated or out of order between two gaps or flushes, and a refused one
//     that is there;
//   - accounts that do not balance at "left 0";
//   - a key whose epoch and ID do not rise, although the consumer waits at slots-in, and a slots-in after records
//     that a recovery has taken from the consumer in silence;
//   - FEEDGAP from a feed that has neither dropped the reader's records nor been through a recovery.
//
// Call Run beside the other workloads, and Finish once they have stopped and the cluster is healed.
package feedcheck

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
)

// Name is the name of the feed.
const Name = "all"

const (
	groupName     = "mirror"
	orderedOption = "ORDERED " + groupName
)

// Request is a command for the shard that has a stream.
type Request struct {
	Stream string
	DB     int
	// Stale lets any node answer from its own state. Other reads must be linearizable.
	Stale bool
	Words []string
}

// Conn reaches a cluster for one goroutine. It never repeats a write whose outcome is unknown.
type Conn interface {
	// Streams returns the names of the feed's streams in a fixed order, or none if it cannot tell.
	Streams() []string
	// Do returns the reply, which may be an error, or false if none has come.
	Do(r Request) (respclient.Value, bool)
	// Everywhere sends a change of the feed, and reports whether all shards have it now.
	Everywhere(words ...string) bool
	// Write sends a write to the shard of the keys with Options.Prefix.
	Write(words ...string) command.Outcome
}

// Options configure a Feed.
type Options struct {
	// Definition has the options of FEED CREATE, which is sent Delay after Run begins.
	Definition string
	Delay      time.Duration
	// Prefix starts the writer's keys. With shards it needs a hash tag.
	Prefix string
	// Databases are those that the workloads write.
	Databases []int
	// Pause is the longest wait between two writes, and between the reads of a consumer that has caught up.
	Pause time.Duration
	// Blocks makes the consumers wait in the server too.
	Blocks bool
	// Fetches, if set, says which stale keys the consumers get with FEED GET.
	Fetches func(key string) bool
	// Hides, if set, is a control. The consumer with XREAD (0) or XREADGROUP (1) never sees the records for which it is
	// true.
	Hides func(consumer int, r feedmirror.Record) bool

	// These must be safe for concurrent use. Rand returns a number in [0, n).
	Connect   func() Conn
	Rand      func(n int) int
	Violation func(format string, args ...any)
}

// Draw returns a Definition. Half of them have the small MAXBYTES, which a consumer that is down for long falls out of.
func Draw(rand func(n int) int, small, large string) string {
	pick := func(choices ...string) string { return choices[rand(len(choices))] }
	return pick("", orderedOption+" ") + "MAXBYTES " + pick(small, large) + pick("", " OLD") +
		pick("", " WHOLE 0", " WHOLE 0 CALLS", " WHOLE 100 CALLS") + pick("", "", " MAXAGE 3")
}

// Counts says how much has been done. Records counts those that a consumer has applied, and Compared the keys that
// Finish has.
type Counts struct{ Writes, Records, Moves, Fetched, Kills, Gaps, Compared int }

// Feed is the workload.
type Feed struct {
	o         Options
	journal   journal
	ledger    ledger
	consumers []*consumer

	mu     sync.Mutex
	counts Counts
}

// New returns a workload that has sent nothing yet.
func New(o Options) *Feed {
	f := &Feed{o: o}
	f.consumers = []*consumer{{Feed: f, way: byXRead}, {Feed: f, way: byGroup, group: groupName}, {Feed: f, way: byFeedRead}}
	return f
}

// Counts may be called at any time.
func (f *Feed) Counts() Counts {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.counts
}

func (f *Feed) count(field *int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	*field++
}

// Run writes and consumes until ctx is done.
func (f *Feed) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	conn := f.o.Connect()
	wg.Go(func() {
		for writer := f.o.Connect(); f.pause(ctx, f.o.Pause); {
			f.write(writer)
		}
	})
	if !tick.Sleep(ctx, f.o.Delay) || !f.create(ctx, conn) {
		return
	}
	for _, c := range f.consumers {
		wg.Go(func() { c.run(ctx) })
	}
}

// CreateCommand returns the command that defines the feed.
func (f *Feed) CreateCommand() []string {
	return strings.Fields("FEED CREATE " + Name + " " + f.o.Definition)
}

// create returns false if ctx is done first.
func (f *Feed) create(ctx context.Context, conn Conn) bool {
	for !conn.Everywhere(f.CreateCommand()...) {
		if !f.pause(ctx, f.o.Pause) {
			return false
		}
	}
	return true
}

// pause waits for a random time, and returns false if ctx is done first.
func (f *Feed) pause(ctx context.Context, most time.Duration) bool {
	return ctx.Err() == nil && tick.Sleep(ctx, f.upTo(most))
}

func (f *Feed) upTo(most time.Duration) time.Duration {
	return time.Duration(1+f.o.Rand(int(most/time.Microsecond))) * time.Microsecond
}
