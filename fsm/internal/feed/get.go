package feed

import (
	"fmt"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/encode"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// fetchedBytesMax limits the value in a reply of FEED GET.
const fetchedBytesMax = min(store.StringBytesMax, math.MaxInt32)

func getCommand() engine.Command {
	s := spec("feed|get name key", 4, command.ReadOnly|command.NoScript|command.NoMulti,
		"Returns a record with the whole value of a key.")
	s.Keys, s.Complexity = []command.KeySpec{engine.KeyAt(3, command.RO|command.Access)}, "O(N) for a value of N bytes"
	return engine.Command{Spec: s, Run: feedGet}
}

// feedGet replies like XRANGE with one entry. Every later change of the key has a record after its ID.
//
// A consumer cannot go on without the value, so whatever an ordinary command can read must fit here too. The value is
// therefore measured first, and then encoded straight into the reply.
func feedGet(tx *engine.Tx, c *command.Call, r command.Reply) {
	s, f, err := find(tx.State, c.Args[2])
	key := c.Args[3]
	if err == nil && !f.covers(tx.DB, store.UnsafeString(key)) {
		err = fmt.Errorf("ERR feed %s does not cover that key in database %d", f.Name, tx.DB)
	}
	if err != nil {
		r.Error(err.Error())
		return
	}
	// A long read releases the lock, after which the feed may change.
	id, epoch, copied := s.stream(f).Last, epochOf(tx.State.Slots), *f
	rec := record{op: changefeed.OpDel, db: tx.DB, key: store.UnsafeString(key), cause: "get"}
	it := tx.Keyspace.Get(tx.HashOf(key), key) // An expired key counts until its record is written.
	if !copied.mayGet(tx, key, it, r) {
		return
	}
	if it != nil {
		rec.op = changefeed.OpPut
		rec.kind = it.Kind().String()
		rec.expires = it.ExpireAt()
	}
	if it != nil && !tx.Borrow(workingBytes(tx, &copied, it), r) {
		return
	}
	var value *encode.Measured
	if it != nil && !copied.NoValues {
		if value = measure(tx, it, r); value == nil {
			return
		}
		var more extra
		more.describe(value.Value)
		rec.extra = more.close()
	}
	replyRecord(id, new(recordFields).of(&rec, epoch, copied.Identity), value, r)
}

// workingBytes returns the memory that FEED GET needs besides its reply.
func workingBytes(tx *engine.Tx, f *feed, it *store.Item) int {
	const formerShare = 4
	switch {
	case tx.Logged() && !tx.HasLevel(release.LevelFeedPositions): // An entry must end as it does in older builds.
		return formerShare * int(it.CountedSize())
	case f.NoValues:
		return 0
	}
	return encode.MeasuringBytes(it)
}

// measure returns nil if the call has ended.
func measure(tx *engine.Tx, it *store.Item, r command.Reply) *encode.Measured {
	const passes = 4 // Measuring may have to start again for base64, and both take longer than copying.
	if !tx.AffordBytes(passes * int(it.CountedSize())) {
		return nil
	}
	value, fits := encode.Measure(it, fetchedBytesMax, tx)
	if !fits {
		r.Error("ERR the value takes more than 512 MiB in a record")
		return nil
	}
	return &value
}

// replyRecord writes a record that is in no stream. If value is not nil, it takes the place of that field.
func replyRecord(id stream.ID, fields [][]byte, value *encode.Measured, r command.Reply) {
	r.Array(2)
	r.BulkString(id.String())
	r.Array(len(fields))
	for pair := range slices.Chunk(fields, 2) {
		r.Bulk(pair[0])
		appender, appends := r.(command.Appender)
		switch {
		case value == nil || string(pair[0]) != "value":
			r.Bulk(pair[1])
		case appends:
			appender.BulkAppend(value.Len, value.AppendTo)
		default:
			r.Bulk(value.AppendTo(nil))
		}
	}
}
