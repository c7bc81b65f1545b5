package importer

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestManifestInAFolderWithBrackets(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "backup[1]")
	testenv.Must(t, os.Mkdir(dir, 0o700))
	testenv.WriteFile(t, filepath.Join(dir, "temp-appendonly.aof.manifest"), "")
	want := testenv.WriteFile(t, filepath.Join(dir, "appendonly.aof.manifest"), "")
	if got, err := findManifest(dir); got != want {
		t.Errorf("the manifest is %q, with the error %v", got, err)
	}
}
