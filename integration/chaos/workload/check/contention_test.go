package check

import (
	"strings"
	"testing"
	"time"
)

func TestContention(t *testing.T) {
	did := func(kind ContentionKind, value, from, to int64, o Outcome) ContentionOp {
		return ContentionOp{Kind: kind, Value: value, Outcome: o, Span: span(from, to)}
	}
	inVain := func(kind ContentionKind, from, to int64) ContentionOp {
		return ContentionOp{Kind: kind, Outcome: Acked, InVain: true, Span: span(from, to)}
	}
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
