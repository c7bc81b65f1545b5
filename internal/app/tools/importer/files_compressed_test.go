package importer

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCompressedFileOfValkeyIsRefusedOnOpening(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dump.rdb")
	testenv.WriteFile(t, path, "VCS\x01\x01\x00\x01\x04\x22\x4d\x18")
	_, err := openDump(path)
	testenv.Contains(t, fmt.Sprint(err), "dump.rdb", "lz4", "set rdbcompression to yes")
}
