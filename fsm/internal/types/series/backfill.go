package series

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// backfill holds back the late samples of a TS.MADD, so that each chunk is encoded and each bucket computed once, and
// not once for each sample (ADR 69). Other commands have a nil backfill, and store a late sample at once.
type backfill struct {
	tx    *engine.Tx
	queue []*pending
	byKey map[string]*pending // has those of the queue that are not stored yet
	// outcomes are those from the first late sample on. Only the merge finds out whether its time is taken.
	outcomes []outcome
}

// pending is what remains to be done for one series.
type pending struct {
	key  string
	late []lateSample
	// changes are the stored samples that the rules have not seen.
	changes []change
	// trimBefore is the horizon of a trim that has to wait, because those buckets may need the samples.
	trimBefore int64
}

// change is the time of a late sample, with the horizon at its arrival. Further samples may have moved that since.
type change struct{ time, horizon int64 }

type lateSample struct {
	change
	value float64
	// outcome is an index into backfill.outcomes, or ruleResult.
	outcome int
}

// ruleResult marks a sample that a rule writes. It replaces any other, and runs no rules.
const ruleResult = -1

// find returns nil if nothing is pending for a key.
func (b *backfill) find(key string) *pending {
	if b == nil {
		return nil
	}
	return b.byKey[key]
}

func (b *backfill) pendingFor(key string) *pending {
	p := b.find(key)
	if p == nil {
		if b.byKey == nil {
			b.byKey = map[string]*pending{}
		}
		p = &pending{key: key}
		b.byKey[key] = p
		b.queue = append(b.queue, p)
	}
	return p
}

// hold takes a sample that precedes the last one of its series.
func (b *backfill) hold(key string, s samples.Sample, horizon int64, outcome int) {
	b.tx.Spend(lateSteps)
	p := b.pendingFor(key)
	p.late = append(p.late, lateSample{change{s.Time, horizon}, s.Value, outcome})
}

// catchUpStepsMax bounds the work of a call that goes back and forth between the two ends of a rule.
const catchUpStepsMax = sketch.StepsMax / 64

// catchUp precedes a client's sample for a key. If a rule writes there too, its results so far must come first.
func (b *backfill) catchUp(key []byte) {
	if b == nil || len(b.byKey) == 0 || engine.Spent(b.tx, nil) > catchUpStepsMax {
		return
	}
	if s := stored(b.tx, key); s != nil && s.source != nil {
		b.store(*s.source)
	}
}

func (b *backfill) storeAll() {
	for i := 0; i < len(b.queue); i++ { // Rules add their destinations to the queue.
		b.store(b.queue[i].key)
	}
}

// store does whatever is pending for a key.
func (b *backfill) store(key string) {
	p := b.find(key)
	if p == nil {
		return
	}
	delete(b.byKey, key)
	e := editLinked(b.tx, peek(b.tx, store.UnsafeBytes(key)))
	e.backfill = b
	merged := e.merge(p)
	if merged || len(p.changes) > 0 || p.trimBefore > 0 {
		e.refreshAll(p.changes)
		e.trim(p.trimBefore)
		e.save()
	}
	p.late, p.changes = nil, nil
}

// merge stores the late samples, and reports whether the series has taken any.
func (e *edit) merge(p *pending) bool {
	slices.SortStableFunc(p.late, func(a, b lateSample) int { return cmp.Compare(a.time, b.time) })
	run := make([]samples.Sample, len(p.late))
	for i, s := range p.late {
		run[i] = samples.Sample{Time: s.time, Value: s.value}
	}
	chunks, outcomes := e.samples.ChunkCount(), e.backfill.outcomes
	decoded, encoded := e.samples.Merge(run, func(i int, old float64) (float64, bool) {
		s := p.late[i]
		if s.outcome == ruleResult {
			return s.value, true
		}
		value, allowed := e.policy.resolve(old, s.value)
		if !allowed {
			outcomes[s.outcome] = outcome{err: errDuplicate}
		}
		return value, allowed
	})
	e.tx.Spend(int(readSteps(decoded)) + encoded*encodeSteps)
	for _, s := range p.late {
		if s.outcome != ruleResult && !outcomes[s.outcome].added {
			continue
		}
		e.patch.AddSamples(s.time, s.time)
		if s.outcome != ruleResult && len(e.rules) > 0 {
			p.changes = append(p.changes, s.change)
		}
		if e.samples.ChunkCount() > chunks {
			p.trimBefore = max(p.trimBefore, s.horizon)
		}
	}
	return encoded > 0
}

// refreshAll computes the buckets of some changes again.
func (e *edit) refreshAll(changes []change) {
	if len(changes) == 0 {
		return
	}
	slices.SortStableFunc(changes, func(a, b change) int { return cmp.Compare(a.time, b.time) })
	e.rules = e.rulesInForce(e.tx, e.key)
	reader := e.samples.NewReader()
	defer reader.Close()
	for i := range e.rules {
		u := &e.rules[i]
		for rest := changes; len(rest) > 0; {
			span, horizon := u.At(rest[0].time), int64(0)
			for ; len(rest) > 0 && span.Has(rest[0].time); rest = rest[1:] {
				horizon = max(horizon, rest[0].horizon)
			}
			e.setBucket(u, span, summarizeSince(reader, u.summary.Func, span, horizon))
		}
	}
	e.tx.Spend(len(changes)*len(e.rules) + int(readSteps(reader.Decoded)))
}

// summarizeSince sums up a bucket that has samples from a horizon on.
func summarizeSince(r *samples.Reader, f bucket.Func, span samples.Span, horizon int64) bucket.Summary {
	summary := bucket.NewSummary(f, span)
	if f == bucket.TWA {
		if before, found := r.Before(span.From); found && before.Time >= horizon {
			summary.Precede(before)
		}
	}
	for batch := range r.Batches(samples.Span{From: max(span.From, horizon), To: span.To}) {
		summary.Add(batch)
	}
	if f == bucket.TWA {
		if after, found := r.After(span.To); found {
			summary.Follow(after)
		}
	}
	return summary
}
