package check

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

func TestContention(t *testing.T) {
	did := func(kind ContentionKind, value, from, to int64, o Outcome) ContentionOp {
		return ContentionOp{Kind: kind, Value: value, Outcome: o, Span: span(from, to)}
	}
	inVain := func(kind ContentionKind, from, to int64) ContentionOp {
		return ContentionOp{Kind: kind, Outcome: Acked, InVain: true, Span: span(from, to)}
	}
	lostPop := ContentionOp{Kind: Take, Outcome: Unknown, Revocable: true, Span: span(3, 4)}
	for _, tc := range []struct {
		name  string
		legal bool
		ops   []ContentionOp
	}{
		{"a lock changes hands", true, []ContentionOp{
			did(Claim, 1, 1, 2, Acked), inVain(Claim, 3, 4), did(Take, 1, 5, 6, Acked), did(Claim, 2, 7, 8, Acked),
		}},
		{"two holders", false, []ContentionOp{did(Claim, 1, 1, 2, Acked), did(Claim, 2, 3, 4, Acked)}},
		{"a released lock is still held", false, []ContentionOp{
			did(Claim, 1, 1, 2, Acked), did(Take, 1, 3, 4, Acked), inVain(Claim, 5, 6),
		}},
		{"a poll misses a job", false, []ContentionOp{did(Push, 1, 1, 2, Acked), inVain(Take, 3, 4)}},
		{"a poll beside the push", true, []ContentionOp{did(Push, 1, 1, 4, Acked), inVain(Take, 2, 3)}},
		{"a pop in doubt has the job", true, []ContentionOp{
			did(Push, 1, 1, 2, Acked), did(Take, 0, 3, 4, Unknown), inVain(Take, 5, 6),
		}},
		{"a pop in doubt puts the job back", true, []ContentionOp{
			did(Push, 1, 1, 2, Acked), lostPop, inVain(Take, 5, 6), did(Push, 2, 7, 8, Acked),
			did(Peek, 1, 9, 10, Acked), did(Take, 1, 11, 12, Acked), did(Take, 2, 13, 14, Acked),
		}},
		{"a job is put back twice", false, []ContentionOp{
			did(Push, 1, 1, 2, Acked), lostPop, inVain(Take, 5, 6), did(Take, 1, 7, 8, Acked), did(Take, 1, 9, 10, Acked),
		}},
		{"a job that is back is missed", false, []ContentionOp{
			did(Push, 1, 1, 2, Acked), lostPop, inVain(Take, 5, 6), did(Peek, 1, 7, 8, Acked), inVain(Take, 9, 10),
		}},
		{"a released lock comes back", false, []ContentionOp{
			did(Claim, 1, 1, 2, Acked), did(Take, 0, 3, 4, Unknown), did(Peek, 0, 5, 6, Acked), did(Peek, 1, 7, 8, Acked),
		}},
		{"a refused pop has the job", false, []ContentionOp{
			did(Push, 1, 1, 2, Acked), did(Take, 0, 3, 4, Refused), inVain(Take, 5, 6),
		}},
		{"a push in doubt never runs", true, []ContentionOp{did(Push, 1, 1, 2, Unknown), inVain(Take, 3, 4)}},
		{"a job is taken twice", false, []ContentionOp{
			did(Push, 1, 1, 2, Acked), did(Take, 1, 3, 4, Acked), did(Take, 1, 5, 6, Acked),
		}},
		{"reads follow a job", true, []ContentionOp{
			did(Peek, 0, 1, 2, Acked), did(Push, 1, 3, 4, Acked), did(Peek, 1, 5, 6, Acked), did(Take, 1, 7, 8, Acked),
		}},
		{"a read misses a job", false, []ContentionOp{did(Push, 1, 1, 2, Acked), did(Peek, 0, 3, 4, Acked)}},
		{"a read sees a job that is taken", false, []ContentionOp{
			did(Push, 1, 1, 2, Acked), did(Take, 1, 3, 4, Acked), did(Peek, 1, 5, 6, Acked),
		}},
		{"a poll misses a job that a read has seen", false, []ContentionOp{
			did(Push, 1, 1, 2, Unknown), did(Peek, 1, 3, 4, Acked), inVain(Take, 5, 6),
		}},
		{"jobs in the wrong order", false, []ContentionOp{
			did(Push, 1, 1, 2, Acked), did(Push, 2, 3, 4, Acked), did(Take, 2, 5, 6, Acked),
		}},
	} {
		v := Contention("k", tc.ops, time.Minute)
		if found := strings.Contains(strings.Join(v.Violations, ""), notLinearizable); found == tc.legal || v.Undecided {
			t.Errorf("%s: %+v", tc.name, v)
		}
	}
}

// runPlainly returns the values after an operation, and the operation with the reply that those values give.
func runPlainly(values []int64, op ContentionOp) ([]int64, ContentionOp) {
	empty := len(values) == 0
	op.InVain = op.Kind == Take && empty || op.Kind == Claim && !empty
	switch {
	case op.Kind == Push, op.Kind == Claim && empty:
		return append(slices.Clip(values), op.Value), op
	case op.Kind == Claim:
		return values, op
	case empty:
		op.Value = 0
		return values, op
	}
	op.Value = values[0]
	if op.Kind == Take {
		values = values[1:]
	}
	return values, op
}

// isPlainlyLinearizable is the definition that Contention must agree with. It leaves an operation of unknown outcome
// open for ever, so that the search tries every place for that operation.
func isPlainlyLinearizable(ops []ContentionOp) bool {
	var history []porcupine.Operation
	for _, op := range ops {
		end := op.Return
		if op.Outcome == Unknown {
			end = never
		}
		history = append(history, porcupine.Operation{Input: op, Call: op.Call, Return: end})
	}
	return porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return []int64(nil) },
		Step: func(state, input, _ any) (bool, any) {
			op := input.(ContentionOp)
			after, answered := runPlainly(state.([]int64), op)
			return op.Outcome == Unknown || answered == op, after
		},
		Equal: func(a, b any) bool { return slices.Equal(a.([]int64), b.([]int64)) },
	}, history)
}

// drawContention returns a legal history of overlapping operations. A third of the writes have an unknown outcome, and
// half of those have not run.
func drawContention(random *rand.Rand, length int, kinds ...ContentionKind) (ops []ContentionOp) {
	var values []int64
	for i := range int64(length) {
		moment := 100 + 10*i
		op := ContentionOp{Kind: kinds[random.IntN(len(kinds))], Outcome: Acked, Value: i + 1}
		op.Span = Span{moment - random.Int64N(15), moment + random.Int64N(15)}
		after, op := runPlainly(values, op)
		if op.Kind != Peek && random.IntN(3) == 0 {
			op.Outcome = Unknown
			op.InVain = false
			if op.Kind == Take {
				op.Value = 0
			}
		}
		if op.Outcome == Acked || random.IntN(2) == 0 {
			values = after
		}
		ops = append(ops, op)
	}
	return ops
}

var (
	lockKinds  = []ContentionKind{Claim, Claim, Take, Peek}
	queueKinds = []ContentionKind{Push, Take, Take, Peek}
)

func TestCreditsAgreeWithThePlainSearch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	verdicts := map[bool]int{}
	for range 3000 {
		kinds := [][]ContentionKind{lockKinds, queueKinds, {Push, Claim, Take, Peek}}[random.IntN(3)]
		ops := drawContention(random, 10, kinds...)
		for range random.IntN(3) { // An operation at the wrong time often makes the history illegal.
			a, b := &ops[random.IntN(len(ops))], &ops[random.IntN(len(ops))]
			a.Span, b.Span = b.Span, a.Span
		}
		want := isPlainlyLinearizable(ops)
		verdicts[want]++
		if got := porcupine.CheckOperations(contentionModel, contentionHistory(ops)); got != want {
			t.Fatalf("linearizable is %t, want %t: %v", got, want, ops)
		}
	}
	if verdicts[true] == 0 || verdicts[false] == 0 {
		t.Errorf("the histories lack a verdict: %v", verdicts)
	}
}

func TestContentionDecidesBesideManyUnknownWrites(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for _, kinds := range [][]ContentionKind{lockKinds, queueKinds} {
		ops := drawContention(random, 300, kinds...)
		if v := Contention("k", ops, time.Minute); v.Undecided || len(v.Violations) > 0 {
			t.Errorf("a legal history: %+v", v)
		}
		invented := ContentionOp{Kind: Peek, Outcome: Acked, Value: 1000, Span: Span{4000, 4001}}
		if v := Contention("k", append(ops, invented), time.Minute); len(v.Violations) == 0 {
			t.Errorf("a read of a value that nobody wrote: %+v", v)
		}
	}
}
