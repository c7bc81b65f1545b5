package dirfd

import (
	"errors"
	"os"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The tests of power cuts stand in for the system call, so they would not miss it. The kernel refuses to sync a pipe.
func TestSyncReachesTheKernel(t *testing.T) {
	r, w, err := os.Pipe()
	testenv.Must(t, err)
	if Sync(w) == nil {
		t.Error("the kernel was not asked to sync")
	}
	testenv.Must(t, errors.Join(r.Close(), w.Close()))
}

func TestMakeDirs(t *testing.T) {
	t.Chdir(t.TempDir())
	testenv.Must(t, errors.Join(os.MkdirAll("far/away", 0o700), os.Symlink("far/away", "link"), os.Symlink("no", "broken")))
	for path, want := range map[string]string{".": ".", "a/b//": "a/b", "c/./d/../e": "c/e", "link/../f/g": "far/f/g"} {
		if err := MakeDirs(path); err != nil || !ByName(want).Exists() {
			t.Errorf("%s has not made %s: %v", path, want, err)
		}
	}
	if MakeDirs("broken") == nil {
		t.Error("a broken link passes for a folder")
	}
}
