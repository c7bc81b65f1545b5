package launcher

import (
	"os"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// DirFlags returns the flag that a node needs if its data directory is in memory. The flag alone skips no sync, so a
// killed process loses as little as it would on a disk.
func DirFlags(dir string) []string {
	if storage.InMemory(dir) {
		return []string{"--lose-acknowledged-writes=yes"}
	}
	return nil
}

// NeedDisk skips a test of durability, or of a command line as the manual has it, if temporary files are in memory.
func NeedDisk(t testing.TB) {
	t.Helper()
	if storage.InMemory(os.TempDir()) {
		testenv.Skipf(t, "the directory for temporary files is in memory")
	}
}
