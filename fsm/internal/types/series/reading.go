package series

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

const (
	// emptyBucketsMax limits what EMPTY adds to one reply, since two samples can ask for any number.
	emptyBucketsMax = 4_000_000
	errEmptyBuckets = errPrefix + "EMPTY would add more than 4000000 buckets; use a shorter range, longer buckets or COUNT"
	errLongRead     = errPrefix + "too much work for a read in a script or a transaction that writes; send it by itself"
	// resultBytes is the size of a sample.
	resultBytes = 16
)

// reading is a read in progress. It gathers all results before it replies, and keeps them within the limits.
type reading struct {
	tx    *engine.Tx
	reply command.Reply
	// failed is set once the reply is an error, or the read is abandoned.
	failed       bool
	emptyBuckets uint64
	// results are those of the current series, which may have wanted more.
	results []samples.Sample
	wanted  int64
	// keepsLast, unless it is 0, is how many of the last results are needed.
	keepsLast int64
	// reduces is set if the results go into a reduction, and not into the reply.
	reduces bool
	// afterRow, unless it is nil, is given the local rows so far whenever there is a new one.
	afterRow func([]row)
}

func (rd *reading) fail(text string) {
	if !rd.failed {
		rd.reply.Error(text)
	}
	rd.failed = true
}

// afford charges for work and memory, and reports whether the read goes on.
func (rd *reading) afford(steps, bytes int) bool {
	switch {
	case rd.failed:
	case !spend(rd.tx, steps):
		rd.failed = true
	case isOverworked(rd.tx):
		rd.fail(errLongRead)
	case bytes > 0:
		rd.failed = !rd.tx.Borrow(bytes, rd.reply)
	}
	return !rd.failed
}

func (rd *reading) wantsMore() bool { return rd.wanted > 0 && !rd.failed }

// Emit implements bucket.Output.
func (rd *reading) Emit(s samples.Sample) bool {
	if !rd.wantsMore() {
		return false
	}
	if len(rd.results) == cap(rd.results) && !rd.makeRoom() {
		return false
	}
	rd.results = append(rd.results, s)
	rd.wanted--
	return true
}

// makeRoom drops results or grows their slice. It does not leave that to append, so that all builds charge the same.
func (rd *reading) makeRoom() bool {
	n, steps := len(rd.results), replySteps
	if rd.reduces {
		steps = encodeSteps
	}
	if 0 < rd.keepsLast && rd.keepsLast <= int64(n/2) {
		dropped := n - int(rd.keepsLast)
		rd.results = slices.Delete(rd.results, 0, dropped)
		return rd.afford(dropped*steps, 0)
	}
	more := int(min(int64(n+4), rd.wanted))
	if !rd.afford(more*steps, (n+more)*resultBytes) {
		return false
	}
	rd.results = append(make([]samples.Sample, 0, n+more), rd.results...)
	rd.tx.Repay(n * resultBytes)
	return true
}

// AllowEmpty implements bucket.Output.
func (rd *reading) AllowEmpty(n uint64) bool {
	rd.emptyBuckets += min(n, uint64(rd.wanted))
	if rd.emptyBuckets > emptyBucketsMax {
		rd.fail(errEmptyBuckets)
	}
	return rd.wantsMore()
}

func (rd *reading) emitAll(batch []samples.Sample) {
	for _, s := range batch {
		if !rd.Emit(s) {
			return
		}
	}
}

// run returns the results of a query on the series at key.
func (rd *reading) run(q *query, key []byte, s *Series) []samples.Sample {
	rd.results, rd.wanted = nil, q.count
	if q.aggregation.Func == 0 {
		rd.scan(q, key, s, rd.emitAll)
		return rd.results
	}
	walk := bucket.Walk{Aggregation: q.aggregation, Span: q.span, Order: q.order, Out: rd}
	walk.Beyond = func(t int64, direction samples.Order) (samples.Sample, bool) { return s.beyond(rd.tx, t, direction) }
	rd.scan(q, key, s, walk.Add)
	walk.End()
	return rd.results
}

func (rd *reading) scan(q *query, key []byte, s *Series, take func([]samples.Sample)) {
	for batch, decoded := range q.batches(rd.tx, key, s) {
		if q.times != nil || q.byValue {
			batch = slices.DeleteFunc(batch, q.rejects)
		}
		if rd.afford(lookupSteps+decoded*decodeSteps, 0) {
			take(batch)
		}
		if !rd.wantsMore() {
			return
		}
		rd.tx.Yield()
	}
}

// last returns the sample of TS.GET, or none.
func (rd *reading) last(q *query, key []byte, s *Series) []samples.Sample {
	if q.latest {
		if open, found := s.latest(rd.tx, key); found {
			return []samples.Sample{open}
		}
	}
	if s.samples.Len() == 0 {
		return nil
	}
	return []samples.Sample{s.samples.Last()}
}
