package storage

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var operatorsFiles = []string{
	"backup.rdb", "backup.rdb.tmp", "other-cluster/identity", "log/notes.tmp", "snapshots/backup.rdb", "snapshots/backup.tmp",
}

func wantOperatorsFiles(t *testing.T, dir string) {
	t.Helper()
	for _, name := range operatorsFiles {
		if text, err := os.ReadFile(filepath.Join(dir, name)); string(text) != name {
			t.Errorf("%s has %q: %v", name, text, err)
		}
	}
}

func TestOperatorsFilesOutlastARejoin(t *testing.T) {
	t.Parallel()
	runInBubble(t, "wal", func(t *testing.T) {
		d, path := openUsed(t, LogWAL)
		mustClose(t, d)
		for _, name := range operatorsFiles {
			testenv.WriteFile(t, filepath.Join(path, name), name)
		}
		mustClose(t, mustOpen(t, testOptions(path, LogWAL)))
		wantOperatorsFiles(t, path)

		testenv.Must(t, Quarantine(path))
		testenv.ReadFile(t, filepath.Join(path, "backup.rdb")) // A setting may name it, so it must not go even for a while.
		d = mustOpen(t, testOptions(path, LogWAL))
		testenv.Must(t, d.Former(formerName).Delete())
		wantOperatorsFiles(t, path)
		if former, err := d.ListFormer(); len(former) > 0 || err != nil {
			t.Errorf("the former data are %v: %v", former, err)
		}
	})
}

func TestFilesThatAnEarlierReleaseHasSetAsideReturn(t *testing.T) {
	t.Parallel()
	d := mustOpen(t, testOptions(tempDir(t), LogWAL))
	for _, name := range operatorsFiles {
		testenv.WriteFile(t, filepath.Join(d.Path(), formerName, name), name)
	}
	newer := testenv.WriteFile(t, filepath.Join(d.Path(), "backup.rdb"), "newer")
	testenv.Contains(t, fmt.Sprint(d.Former(formerName).Delete()), "backup.rdb is not the node's file")
	testenv.Contains(t, testenv.ReadText(t, newer), "newer")
	testenv.Must(t, os.Remove(newer))
	testenv.Must(t, d.Former(formerName).Delete())
	wantOperatorsFiles(t, d.Path())
}

func TestNoFileOfTheNodeOutlastsARejoin(t *testing.T) {
	t.Parallel()
	for _, kind := range kinds {
		runInBubble(t, kind, func(t *testing.T) {
			d, path := openUsed(t, kind)
			testenv.Must(t, changeEverything(d))
			mustClose(t, d)
			testenv.Must(t, Quarantine(path))
			testenv.Must(t, Former{Path: QuarantinePath(path)}.Delete())
			if left, _ := fs.Glob(os.DirFS(path), "*"); !slices.Equal(left, []string{lockName}) {
				t.Errorf("the directory still has %v", left)
			}
		})
	}
}

func TestFormerDataExcuseNoMissingIdentity(t *testing.T) {
	t.Parallel()
	opts := testOptions(tempDir(t), LogWAL)
	mustClose(t, mustOpen(t, opts))
	testenv.Must(t, Quarantine(opts.Path))
	mustClose(t, mustOpen(t, opts))
	testenv.Must(t, os.Remove(filepath.Join(opts.Path, identityName)))
	_, err := Open(opts)
	wantIs(t, err, ErrForeign)
}
