package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// ContentionKind is what an operation does to a key that holds a sequence of values. A lock is a sequence of at most
// one value, and a queue is a sequence of any length.
type ContentionKind uint8

// The kinds.
const (
	// Push appends Value.
	Push ContentionKind = iota
	// Claim appends Value if the sequence is empty, as SET NX does.
	Claim
	// Take removes the first value, which is Value.
	Take
	// Peek reads the first value, which is Value. Value is 0 if the sequence is empty.
	Peek
)

// ContentionOp is one operation on a contended lock or a polled queue. Values are unique and nonzero.
type ContentionOp struct {
	Client  int
	Kind    ContentionKind
	Outcome Outcome
	Value   int64
	// InVain is set for an acknowledged Claim that has found a value, and an acknowledged Take that has found none.
	InVain bool
	// Revocable is set for a Take whose value goes back if the reply reaches nobody, as with LPOP.
	Revocable bool
	Span
}

func (o ContentionOp) String() string {
	verb := [...]string{Push: "push", Claim: "claim", Take: "take", Peek: "peek"}[o.Kind]
	if o.InVain {
		return fmt.Sprintf("client %d %s in vain %s", o.Client, verb, o.Span)
	}
	return fmt.Sprintf("client %d %s %d, %s %s", o.Client, verb, o.Value, o.Outcome, o.Span)
}

func (o ContentionOp) result() (Outcome, Span) { return o.Outcome, o.Span }

func (o ContentionOp) inflight() (ContentionOp, bool) {
	o.Outcome = Unknown
	o.Return = never
	o.InVain = false
	return o, o.Kind != Peek
}

// Contention checks one key's history for linearizability, within a limit of real time. The key is absent at first.
func Contention(key string, ops []ContentionOp, limit time.Duration) Verdict {
	return linearizable("contention "+key, ops, limit, func(ops []ContentionOp, limit time.Duration) porcupine.CheckResult {
		return porcupine.CheckOperationsTimeout(contentionModel, contentionHistory(ops), limit)
	})
}

// contentionHistory prepares the operations for the search.
//
// An operation of unknown outcome may run at any time after its call, or never. If the search tried every place for
// each such operation, a few dozen of them would exhaust its time. So the history has them in one of two cheaper forms:
//
//   - A Push or Claim whose value a client has seen has run before that client's reply. The operation counts as
//     acknowledged at the time of that reply.
//   - Any other operation is anonymous, because no reply shows which of several such operations has run. From the time
//     of its call, the operation is a credit. The model spends a credit only when a reply has no other explanation,
//     because spending the credit earlier would explain no further reply.
//
// For example, a client claims a lock, a Take gets no reply, and another client claims the lock. The second Claim
// spends the credit of the Take. A third successful Claim would be a violation.
//
// A value that a revocable Take has removed in that way may come back once (docs/adr/0017). The model returns such a
// value when a reply has it.
func contentionHistory(ops []ContentionOp) (history []porcupine.Operation) {
	seenAt := firstSightings(ops)
	for _, op := range ops {
		switch moment, seen := seenAt[op.Value]; {
		case op.Outcome == Refused:
			continue
		case op.Outcome == Unknown && op.Kind != Take && seen:
			op.Outcome = Acked
			op.Return = max(op.Call, moment)
		case op.Outcome == Unknown:
			op.Return = op.Call
		}
		history = append(history, porcupine.Operation{ClientId: op.Client, Input: &op, Call: op.Call, Return: op.Return})
	}
	return history
}

// firstSightings returns, for each value, when the first reply with that value arrived.
func firstSightings(ops []ContentionOp) map[int64]int64 {
	seenAt := make(map[int64]int64)
	for _, op := range ops {
		if op.Outcome != Acked || op.InVain || op.Kind != Take && op.Kind != Peek {
			continue
		}
		if moment, seen := seenAt[op.Value]; !seen || op.Return < moment {
			seenAt[op.Value] = op.Return
		}
	}
	return seenAt
}

// anonymous stands for a value that no client has seen.
const anonymous = -1

// contentionState is a key's values, and the credits of the anonymous operations that add and that take a value.
type contentionState struct {
	values      []int64
	adds, takes int
	// If the key's Takes are revocable, away has the values that anonymous Takes have removed.
	revocable bool
	away      []int64
}

var contentionModel = porcupine.Model{
	Init: func() any { return contentionState{} },
	Step: func(state, input, _ any) (bool, any) {
		after := state.(contentionState)
		explains := after.apply(input.(*ContentionOp))
		return explains, after
	},
	Equal: func(a, b any) bool {
		x, y := a.(contentionState), b.(contentionState)
		return x.adds == y.adds && x.takes == y.takes && slices.Equal(x.values, y.values) && slices.Equal(x.away, y.away)
	},
}

// apply runs an operation, and reports whether the state explains its reply.
func (s *contentionState) apply(o *ContentionOp) (explains bool) {
	switch {
	case o.Outcome == Unknown && o.Kind == Take:
		s.takes++
		s.revocable = o.Revocable
	case o.Outcome == Unknown:
		s.adds++
	case o.Kind == Push:
		s.values = append(slices.Clip(s.values), o.Value)
	case o.Kind == Claim && o.InVain:
		return s.fill()
	case o.Kind == Claim:
		explains = s.drop(len(s.values))
		s.values = []int64{o.Value}
		return explains
	case o.InVain, o.Kind == Peek && o.Value == 0:
		return s.drop(len(s.values))
	default:
		return s.find(o.Value, o.Kind == Take)
	}
	return true
}

// fill makes sure that the key has a value, and reports whether the credits allow that.
func (s *contentionState) fill() bool {
	if len(s.values) == 0 {
		s.values = []int64{anonymous}
		s.adds--
	}
	return s.adds >= 0
}

// drop removes the first n values, and reports whether the credits allow that.
func (s *contentionState) drop(n int) bool {
	if s.revocable && n > 0 {
		s.away = slices.Concat(s.away, s.values[:n])
	}
	s.values = s.values[n:]
	s.takes -= n
	return s.takes >= 0
}

// find reports whether a value can be the first, and removes the values in front of it. If take is set, find removes
// the value too.
func (s *contentionState) find(value int64, take bool) bool {
	if i := slices.Index(s.away, value); i >= 0 {
		s.away, s.values = slices.Concat(s.away[:i], s.away[i+1:]), append([]int64{value}, s.values...)
	}
	place := slices.Index(s.values, value)
	if place < 0 || !s.drop(place) {
		return false
	}
	if take {
		s.values = s.values[1:]
	}
	return true
}
