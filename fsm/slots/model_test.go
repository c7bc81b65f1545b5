package slots

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The model runs the real protocol in random orders of events, which a seed repeats exactly. A shard is its committed
// state and one number per slot, the last write that it holds. Every message may arrive at any later time, or never.

const (
	modelSlots  = 3
	modelShards = 4
	modelEvents = 1000
	noData      = -1
)

type modelShard struct {
	state *State
	data  [modelSlots]int
}

type modelBatch struct {
	move  Move
	proof ReleasePoint
	data  [modelSlots]int
}

type model struct {
	rand    *rand.Rand
	shards  [modelShards]modelShard
	logs    [modelShards][]modelShard
	reports [modelShards][]*Report // includes those from lost parts of the log
	moves   []Move
	batches []modelBatch
	acked   [modelSlots]int
	now     int64
	trace   []string
	fault   error

	// recoveries is how often a shard may still lose the end of its log. After that, writes may be missing.
	recoveries int
	recovered  bool
	// careless operators skip or cut short some fences. Two shards may then own a slot, but only until they meet.
	careless bool
	// tamper changes a step before it is applied, for the controls.
	tamper    func(s *State, step *Step)
	completed int
}

func shardName(i int) string   { return string(rune('a' + i)) }
func shardIndex(id string) int { return int(id[0] - 'a') }

func newModel(seed uint64) *model {
	m := &model{rand: rand.New(rand.NewPCG(seed, 0))}
	founder := m.rand.IntN(modelShards)
	for i := range m.shards {
		if i != founder {
			m.shards[i].data = [modelSlots]int{noData, noData, noData}
		}
	}
	m.apply(founder, Step{Op: OpFound})
	return m
}

func (m *model) failf(format string, args ...any) {
	if m.fault == nil {
		m.fault = fmt.Errorf("%s, after:\n%s", fmt.Sprintf(format, args...), strings.Join(m.trace, "\n"))
	}
}

// recent picks an element, usually the last one.
func recent[T any](m *model, all []T) T {
	if m.rand.IntN(4) > 0 {
		return all[len(all)-1]
	}
	return all[len(all)-1-m.rand.IntN(1+m.rand.IntN(len(all)))]
}

func (m *model) apply(i int, step Step) error { return m.applyData(i, step, Set{}, [modelSlots]int{}) }

// applyData applies a step that, if it takes effect, also replaces the data of some slots.
func (m *model) applyData(i int, step Step, replaced Set, data [modelSlots]int) error {
	shard := &m.shards[i]
	if m.tamper != nil {
		m.tamper(shard.state, &step)
	}
	m.now++
	s, err := shard.state.Apply(shardName(i), m.now, step)
	if s == shard.state {
		return err
	}
	for slot := range modelSlots {
		if replaced.Has(slot) {
			shard.data[slot] = data[slot]
		}
	}
	shard.state = s
	m.logs[i], m.reports[i] = append(m.logs[i], *shard), append(m.reports[i], &s.Report)
	m.trace = append(m.trace, fmt.Sprintf("%s %s: owns [%v], epoch %d, fenced %v", s.Shard, step.Op, s.Owned, s.Epoch, s.Fenced))
	m.checkSafety(i)
	return nil
}

func (m *model) checkSafety(i int) {
	s := m.shards[i].state
	for j, other := range m.shards {
		if j != i && other.state != nil && other.state.Owned.Overlaps(s.Owned) && !m.careless {
			m.failf("two owners")
		}
	}
	if s.Garbage.Overlaps(s.Owned.Union(s.Releasing()).Union(s.Copied())) {
		m.failf("keys that are needed count as garbage")
	}
	if s.Fenced && !m.recovered {
		m.failf("a fence without a cause")
	}
	for slot, write := range m.shards[i].data {
		if s.Owns(slot) && write != m.acked[slot] && !m.recovered {
			m.failf("a lost write in slot %d", slot)
		}
	}
}

func (m *model) event() {
	i, j := m.rand.IntN(modelShards), m.rand.IntN(modelShards)
	s := m.shards[i].state
	if m.shards[j].state == nil {
		return
	}
	if s == nil {
		if m.rand.IntN(8) == 0 {
			m.apply(i, Step{Op: OpJoin, Report: &m.shards[j].state.Report})
		}
		return
	}
	switch n := m.rand.IntN(100); {
	case n < 45:
		m.apply(i, Step{Op: OpObserve, Report: recent(m, m.reports[j])})
	case n < 55:
		wanted := Set{m.rand.Uint64N(1 << modelSlots)}.Intersect(m.shards[j].state.Owned)
		m.apply(i, Step{Op: OpMigrate, Migration: fmt.Sprint(m.now), Shard: shardName(j), Slots: wanted})
	case n < 85:
		m.advance(i)
	case n < 92:
		if slot := m.rand.IntN(modelSlots); s.Owns(slot) {
			m.acked[slot]++
			m.shards[i].data[slot] = m.acked[slot]
		}
	case n < 95 && len(m.moves) > 0:
		m.export(m.moves[m.rand.IntN(len(m.moves))], true)
	case n == 95 && s.Import != nil:
		m.apply(i, Step{Op: OpAbandon, Move: &s.Import.Move})
	case n == 96 && len(s.Migrations) > 0:
		m.apply(i, Step{Op: OpCancel, Migration: recent(m, s.Migrations).ID})
	case n == 97 && m.completed > 1 && !m.careless: // A shard that leaves before it notices its loss needs an operator's fence.
		m.apply(i, Step{Op: OpLeave})
	case n > 97 && m.recoveries > 0 && len(m.batches) > 0:
		m.recover(i)
	}
}

func (m *model) recover(i int) {
	m.recoveries, m.recovered = m.recoveries-1, true
	log := m.logs[i]
	// A shard must keep the entry by which it knows a peer. Without one it has nobody to ask.
	oldest := slices.IndexFunc(log, func(at modelShard) bool { return len(at.state.Peers) > 0 })
	m.logs[i] = log[:len(log)-m.rand.IntN(1+m.rand.IntN(len(log)-oldest))]
	m.shards[i] = m.logs[i][len(m.logs[i])-1]
	m.trace = append(m.trace, fmt.Sprintf("%s keeps %d of %d entries", shardName(i), len(m.logs[i]), len(log)))
	if m.careless && m.rand.IntN(2) == 0 {
		return
	}
	m.apply(i, Step{Op: OpFence, Incarnation: NewIncarnation(2, m.now)})
	if m.careless {
		m.apply(i, Step{Op: OpUnfence})
	}
}

// advance does the next thing that a shard's leader would do for its migrations.
func (m *model) advance(i int) {
	s := m.shards[i].state
	if m.rand.IntN(2) == 0 {
		m.applyData(i, Step{Op: OpSweep, Slots: s.Garbage}, s.Garbage, [modelSlots]int{noData, noData, noData})
	}
	if im := s.Import; im != nil {
		m.receive(i, im)
		if !m.export(im.Move, im.Last.Synced) && m.rand.IntN(3) == 0 {
			m.apply(i, Step{Op: OpAbandon, Move: &im.Move})
		}
		return
	}
	for _, mi := range s.Migrations {
		switch err := m.apply(i, Step{Op: OpBegin, Migration: mi.ID, Report: recent(m, m.reports[shardIndex(mi.Source)])}); {
		case errors.Is(err, ErrNotOwner):
			m.apply(i, Step{Op: OpCancel, Migration: mi.ID, Reason: err.Error()})
		case err == nil:
			m.moves = append(m.moves, m.shards[i].state.Import.Move)
		}
	}
}

func (m *model) export(move Move, release bool) bool {
	source := &m.shards[shardIndex(move.Source)]
	if release {
		m.apply(shardIndex(move.Source), Step{Op: OpRelease, Move: &move})
	}
	proof, released := source.state.Released(&move)
	if !released && source.state.CheckRelease(&move) != nil {
		return false
	}
	m.batches = append(m.batches, modelBatch{move, proof, source.data})
	return true
}

func (m *model) receive(i int, im *Import) {
	for _, b := range slices.Backward(m.batches) {
		if b.move != im.Move {
			continue
		}
		batch := Batch{Seq: im.Last.Seq + 1, Synced: true, Release: b.proof}
		if m.applyData(i, Step{Op: OpBatch, Move: &b.move, Batch: batch}, b.move.Slots, b.data) == nil && batch.Final() {
			m.completed++
		}
		return
	}
}

// run plays random events, and then delivers all messages until the shards have come to rest.
func (m *model) run() error {
	for n := 0; n < modelEvents && m.fault == nil; n++ {
		m.event()
	}
	for round := 0; m.fault == nil; round++ {
		before := len(m.trace)
		for i := range m.shards {
			for _, other := range m.shards {
				if other.state != nil && m.shards[i].state != nil {
					m.apply(i, Step{Op: OpObserve, Report: &other.state.Report})
					m.advance(i)
				}
			}
		}
		problem := m.unrest()
		if problem == "" && len(m.trace) == before {
			break
		}
		if round == 100 {
			m.failf("no rest: %s", problem)
		}
	}
	return m.fault
}

func (m *model) unrest() string {
	var owned Set
	for _, shard := range m.shards {
		s := shard.state
		if s == nil || s.Removed {
			continue
		}
		if s.Fenced || s.Import != nil || len(s.Releases) > 0 ||
			slices.ContainsFunc(s.Migrations, func(m Migration) bool { return !m.Phase.Ended() }) {
			text, _ := json.Marshal(s)
			return string(text)
		}
		for slot, write := range shard.data {
			if write != noData && !s.Owns(slot) {
				return "a key is left in " + s.Shard
			}
		}
		if owned.Overlaps(s.Owned) {
			return "two owners"
		}
		owned = owned.Union(s.Owned)
	}
	if owned != All() {
		return "slots without an owner"
	}
	return ""
}

func TestModel(t *testing.T) {
	for _, recoveries := range []int{0, 1, 2, 6} {
		completed, seeds := 0, testenv.Size(10, 200)
		for seed := range seeds {
			m := newModel(uint64(seed))
			m.recoveries = recoveries
			if err := m.run(); err != nil {
				t.Fatalf("%d recoveries, seed %d: %v", recoveries, seed, err)
			}
			completed += m.completed
		}
		t.Logf("%d recoveries: %d moves in %d histories", recoveries, completed, seeds)
		if completed < seeds {
			t.Errorf("only %d moves completed", completed)
		}
	}
}

func TestModelWithCarelessOperators(t *testing.T) {
	for seed := range testenv.Size(10, 400) {
		m := newModel(uint64(seed))
		m.recoveries, m.careless = 1, true
		if err := m.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func TestModelCatchesBrokenRules(t *testing.T) {
	forge := func(change func(*Report)) func(*State, *Step) {
		return func(s *State, step *Step) {
			if step.Op == OpObserve && step.Report.Import != nil {
				step.Report = new(*step.Report)
				change(step.Report)
			}
		}
	}
	for name, control := range map[string]struct {
		tamper     func(*State, *Step)
		recoveries int
		want       string
	}{
		"taking back without proof": {forge(func(r *Report) { r.Import = nil }), 0, "two owners"},
		"deleting early": {forge(func(r *Report) {
			r.Import = &Import{Move: r.Import.Move, Last: Batch{Release: ReleasePoint{Version: 1}}}
		}), 0, "slots without an owner"},
		"no fence": {func(_ *State, step *Step) {
			if step.Op == OpFence {
				step.Op = OpFound
			}
		}, 6, "two owners"},
	} {
		caught := false
		for seed := uint64(0); seed < 200 && !caught; seed++ {
			m := newModel(seed)
			m.tamper, m.recoveries = control.tamper, control.recoveries
			err := m.run()
			caught = err != nil && strings.Contains(err.Error(), control.want)
		}
		if !caught {
			t.Errorf("%s was not caught", name)
		}
	}
}

// A node that has loaded its state from a snapshot must go on exactly like one that has applied the log.
func TestStateSurvivesEncoding(t *testing.T) {
	for seed := range uint64(testenv.Size(2, 20)) {
		m := newModel(seed)
		m.recoveries = 2
		m.tamper = func(s *State, step *Step) {
			if s == nil {
				return
			}
			before := encode(t, s)
			var loaded *State
			testenv.Must(t, json.Unmarshal([]byte(before), &loaded))
			a, _ := s.Apply(s.Shard, m.now, *step)
			b, _ := loaded.Apply(s.Shard, m.now, *step)
			if encode(t, a) != encode(t, b) || (a == s) != (b == loaded) || encode(t, s) != before {
				t.Fatalf("%s of\n%s gives\n%s and\n%s", step.Op, before, encode(t, a), encode(t, b))
			}
		}
		testenv.Must(t, m.run())
	}
}

func encode(t *testing.T, v any) string {
	b, err := json.Marshal(v)
	testenv.Must(t, err)
	return string(b)
}
