package feedcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
)

const (
	// A consumer is killed within lifetimeMax, and stays down for up to one of the downtimes.
	lifetimeMax   = 15 * time.Second
	shortDowntime = 300 * time.Millisecond
	longDowntime  = 6 * time.Second
)

// way is the command with which a consumer reads.
type way int

const (
	byXRead way = iota
	byGroup
	byFeedRead
)

// consumer follows all streams into one mirror, which it saves together with its cursors after each record.
type consumer struct {
	*Feed
	way   way
	group string // empty unless the way is byGroup
	conn  Conn

	// cursors is nil while the consumer has to start over.
	cursors []*cursor
	mirror  *feedmirror.Mirror
	// latest is the epoch and ID of the last record of each slot.
	latest    map[int]version
	stretches []*stretch
	// dying makes the consumer stop somewhere in its next batch, which it then does not acknowledge.
	dying bool
	// mayRewind is set once the group may be moved back at any time, by a command of unknown outcome.
	mayRewind bool
}

// cursor is a consumer's position in one stream.
type cursor struct {
	stream string
	// at is the saved ID, and last that of the last record that was applied. Only a control makes them differ.
	at, last string
	identity string
	// position and complete are from the last reply of FEED READ.
	position string
	complete bool
	// acked is an ID up to which the group has acknowledged everything.
	acked string
	// seams has the IDs on both sides of each recovery that the consumer has read across without an error.
	seams [][2]string
}

type version struct {
	epoch uint64
	id    string
}

func (c *consumer) violation(format string, args ...any) {
	c.o.Violation("the feed's consumer with %s: %s", [...]string{"XREAD", "XREADGROUP", "FEED READ"}[c.way], fmt.Sprintf(format, args...))
}

func (c *consumer) run(ctx context.Context) {
	c.conn = c.o.Connect()
	for ctx.Err() == nil {
		for end := time.Now().Add(c.upTo(lifetimeMax)); time.Now().Before(end) && ctx.Err() == nil; {
			if !c.step() {
				c.pause(ctx, c.o.Pause)
			}
		}
		c.dying = true
		c.step()
		c.dying = false
		c.count(&c.counts.Kills)
		c.pause(ctx, []time.Duration{shortDowntime, shortDowntime, longDowntime}[c.o.Rand(3)])
	}
}

// step takes one batch from each stream, and reports whether more is likely to be waiting.
func (c *consumer) step() (busy bool) {
	streams := c.conn.Streams()
	if len(streams) == 0 {
		return false
	}
	if !slices.EqualFunc(streams, c.cursors, func(name string, at *cursor) bool { return name == at.stream }) {
		return c.startOver(streams)
	}
	for _, at := range c.cursors {
		busy = c.consume(at) || busy
		if c.cursors == nil {
			return false
		}
	}
	if !busy {
		c.fetchStale()
	}
	return busy
}

// startOver notes the last IDs, begins empty and asks for a scan. It reports whether all of that has worked.
func (c *consumer) startOver(streams []string) bool {
	c.cursors = nil
	cursors := c.findCut(streams)
	if cursors == nil {
		return false
	}
	for _, at := range cursors {
		if c.way == byGroup && !c.position(at) {
			return false
		}
	}
	owed := c.journal.begun()
	if c.way != byFeedRead && !c.conn.Everywhere("FEED", "SCAN", Name) {
		return false
	}
	c.cursors, c.mirror, c.latest = cursors, newMirror(), map[int]version{}
	c.mirror.Restart()
	c.mirror.MayLackKeys = len(streams) > 1
	c.beginStretch(owed)
	return true
}

// findCut returns cursors at the ends of the streams with no move between them, or nil. If the target's were past a
// move and the source's before it, nothing would make the target's records wait.
func (c *consumer) findCut(streams []string) (cursors []*cursor) {
	var epochs []string
	for _, stream := range streams {
		info, ok := c.info(stream)
		if !ok {
			return nil
		}
		epochs = append(epochs, info["epoch"])
	}
	for i, stream := range streams {
		info, ok := c.info(stream)
		if !ok || info["epoch"] != epochs[i] {
			return nil
		}
		id := info["last-id"]
		cursors = append(cursors, &cursor{stream: stream, at: id, last: id, identity: info["identity"], position: id + "/scan"})
	}
	return cursors
}

// consume applies the next batch of a stream as far as it can, and reports whether that was a full one.
func (c *consumer) consume(at *cursor) (full bool) {
	if c.way == byFeedRead {
		return c.consumeBatch(at)
	}
	batch := c.read(at)
	if c.dying {
		batch = batch[:c.o.Rand(len(batch)+1)]
	}
	done := 0
	for ; done < len(batch); done++ {
		r := batch[done]
		if c.group != "" && feedmirror.CompareIDs(r.ID, at.at) <= 0 {
			continue // It was saved, but not acknowledged.
		}
		if !c.checkPredecessor(at, r) {
			return false
		}
		if !c.mayApply(r) {
			break
		}
		c.apply(at, r)
	}
	if c.group != "" && !c.dying && done > 0 {
		c.acknowledge(at, batch[:done])
	}
	return done >= batchMax
}

// checkPredecessor starts over if a record does not follow the saved ID. The manual's loop must never come to that,
// unless an XGROUP SETID of unknown outcome has hidden the gap of a recovery.
func (c *consumer) checkPredecessor(at *cursor, r feedmirror.Record) bool {
	if r.Follows(at.at, at.identity) {
		return true
	}
	if !c.mayRewind {
		c.violation("at %s of %s it got %v, which follows %s of %s", at.at, at.identity, r, r.Prev, r.Feed)
	}
	c.cursors = nil
	return false
}

// mayApply keeps the order of keys that move between shards.
func (c *consumer) mayApply(r feedmirror.Record) bool {
	if r.Op != changefeed.OpSlotsIn {
		return true
	}
	move, _ := r.Details() // The mirror reports an error.
	source := c.cursorOf(move.Shard)
	return move.After == "" || (source != nil && feedmirror.CompareIDs(source.at, move.After) >= 0)
}

func (at *cursor) advance(id string) {
	if eraOf(id) != eraOf(at.at) {
		at.seams = append(at.seams, [2]string{at.at, id})
	}
	at.at = id
}

func (c *consumer) apply(at *cursor, r feedmirror.Record) {
	at.advance(r.ID)
	if c.o.Hides != nil && c.o.Hides(int(c.way), r) {
		return
	}
	if err := c.mirror.Apply(r); err != nil {
		c.violation("%s: %v", r.Stream, err)
	}
	c.checkRecord(r, at.last)
	at.last = r.ID
}

// checkRecord makes the checks of a stream's record that need no mirror.
func (c *consumer) checkRecord(r feedmirror.Record, after string) {
	for _, err := range []error{c.ledger.add(r, after), c.checkOrder(r), c.checkMove(r)} {
		if err != nil {
			c.violation("%s: %v", r.Stream, err)
		}
	}
	c.audit(r)
	c.count(&c.counts.Records)
	if r.Op == changefeed.OpSlotsIn {
		c.count(&c.counts.Moves)
	}
}

func (c *consumer) checkOrder(r feedmirror.Record) error {
	if r.Key == "" {
		return nil
	}
	slot := slots.Of([]byte(r.Key))
	before := c.latest[slot]
	c.latest[slot] = version{r.Epoch, r.ID}
	if cmp.Or(cmp.Compare(r.Epoch, before.epoch), feedmirror.CompareIDs(r.ID, before.id)) <= 0 {
		return fmt.Errorf("%v of epoch %d comes after %s of epoch %d in its slot", r, r.Epoch, before.id, before.epoch)
	}
	return nil
}

// checkMove requires that the consumer has read the source's records up to a slots-in, and not merely passed their IDs.
func (c *consumer) checkMove(r feedmirror.Record) error {
	if r.Op != changefeed.OpSlotsIn {
		return nil
	}
	move, _ := r.Details() // The mirror reports an error.
	hidesMove := func(seam [2]string) bool {
		return feedmirror.CompareIDs(seam[0], move.After) < 0 && feedmirror.CompareIDs(move.After, seam[1]) < 0
	}
	if source := c.cursorOf(move.Shard); source != nil && slices.ContainsFunc(source.seams, hidesMove) {
		return fmt.Errorf("%v follows records that the source has lost, and no error has said so", r)
	}
	return nil
}

func (c *consumer) cursorOf(shard string) *cursor {
	for _, at := range c.cursors {
		if at.stream == changefeed.StreamName(Name, shard) {
			return at
		}
	}
	return nil
}

// fetchStale asks each shard for the values that records have left out.
func (c *consumer) fetchStale() {
	for _, key := range c.mirror.Stale() {
		if c.o.Fetches != nil && !c.o.Fetches(key.Name) {
			continue
		}
		for _, at := range c.cursors {
			reply, ok := c.conn.Do(Request{Stream: at.stream, DB: key.DB, Words: []string{"FEED", "GET", Name, key.Name}})
			if ok && !reply.IsError() {
				r, err := feedmirror.Parse(reply)
				r.Stream = at.stream
				if err == nil {
					err = c.mirror.ApplyFetched(r)
					c.count(&c.counts.Fetched)
				}
				if err != nil {
					c.violation("FEED GET: %v", err)
				}
			}
		}
	}
}
