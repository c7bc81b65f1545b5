package feed

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/encode"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A write of a few bytes can make a feed encode a value of WHOLE bytes, and all clients wait while an entry is applied.
// Two limits keep an entry short.
//
// A client's pipeline is cut into batches that can cost batchWorkBytesMax, so other clients get their turn between
// them. That slows the one client, and changes no record.
//
// Many clients together, or commands such as RENAME whose cost WHOLE does not bound, can still fill an entry. Once it
// has cost entryWorkBytesMax, its further changes of large values become patches or stale records.

const (
	batchWorkBytesMax = 16 << 20
	entryWorkBytesMax = valuesBytesMax
)

// work counts the bytes of whole values that the entry with an index has encoded. It decides records, so all nodes must
// count alike. No snapshot has it, because none falls into an entry.
type work struct {
	index uint64
	bytes int64
}

// encodeWhole is Encoder.Whole for a change. It fails for a large value if the entry has done its share of work.
func (s *Set) encodeWhole(tx *engine.Tx, it *store.Item, limit int) (_ encode.Value, fits bool) {
	if s.work.index != tx.State.Index {
		s.work = work{index: tx.State.Index}
	}
	if s.work.bytes >= entryWorkBytesMax && tx.HasLevel(release.LevelFeedWork) {
		limit = min(limit, wholeDefault)
	}
	if encode.LeastBytes(it) > limit {
		return encode.Value{}, false
	}
	v, fits := s.encoder.Whole(it, limit, tx)
	if fits {
		s.work.bytes += int64(v.Size())
	} else {
		s.work.bytes += int64(limit)
	}
	return v, fits
}

// MayJoinBatch reports whether a write may join a client's batch that has some already. It takes each of those to cost
// as much as this one can.
func (d *Directory) MayJoinBatch(writes int, c command.Call) bool {
	allowed := int64(batchWorkBytesMax / (writes + 1))
	if d == nil || d.workBytes <= allowed {
		return true
	}
	refs, _ := c.Spec.FindKeys(c.Args) // Malformed arguments change nothing.
	for i := range d.feeds {
		f := &d.feeds[i]
		isCovered := func(ref command.KeyRef) bool { return f.covers(c.DB, store.UnsafeString(c.Args[ref.Pos])) }
		if !changesOnlyGroups(c.Spec) && slices.ContainsFunc(refs, isCovered) {
			allowed -= f.workBytes()
		}
	}
	return allowed >= 0
}

// workBytes returns what a small change of one key can make the feed encode.
func (d *definition) workBytes() int64 {
	return d.Whole * (engine.BoolInt(!d.NoValues) + engine.BoolInt(d.Old))
}
