package fsm

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const createPatches = "FEED CREATE f WHOLE 0 OLD MAXBYTES 32mb"

func (x *transfer) doAtTarget(line string) {
	body, _ := encodeCalls(line)
	x.logTarget(EntryCalls, body)
}

// checkShards reads the streams of some shards in the given order, and compares each key with its owner's.
func (c *consumer) checkShards(shards ...*machine) error {
	for _, m := range shards {
		if _, err := c.read(m); err != nil {
			return err
		}
	}
	for i := 0; c.Complete() && i < len(shards); i++ {
		m, keys := shards[i], c.Keys()
		for db := range m.core.DBs {
			for _, name := range physical(m, db)("KEYS", "*").Strings() {
				keys = append(keys, feedmirror.Key{DB: db, Name: name})
			}
		}
		for _, key := range keys {
			if !m.Slots().Owned.Has(slots.Of([]byte(key.Name))) {
				continue
			}
			if err := c.CompareKey(key, physical(m, key.DB), 0); err != nil {
				return fmt.Errorf("shard %s: %w", m.Slots().Shard, err)
			}
		}
	}
	return nil
}

// collect returns the records that a consumer gets from now on.
func (c *consumer) collect() *[]feedmirror.Record {
	all := new([]feedmirror.Record)
	c.seen = func(r feedmirror.Record) bool { *all = append(*all, r); return true }
	return all
}

func opsOf(records []feedmirror.Record) string {
	var ops []string
	for _, r := range records {
		ops = append(ops, r.Op+" "+r.Cause)
	}
	return strings.Join(slices.Compact(ops), ", ")
}

func TestFeedMoveGivesOnlyItsMarks(t *testing.T) {
	x, c := newTransfer(t), newConsumer(t, "f")
	x.do(createPatches)
	x.doAtTarget(createPatches)
	x.fillAllTypes(5)
	x.open()
	x.catchUp(100)
	x.do("RPUSH list replayed", "DEL text")
	testenv.Must(t, c.checkShards(x.source, x.target))

	got := c.collect()
	x.atSource(slots.Step{Op: slots.OpRelease, Move: &x.move})
	x.sendUntil(100, func() bool { return x.last.Final() })
	x.atSource(slots.Step{Op: slots.OpObserve, Report: &x.target.Slots().Report})
	for x.source.NeedsSweep() {
		x.atSource(slots.Step{Op: slots.OpSweep})
	}
	testenv.Must(t, c.checkShards(x.source, x.target))
	if ops := opsOf(*got); ops != "slots-out move, slots-in move" || len(*got) != 2 || x.source.core.DBs[0].Total.Keys != 0 {
		t.Fatalf("records %s, and %d keys at the source", ops, x.source.core.DBs[0].Total.Keys)
	}
	out, in, moved := (*got)[0], (*got)[1], x.move.Slots.String()
	gone, _ := out.Details()
	came, _ := in.Details()
	if gone != (feedmirror.Details{Slots: moved, Shard: "target"}) || came != (feedmirror.Details{Slots: moved, Shard: "test", After: out.ID}) {
		t.Errorf("%v, then %v", out, in)
	}
	// The target's clock is behind, so only the epoch orders the records of a key.
	x.doAtTarget("RPUSH list later")
	testenv.Must(t, c.checkShards(x.source, x.target))
	if later := (*got)[2]; later.Epoch <= out.Epoch || later.Op != "patch" {
		t.Errorf("epoch %d of %v follows epoch %d", later.Epoch, later, out.Epoch)
	}
}

func TestFeedMoveNeedsTheFeedAtTheTarget(t *testing.T) {
	for name, c := range map[string]struct{ before, during string }{
		"it lacks the feed":         {"FEED LIST", "FEED LIST"},
		"its feed has other keys":   {createPatches + " DB 0", "FEED LIST"},
		"it drops it in the course": {createPatches, "FEED DROP f"},
	} {
		x := newTransfer(t)
		x.do(createPatches, "SET k v")
		x.doAtTarget(c.before)
		x.open()
		for x.target.Slots().Import != nil && !x.last.Final() {
			b, data, err := x.export.Next(100)
			testenv.Must(t, err)
			x.last = b
			x.atTarget(slots.Step{Op: slots.OpBatch, Move: &x.move, Batch: b}, data)
			x.doAtTarget(c.during)
			x.atSource(slots.Step{Op: slots.OpRelease, Move: &x.move})
		}
		if s := x.target.Slots(); !s.Owned.Empty() || !strings.Contains(s.Migrations[0].Error, "lacks the feed f") {
			t.Errorf("%s, but the target owns %q: %q", name, s.Owned, s.Migrations[0].Error)
		}
	}
}

// One mirror follows both shards of a move, and often starts with a scan that the move interrupts.
func TestFeedMirrorsMoves(t *testing.T) {
	all := newVocabulary(t)
	seedsOfFeeds(t, 3, 150, func(t *testing.T, seed uint64) {
		group := busyGroups[seed%uint64(len(busyGroups))]
		ff := &fedFleet{fleet: newFleet(t, all.writesOf(group)), rng: rand.New(rand.NewPCG(seed, 39)), seen: map[string]bool{}}
		ff.rename = func(key []byte) []byte { return append([]byte("{go}"), key...) }
		x := &transfer{t: t, source: ff.leader, fatal: ff.fatal, skew: (ff.rng.Int64N(3) - 1) * 1e6}
		x.logSource = func(body []byte) { ff.apply(EntrySlots, body) }
		x.connect()
		ff.do(createPatches)
		x.doAtTarget(createPatches)
		c := newConsumer(t, "f")
		pager := newPager(t, "f", 1000, x.source, x.target)
		check := func() {
			if err := errors.Join(c.checkShards(x.source, x.target), pager.checkShards(x.source, x.target)); err != nil {
				ff.fatal("%v", err)
			}
		}
		ff.applied = check
		ff.fill(group, "{go}a", "{go}b", "{go}c", "{go}d", "{go}e", stayTag)
		const steps, release = 40, 25
		opening, scanning := ff.rng.IntN(release), release-ff.rng.IntN(8)+2
		for n := range steps {
			p := &program{rest: randomProgram(seed<<6 | uint64(n))}
			if n == opening {
				x.open()
			}
			if n == scanning && seed%3 > 0 {
				c.restart(x.source, x.target)
				pager.restart(x.source, x.target)
				ff.do("FEED SCAN f")
				x.doAtTarget("FEED SCAN f")
			}
			switch {
			case n < release:
				ff.step(p)
			case n == release:
				x.atSource(slots.Step{Op: slots.OpRelease, Move: &x.move})
			case x.last.Final():
				if call := ff.call(p); call.Spec != nil {
					x.logTarget(EntryCalls, command.AppendCall(nil, call.DB, call.Args))
				}
				x.logTarget(EntryExpire, []byte{1, 0, 0, 0})
			default:
				x.sendUntil(100, func() bool { return x.last.Final() })
				x.logTarget(EntryExpire, expireEverything) // The move has changed the deadlines that had passed.
			}
			if n >= opening && n < release {
				x.send(100)
			}
			ff.now += 5
			ff.apply(EntryFeeds, toJSON(t, FeedStep{Keys: 1}))
			x.logTarget(EntryFeeds, toJSON(t, FeedStep{Keys: 1}))
			check()
		}
		for round := 0; !c.Complete(); round++ {
			if round == 50 {
				ff.fatal("a scan does not end")
			}
			ff.now += 1e7
			ff.apply(EntryFeeds, toJSON(t, FeedStep{Keys: 100}))
			x.logTarget(EntryFeeds, toJSON(t, FeedStep{Keys: 100}))
			check()
		}
		x.compareReplicas()
		ff.finish()
	})
}

// fedShard is a shard with the keys a and b, and a consumer that has them.
func fedShard(t *testing.T) (r *replicas, p *mockPeer, c *consumer) {
	r, p = foundedReplicas(t)
	for _, line := range []string{createPatches, "RPUSH a 1", "RPUSH b 1"} {
		r.run(strings.Fields(line)...)
	}
	c = newConsumer(t, "f")
	testenv.Must(t, c.check(r.m[0]))
	return r, p, c
}

func (r *replicas) finishScans() {
	for r.m[0].FeedsDue(r.now + 1000) {
		r.now += 1000
		r.apply(EntryFeeds, toJSON(r.t, FeedStep{Keys: 1}))
	}
}

func TestFeedScansTheSlotsOfAFailedMove(t *testing.T) {
	r, p, c := fedShard(t)
	c.restart(r.m[0])
	got := c.collect()
	r.run("FEED", "SCAN", "f")
	p.release(slotsOfKeys("a"))
	r.finishScans()
	p.observe(nil)
	r.run("RPUSH", "a", "2")
	r.finishScans()
	testenv.Must(t, c.check(r.m[0]))
	want := "scan-begin scan, slots-out move, put scan, scan-end scan, slots-in move, scan-begin move, patch rpush, put scan, scan-end move"
	if ops := opsOf(*got); ops != want || !c.Complete() {
		t.Errorf("got %s", ops)
	}
}

func TestFeedGroupWaitsThroughAMove(t *testing.T) {
	r, p, c := fedShard(t)
	stream, _ := c.head(r.m[0])
	r.applyLines(EntryCalls, "XGROUP CREATE "+stream+" g $")
	r.applyLines(EntryCalls, "XREADGROUP GROUP g c BLOCK 0 STREAMS "+stream+" >")
	if served := p.release(slotsOfKeys(stream)); !strings.Contains(fmt.Sprint(rendered(served)), "slots-out") {
		t.Errorf("got %q", rendered(served))
	}
}

func TestFeedStartsOverAfterAFence(t *testing.T) {
	r, p, c := fedShard(t)
	stream, survived := c.head(r.m[0])
	lost := restored(t, snapshotOf(t, r.m[0]))
	call(t, lost, "RPUSH", "a", "lost")
	_, lostID := c.head(lost)

	got := c.collect()
	r.apply(EntryRecover, toJSON(t, Recovery{ClusterID: "test.2.1", Incarnation: slots.NewIncarnation(2, testTime)}))
	r.finishScans()
	replyHas(t, viewCall(r.m[0], "XREAD", "STREAMS", stream, lostID), "FEEDGAP")
	replyHas(t, viewCall(r.m[0], "XREAD", "STREAMS", stream, survived), "FEEDGAP")
	c.restart(r.m[0])
	p.step(slots.Step{Op: slots.OpUnfence})
	r.finishScans()
	testenv.Must(t, c.check(r.m[0]))
	want := "slots-in recovery, flush recovery, scan-begin recovery, put scan, scan-end recovery"
	if ops := opsOf(*got); ops != want || !c.Complete() {
		t.Errorf("got %s", ops)
	}
}
