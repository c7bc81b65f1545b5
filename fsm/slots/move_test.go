package slots

import (
	"testing"
)

func TestOnlyTheTargetsLogEndsARelease(t *testing.T) {
	p := newPair(t)
	move := &p.importingB.Import.Move
	proof, _ := p.releasedA.Released(move)
	after := func(step Step) *State { return p.must(p.importingB.Apply("b", 1, step)) }
	for name, c := range map[string]struct {
		target          *State
		serves, deletes bool
	}{
		"has not begun":       {target: p.oldB},
		"is copying":          {target: p.importingB},
		"lacks the last part": {target: after(Step{Op: OpBatch, Move: move, Batch: Batch{Seq: 1, Synced: true}})},
		"has given up":        {target: after(Step{Op: OpAbandon, Move: move}), serves: true},
		"has everything": {
			target: after(Step{Op: OpBatch, Move: move, Batch: Batch{Seq: 1, Synced: true, Release: proof}}), deletes: true,
		},
	} {
		source := p.releasedA.clone()
		source.resolveReleases(&c.target.Report)
		if source.Owns(0) != c.serves || c.target.Owns(0) != c.deletes {
			t.Errorf("the target %s, and the slot has the wrong owners: source %t, target %t", name, source.Owns(0), c.target.Owns(0))
		}
		if source.Garbage.Has(0) != c.deletes {
			t.Errorf("the target %s, and the source deletes its keys: %t", name, !c.deletes)
		}
	}
}

func TestTargetTakesEachBatchOnceAndInOrder(t *testing.T) {
	target := newPair(t).importingB
	move, other := target.Import.Move, target.Import.Move
	other.StartRevision.Version--
	for _, c := range []struct {
		move  *Move
		seq   uint64
		taken bool
	}{{&move, 2, false}, {&other, 1, false}, {&move, 1, true}, {&move, 1, false}, {&move, 2, true}} {
		next, err := target.Apply("b", 1, Step{Op: OpBatch, Move: c.move, Batch: Batch{Seq: c.seq}})
		if (err == nil) != c.taken {
			t.Fatalf("batch %d follows batch %d: %v", c.seq, target.Import.Last.Seq, err)
		}
		target = next
	}
}
