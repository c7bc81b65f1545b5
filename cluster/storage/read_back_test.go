package storage

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/datafiles"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// watched collects the damage of a directory whose node can do without any entry.
type watched struct {
	datafiles.Files
	mu    sync.Mutex
	found []datafiles.Damage
}

func watchDamage(d *Dir) *watched {
	w := &watched{Files: d.CheckedFiles()}
	w.OnDamage(func(damage datafiles.Damage) bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.found = append(w.found, damage)
		return true
	})
	return w
}

// pass reads everything back, and returns what was found since the last call.
func (w *watched) pass() []datafiles.Damage {
	w.ReadBack(func(int) bool { return true })
	others, _ := w.CheckOthers()
	w.mu.Lock()
	defer w.mu.Unlock()
	found := slices.Concat(w.found, others)
	w.found = nil
	return found
}

func flipInPlace(t *testing.T, path string, at int) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	testenv.Must(t, err)
	defer f.Close()
	b := make([]byte, 1)
	_, err = f.ReadAt(b, int64(at))
	testenv.Must(t, err)
	_, err = f.WriteAt([]byte{b[0] ^ 0x10}, int64(at))
	testenv.Must(t, err)
}

// TestReadBackFindsFlipsInSegments covers headers, frames, entries and indexes, of sealed segments and of the newest.
func TestReadBackFindsFlipsInSegments(t *testing.T) {
	t.Parallel()
	d := mustOpen(t, testOptions(tempDir(t), LogWAL))
	fill(t, d, 1, 60, 1)
	w := watchDamage(d)
	segments, _ := filepath.Glob(filepath.Join(d.Path(), logName, "*.wal"))
	if len(segments) < 2 {
		t.Fatalf("segments %v", segments)
	}
	for _, path := range segments {
		// The last frame is left out, because nothing reads its reserved bytes.
		used := len(trimZeros(testenv.ReadFile(t, path))) - 8
		for at := 0; at < used; at += testenv.Size(344, 8) {
			flipInPlace(t, path, at)
			if found := w.pass(); len(found) != 1 || found[0].Path != path {
				t.Fatalf("byte %d of %s: found %v", at, path, found)
			}
			flipInPlace(t, path, at)
		}
	}
	if found := w.pass(); len(found) > 0 {
		t.Errorf("found %v in intact files", found)
	}
}

func TestReadBackIsQuietWhileTheLogChanges(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{LogWAL, LogBoltDB} {
		d := mustOpen(t, testOptions(tempDir(t), kind))
		fill(t, d, 1, 10, 1)
		w, done := watchDamage(d), make(chan struct{})
		var reader sync.WaitGroup
		reader.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if found := w.pass(); len(found) > 0 {
					t.Errorf("%s: found %v", kind, found)
					return
				}
			}
		})
		for last := uint64(10); last < 200; last += 10 {
			fill(t, d, last+1, last+15, 1)
			testenv.Must(t, d.Log().DeleteRange(last+11, last+15))
			testenv.Must(t, snapshotAt(d, last))
			testenv.Must(t, d.Log().DeleteRange(1, last))
		}
		close(done)
		reader.Wait()
	}
}

// regrowingLog calls afterMiss when a read has found no entry.
type regrowingLog struct {
	raft.LogStore
	afterMiss *func()
}

func (l regrowingLog) GetLog(index uint64, out *raft.Log) error {
	err := l.LogStore.GetLog(index, out)
	if then := *l.afterMiss; err != nil && then != nil {
		*l.afterMiss = nil
		then()
	}
	return err
}

func TestEntryThatIsCutAndAppendedAgainIsNoDamage(t *testing.T) {
	t.Parallel()
	var afterMiss func()
	o := testOptions(tempDir(t), LogBoltDB)
	o.WrapLog = func(raw raft.LogStore) raft.LogStore { return regrowingLog{raw, &afterMiss} }
	d := mustOpen(t, o)
	fill(t, d, 1, 10, 1)
	testenv.Must(t, d.Log().DeleteRange(8, 10))
	afterMiss = func() { fill(t, d, 8, 10, 2) }
	if bytes, err := (stores{d}).CheckEntry(9); bytes == 0 || err != nil {
		t.Errorf("entry 9 has %d bytes: %v", bytes, err)
	}
}

// TestDamagedTailIsEndedAndRemoved breaks the frames of the newest segment, which a start could not parse.
func TestDamagedTailIsEndedAndRemoved(t *testing.T) {
	t.Parallel()
	o := testOptions(tempDir(t), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 3, 1)
	w, path := watchDamage(d), tailSegment(t, o.Path)
	flipInPlace(t, path, 32)
	var l raft.Log
	wantIs(t, d.Log().GetLog(1, &l), raft.ErrLogNotFound)
	damage := w.pass()[0]
	if end := w.LogEnd(damage); end != 3 || damage.Entry != 1 {
		t.Fatalf("%+v ends at %d", damage, end)
	}
	for index := uint64(4); index <= 6; index++ {
		testenv.Must(t, d.Log().StoreLog(entry(index, 1)))
	}
	if end := w.LogEnd(damage); end != 4 {
		t.Fatalf("the segment ends at %d, not with the next append", end)
	}
	testenv.Must(t, snapshotAt(d, 4))
	testenv.Must(t, d.Log().DeleteRange(1, 4))
	if end, found := w.LogEnd(damage), w.pass(); end != 0 || len(found) > 0 {
		t.Fatalf("still up to %d: %v", end, found)
	}
	mustClose(t, d)
	testenv.Must(t, mustOpen(t, o).Log().GetLog(6, &l))
}

func TestReadBackFindsDamagedFiles(t *testing.T) {
	t.Parallel()
	truncate := func(path string) error { return os.Truncate(path, 3) }
	for name, tc := range map[string]struct {
		pattern string
		harm    func(string) error
		kind    datafiles.DamageKind
	}{
		"short state":      {"snapshots/*/state", truncate, datafiles.DamagedSnapshot},
		"missing state":    {"snapshots/*/state", os.Remove, datafiles.DamagedSnapshot},
		"short meta":       {"snapshots/*/meta", truncate, datafiles.DamagedSnapshot},
		"missing snapshot": {"snapshots/*", os.RemoveAll, datafiles.DamagedSnapshot},
		"short segment":    {"log/*.wal", truncate, datafiles.DamagedLog},
		"short table":      {"log/meta", truncate, datafiles.DamagedOther},
		"short identity":   {identityName, truncate, datafiles.DamagedOther},
		"short mark":       {markName, truncate, datafiles.DamagedOther},
		"short votes":      {stableName, truncate, datafiles.DamagedOther},
	} {
		t.Run(name, func(t *testing.T) {
			d := mustOpen(t, testOptions(tempDir(t), LogWAL))
			fill(t, d, 1, 3, 1)
			testenv.Must(t, snapshotAt(d, 2))
			w := watchDamage(d)
			paths, _ := filepath.Glob(filepath.Join(d.Path(), tc.pattern))
			testenv.Must(t, tc.harm(paths[0]))
			found := w.pass()
			if len(found) != 1 || found[0].Kind != tc.kind {
				t.Fatalf("found %+v", found)
			}
			if tc.kind != datafiles.DamagedSnapshot {
				return
			}
			testenv.Must(t, snapshotAt(d, 2))
			w.RemoveSnapshot(found[0])
			if all, err := d.Snapshots().List(); err != nil || len(all) != 1 || len(w.pass()) > 0 {
				t.Errorf("after the repair: %v, %v", all, err)
			}
		})
	}
}

func TestNoFallbackToLessThanWasHeld(t *testing.T) {
	t.Parallel()
	o := testOptions(tempDir(t), LogWAL)
	d := mustOpen(t, o)
	fill(t, d, 1, 9, 1)
	testenv.Must(t, snapshotAt(d, 5))
	testenv.Must(t, snapshotAt(d, 9))
	testenv.Must(t, d.Log().DeleteRange(1, 9))
	mustClose(t, d)
	states, _ := filepath.Glob(filepath.Join(o.Path, snapshotsName, "*", snapshotStateName))
	testenv.Must(t, os.WriteFile(states[1], []byte("damaged"), 0o600))
	_, err := Open(o)
	wantIs(t, err, ErrDamaged)
}
