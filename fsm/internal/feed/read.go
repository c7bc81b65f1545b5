package feed

import (
	"encoding/json"
	"errors"
	"math"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/encode"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

// FEED READ keeps a copy of the data exact without any state in the server. Each reader has a scan of its own, whose
// cursor is in its bookmark. A call returns the records after the bookmark. If those reach the end of the stream, it
// adds a page of the keys that exist. The page is from the very moment of the last record, so the reader needs no rule
// to order the two. It never runs ahead of its reader, and takes no room in the feed.
//
// The reader therefore needs nothing of the scans that all readers share, and passes over their records.

const (
	readCountDefault = 1000
	// readVisitsMax and readBytesMax end a reply early. They bound the time under the lock, and the reply's memory.
	readVisitsMax = 8192
	readBytesMax  = 4 << 20
)

func readCommand() engine.Command {
	s := spec("feed|read key position [COUNT count] [BLOCK milliseconds]", -4,
		command.ReadOnly|command.Blocking|command.NoScript|command.NoMulti,
		"Returns the next records of a feed, and the keys that exist at the reader's own pace.")
	s.Keys = []command.KeySpec{engine.KeyAt(2, command.RO|command.Access)}
	s.Complexity = "O(N) for N records that are returned"
	s.ReadsFeeds = true
	s.TimeoutPlace = effect.BlockOption(4)
	s.Timeout = func(args [][]byte) (int64, bool) {
		o, err := parseReadOptions(args[4:])
		return o.millis, err == nil && o.blocks
	}
	return engine.Command{Spec: s, Run: feedRead}
}

type readOptions struct {
	count  int
	blocks bool
	millis int64
}

func parseReadOptions(args [][]byte) (readOptions, error) {
	o := readOptions{count: readCountDefault}
	for ; len(args) >= 2; args = args[2:] {
		n, isInt := command.ParseInt(args[1])
		switch {
		case command.IsWord(args[0], "count") && isInt && n > 0:
			o.count = int(min(n, readVisitsMax))
		case command.IsWord(args[0], "block") && isInt && n >= 0 && n <= math.MaxInt32:
			o.blocks = true
			o.millis = n
		default:
			return o, errReadOptions
		}
	}
	if len(args) > 0 {
		return o, errReadOptions
	}
	return o, nil
}

var (
	errReadOptions = errors.New("ERR FEED READ takes COUNT with a positive number, and BLOCK with milliseconds")
	errPosition    = errors.New("ERR a position is $/scan, $, an ID, or what FEED READ has returned")
	// The keys would show changes of the script that have no record yet.
	errReadInScript = errors.New("ERR This Redis command is not allowed from script")
)

// batch is the reply to one FEED READ.
type batch struct {
	// feed is a copy, because a long read releases the lock.
	feed   feed
	stream *store.Stream
	epoch  uint64
	// next is the reader's position after the batch.
	next    bookmark
	records []stream.Entry
	page    []pagedKey
	bytes   int64
}

type pagedKey struct {
	db   int
	item *store.Item
}

func feedRead(tx *engine.Tx, c *command.Call, r command.Reply) {
	s := Of(&tx.State.Data)
	if f := s.withStream(c.Args[2]); f != nil && !s.mayRead(tx, c, f, 0, r) {
		return
	}
	o, err := parseReadOptions(c.Args[4:])
	var b *batch
	if err == nil {
		b, err = beginBatch(tx, c)
	}
	if err != nil {
		r.Error(err.Error())
		return
	}
	b.takeRecords(o.count)
	// A follower that is behind the reader has older keys than the reader has.
	if b.next.scan != nil && b.next.after == b.stream.Last && b.feed.showsKeys(tx.State) {
		b.takePage(tx.State, max(o.count-len(b.records), 1))
	}
	if len(b.page) > 0 && !s.mayRead(tx, c, &b.feed, b.pageTypes(), r) {
		return
	}
	switch next := b.next.String(); {
	case next != string(c.Args[3]):
		b.reply(tx, next, r)
	case o.blocks:
		tx.Wait(c, c.Args[2:3], r, r.NullArray)
	default:
		r.NullArray()
	}
}

// beginBatch checks the reader's position.
func beginBatch(tx *engine.Tx, c *command.Call) (*batch, error) {
	s := Of(&tx.State.Data)
	f := s.withStream(c.Args[2])
	switch {
	case tx.Scripted:
		return nil, errReadInScript
	case f == nil && !changefeed.IsStreamName(c.Args[2]):
		return nil, errors.New("ERR FEED READ takes the name of a stream, such as " + changefeed.StreamName("orders", ""))
	case f == nil:
		return nil, errors.New(s.errNoStream(string(c.Args[2])))
	case f.Identity == "":
		return nil, errors.New("TRYAGAIN the feed is being upgraded")
	}
	r := reading{feed: f, tx: tx, stream: s.stream(f)}
	from, ok := parseBookmark(string(c.Args[3]), r.stream.Last)
	if !ok {
		return nil, errPosition
	}
	if from.identity != "" && from.identity != f.Identity {
		return nil, errors.New(r.errGap("is not the one that this position is from"))
	}
	if from.after.IsZero() {
		from.after = f.oldestPosition()
	} else if text := r.checkAfter(from.after.AppendTo(nil)); text != "" {
		return nil, errors.New(text)
	}
	from.identity = f.Identity
	return &batch{feed: *f, stream: r.stream, epoch: epochOf(tx.State.Slots), next: from}, nil
}

// takeRecords takes whole units until it has about count records.
func (b *batch) takeRecords(count int) {
	first, _ := b.next.after.Next() // A position is never in the far future.
	visits, inUnit := 0, false
	for entry := range b.stream.Log.Range(first, stream.Max) {
		h := headOf(entry)
		isFull := len(b.records) >= count || visits >= readVisitsMax || b.bytes >= readBytesMax
		// A reader may have to wait for another stream at slots-in, so that record begins a batch.
		beginsBatch := h.op == changefeed.OpSlotsIn && len(b.records) > 0
		if (isFull && !inUnit) || beginsBatch {
			break
		}
		visits++
		inUnit = h.left != "0"
		b.next.after = entry.ID
		if !h.isOfSharedScan() {
			b.records = append(b.records, entry)
			b.bytes += h.bytes
			b.next.scan = h.scanAfter(b.next.scan)
		}
	}
}

// head has the fields of a stored record that FEED READ acts on.
type head struct {
	op, cause, value, left string
	bytes                  int64
}

func headOf(entry stream.Entry) (h head) {
	for name, value := range entry.All() {
		h.bytes += int64(len(name) + len(value))
		switch name {
		case "op":
			h.op = value
		case "cause":
			h.cause = value
		case "value":
			h.value = value
		case "left":
			h.left = value
		}
	}
	return h
}

func (h head) isOfSharedScan() bool {
	return h.cause == causeScan || h.op == changefeed.OpScanBegin || h.op == changefeed.OpScanEnd
}

// scanAfter returns what a reader has to scan once it has this record. Keys arrive without records of their own after a
// flush that was no FLUSHDB or FLUSHALL, and with slots.
func (h head) scanAfter(at *scan) *scan {
	switch h.op {
	case changefeed.OpFlush:
		if !strings.HasPrefix(h.cause, "flush") {
			return new(scan)
		}
	case changefeed.OpSlotsIn:
		var details changefeed.Details
		_ = json.Unmarshal([]byte(h.value), &details) // The feed has written it, and the slots too.
		gained, _ := slots.Parse(details.Slots)
		return at.with(gained)
	}
	return at
}

// showsKeys reports whether the keys are what the records say. A fenced shard does not know yet which are its own.
func (f *feed) showsKeys(state *engine.State) bool {
	isFenced := state.Slots != nil && state.Slots.Fenced
	return !isFenced && !f.awaitsCopy()
}

// takePage takes about count keys. A page is small beside MAXBYTES, so that the feed can hold what is written while the
// reader works on it.
func (b *batch) takePage(state *engine.State, count int) {
	visits := 0
	end := b.bytes + min(b.feed.MaxBytes/scanStepShare, readBytesMax)
	isFull := func() bool { return len(b.page) >= count || visits >= readVisitsMax || b.bytes >= end }
	done := b.next.scan.walk(&b.feed, state.DBs, isFull, func(db int, it *store.Item, wanted bool) {
		visits++
		if wanted {
			b.page = append(b.page, pagedKey{db, it})
			b.bytes += bareBytes(it.Key()) + min(it.CountedSize(), readBytesMax)
		}
	})
	if done {
		b.next.scan = nil
	}
}

// pageTypes returns the types of the values that the page shows.
func (b *batch) pageTypes() (types typeMask) {
	for _, key := range b.page {
		types |= b.feed.typeShownOf(key.item)
	}
	return types
}

// reply writes the position, whether the reader has all keys now, and the records.
func (b *batch) reply(tx *engine.Tx, next string, r command.Reply) {
	if !tx.Afford((len(b.records)+len(b.page))*len(fieldNames)*engine.ElementSteps) || !tx.AffordBytes(int(b.bytes)) {
		return
	}
	r.Array(3)
	r.BulkString(next)
	r.Int(engine.BoolInt(b.next.scan == nil))
	r.Array(len(b.records) + len(b.page))
	for _, entry := range b.records {
		r.Array(2)
		r.BulkString(entry.ID.String())
		r.Array(2 * entry.Fields)
		for name, value := range entry.All() {
			r.BulkString(name)
			r.BulkString(value)
		}
	}
	var encoder encode.Encoder
	var layout recordFields
	for _, key := range b.page {
		rec := scannedRecord(tx, &encoder, &b.feed, key.db, key.item, readBytesMax)
		replyRecord(b.next.after, layout.of(&rec, b.epoch, b.feed.Identity), nil, r)
	}
}
