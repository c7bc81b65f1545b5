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

// contentionHistory leaves an operation of unknown outcome open for ever. The search can then place that operation
// behind all others, which is the same as if the operation had never run.
func contentionHistory(ops []ContentionOp) (history []porcupine.Operation) {
	for i := range ops {
		op, end := &ops[i], ops[i].Return
		if op.Outcome == Unknown {
			end = never
		}
		if op.Outcome != Refused {
			history = append(history, porcupine.Operation{ClientId: op.Client, Input: op, Call: op.Call, Return: end})
		}
	}
	return history
}

var contentionModel = porcupine.Model{
	Init:  func() any { return []int64(nil) },
	Step:  func(state, input, _ any) (bool, any) { return input.(*ContentionOp).apply(state.([]int64)) },
	Equal: func(a, b any) bool { return slices.Equal(a.([]int64), b.([]int64)) },
}

// apply returns the values after the operation, and whether the values before it explain its reply.
func (o *ContentionOp) apply(values []int64) (explains bool, after []int64) {
	unknown := o.Outcome == Unknown
	switch empty := len(values) == 0; {
	case o.Kind == Peek && empty:
		return o.Value == 0, values
	case o.Kind == Peek:
		return o.Value == values[0], values
	case o.Kind == Take && empty, o.Kind == Claim && !empty:
		return unknown || o.InVain, values
	case o.Kind == Take:
		return unknown || !o.InVain && o.Value == values[0], values[1:]
	}
	return !o.InVain, append(slices.Clip(values), o.Value)
}
