package series

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// edit is a series that a call is changing. It tells the feeds what changes, and must end with save.
type edit struct {
	*Series
	tx    *engine.Tx
	key   []byte
	item  *store.Item // nil for a new key
	patch *patch.Patch
	// formerHorizon is the horizon before the edit.
	formerHorizon int64
	backfill      *backfill
}

// beginEdit takes the series of an item, or a new one without an item.
func beginEdit(tx *engine.Tx, key []byte, it *store.Item, s *Series) edit {
	e := edit{Series: s, tx: tx, key: key, item: it, patch: tx.Patch(key), formerHorizon: s.Horizon()}
	if it != nil {
		e.Series = engine.Writable(tx, s, nil)
	}
	tx.Spend(lookupSteps)
	return e
}

func (e *edit) save() {
	if horizon := e.Horizon(); horizon < e.formerHorizon { // Hidden samples may have come back.
		e.patch.AddSamples(horizon, e.formerHorizon-1)
	}
	if e.patch != nil && e.Horizon() > 0 { // After each change a feed asks for the samples that have not expired.
		e.samples.Bookmark(e.Horizon())
	}
	e.tx.Store(e.key, e.item, e.Series)
}

func (e *edit) saveAndNotify(event string) {
	e.save()
	e.tx.Event(command.EventModule, event, e.key)
}

// put adds or replaces a sample. It does not run the rules.
func (e *edit) put(s samples.Sample) {
	chunks, horizon, appends := e.samples.ChunkCount(), e.Horizon(), e.endsBefore(s.Time)
	if appends {
		e.patch.AppendSample(e.samples.Last().Time, patch.Sample(s))
		e.samples.Append(s)
	} else {
		e.patch.AddSamples(s.Time, s.Time)
		e.tx.Spend(e.samples.Put(s) * (decodeSteps + encodeSteps))
	}
	if e.samples.ChunkCount() > chunks && (appends || e.tx.HasLevel(release.LevelSeriesBatches)) {
		// With the former horizon, one sample with a wrong time removes nothing, and TS.DEL can undo it.
		e.trim(horizon)
	}
}

// trim removes the chunks that end before a horizon. It is due whenever the series has got another chunk.
func (e *edit) trim(horizon int64) {
	if p := e.backfill.find(store.UnsafeString(e.key)); p != nil {
		p.trimBefore = horizon
		return
	}
	chunks := e.samples.ChunkCount()
	e.samples.Trim(horizon)
	if removed := chunks - e.samples.ChunkCount(); removed > 0 {
		e.tx.Spend(removed * lookupSteps)
		e.patch.RemoveSamples(0, horizon-1)
	}
}

// remove deletes the samples of a span, and returns their number. It does not run the rules.
func (e *edit) remove(span samples.Span) int {
	count, chunks := e.samples.Len(), e.samples.ChunkCount()
	kept, steps := e.samples.Delete(span), decodeSteps+encodeSteps
	if e.samples.Len() == count && e.tx.HasLevel(release.LevelSeriesBatches) {
		steps = decodeSteps
	}
	e.tx.Spend(kept*steps + max(chunks-e.samples.ChunkCount(), 0)*lookupSteps)
	e.patch.RemoveSamples(span.From, span.To)
	return count - e.samples.Len()
}

// stored returns the series at a key or nil, for an estimate. It has no effects, and the key may have expired.
func stored(tx *engine.Tx, key []byte) *Series { return Of(tx.Keyspace.Get(tx.HashOf(key), key)) }

// sampleBytes is the most that a sample takes on average, with its share of the smallest chunk.
const sampleBytes = 64

// reserveEdits asks the budget for one sample at every stride-th key and in the destinations of its rules, and for the
// copies that a rollback needs of them all.
func reserveEdits(tx *engine.Tx, keys [][]byte, stride int, r command.Reply) bool {
	// Most calls fit whatever rules they meet, and need not look their keys up twice.
	const unseenBytesMax = 8 << 20
	least := len(keys) / stride * sampleBytes
	if most := int64(least) * (1 + rulesMax); !tx.State.Undo.On && most <= min(tx.Room(), unseenBytesMax) {
		return tx.Reserve(least, r)
	}
	growth, copies := 0, 0
	copied := map[*Series]bool{}
	for i := 0; i < len(keys); i += stride {
		s := stored(tx, keys[i])
		if s == nil {
			continue
		}
		growth += (1 + len(s.rules)) * sampleBytes
		if tx.State.Undo.On && !copied[s] {
			copied[s] = true
			copies += s.copyBytes()
		}
	}
	return tx.Reserve(growth, r) && tx.Overwrite(copies, r)
}

// copyBytes estimates what an edit copies of a series and its destinations, if their former state must be kept.
func (s *Series) copyBytes() int {
	return seriesBytes + s.samples.TailBytes() + len(s.rules)*(ruleBytes+seriesBytes+samples.ChunkBytesMax)
}
