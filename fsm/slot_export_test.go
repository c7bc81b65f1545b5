package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// stayTag names the one slot that a transfer leaves at the source.
const stayTag = "{stay}"

// transfer moves slots between two machines, as the leaders of two shards would.
type transfer struct {
	t              testing.TB
	source, target *machine
	// follower, unless nil, applies the target's log too, but is snapshotted or restored before each batch.
	follower *machine
	// logSource applies an EntrySlots at the source.
	logSource func(body []byte)
	onTarget  func(entry []byte) // if not nil, sees the target's log
	fatal     func(format string, a ...any)
	skew      int64 // how far the target's clock is ahead, in milliseconds
	move      slots.Move
	export    *SlotExport
	last      slots.Batch
}

// newTransfer returns an empty source and a target that has begun the move and whose clock is an hour behind.
func newTransfer(t testing.TB) *transfer {
	x := &transfer{t: t, source: newMachine(), fatal: t.Fatalf, skew: -3_600_000}
	x.logSource = func(body []byte) { applyNext(t, x.source, rawEntry(EntrySlots, testTime, body)) }
	applyNext(t, x.source, rawEntry(EntryInit, testTime, genesis(t, fuzzDBs)))
	x.connect()
	return x
}

func (x *transfer) connect() {
	x.target, x.follower = newMachine(), newMachine()
	x.logTarget(EntryInit, toJSON(x.t, Genesis{ClusterID: "target", HashKey0: 3, HashKey1: 4, Databases: fuzzDBs, Level: LevelNewest}))
	x.atSource(slots.Step{Op: slots.OpFound})
	x.atTarget(slots.Step{Op: slots.OpJoin, Report: &x.source.Slots().Report}, nil)
	x.atSource(slots.Step{Op: slots.OpObserve, Report: &x.target.Slots().Report})
	x.atTarget(slots.Step{Op: slots.OpObserve, Report: &x.source.Slots().Report}, nil)
	stay := slots.Of([]byte(stayTag))
	x.atTarget(slots.Step{Op: slots.OpMigrate, Migration: "m", Shard: "test", Slots: slots.All().Minus(slots.Range(stay, stay))}, nil)
	x.atTarget(slots.Step{Op: slots.OpBegin, Migration: "m", Report: &x.source.Slots().Report}, nil)
	x.move = x.target.Slots().Import.Move
}

func (x *transfer) encode(step slots.Step) []byte {
	body, err := AppendSlots(nil, step)
	testenv.Must(x.t, err)
	return body
}

func (x *transfer) atSource(step slots.Step) { x.logSource(x.encode(step)) }

func (x *transfer) atTarget(step slots.Step, data []byte) {
	x.logTarget(EntrySlots, append(x.encode(step), data...))
}

func (x *transfer) logTarget(kind EntryKind, body []byte) {
	entry := rawEntry(kind, x.source.Now()+x.skew, body)
	if x.onTarget != nil {
		x.onTarget(entry)
	}
	applyNext(x.t, x.target, entry)
	if x.follower != nil {
		applyNext(x.t, x.follower, entry)
	}
	clear(entry) // Nothing may point into an entry.
}

func (x *transfer) open() {
	var err error
	x.export, err = x.source.ExportSlots(x.move)
	testenv.Must(x.t, err)
	x.t.Cleanup(x.export.Close)
}

var expireEverything = binary.LittleEndian.AppendUint32(nil, math.MaxInt32)

// send passes one batch and returns its data.
func (x *transfer) send(goal int) []byte {
	const headerBytes = 3
	b, data, err := x.export.Next(goal)
	if err != nil || len(data) > 2*goal+headerBytes {
		x.fatal("batch %d has %d bytes for a goal of %d: %v", x.last.Seq+1, len(data), goal, err)
	}
	if x.follower != nil {
		x.logTarget(EntryExpire, expireEverything)
		held := x.follower.Snapshot()
		if before := snapshotBytes(x.t, held); b.Seq%3 != 0 {
			x.follower = restored(x.t, before)
		} else {
			defer func() {
				if !bytes.Equal(snapshotBytes(x.t, held), before) {
					x.fatal("batch %d changed an earlier snapshot", b.Seq)
				}
			}()
		}
	}
	x.atTarget(slots.Step{Op: slots.OpBatch, Move: &x.move, Batch: b}, data)
	if s := x.target.Slots(); s.Import == nil || s.Import.Last != b {
		x.fatal("batch %d was refused: %s %s", b.Seq, s.Migrations[0].Error, x.target.TakePanic())
	}
	x.last = b
	return data
}

// sendUntil sends batches that grow slowly, so that a large value does not take thousands of snapshots.
func (x *transfer) sendUntil(goal int, done func() bool) {
	for n := 0; !done(); n++ {
		x.send(goal + n*n*n/8)
	}
}

// catchUp sends everything, and checks that the target then has the source's very keys, including the expired ones.
func (x *transfer) catchUp(goal int) {
	x.sendUntil(goal, func() bool { return x.last.Synced && x.export.Backlog() == 0 })
	x.compare(x.source)
}

// finish completes the move. The target must then remove what had expired at the release, whatever its own time, and
// with the events that the source would have given.
func (x *transfer) finish(goal int) {
	want := restored(x.t, snapshotOf(x.t, x.source))
	x.atSource(slots.Step{Op: slots.OpRelease, Move: &x.move})
	want.core.UnblockAll()
	x.sendUntil(goal, func() bool { return x.last.Final() })
	if c := x.target.Counters(); c != (engine.Counters{}) {
		x.fatal("hidden keys were counted: %+v", c)
	}
	wantEvents := expiryEvents(want, x.move.Slots)
	applyNext(x.t, want, rawEntry(EntryExpire, max(x.source.Now(), x.target.Now()), expireEverything))
	events := expiryEvents(x.target, x.move.Slots)
	x.logTarget(EntryExpire, expireEverything)
	if !maps.Equal(events, wantEvents) {
		x.fatal("the target gave the events %.600s, want %.600s", fmt.Sprint(events), fmt.Sprint(wantEvents))
	}
	x.compare(want)
	if x.last.Keys != x.last.TotalKeys || x.export.Backlog() != 0 {
		x.fatal("the last batch is %+v, and the backlog %d", x.last, x.export.Backlog())
	}
	x.export.Close()
}

// expiryEvents counts the events that expiry gives in some slots from now on.
func expiryEvents(m *machine, set slots.Set) map[string]int {
	counts := map[string]int{}
	m.OnEvents(command.EventExpired|command.EventHash|command.EventGeneric, func(_ uint64, events []command.Event) {
		for _, e := range events {
			if set.Has(slots.Of([]byte(e.Key))) {
				counts[fmt.Sprint(e.Name, " ", e.DB, " ", e.Key)]++
			}
		}
	})
	return counts
}

func (x *transfer) compare(source *machine) {
	want, got := exactValues(source, x.move.Slots), exactValues(x.target, slots.All())
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got)) {
		if want[key] != got[key] {
			x.fatal("key %q of database %d:\nsource %.600q\ntarget %.600q", key.Key, key.DB, want[key], got[key])
		}
	}
	x.compareReplicas()
}

func (x *transfer) compareReplicas() {
	if x.follower != nil && (x.follower.Digest() != x.target.Digest() || x.follower.Memory() != x.target.Memory()) {
		x.fatal("the replicas of the target differ")
	}
}

// exactValues returns the size of each key of some slots, and all that a snapshot has of it except its version.
func exactValues(m *machine, set slots.Set) map[engine.DBKey]string {
	values := map[engine.DBKey]string{}
	for db, ks := range m.core.DBs {
		for it := range ks.Each {
			if set.Has(slots.Of(store.UnsafeBytes(it.Key()))) {
				var b bytes.Buffer
				w := rdb.NewWriter(&b)
				v := it.Value()
				v.WriteExtra(func(piece []byte) { b.Write(piece) })
				if v.Kind() == store.KindString { // Unlike an export, this keeps the holes of a sparse string small.
					w.Key(it.Key(), rdb.String, it.ExpireAt())
					v.WriteString(w)
				} else {
					it.Export(w)
				}
				w.Flush()
				text := fmt.Sprintf("%d %d %s", it.CountedSize(), v.Hint(), b.Bytes())
				values[engine.DBKey{DB: db, Key: it.Key()}] = text
			}
		}
	}
	return values
}

// forbidNotices fails the test if the target tells a subscriber, a tracking client or a replica of anything.
func (x *transfer) forbidNotices() {
	x.target.OnEvents(^command.EventClass(0), func(_ uint64, events []command.Event) {
		if x.target.Slots().Importing(&x.move) {
			x.t.Errorf("hidden keys caused the events %+v", events)
		}
	})
	x.target.OnPropagate(func(_ uint64, stream []byte) {
		if x.target.Slots().Importing(&x.move) {
			x.t.Errorf("hidden keys were propagated as %q", stream)
		}
	})
}

// moveDuring runs a program at the source of a move that starts at a random point.
func moveDuring(t *testing.T, v *vocabulary, data []byte, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 17))
	fl := newFleet(t, v)
	fl.noFeeds = true // The target would lack them.
	fl.note("seed %d", seed)
	tag := "{go}"
	fl.rename = func(key []byte) []byte { return append([]byte(tag), key...) }
	x := &transfer{t: t, source: fl.leader, fatal: fl.fatal, skew: (rng.Int64N(3) - 1) * 1e10}
	x.logSource = func(body []byte) { fl.apply(EntrySlots, body) }
	x.connect()
	x.forbidNotices()
	goal, start := 1+rng.IntN(200), rng.IntN(programOpsMax)*rng.IntN(2)
	for n, p := 0, (&program{rest: data}); n < programOpsMax; n++ {
		if n == start {
			fl.note("the export starts")
			x.open()
		}
		tag = "{go}"
		if rng.IntN(20) == 0 {
			tag = stayTag
		}
		if len(p.rest) > 0 {
			fl.step(p)
		}
		switch choice := rng.IntN(16); {
		case choice == 0:
			fl.step(&program{rest: []byte{opClock, byte(rng.Int()), byte(rng.Int())}})
		case choice == 1:
			fl.apply(EntryExpire, []byte{1, 0, 0, 0})
		case n < start:
		case choice < 5:
			x.send(goal)
		case choice < 8:
			x.catchUp(goal)
		}
	}
	x.finish(goal)
	if fl.leader.Digest() != fl.follower.Digest() {
		fl.fatal("the export changed the replicated state")
	}
}

// The behaviour scripts call every command, in the situations that it needs.
func TestMoveDuringScripts(t *testing.T) {
	v := newVocabulary(t)
	for round := range testenv.Size(1, 2) {
		for i, p := range scriptPrograms(v) {
			if i%testenv.Size(4, 1) == 0 {
				moveDuring(t, v, p, uint64(round<<16|i))
			}
		}
	}
}

func TestMoveDuringRandomPrograms(t *testing.T) {
	all := newVocabulary(t)
	for seed := range testenv.Size[uint64](20, 200) {
		group := testTable().Get(all.names[seed*31%uint64(len(all.names))]).Group
		moveDuring(t, all.only(group), randomProgram(seed), seed)
		moveDuring(t, all, groupProgram(all, group, seed), seed)
	}
}
