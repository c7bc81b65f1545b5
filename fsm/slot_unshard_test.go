package fsm

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestUnshardKeepsWatchesAndSnapshots(t *testing.T) {
	r, p := foundedReplicas(t)
	r.apply(EntryLevel, AppendLevel(nil, LevelGuards))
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
