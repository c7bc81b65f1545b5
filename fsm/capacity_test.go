package fsm

import (
	"bytes"
	"errors"
	"io"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"weak"

	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// limitedMachine returns a machine with keys of 1000 bytes each.
func limitedMachine(t *testing.T, r Resources, prefix string, keys int) *machine {
	t.Helper()
	m := newMachine()
	m.SetResources(r)
	mustApply(t, m, 1, rawEntry(EntryInit, testTime, `{"cluster_id":"c","databases":16}`))
	for i := range keys {
		mustApply(t, m, m.Index()+1, entryOf(testTime, 0, []string{"SET", prefix + strconv.Itoa(i), strings.Repeat("v", 1000)}))
	}
	return m
}

func applyRestoreStep(t *testing.T, m *machine, s RestoreStep, part []byte) error {
	t.Helper()
	body, err := AppendRestore(nil, s)
	testenv.Must(t, err)
	return m.Apply(m.Index()+1, rawEntry(EntryRestore, testTime, string(body)+string(part)), nil)
}

func stageOn(t *testing.T, m *machine, file []byte) {
	t.Helper()
	testenv.Must(t, applyRestoreStep(t, m, RestoreStep{Op: RestoreBegin, ID: 1, Bytes: int64(len(file))}, nil))
	for at, size := 0, 64<<10; at < len(file); at += size {
		testenv.Must(t, applyRestoreStep(t, m, RestoreStep{Op: RestorePart, ID: 1, Offset: int64(at)}, file[at:min(at+size, len(file))]))
	}
}

// watchedFile calls onRead before each read.
type watchedFile struct {
	*os.File
	onRead func()
}

func (f *watchedFile) ReadAt(b []byte, at int64) (int, error) {
	f.onRead()
	return f.File.ReadAt(b, at)
}

func scratchOf(t *testing.T, limit int64) (Resources, *watchedFile) {
	t.Helper()
	file, err := os.CreateTemp(t.TempDir(), "")
	testenv.Must(t, err)
	t.Cleanup(func() { _ = file.Close() })
	f := &watchedFile{file, func() {}}
	return Resources{MemoryLimit: limit, NewScratch: func() (ScratchFile, error) { return f, nil }}, f
}

// watchKeys returns a function that reports whether the machine's present keys have been freed, but for the group that
// the writer of a snapshot may hold.
func watchKeys(m *machine) (freed func() bool) {
	var items []weak.Pointer[store.Item]
	for it := range m.core.DBs[0].Each {
		items = append(items, weak.Make(it))
	}
	return func() bool {
		runtime.GC()
		held := 0
		for _, p := range items {
			if p.Value() != nil {
				held++
			}
		}
		return held <= snapfile.KeysPerField
	}
}

// stalledBackup starts a backup whose client reads nothing until finish is called.
func stalledBackup(m *machine) (finish func() error) {
	from, to := io.Pipe()
	s := m.Snapshot()
	go func() { _ = to.CloseWithError(s.WriteBackup(to, BackupMeta{})) }()
	_, _ = from.Read(make([]byte, 1))
	return func() error { _, err := io.Copy(io.Discard, from); return err }
}

// wantLoading checks that a machine shows nothing while it has no keys.
func wantLoading(t *testing.T, m *machine) {
	t.Helper()
	if got := viewCall(m, "GET", "old0").Text(); !m.Loading() || !strings.Contains(got, "LOADING") {
		t.Errorf("a read gets %.20q", got)
	}
	if _, err := m.Snapshot().WriteTo(io.Discard); !errors.Is(err, ErrSnapshotReleased) || m.Digest() != "" {
		t.Errorf("a snapshot of the empty machine: %v", err)
	}
}

// Replicas with different limits reach the same state. The one without room for both datasets has freed the old keys
// before it loads the new ones, although a stalled backup was reading them.
func TestRestoreDropsFirstWithoutRoom(t *testing.T) {
	source := limitedMachine(t, Resources{}, "new", 3000)
	file, digests := backupOf(t, source), map[string]bool{}
	for limit, dropsFirst := range map[int64]bool{0: false, 1 << 30: false, 10 << 20: true} {
		r, scratch := scratchOf(t, limit)
		m := limitedMachine(t, r, "old", 3000)
		stageOn(t, m, file)
		if memory, err := m.PrepareBackup(1); err != nil || memory != source.Memory() {
			t.Fatalf("limit %d: measured %d, %v; want %d", limit, memory, err, source.Memory())
		}
		freed, finishBackup, loaded := watchKeys(m), stalledBackup(m), false
		scratch.onRead = func() {
			scratch.onRead, loaded = func() {}, true
			if !freed() {
				t.Error("the old keys are still in memory")
			}
			wantLoading(t, m)
		}
		testenv.Must(t, applyRestoreStep(t, m, RestoreStep{Op: RestoreEnd, ID: 1}, nil))
		if err := finishBackup(); loaded != dropsFirst || errors.Is(err, ErrSnapshotReleased) != dropsFirst {
			t.Errorf("limit %d: loaded at the switch: %v; the backup: %v", limit, loaded, err)
		}
		if m.Loading() || len(viewCall(m, "GET", "new0").Text()) < 1000 || backedUpState(t, m) != backedUpState(t, source) {
			t.Errorf("limit %d: the backup's data are not served", limit)
		}
		digests[m.Digest()] = true
	}
	if len(digests) != 1 {
		t.Errorf("the replicas differ: %v", digests)
	}
}

// The parts of a restore go from a snapshot to the disk, and from there into the next snapshot, but into no export.
func TestStagedPartsStayOnDisk(t *testing.T) {
	file := backupOf(t, limitedMachine(t, Resources{}, "new", 300))
	from := limitedMachine(t, Resources{}, "old", 1)
	stageOn(t, from, file)
	r, scratch := scratchOf(t, 0)
	m := limitedMachine(t, r, "", 0)
	testenv.Must(t, m.Restore(bytes.NewReader(snapshotBytes(t, from.Snapshot()))))
	if kept, err := os.ReadFile(scratch.Name()); err != nil || !bytes.Equal(kept, file) || m.Digest() != from.Digest() {
		t.Fatalf("%d of %d bytes are on disk, %v", len(kept), len(file), err)
	}
	export, err := m.Snapshot().Visible()
	testenv.Must(t, err)
	if len(snapshotBytes(t, export)) > len(file)/2 {
		t.Error("an export holds the parts")
	}
	_, err = scratch.WriteAt([]byte("x"), 5000)
	testenv.Must(t, err)
	if _, err := m.Snapshot().WriteTo(io.Discard); err == nil {
		t.Error("a damaged part went into a snapshot")
	}
	if err := applyRestoreStep(t, m, RestoreStep{Op: RestoreEnd, ID: 1}, nil); err == nil || errors.Is(err, ErrEntryVersion) {
		t.Errorf("the switch to a damaged part: %v", err)
	}
}

// A backup that is damaged, or has a value too large to check, is found out while the old data are still served.
func TestBadBackupCostsNothing(t *testing.T) {
	source := limitedMachine(t, Resources{}, "new", 100)
	damaged := backupOf(t, source)
	damaged[len(damaged)/2] ^= 1
	mustApply(t, source, 1000, entryOf(testTime, 0, []string{"SETRANGE", "sparse", "100000000", "x"}))
	for want, file := range map[error][]byte{ErrSnapshotCorrupt: damaged, rdb.ErrValueTooLarge: backupOf(t, source)} {
		m := limitedMachine(t, Resources{MemoryLimit: 4 << 20}, "old", 1000)
		stageOn(t, m, file)
		if _, err := m.PrepareBackup(1); !errors.Is(err, want) || len(viewCall(m, "GET", "old0").Text()) < 1000 {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// A node under a memory limit frees its keys before it loads a snapshot, unless it could not use that snapshot anyway.
func TestSnapshotInstallDropsFirst(t *testing.T) {
	source := limitedMachine(t, Resources{}, "new", 6000)
	source.setLevel(release.LevelHashes)
	file := snapshotBytes(t, source.Snapshot())
	var over int64
	m := limitedMachine(t, Resources{MemoryLimit: 10 << 20, OnOverCapacity: func(memory, _ int64) { over += memory }}, "old", 3000)
	m.SetMaxLevel(release.Level010)
	if err := m.Restore(bytes.NewReader(file)); !errors.Is(err, ErrLevel) || m.Loading() {
		t.Fatalf("a snapshot of a higher level: %v", err)
	}
	m.SetMaxLevel(LevelNewest)
	freed, finishBackup := watchKeys(m), stalledBackup(m)
	halfway := readerFunc(func([]byte) (int, error) {
		wantLoading(t, m)
		if !freed() {
			t.Error("the old keys are still in memory")
		}
		return 0, io.EOF
	})
	testenv.Must(t, m.Restore(io.MultiReader(bytes.NewReader(file[:len(file)/2]), halfway, bytes.NewReader(file[len(file)/2:]))))
	if err := finishBackup(); !errors.Is(err, ErrSnapshotReleased) || m.Loading() || m.Digest() != source.Digest() {
		t.Errorf("loading: %v; the backup: %v", m.Loading(), err)
	}
	if want := Capacity(10 << 20); over < want || over > want+2000 {
		t.Errorf("reported %d bytes as over the capacity of %d", over, want)
	}
	if err := m.Restore(bytes.NewReader(file[:len(file)-1])); !errors.Is(err, ErrSnapshotCorrupt) {
		t.Fatalf("a damaged snapshot: %v", err)
	}
	wantLoading(t, m)
}

func TestMeasureRDB(t *testing.T) {
	m := limitedMachine(t, Resources{}, "k", 100)
	want := m.Memory()
	mustApply(t, m, 1000, entryOf(testTime, 0, []string{"SET", "soon", "v", "PX", "10"}))
	for now, want := range map[int64]int64{testTime: m.Memory(), testTime + 10: want} {
		if got, err := MeasureRDB(bytes.NewReader(backupOf(t, m)), now, 0); got != want || err != nil {
			t.Errorf("at %d: %d, %v; want %d", now, got, err, want)
		}
	}
}

// A command of an import's source that exceeds the budget fails on all replicas, and the import says so.
func TestImportWithinTheBudget(t *testing.T) {
	r := newReplicas(t)
	r.apply(EntryBudget, toJSON(t, Budget{Data: 4 << 20, Peak: 5 << 20}))
	im := importStep(t, r, ImportStep{Begin: &ImportSource{Host: "source"}, Replace: true})
	im = importStep(t, r, ImportStep{ID: im.ID, Step: im.Step},
		[]string{"SET", "a", strings.Repeat("v", 3<<20)}, []string{"COPY", "a", "b"}, []string{"SET", "c", "v"})
	if im.Failed != 1 || !strings.HasPrefix(im.Failure, "OOM") || r.run("DBSIZE").Int != 2 {
		t.Errorf("%+v", im)
	}
}
