package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func recordsOf(t *testing.T, m *machine) (list restorerecord.List) {
	t.Helper()
	testenv.Must(t, json.Unmarshal([]byte(call(t, m, "RESTORE-RECORD", "LIST").Str), &list))
	return list
}

func TestRestoreRecordIsInSnapshots(t *testing.T) {
	m := newMachine()
	execute(t, m, "SET taken v")
	payload := call(t, m, "DUMP", "taken").Str
	execute(t, m, "RESTORE-RECORD OPEN id run 1000000 note")
	for step := 0; step < 1_000_000; step += 2000 { // That takes several fields.
		replyHas(t, call(t, m, "RESTORE-ONCE", "taken", "0", payload, "run", fmt.Sprint(step)), "BUSYKEY")
	}
	before := m.Snapshot()
	call(t, m, "RESTORE-ONCE", "k", "0", payload, "run", "1")
	execute(t, m, "DEL k")
	after := snapshotOf(t, m)
	if !bytes.Equal(after, snapshotOf(t, restored(t, after))) {
		t.Error("the record changes on its way through a snapshot")
	}
	for written, snapshot := range map[bool][]byte{true: snapshotBytes(t, before), false: after} {
		m := restored(t, snapshot)
		replyHas(t, call(t, m, "RESTORE-ONCE", "k", "0", payload, "run", "1"), "OK")
		if (itemOf(m, "k") != nil) != written {
			t.Errorf("the step has written its key: %v", !written)
		}
	}
}

func TestRestoreRecordsAreBounded(t *testing.T) {
	m := newMachine()
	for i := range restorerecord.RecordsMax + 1 {
		execute(t, m, fmt.Sprintf("RESTORE-RECORD OPEN %d run 1 note", i))
	}
	if list := recordsOf(t, m); len(list.Records) != restorerecord.RecordsMax || list.Records[0].ID != "1" || list.ForgottenAt == 0 {
		t.Errorf("after one record too many: %+v", list)
	}
	execute(t, m, fmt.Sprintf("RESTORE-RECORD OPEN large run %d note", restorerecord.StepsMax))
	if list := recordsOf(t, m); len(list.Records) != 1 {
		t.Errorf("beside the largest record: %+v", list)
	}
}

func TestRestoreRecordNotesErasedDatabases(t *testing.T) {
	for line, want := range map[string]restorerecord.Databases{"DEL k": 0, "FLUSHALL": 0b1, "SWAPDB 1 2": 0b110} {
		m := newMachine()
		execute(t, m, "SET k v")
		execute(t, m, "RESTORE-RECORD OPEN id run 1 note")
		execute(t, m, line)
		if got := recordsOf(t, m).Records[0].Erased; got != want {
			t.Errorf("after %s: %b", line, got)
		}
	}
}

func TestStepsOfARestore(t *testing.T) {
	m := newMachine()
	execute(t, m, "MSET taken v part v")
	payload := call(t, m, "DUMP", "taken").Str
	for _, step := range [][2]string{
		{"RESTORE-ONCE k 0 $ first 0", restorerecord.ErrSuperseded},
		{"RESTORE-RECORD OPEN id first 67108865 note", "exceed a limit"},
		{"RESTORE-RECORD OPEN id first 4 note", "OK"},
		{"RESTORE-ONCE k 0 $ first 4", "no such step"},
		{"RESTORE-ONCE k 0 $ first 0", "OK"},
		{"RESTORE-ONCE taken 0 $ first 1", "BUSYKEY"},
		{"RESTORE-ONCE bad 0 garbage first 2", "checksum"},
		{"RESTORE-RECORD OPEN id second 5 note", "another number of steps"},
		{"RESTORE-RECORD OPEN id second 4 note", "OK"},
		{"RENAME-ONCE part whole first 3", restorerecord.ErrSuperseded},
		{"RENAME-ONCE part whole second 3", "OK"},
		{"DEL k whole", "2"},
		{"RESTORE-ONCE k 0 $ second 0", "OK"},
		{"RENAME-ONCE taken whole second 3", "OK"},
		{"EXISTS k whole", "0"},
		{"RESTORE-RECORD MARKS id", string(rune(0b01_00_10_01))},
		{"RESTORE-RECORD DROP id", "OK"},
		{"RESTORE-ONCE k 0 $ second 0", restorerecord.ErrSuperseded},
	} {
		args := strings.Fields(step[0])
		if i := slices.Index(args, "$"); i >= 0 {
			args[i] = payload
		}
		if got := call(t, m, args...).Text(); !strings.Contains(got, step[1]) {
			t.Fatalf("%s: %q, want %q", step[0], got, step[1])
		}
	}
}

func TestStepsOfARestoreDuringAMove(t *testing.T) {
	x := newTransfer(t)
	execute(t, x.source, "SET {a}part v")
	payload := call(t, x.source, "DUMP", "{a}part").Str
	execute(t, x.source, "RESTORE-RECORD OPEN id run 2 note")
	x.logTarget(EntryCalls, command.AppendCall(nil, 0, splitWords("RESTORE-RECORD OPEN id run 2 note")))
	x.open()
	x.catchUp(1 << 10)
	replyHas(t, call(t, x.source, "RESTORE-ONCE", "k", "0", payload, "run", "0"), "OK")
	replyHas(t, call(t, x.source, "RENAME-ONCE", "{a}part", "{a}whole", "run", "1"), "OK")
	x.finish(1 << 10)
	replyHas(t, call(t, x.target, "RESTORE-ONCE", "k", "0", payload, "run", "0"), restorerecord.ErrSlotsMoved)
}

func recordRestoreSteps(rec *logRecorder) {
	const payload = "\x00\x03bar\x0a\x00\xe6\xbeI`\xeef\xfd\x17"
	rec.begin(LevelNewest)
	rec.do("RESTORE-RECORD OPEN id run 2000 note")
	for _, step := range []string{"0", "0", "1500"} {
		rec.do("RESTORE-ONCE k 0", payload, "run", step)
	}
	rec.do("RENAME-ONCE k other run 2")
	rec.do("FLUSHALL")
	rec.do("RESTORE-RECORD MARKS id")
	rec.do("RESTORE-RECORD LIST")
}
