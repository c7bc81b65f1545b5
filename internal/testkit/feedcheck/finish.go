package feedcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
)

const (
	// Keys still expire during a comparison, and commands hide them before they have a record. So a key that differs is
	// compared again after pauses that double, up to the last.
	firstPause = 50 * time.Millisecond
	lastPause  = 4 * time.Second
	// differencesMax limits the violations of one comparison.
	differencesMax = 5
)

// Finish lets the consumers catch up, and compares their mirrors with the data. It fails only if ctx is done first.
func (f *Feed) Finish(ctx context.Context) error {
	conn := f.o.Connect()
	if !f.create(ctx, conn) {
		return fmt.Errorf("the feed cannot be created: %w", context.Cause(ctx))
	}
	for _, c := range f.consumers {
		c.conn = conn
	}
	err := f.compareUntilEqual(ctx, conn)
	for _, c := range f.consumers {
		for _, s := range c.stretches {
			if err := s.check(f.journal.outcomes); err != nil {
				c.violation("it %v", err)
			}
		}
	}
	return err
}

// copyOf names a key in one consumer's mirror.
type copyOf struct {
	*consumer
	key feedmirror.Key
}

func (f *Feed) compareUntilEqual(ctx context.Context, conn Conn) error {
	var differences map[copyOf]error
	for pause := firstPause; pause <= lastPause; pause *= 2 {
		if err := f.catchUp(ctx); err != nil {
			return err
		}
		d := &data{ctx: ctx, conn: conn, replies: map[string]respclient.Value{}}
		d.list(f.o.Databases)
		suspects := slices.Collect(maps.Keys(differences))
		if differences == nil {
			suspects = f.allCopies(d)
		}
		differences = d.compare(suspects)
		if len(differences) == 0 && ctx.Err() == nil {
			return nil
		}
		if !tick.Sleep(ctx, pause) || ctx.Err() != nil {
			return fmt.Errorf("the feed's mirrors could not be compared: %w", context.Cause(ctx))
		}
	}
	for _, c := range slices.Collect(maps.Keys(differences))[:min(len(differences), differencesMax)] {
		c.violation("%d keys differ in the end: %v", len(differences), differences[c])
	}
	return nil
}

// catchUp steps the consumers in turns, so that a scan does not outrun one of them.
func (f *Feed) catchUp(ctx context.Context) error {
	for {
		busy := false
		for _, c := range f.consumers {
			busy = c.step() || busy
		}
		if !busy && !slices.ContainsFunc(f.consumers, (*consumer).isBehind) {
			return nil
		}
		if ctx.Err() != nil || !busy && !f.pause(ctx, firstPause) {
			return fmt.Errorf("the feed's consumers do not catch up (%+v): %w", f.Counts(), context.Cause(ctx))
		}
	}
}

// isBehind reports whether a scan is under way, or a stream has more records. Keys may go on expiring for long, so it
// reads on once after it has seen the end.
func (c *consumer) isBehind() bool {
	for _, at := range c.cursors {
		info, ok := c.info(at.stream)
		if !ok || info["scanning"] != "0" {
			return true
		}
		c.consume(at)
		if c.cursors == nil || feedmirror.CompareIDs(at.at, info["last-id"]) < 0 {
			return true
		}
		if c.way == byFeedRead && !at.complete {
			return true
		}
	}
	return c.cursors == nil
}

// allCopies returns the keys of the data and of each mirror.
func (f *Feed) allCopies(d *data) (all []copyOf) {
	for _, c := range f.consumers {
		for key := range d.streams {
			all = append(all, copyOf{c, key})
			f.count(&f.counts.Compared)
		}
		for _, key := range c.mirror.Keys() {
			if d.streams[key] == "" {
				all = append(all, copyOf{c, key})
			}
		}
	}
	return all
}

// data reads the keys with ordinary commands, once for all mirrors. Its results are invalid once ctx is done.
type data struct {
	ctx     context.Context
	conn    Conn
	streams map[feedmirror.Key]string // the shard of each key
	replies map[string]respclient.Value
}

func (d *data) list(databases []int) {
	d.streams = map[feedmirror.Key]string{}
	for _, stream := range d.conn.Streams() {
		for _, db := range databases {
			for _, name := range d.read(stream, db, []string{"KEYS", "*"}).Strings() {
				d.streams[feedmirror.Key{DB: db, Name: name}] = stream
			}
		}
	}
}

// read repeats a command until it is answered.
func (d *data) read(stream string, db int, words []string) respclient.Value {
	id := fmt.Sprint(stream, db, strings.Join(words, " "))
	reply, ok := d.replies[id]
	for !ok && d.ctx.Err() == nil {
		reply, ok = d.conn.Do(Request{Stream: stream, DB: db, Words: words})
		ok = ok && !reply.IsError()
		if !ok {
			tick.Sleep(d.ctx, firstPause)
		}
	}
	d.replies[id] = reply
	return reply
}

func (d *data) compare(copies []copyOf) map[copyOf]error {
	differences := map[copyOf]error{}
	for _, c := range copies {
		do := func(...string) respclient.Value { return respclient.Value{Kind: respclient.Simple, Str: "none"} } // to TYPE
		if stream := d.streams[c.key]; stream != "" {
			do = func(words ...string) respclient.Value { return d.read(stream, c.key.DB, words) }
		}
		if err := c.mirror.CompareKey(c.key, do, 0); err != nil {
			differences[c] = err
		}
	}
	return differences
}
