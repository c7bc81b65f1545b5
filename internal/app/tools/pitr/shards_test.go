package pitr

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// move is the history of two shards between which the key b moves, while a stays. Both count up after each step.
type move struct {
	t              *testing.T
	source, target *archivetest.Node
	stages         []stage
}

// stage is the truth after a step.
type stage struct {
	moment         Moment
	source, target uint64 // the last entries
	a, b           int
	// atSource and atTarget are the last values that b had there.
	atSource, atTarget int
}

func (m *move) step(n *archivetest.Node, step slots.Step, data ...byte) {
	m.t.Helper()
	_, err := n.Machine.CheckSlots(step)
	testenv.Must(m.t, err)
	body, err := fsm.AppendSlots(nil, step)
	testenv.Must(m.t, err)
	n.Append(fsm.EntrySlots, append(body, data...))
	m.write()
}

func (m *move) write() {
	var s stage
	if len(m.stages) > 0 {
		s = m.stages[len(m.stages)-1]
	}
	m.source.Do("INCR a")
	s.a++
	if m.source.Machine.Slots().Owns(slots.Of([]byte("b"))) {
		m.source.Do("INCR b")
		s.b++
		s.atSource = s.b
	} else if m.target.Machine.Slots().Owns(slots.Of([]byte("b"))) {
		m.target.Do("INCR b")
		s.b++
		s.atTarget = s.b
	}
	s.source, s.target, s.moment = m.source.Applied(), m.target.Applied(), pass(time.Second)
	m.stages = append(m.stages, s)
}

func (m *move) observe(n, other *archivetest.Node) {
	m.step(n, slots.Step{Op: slots.OpObserve, Report: &other.Machine.Slots().Report})
}

func newMove(t *testing.T) *move {
	m := &move{t: t, source: newNode(firstID), target: newNode(secondID)}
	m.write()
	m.step(m.source, slots.Step{Op: slots.OpFound})
	m.step(m.target, slots.Step{Op: slots.OpJoin, Report: &m.source.Machine.Slots().Report})
	m.observe(m.source, m.target)
	m.observe(m.target, m.source)
	m.step(m.target, slots.Step{Op: slots.OpMigrate, Migration: "m", Shard: firstID, Slots: slots.Range(0, 8191)})
	m.step(m.target, slots.Step{Op: slots.OpBegin, Migration: "m", Report: &m.source.Machine.Slots().Report})
	moving := m.target.Machine.Slots().Import.Move
	export, err := m.source.Machine.ExportSlots(moving)
	testenv.Must(t, err)
	defer export.Close()
	for released := false; !m.target.Machine.Slots().Import.Owned(); {
		batch, data, err := export.Next(1 << 20)
		testenv.Must(t, err)
		m.step(m.target, slots.Step{Op: slots.OpBatch, Move: &moving, Batch: batch}, data...)
		if batch.Synced && !released {
			m.step(m.source, slots.Step{Op: slots.OpRelease, Move: &moving})
			released = true
		}
	}
	m.observe(m.source, m.target)
	m.step(m.source, slots.Step{Op: slots.OpSweep})
	m.observe(m.target, m.source)
	return m
}

func TestEveryMomentOfAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMove(t)
		s := archived(t, m.source, m.target)
		for i, at := range m.stages {
			got, plan := extracted(t, s, Selection{Moment: at.moment})
			expect(t, got, "MGET a b", fmt.Sprint(at.a, at.b))
			if plan.Keys != 2 || !plan.Missing.Empty() {
				t.Errorf("stage %d: %+v", i, plan)
			}
		}
		last, earlier := m.stages[len(m.stages)-1], m.stages[len(m.stages)-2]
		got, _ := extracted(t, s, Selection{Moment: Moment{Before: fmt.Sprint("bbbb:", last.target)}})
		expect(t, got, "MGET a b", fmt.Sprint(earlier.a, earlier.b))
		refused(t, s, Moment{Before: fmt.Sprint(last.source)}, "with 2 shards")
		got, _ = extracted(t, s, Selection{Moment: Moment{Before: fmt.Sprint(m.stages[0].source, ".1")}})
		expect(t, got, "MGET a b", "1 -") // The cluster had no shards then, so its audit trail named none.
		if found := searched(t, s, Query{Keys: []string{"b"}}); len(found) != last.b {
			t.Errorf("b was written %d times, not %q", last.b, found)
		}
	})
}

// After a disaster each shard's archive ends where it happens to. The moving key has the last value that either knows.
func TestArchivesThatEndAnywhereInAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMove(t)
		for _, source := range m.stages {
			for _, target := range m.stages {
				store := &s3test.Memory{}
				newHistory(t, store, m.source).base(1).segment(1, source.source)
				newHistory(t, store, m.target).base(1).segment(1, target.target)
				got, _ := extracted(t, sourceOf(t, store), Selection{})
				expect(t, got, "MGET a b", fmt.Sprint(source.a, max(source.atSource, target.atTarget)))
			}
		}
	})
}

func TestAShardWithoutHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, store := newMove(t), &s3test.Memory{}
		newHistory(t, store, m.source).base(1).segment(1, m.source.Applied())
		if _, plan := extracted(t, sourceOf(t, store), Selection{}); plan.Missing != slots.Range(0, 8191) {
			t.Errorf("%+v", plan)
		}
		drill, err := sourceOf(t, store).Drill(t.Context(), DrillOptions{NoRecord: true})
		testenv.Must(t, err)
		testenv.Contains(t, drill.Failure, "lacks the shard of slots 0-8191")
		verified, err := sourceOf(t, store).Verify(t.Context(), false)
		testenv.Must(t, err)
		testenv.Contains(t, fmt.Sprint(verified[0].Problems), "lacks shard bbbbbbbb")
		// The source's old copy must not stand in for what retention has removed from the target.
		newHistory(t, store, m.target).base(m.target.Applied())
		refused(t, sourceOf(t, store), m.stages[len(m.stages)-2].moment, "shard "+secondID, "begins later")
	})
}

// If the target's clock is behind, it owns the slots at a time at which the source has not taken its last writes yet.
func TestTheEarlierOwnerWins(t *testing.T) {
	source, target, half := &cut{}, &cut{}, slots.Range(0, 8191)
	missing := assign([]claim{
		{cut: target, slots: half, epoch: 2, exact: true}, {cut: source, slots: slots.All(), epoch: 1, exact: true},
	})
	if !missing.Empty() || source.gives != slots.All() || !target.gives.Empty() {
		t.Errorf("the source gives %s, the target %s", source.gives, target.gives)
	}
}

// flush flushes the source, and after a pause and a last write the target. It returns the two positions.
func (m *move) flush(pause time.Duration) (first, second string) {
	m.source.Do("SET a old")
	m.target.Do("SET b old")
	pass(10 * time.Second)
	m.source.Do("FLUSHALL")
	pass(pause)
	m.target.Do("SET b last", "flushall ASYNC")
	return fmt.Sprintf("aaaaaaaa:%d.1", m.source.Applied()), fmt.Sprintf("bbbbbbbb:%d.2", m.target.Applied())
}

func TestAFlushOfAllShardsIsOneMistake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMove(t)
		check := func(sel Selection, values, before, warning string) {
			t.Helper()
			s := archived(t, m.source, m.target)
			s.into.complete = map[string]uint64{firstID: m.source.Applied(), secondID: m.target.Applied()}
			got, plan := extracted(t, s, sel)
			expect(t, got, "MGET a b", values)
			testenv.Contains(t, plan.Before, before)
			testenv.Contains(t, fmt.Sprint(plan.Warnings), warning)
		}
		byName := Selection{Moment: Moment{Before: "FLUSHALL"}}
		m.flush(time.Second) // This one is a mistake of its own.
		first, second := m.flush(time.Second)
		for _, before := range []string{"FLUSHALL", first, second} {
			check(Selection{Moment: Moment{Before: before}, additive: true}, "old last", first, "[]")
		}
		check(byName, "old old", first, "[]")
		check(Selection{Moment: Moment{Before: second}}, "- last", second, "--before "+first)

		pass(reminderSpan)
		first, second = m.flush(2 * broadcastSpan)
		check(byName, "- last", second, "--before "+first)
	})
}

func TestPositionsAfterUnshard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMove(t)
		m.step(m.source, slots.Step{Op: slots.OpForget, Shard: secondID})
		m.step(m.source, slots.Step{Op: slots.OpUnshard})
		m.source.Do("MSET a 1 b 1", "INCR a", "INCR b", "FLUSHALL")
		at := func(command int) string { return fmt.Sprint(m.source.Applied(), ".", command) }
		s := archived(t, m.source, m.target)
		for _, before := range []string{"FLUSHALL", at(4), "aaaa:" + at(4)} {
			got, _ := extracted(t, s, Selection{Moment: Moment{Before: before}})
			expect(t, got, "MGET a b", "2 2")
		}
		w := &Window{source: s}
		testenv.Must(t, w.find(t.Context(), Span{First: at(2), Last: at(2)}))
		testenv.Must(t, w.Load(t.Context(), Selection{}, nil))
		expect(t, w.Before, "MGET a b", "1 1")
		expect(t, w.After, "MGET a b", "2 1")
	})
}
