package server

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestReviewNamesUnreadableData(t *testing.T) {
	dir := t.TempDir()
	testenv.Must(t, os.Mkdir(filepath.Join(dir, "log"), 0o755))
	testenv.Must(t, os.WriteFile(filepath.Join(dir, "log", "segment"), nil, 0o644))
	testenv.Must(t, os.WriteFile(filepath.Join(dir, "not-the-nodes"), nil, 0))
	needed := []string{".", "log", "log/segment"}
	for _, name := range append(needed, "..") {
		testenv.Must(t, os.Chmod(filepath.Join(dir, name), 0o755))
	}
	giveUpRootsAccess(t)
	var clean config.Review
	reviewAccess(&clean, dir)
	if len(clean.Errors) > 0 {
		t.Fatalf("readable data have the errors %v", clean.Errors)
	}
	for _, name := range needed {
		path := filepath.Join(dir, name)
		testenv.Must(t, os.Chmod(path, 0))
		var r config.Review
		reviewAccess(&r, dir)
		testenv.Must(t, os.Chmod(path, 0o755))
		if !strings.Contains(fmt.Sprint(r.Errors), path+" cannot be opened") {
			t.Errorf("the errors for %s are %v", name, r.Errors)
		}
	}
}

// giveUpRootsAccess changes the real user of the test's thread, by which access(2) judges.
func giveUpRootsAccess(t *testing.T) {
	const nobody = 65534
	if os.Getuid() != 0 {
		return
	}
	runtime.LockOSThread() // It stays locked, so the thread ends with the test.
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, nobody, 0, 0); errno != 0 {
		testenv.Skipf(t, "there is no user besides root: %v", errno)
	}
}
