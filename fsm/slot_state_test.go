package fsm

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestFirstSlotStateRaisesTheLevel(t *testing.T) {
	found, err := AppendSlots(nil, slots.Step{Op: slots.OpFound})
	testenv.Must(t, err)
	for known, want := range map[Level]error{release.LevelCommands: ErrLevel, release.LevelShards: nil} {
		m := newMachine()
		m.SetMaxLevel(known)
		applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: release.LevelCommands})))
		applyNext(t, m, rawEntry(EntryRecover, testTime, toJSON(t, Recovery{ClusterID: "test.2.1", Incarnation: 1})))
		err := m.Apply(3, rawEntry(EntrySlots, testTime, found), nil)
		newFormat := bytes.Contains(snapshotOf(t, m), []byte(`{"version":7,`))
		if !errors.Is(err, want) || m.Level() != known || newFormat != (want == nil) {
			t.Errorf("a build of level %d gets %v at level %d; snapshot version 7: %t", known, err, m.Level(), newFormat)
		}
	}
}

func TestOnlyAnIdleEmptyClusterJoins(t *testing.T) {
	r := newReplicas(t)
	p := peerOf(r)
	join := slots.Step{Op: slots.OpJoin, Report: &slots.Report{Cluster: "peer", Shard: "peer", Revision: slots.Revision{Version: 1}}}
	liveImport := func(s ImportStep) {
		body, err := AppendImport(nil, &s)
		testenv.Must(t, err)
		r.apply(EntryImport, body)
	}
	r.run("SET", "a", "1")
	p.refuse(join, "has keys")
	liveImport(ImportStep{Begin: &ImportSource{}, Replace: true})
	p.refuse(join, "live import")
	p.refuse(slots.Step{Op: slots.OpFound}, "live import")
	liveImport(ImportStep{ID: r.m[0].Import().ID, Step: 1, End: true})
	p.step(join)
	r.answers("SET a 1", "TRYAGAIN")
	liveImport(ImportStep{Begin: &ImportSource{}})
	if r.m[0].Import() != nil {
		t.Error("a shard began a live import")
	}
	r.agree()
}

func TestShardRestoresOnlyItsSlots(t *testing.T) {
	source := newMachine()
	execute(t, source, "MSET a 1 b 2")
	r, p := foundedReplicas(t)
	refused := func() {
		t.Helper()
		if now, _ := restoreStep(t, r, RestoreStep{Op: RestoreBegin, ID: 1, Bytes: 1}, nil); now != nil || r.m[0].CheckRestore() == nil {
			t.Fatal("a restore began during a move")
		}
	}
	p.release(slotsOfKeys("b"))
	refused()
	p.observe(nil)
	p.beginReturn(slotsOfKeys("c"))
	refused()
	p.endReturn()
	r.run("SET", "a", "garbage")
	p.take(slotsOfKeys("a"))
	before := r.m[0].Slots()
	stageBackup(t, r, 2, backupOf(t, source))
	p.refuse(p.releaseStep(slotsOfKeys("b")), "being restored")
	testenv.Must(t, r.m[0].LoadBackup(2))
	restoreStep(t, r, RestoreStep{Op: RestoreEnd, ID: 2}, nil)
	r.answers("GET b", `"2"`)
	if usage := r.m[0].SlotUsage(slots.All()); len(usage) != 1 || itemOf(r.m[0], "a") != nil || r.m[0].Slots() != before {
		t.Errorf("after the restore the slots have %+v", usage)
	}
}

func TestRecoveredShardIsFenced(t *testing.T) {
	const keys = sweepIndexKeys + 100 // The fence comes before the index is complete.
	r := newReplicas(t)
	r.fewSnapshots = true
	r.setMany(0, "k", keys, "")
	m, p, age := r.m[0], peerOf(r).found(), slots.NewIncarnation(2, testTime)
	restoreStep(t, r, RestoreStep{Op: RestoreBegin, ID: 1, Bytes: 1}, nil)
	r.apply(EntryRecover, toJSON(t, Recovery{ClusterID: "test.2.1", Incarnation: age}))
	if restoring, _ := m.Restoring(); m.Slots().Incarnation != age || restoring != nil {
		t.Errorf("the shard has age %d and the restore %+v", m.Slots().Incarnation, restoring)
	}
	r.answers("GET k1", "CLUSTERDOWN")
	r.answers("FLUSHALL", "TRYAGAIN")
	r.answers("DBSIZE", "(integer) 0")
	for _, err := range []error{m.CheckRestore(), m.WriteRDB(io.Discard), m.Snapshot().WriteBackup(io.Discard, BackupMeta{})} {
		if !errors.Is(err, ErrFenced) {
			t.Errorf("got %v, want ErrFenced", err)
		}
	}
	p.step(slots.Step{Op: slots.OpUnfence})
	if got := r.run("DBSIZE").Int; got != keys {
		t.Errorf("%d keys are back, want %d", got, keys)
	}
	r.agree()
}

func TestRuleAcrossSlotsBarsTheSecondShard(t *testing.T) {
	for _, remedy := range []string{"TS.DELETERULE a b", "DEL a", "DEL b", "RENAME b {a}b", "SET a 1"} {
		r := newReplicas(t)
		p, add := peerOf(r), slots.Step{Op: slots.OpFound, Tentative: true}
		r.answers("TS.CREATE a", "OK")
		r.answers("TS.CREATE b", "OK")
		r.answers("TS.CREATERULE a b AGGREGATION sum 10", "OK")
		p.refuse(add, "rule of a time series")
		r.replyOf(remedy)
		p.step(add)
		if r.m[0].Slots() == nil {
			t.Errorf("after %s the cluster is no shard", remedy)
		}
		r.agree()
	}
}
