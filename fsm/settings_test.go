package fsm

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// founded returns a machine whose cluster was created with the wish to keep a limit of memory.
func founded(t *testing.T, level Level, limit int64) *machine {
	values := config.New().Own()
	values[keptsettings.MaxMemory] = keptsettings.Value{Text: "limit", Number: limit}
	genesis, err := json.Marshal(Genesis{
		ClusterID: "c", Databases: 1, Level: level, Settings: &keptsettings.Change{Op: keptsettings.OpFound, Values: values},
	})
	testenv.Must(t, err)
	m := New().hidden.(*machine)
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis))
	return m
}

func keptLimit(state *keptsettings.State) int64 {
	if state == nil {
		return -1
	}
	return state.Values[keptsettings.MaxMemory].Number
}

func TestKeptSettingsNeedTheirLevel(t *testing.T) {
	if got := keptLimit(founded(t, release.LevelKeptSettings-1, 7).KeptSettings()); got != -1 {
		t.Errorf("the limit is %d", got)
	}
}

func TestKeptSettingsAreInSnapshotsOnly(t *testing.T) {
	source, target := founded(t, LevelNewest, 7), founded(t, LevelNewest, 9)
	var heard int64
	target.OnKeptSettings(func(state *keptsettings.State) { heard = keptLimit(state) })

	file := backupOf(t, source)
	if bytes.Contains(file, []byte(keptsettings.Samples)) {
		t.Error("the backup has the settings")
	}
	for _, step := range []RestoreStep{{Op: RestoreBegin, Bytes: int64(len(file))}, {Op: RestorePart}, {Op: RestoreEnd}} {
		body, err := AppendRestore(nil, step)
		testenv.Must(t, err)
		if step.Op == RestorePart {
			body = append(body, file...)
		}
		applyNext(t, target, rawEntry(EntryRestore, testTime, body))
	}
	applyNext(t, target, rawEntry(EntryRecover, testTime, []byte(`{"cluster_id":"recovered"}`)))
	if _, restored := target.Restoring(); restored == nil || heard != 9 || keptLimit(target.KeptSettings()) != 9 {
		t.Errorf("after a restore (%+v) and a recovery the limit is %d", restored, heard)
	}

	var snapshot bytes.Buffer
	_, err := source.Snapshot().WriteTo(&snapshot)
	testenv.Must(t, err)
	testenv.Must(t, target.Restore(&snapshot))
	if heard != 7 || keptLimit(target.KeptSettings()) != 7 {
		t.Errorf("after a snapshot the limit is %d", heard)
	}
}

func TestRecoveryCancelsWaitingEdits(t *testing.T) {
	m := founded(t, LevelNewest, 7)
	log := func(change string) {
		applyNext(t, m, rawEntry(EntryCalls, testTime, command.AppendCall(nil, 0, words(keptsettings.Call, change))))
	}
	applyNext(t, m, rawEntry(EntryMember, testTime, []byte(`{"id":"n3","instance":"i"}`)))
	log(`{"op":"report","instance":"i"}`)
	log(`{"op":"report","instance":"i","values":{"maxmemory":{"text":"1","number":1}}}`)
	if waiting := m.KeptSettings().Waiting; len(waiting) != 1 {
		t.Fatalf("%+v", waiting)
	}
	applyNext(t, m, rawEntry(EntryRecover, testTime, []byte(`{"cluster_id":"recovered"}`)))
	log(`{"op":"edit","voters":["i"]}`)
	if got := keptLimit(m.KeptSettings()); got != 7 {
		t.Errorf("the limit is %d", got)
	}
}

func TestMalformedChangeOfSettingsChangesNothing(t *testing.T) {
	m := founded(t, LevelNewest, 7)
	before := m.KeptSettings()
	for _, change := range []string{"", "null", `{"op":"set","values":{"port":{}}}`, `{"op":"release"}`} {
		applyNext(t, m, rawEntry(EntryCalls, testTime, command.AppendCall(nil, 0, words(keptsettings.Call, change))))
		if m.KeptSettings() != before {
			t.Errorf("%q has changed them", change)
		}
	}
}
