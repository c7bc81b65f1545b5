package fsm

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/spool"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func backupOf(t testing.TB, m *machine) []byte {
	t.Helper()
	var b bytes.Buffer
	testenv.Must(t, m.Snapshot().WriteBackup(&b, BackupMeta{NodeID: "n1", Term: 3, Version: "v", TimeMilli: testTime}))
	return b.Bytes()
}

// backedUpState serializes what a backup must preserve: keys with their metadata, scripts and libraries.
func backedUpState(t testing.TB, m *machine) string {
	t.Helper()
	s := m.Snapshot()
	s.meta = snapshotMeta{Seq: s.meta.Seq, HashKey0: s.meta.HashKey0, HashKey1: s.meta.HashKey1}
	s.created, s.lastBlockedID, s.parts = nil, 0, spool.Spool{}
	return string(snapshotBytes(t, s))
}

// otherCluster returns a machine of another cluster with data of every type.
func otherCluster(t testing.TB) *machine {
	t.Helper()
	m := sample(t)
	for i, words := range []string{
		"RPUSH l a b c", "SADD s 1 2 3", "SADD s2 a b", "ZADD z 1 a 2 b", "HSET h f v g w", "HPEXPIREAT h 4102444800000 FIELDS 1 f",
		"XADD x 1-1 f v", "XADD x 2-1 f v", "XDEL x 1-1", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >", "APPEND key:3 more",
	} {
		mustApply(t, m, uint64(1000+i), entryOf(testTime, 0, strings.Fields(words)))
	}
	mustApply(t, m, 1100, entryOf(testTime, 0, []string{"SCRIPT", "LOAD", "return 7"},
		[]string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"}))
	return m
}

// restoreStep applies a step to all replicas.
func restoreStep(t *testing.T, r *replicas, s RestoreStep, part []byte) (*Restoring, *Restored) {
	t.Helper()
	body, err := AppendRestore(nil, s)
	testenv.Must(t, err)
	r.apply(EntryRestore, append(body, part...))
	r.agree()
	return r.m[0].Restoring()
}

// stageBackup stages a whole backup without ending the restore.
func stageBackup(t *testing.T, r *replicas, id uint64, file []byte) {
	t.Helper()
	restoreStep(t, r, RestoreStep{Op: RestoreBegin, ID: id, Bytes: int64(len(file))}, nil)
	for at, size := 0, len(file)/7+1; at < len(file); at += size {
		now, _ := restoreStep(t, r, RestoreStep{Op: RestorePart, ID: id, Offset: int64(at)}, file[at:min(at+size, len(file))])
		if now == nil || now.Received != int64(min(at+size, len(file))) {
			t.Fatalf("after the part at %d: %+v", at, now)
		}
	}
}

// The old data remain until the final entry, which switches all replicas to the backup, whether or not they have
// preloaded it.
func TestRestoreBackup(t *testing.T) {
	source := otherCluster(t)
	file := backupOf(t, source)
	r := newReplicas(t)
	r.run("SET", "own", "1")
	r.run("EVAL", "return 1", "0")
	own := r.m[0].Cluster()
	stageBackup(t, r, 7, file)
	if again, _ := restoreStep(t, r, RestoreStep{Op: RestorePart, ID: 7, Offset: 0}, file[:10]); again.Received != int64(len(file)) {
		t.Errorf("a part that came twice: %+v", again)
	}
	if got := r.run("GET", "own").Text(); got != "1" {
		t.Errorf("own is %q before the end", got)
	}
	testenv.Must(t, r.m[0].LoadBackup(7))
	now, last := restoreStep(t, r, RestoreStep{Op: RestoreEnd, ID: 7}, nil)
	if now != nil || last == nil || last.ID != 7 || last.Index != r.index {
		t.Errorf("after the end: %+v, %+v", now, last)
	}
	want := backedUpState(t, source)
	for i, m := range r.m {
		if backedUpState(t, m) != want {
			t.Errorf("replica %d lacks the backup's data", i)
		}
	}
	if c := r.m[0].Cluster(); c.ID != own.ID || c.ReplID != own.ReplID || len(c.Members) != len(own.Members) {
		t.Errorf("the cluster was %+v and is %+v", own, c)
	}
	for words, want := range map[string]string{
		"EXISTS own": "0", "GET key:3": "vvvmore", "LLEN l": "3", "FCALL f 0": "1", "EVALSHA " + script.SHA([]byte("return 7")) + " 0": "7", "INCR n": "1",
	} {
		if got := r.run(strings.Fields(words)...).Text(); got != want {
			t.Errorf("%s: %s, want %s", words, got, want)
		}
	}
	r.agree()
}

// A restore invalidates every earlier WATCH, even though restored keys can have the watched versions.
func TestRestoreBreaksWatches(t *testing.T) {
	r := newReplicas(t)
	r.run("SET", "k", "old")
	file := backupOf(t, r.m[0])
	m := r.m[0]
	watches := m.Watch(0, words("k", "absent"), 0)
	stageBackup(t, r, 1, file)
	if !m.WatchesHold(watches) {
		t.Fatal("staging a backup broke a WATCH")
	}
	restoreStep(t, r, RestoreStep{Op: RestoreEnd, ID: 1}, nil)
	if m.WatchesHold(watches[:1]) || m.WatchesHold(watches[1:]) {
		t.Error("a WATCH from before the restore holds")
	}
	watches = m.Watch(0, words("k", "absent"), 0)
	r.run("SET", "other", "1")
	if !m.WatchesHold(watches) {
		t.Error("a WATCH from after it does not")
	}
}

// A step that does not match the restore in progress is ignored.
func TestRestoreSteps(t *testing.T) {
	file := backupOf(t, otherCluster(t))
	r := newReplicas(t)
	r.run("SET", "own", "1")
	n := int64(len(file))
	stageBackup(t, r, 1, file[:len(file)-1])
	restoreStep(t, r, RestoreStep{Op: RestoreBegin, ID: 2, Bytes: n}, nil) // the newer one counts
	for _, s := range []struct {
		what string
		RestoreStep
		part []byte
	}{
		{"the end of one that was replaced", RestoreStep{Op: RestoreEnd, ID: 1}, nil},
		{"a part of it", RestoreStep{Op: RestorePart, ID: 1}, file[:9]},
		{"an end without its parts", RestoreStep{Op: RestoreEnd, ID: 2}, nil},
		{"a part that leaves a gap", RestoreStep{Op: RestorePart, ID: 2, Offset: 5}, file[5:9]},
		{"more than was announced", RestoreStep{Op: RestorePart, ID: 2}, append(file[:n:n], 0)},
	} {
		if now, last := restoreStep(t, r, s.RestoreStep, s.part); now == nil || now.ID != 2 || now.Received != 0 || last != nil {
			t.Errorf("%s: %+v, %+v", s.what, now, last)
		}
	}
	if err := r.m[0].LoadBackup(2); !errors.Is(err, ErrNotRestoring) {
		t.Errorf("loaded without its parts: %v", err)
	}
	if now, _ := restoreStep(t, r, RestoreStep{Op: RestoreDrop, ID: 2}, nil); now != nil {
		t.Errorf("not dropped: %+v", now)
	}
	if got := r.run("GET", "own").Text(); got != "1" {
		t.Errorf("own is %q", got)
	}
	file[len(file)/2] ^= 1
	stageBackup(t, r, 3, file)
	if err := r.m[0].LoadBackup(3); !errors.Is(err, ErrSnapshotCorrupt) {
		t.Errorf("a damaged one is loaded: %v", err)
	}
}

// A flipped bit can look like a newer format. The operator must hear of corruption and not be asked to upgrade.
func TestCorruptBackupIsNotReportedAsNewer(t *testing.T) {
	file := backupOf(t, otherCluster(t))
	seemed := 0
	for at := 0; at < len(file); at += 1 + len(file)/testenv.Size(199, 997) {
		file[at] ^= 0x40
		if _, err := new(loader).run(bytes.NewReader(file)); errors.Is(err, ErrSnapshotVersion) {
			seemed++
		}
		cut := len(file) - at%12
		var parts spool.Spool
		for _, part := range [][]byte{file[:at], file[at:max(at, cut)], file[max(at, cut):]} {
			parts.Append(part, nil)
		}
		_, err := loadParts(parts, parts.Reader(), new(loader))
		if !errors.Is(err, ErrSnapshotCorrupt) {
			t.Errorf("with byte %d flipped: %v", at, err)
		}
		file[at] ^= 0x40
	}
	if seemed == 0 {
		t.Error("no flipped bit looked like a newer version")
	}
}

// A backup with keys in a database that the cluster lacks is rejected.
func TestRestoreDatabases(t *testing.T) {
	m := newMachine()
	mustApply(t, m, 1, rawEntry(EntryInit, testTime, `{"cluster_id":"c","databases":64}`))
	r := newReplicas(t)
	stageBackup(t, r, 1, backupOf(t, m))
	if err := r.m[0].LoadBackup(1); err != nil {
		t.Errorf("databases without keys: %v", err)
	}
	mustApply(t, m, 2, entryOf(testTime, 63, []string{"SET", "k", "v"}))
	stageBackup(t, r, 2, backupOf(t, m))
	if err := r.m[0].LoadBackup(2); err == nil || !strings.Contains(err.Error(), "database 63 has keys") {
		t.Errorf("%v", err)
	}
}

// A backup has valid checksums and metadata, and loads as a snapshot.
func TestBackupFile(t *testing.T) {
	m := otherCluster(t)
	file := backupOf(t, m)
	testenv.Must(t, backup.Check(bytes.NewReader(file), int64(len(file)), nil))
	got, err := backup.ReadMeta(bytes.NewReader(file))
	want := BackupMeta{ClusterID: "c1", NodeID: "n1", Index: 1100, Term: 3, TimeMilli: testTime, Version: "v", Keys: m.Snapshot().Keys()}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	again := newMachine()
	if err := again.Restore(bytes.NewReader(file)); err != nil || backedUpState(t, again) != backedUpState(t, m) {
		t.Errorf("it is not read as a snapshot with the same data: %v", err)
	}
}

// During a rolling upgrade, a backup is rejected if it has streams that the older nodes cannot load.
func TestRestoreRejectsNewerStreams(t *testing.T) {
	for _, tc := range []struct {
		line  string
		level Level
		ok    bool
	}{
		{"XADD s IDMP p i * f v", release.LevelCommands - 1, false},
		{"XNACK s g FAIL IDS 1 1 FORCE", release.LevelCommands - 1, false},
		{"XDEL s 1", release.LevelCommands - 1, true},
		{"XADD s IDMP p i * f v", release.LevelCommands, true},
	} {
		source, r := newReplicas(t), newReplicas(t)
		source.applyLines(EntryCalls, "XADD s 1 f v", "XADD s 2 f v", "XGROUP CREATE s g 0", tc.line)
		for _, m := range r.m {
			m.setLevel(tc.level)
		}
		stageBackup(t, r, 1, backupOf(t, source.m[0]))
		if err := r.m[0].LoadBackup(1); (err == nil) != tc.ok {
			t.Errorf("%s, restored at level %d: %v", tc.line, tc.level, err)
		}
	}
}
