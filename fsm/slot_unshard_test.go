package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestUnshardKeepsWatchesAndSnapshots(t *testing.T) {
	r, p := foundedReplicas(t)
	r.apply(EntryLevel, AppendLevel(nil, release.LevelGuards))
	r.run("SET", "a", "1")
	watch := func(key string) func() bool {
		w := r.m[0].Watch(0, [][]byte{[]byte(key)}, testTime)
		return func() bool { return r.m[0].WatchesHold(w) }
	}
	// The slot of b leaves and comes back.
	beforeMove, moved := watch("b"), slotsOfKeys("b")
	p.beginReturn(moved)
	p.endReturn()

	unshard := slots.Step{Op: slots.OpUnshard}
	p.refuse(unshard, "must be removed first")
	p.step(slots.Step{Op: slots.OpForget, Shard: r.m[0].Slots().Others()[0]})
	afterMove, untouched := watch("b"), watch("a")
	p.step(unshard)
	if beforeMove() || !afterMove() || !untouched() {
		t.Errorf("the watches hold: %t, %t, %t", beforeMove(), afterMove(), untouched())
	}
	r.answers("MSET a 2 b 2", "OK")
	r.agree()

	loaded := newMachine()
	testenv.Must(t, loaded.Restore(bytes.NewReader(snapshotOf(t, r.m[0]))))
	if loaded.Slots() != nil || loaded.FormerSlots() == nil || !bytes.Equal(snapshotOf(t, loaded), snapshotOf(t, r.m[0])) {
		t.Errorf("a snapshot gives the state %+v, and the former one %+v", loaded.Slots(), loaded.FormerSlots())
	}
	var backup bytes.Buffer
	testenv.Must(t, loaded.Snapshot().WriteBackup(&backup, BackupMeta{}))
	if bytes.Contains(backup.Bytes(), []byte(`slots"`)) {
		t.Error("the backup speaks of slots")
	}
}

// unshardWithFeed lets the slot of b leave and come back without its key, and unshards. It returns the feed's last ID
// from before the move and from after it. whileAway gets the name that the stream has meanwhile.
func unshardWithFeed(r *replicas, p *mockPeer, whileAway func(stream string)) (before, after string) {
	info := func(field string) string { return r.run("FEED", "INFO", "f").Fields()[field] }
	r.answers("FEED CREATE f", "OK")
	r.run("SET", "b", "1")
	before = info("last-id")
	p.beginReturn(slotsOfKeys("b"))
	whileAway(info("stream"))
	r.run("SET", "a", "backlog")
	p.endReturn()
	after = info("last-id")
	p.step(slots.Step{Op: slots.OpForget, Shard: r.m[0].Slots().Others()[0]})
	p.step(slots.Step{Op: slots.OpUnshard})
	r.run("SET", "a", "later")
	return before, after
}

func TestUnshardGivesAGapToReadersThatMissedOtherShards(t *testing.T) {
	for _, groups := range [][]string{nil, {"unaware 0", "lagging $"}} {
		r, p := foundedReplicas(t)
		r.apply(EntryLevel, AppendLevel(nil, LevelNewest))
		before, after := unshardWithFeed(r, p, func(stream string) {
			for _, group := range groups {
				r.answers("XGROUP CREATE "+stream+" "+group, "OK")
			}
		})
		for _, read := range []string{"FEED READ __feed__:f %s", "XREAD STREAMS __feed__:f %s", "XRANGE __feed__:f (%s +"} {
			r.answers(fmt.Sprintf(read, before), "FEEDGAP")
			r.answers(fmt.Sprintf(read, after), "later")
		}
		r.answers("FEED READ __feed__:f 0 COUNT 1", "later")
		if groups == nil {
			r.answers("XREAD COUNT 1 STREAMS __feed__:f 0", "scan-begin") // That follows the slots-in.
			continue
		}
		r.answers("XREADGROUP GROUP lagging c STREAMS __feed__:f >", "backlog")
		r.answers("XREADGROUP GROUP unaware c STREAMS __feed__:f >", "FEEDGAP")
	}
}
