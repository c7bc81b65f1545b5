package reaper

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestShrinksOnlyWhatNobodyCanRead(t *testing.T) {
	const size = 8 * stepBytes
	for name, keep := range map[string]func(path string){
		"nobody":      nil,
		"a hard link": func(path string) { testenv.Must(t, os.Link(path, path+".backup")) },
		"a reader": func(path string) {
			reader, err := os.Open(path)
			testenv.Must(t, err)
			t.Cleanup(func() { reader.Close() })
		},
	} {
		path := filepath.Join(t.TempDir(), "file")
		f, err := os.Create(path)
		testenv.Must(t, err)
		defer f.Close()
		testenv.Must(t, f.Truncate(size))
		if keep != nil {
			keep(path)
		}
		testenv.Must(t, os.Remove(path))
		new(Reaper).shrink(f)
		info, err := f.Stat()
		testenv.Must(t, err)
		if whole := info.Size() == size; keep != nil && !whole || keep == nil && whole && suitsDisk(dirfd.ByName(path).Dir()) {
			t.Errorf("with %s the file has %d of %d bytes", name, info.Size(), size)
		}
	}
}

func TestLeavesAFileThatWasNotDeleted(t *testing.T) {
	path, failure := filepath.Join(t.TempDir(), "file"), errors.New("busy")
	testenv.Must(t, os.WriteFile(path, nil, 0o600))
	testenv.Must(t, os.Truncate(path, 8*stepBytes))
	var r Reaper
	if err := r.Around(dirfd.ByName(path), func() error { return failure }); err != failure || len(r.queue) != 0 {
		t.Errorf("%v, and %d files are being freed", err, len(r.queue))
	}
}
