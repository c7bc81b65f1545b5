package importer

import (
	"os"
	"path/filepath"
	"strings"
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

func TestFolderThatLacksAPartIsRefused(t *testing.T) {
	const base, first = "file a.1.base.rdb seq 1 type b\n", "file a.2.incr.aof seq 2 type i\n"
	for name, c := range map[string]struct{ manifest, snapshot, third, refusal string }{
		"whole, with an old increment":   {base + first, "REDIS0009", "", ""},
		"the snapshot is empty":          {base + first, "", "", "is empty"},
		"the manifest is cut off":        {base, "REDIS0009", "", "does not list a."},
		"the manifest is an earlier one": {base + first, "REDIS0009", "*1", "does not list a.3.incr.aof"},
	} {
		dir := t.TempDir()
		for file, text := range map[string]string{
			"a.manifest": c.manifest, "a.1.base.rdb": c.snapshot, "a.1.incr.aof": "*1", "a.2.incr.aof": "*1", "a.3.incr.aof": c.third,
		} {
			testenv.WriteFile(t, filepath.Join(dir, file), text)
		}
		d, err := openDump(dir)
		if err == nil {
			testenv.Must(t, d.Close())
		}
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
