package storage

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// openUsed opens a directory, below a parent of its own, that has several segments and two snapshots.
func openUsed(t *testing.T, kind string) (d *Dir, path string) {
	t.Helper()
	path = filepath.Join(tempDir(t), "parent", "data")
	d = mustOpen(t, testOptions(path, kind))
	fill(t, d, 1, 60, 1)
	testenv.Must(t, errors.Join(snapshotAt(d, 10), snapshotAt(d, 20)))
	synctest.Wait()
	return d, path
}

func snapshotAt(d *Dir, index uint64) error {
	sink, err := d.Snapshots().Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		return err
	}
	return sink.Close()
}

// changeEverything makes each kind of change that a running node makes.
func changeEverything(d *Dir) error {
	_, err := d.Scratch()
	for index := uint64(61); index <= 160; index += 2 {
		err = errors.Join(err, d.Log().StoreLogs([]*raft.Log{entry(index, 1), entry(index+1, 1)}))
	}
	err = errors.Join(err, snapshotAt(d, 100), snapshotAt(d, 110), d.Log().DeleteRange(1, 100), d.SetLevel(7),
		d.Stable().SetUint64([]byte(keyCurrentTerm), 2), d.SaveCommitted(160), d.SaveBook("b"), d.SaveShards(nil),
		d.SaveHistory("h"), d.SaveProgress("p"), d.SaveUsers("u"), d.WriteCache("graph", func(io.Writer) error { return nil }))
	d.PruneCache(nil)
	d.DropOldSnapshots()
	all, listErr := d.ListFormer()
	for _, former := range all {
		kept, keepErr := former.Keep("x", "why")
		err = errors.Join(err, keepErr, kept.Delete())
	}
	synctest.Wait()
	return errors.Join(err, listErr)
}

func awaitNotice() {
	time.Sleep(2*time.Second - time.Millisecond)
	synctest.Wait()
}

func TestStaysInTheDirectoryThatItOpened(t *testing.T) {
	t.Parallel()
	for _, kind := range kinds {
		runInBubble(t, kind, func(t *testing.T) {
			d, path := openUsed(t, kind)
			testenv.Must(t, os.Mkdir(filepath.Join(path, formerName), 0o700))
			testenv.Must(t, d.WriteCache("old", func(io.Writer) error { return nil }))
			newcomer := copyTree(t, path)
			testenv.Must(t, errors.Join(os.Rename(path, path+".hidden"), os.Rename(newcomer, path)))
			before := testenv.Contents(t, path)

			testenv.Must(t, changeEverything(d))
			awaitNotice()
			wantIs(t, d.Misplaced(), ErrDisplaced)
			wantIs(t, d.Log().StoreLog(entry(161, 1)), ErrDisplaced)
			wantIs(t, d.Stable().SetUint64([]byte(keyCurrentTerm), 3), ErrFailed)
			mustClose(t, d)

			if !maps.Equal(before, testenv.Contents(t, path)) {
				t.Error("the newcomer was changed")
			}
			wantEntries(t, mustOpen(t, testOptions(path+".hidden", kind)), 101, 160, 1)
		})
	}
}

func TestChangesNothingInSwappedContents(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"*", logName, snapshotsName} {
		runInBubble(t, pattern, func(t *testing.T) {
			d, path := openUsed(t, LogWAL)
			newcomer, away := copyTree(t, path), tempDir(t)
			names, err := fs.Glob(os.DirFS(path), pattern)
			testenv.Must(t, err)
			for _, name := range names {
				own := filepath.Join(path, name)
				testenv.Must(t, errors.Join(os.Rename(own, filepath.Join(away, name)), os.Rename(filepath.Join(newcomer, name), own)))
			}
			swapped := filepath.Join(path, pattern)
			if pattern == "*" {
				swapped = path
			}
			before := testenv.Contents(t, swapped)
			wantIs(t, changeEverything(d), ErrFailed)
			wantIs(t, d.CheckPlace(), ErrDisplaced)
			if !maps.Equal(before, testenv.Contents(t, swapped)) {
				t.Error("the newcomer was changed")
			}
		})
	}
}

func TestNoticesWhatTheNextStartWouldMiss(t *testing.T) {
	t.Parallel()
	for pattern, needed := range map[string]bool{
		".": true, "..": true, lockName: true, identityName: true, stableName: true, markName: true, "log/meta": true,
		"log/*01-*.wal": true, "log/log.db": true, "snapshots/*20-*/state": false, "snapshots/*20-*/meta": false,
		"snapshots/*10-*": false, committedName: false, bookName: false, cacheName: false, applyMarkName: false,
	} {
		runInBubble(t, pattern, func(t *testing.T) {
			kind := LogWAL
			if pattern == "log/log.db" {
				kind = LogBoltDB
			}
			d, path := openUsed(t, kind)
			testenv.Must(t, errors.Join(d.SaveCommitted(1), d.SaveBook("b"), d.WriteCache("c", func(io.Writer) error { return nil })))
			found, _ := filepath.Glob(filepath.Join(path, pattern))
			for _, name := range found {
				testenv.Must(t, os.RemoveAll(name))
			}
			awaitNotice()
			if err := d.Err(); errors.Is(err, ErrDisplaced) != needed || (err != nil) != needed {
				t.Errorf("without %v: %v", found, err)
			}
		})
	}
}

func TestMovedDirectoryWorksOn(t *testing.T) {
	t.Parallel()
	runInBubble(t, "parent", func(t *testing.T) {
		d, path := openUsed(t, LogWAL)
		parent := filepath.Dir(path)
		testenv.Must(t, os.Rename(parent, parent+".new"))
		awaitNotice()
		testenv.Must(t, changeEverything(d))
		awaitNotice()
		if d.Misplaced() == nil || d.CheckPlace() == nil || d.Err() != nil {
			t.Fatalf("misplaced: %v; failed: %v", d.Misplaced(), d.Err())
		}
		testenv.Must(t, os.Rename(parent+".new", parent))
		awaitNotice()
		testenv.Must(t, d.Misplaced())

		// An empty volume appears above the directory.
		testenv.Must(t, errors.Join(os.Rename(parent, parent+".hidden"), os.Mkdir(parent, 0o700)))
		awaitNotice()
		wantIs(t, d.Err(), ErrDisplaced)
	})
}

func TestRemountIsNoAlarm(t *testing.T) {
	t.Parallel()
	runInBubble(t, "twice", func(t *testing.T) {
		d, path := openUsed(t, LogWAL)
		for range 2 {
			testenv.Must(t, errors.Join(os.Rename(path, path+".away"), os.Mkdir(path, 0o700)))
			time.Sleep(1100 * time.Millisecond)
			testenv.Must(t, errors.Join(os.Remove(path), os.Rename(path+".away", path)))
			awaitNotice()
			testenv.Must(t, d.Misplaced())
		}
	})
}

func TestFoldersMayBeLinksToOtherDisks(t *testing.T) {
	t.Parallel()
	runInBubble(t, "log and snapshots", func(t *testing.T) {
		d, path := openUsed(t, LogWAL)
		mustClose(t, d)
		for _, name := range []string{logName, snapshotsName} {
			own, other := filepath.Join(path, name), filepath.Join(tempDir(t), name)
			testenv.Must(t, errors.Join(os.Rename(own, other), os.Symlink(other, own)))
		}
		d = mustOpen(t, testOptions(path, LogWAL))
		testenv.Must(t, changeEverything(d))
		awaitNotice()
		testenv.Must(t, d.Misplaced())
	})
}
