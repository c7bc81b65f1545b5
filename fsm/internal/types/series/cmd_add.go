package series

import (
	"math"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const (
	errExpired   = errPrefix + "Timestamp is older than retention"
	errDuplicate = errPrefix + "Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode"
	errNotLatest = "TSDB: timestamp must be equal to or higher than the maximum existing timestamp"
)

// target is the series to which a call adds a sample. It is new if item is nil.
type target struct {
	*Series
	key      []byte
	item     *store.Item
	backfill *backfill
}

// findTarget looks up the key of a call, or makes a series from its options, and asks the budget for a sample.
func findTarget(tx *engine.Tx, p *parser, errOtherType string, r command.Reply) (t target, ok bool) {
	t.key = p.call.Args[1]
	t.item = tx.Lookup(t.key)
	if t.item == nil {
		t.Series = newSeries(tx.State.Gen)
		p.configure(t.Series)
		return t, p.done(r) && reserveNew(tx, t.key, t.Series, r)
	}
	t.Series = Of(t.item)
	if t.Series == nil {
		return t, sketch.Refuse(r, errOtherType)
	}
	return t, reserveEdits(tx, p.call.Args[1:2], 1, r)
}

func (s *Series) ignores(added samples.Sample) bool {
	last := s.samples.Last()
	isSoon := s.samples.Len() > 0 && added.Time >= last.Time && added.Time-last.Time <= s.ignoredTime
	return isSoon && math.Abs(added.Value-last.Value) <= s.ignoredDifference
}

// outcome is what has become of a sample. Its reply is the error, or else the time.
type outcome struct {
	err   string
	time  int64
	added bool
}

func (o outcome) answer(r command.Reply) (added bool) {
	if o.err != "" {
		return sketch.Refuse(r, o.err)
	}
	r.Int(o.time)
	return o.added
}

// offer adds a sample if the series takes it.
func (t target) offer(tx *engine.Tx, s samples.Sample, onDuplicate policy) outcome {
	switch {
	case s.Time < t.Horizon():
		return outcome{err: errExpired}
	case onDuplicate == keepLast && t.ignores(s):
		return outcome{time: t.samples.Last().Time}
	case t.endsBefore(s.Time):
	case t.backfill != nil && s.Time < t.samples.Last().Time:
		t.backfill.hold(store.UnsafeString(t.key), s, t.Horizon(), len(t.backfill.outcomes))
		return outcome{time: s.Time, added: true}
	case t.backfill == nil && !t.canRefresh(tx, s.Time):
		return outcome{err: errLargeBuckets}
	default:
		if old, taken := t.first(tx, samples.Span{From: s.Time, To: s.Time}, samples.Ascending); taken {
			value, allowed := onDuplicate.resolve(old.Value, s.Value)
			if !allowed {
				return outcome{err: errDuplicate}
			}
			s.Value = value
		}
	}
	e := beginEdit(tx, t.key, t.item, t.Series)
	e.backfill = t.backfill
	e.add(s)
	e.save()
	return outcome{time: s.Time, added: true}
}

func hasReplicas(tx *engine.Tx) bool { return tx.State.Propagation.Listen != nil }

func timeArg(t int64) []byte { return strconv.AppendInt(nil, t, 10) }

func add(tx *engine.Tx, c *command.Call, r command.Reply) {
	p := newParser(c, 4)
	s := p.sample(tx, c.Args[2], c.Args[3])
	if !p.done(r) {
		return
	}
	t, ok := findTarget(tx, &p, errNoSeries, r)
	if !ok {
		return
	}
	onDuplicate := t.policy
	if t.item != nil {
		onDuplicate = p.policy("on_duplicate", t.policy)
	}
	if !p.done(r) || !t.offer(tx, s, onDuplicate).answer(r) {
		return
	}
	tx.Event(command.EventModule, "ts.add", t.key)
	if hasReplicas(tx) {
		tx.Propagate(slices.Replace(slices.Clone(c.Args), 2, 3, timeArg(s.Time))...)
	}
}

// incrBy returns the executor of TS.INCRBY for the sign 1, and of TS.DECRBY for -1.
func incrBy(sign float64) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		p := newParser(c, 3)
		t, ok := findTarget(tx, &p, errWrongType, r)
		if !ok {
			return
		}
		last := t.samples.Last()
		change := float64(sign * p.float(c.Args[2], "invalid increase/decrease value"))
		s := samples.Sample{Time: p.incrementTime(tx, last), Value: samples.Canonical(last.Value + change)}
		switch {
		case !p.done(r):
		case s.Time < last.Time:
			r.Error(errNotLatest)
		case t.offer(tx, s, keepLast).answer(r):
			tx.Event(command.EventGeneric, c.Spec.Name, t.key)
			if hasReplicas(tx) { // Redis reads the first TIMESTAMP.
				tx.Propagate(slices.Concat(c.Args[:3], [][]byte{[]byte("TIMESTAMP"), timeArg(s.Time)}, p.options)...)
			}
		}
	}
}

func (p *parser) incrementTime(tx *engine.Tx, last samples.Sample) int64 {
	if args, found := p.after("timestamp"); found && string(args.at(0)) != "*" {
		return p.sampleTime(tx, args.at(0))
	}
	if tx.Imports { // Redis 8.4 does not send its time, and its clock may be ahead. The increment must not be lost.
		return max(tx.Clock, last.Time)
	}
	return tx.Clock
}
