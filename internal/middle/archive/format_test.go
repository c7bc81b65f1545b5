package archive_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Each folder of testdata is an archive that a build has written; testdata/record.sh makes one. All later builds must
// replay it to the digests that it holds.
func TestOldArchives(t *testing.T) {
	keys, err := archive.ReadIdentities("testdata/key.txt")
	testenv.Must(t, err)
	dirs, _ := filepath.Glob("testdata/v*")
	if len(dirs) == 0 {
		t.Fatal("no archive")
	}
	for _, dir := range dirs {
		store := &s3test.Memory{}
		for line := range strings.Lines(testenv.ReadText(t, filepath.Join(dir, "names"))) {
			file, name, _ := strings.Cut(strings.TrimSpace(line), " ")
			testenv.Must(t, store.Put(t.Context(), name, testenv.ReadFile(t, filepath.Join(dir, file))))
		}
		all, err := archive.Load(t.Context(), store)
		testenv.Must(t, err)
		shard := all.Clusters[0].Shards[0]
		last := func(n int) int { return n - 1 }
		found, err := archivetest.Audit{Store: store, Keys: keys, Shard: shard.ID, Rand: last}.Run(t.Context())
		if err != nil || found.Digests < 4 || found.Gaps > 0 || found.Caught == 0 ||
			shard.Objects != len(store.Names("")) {
			t.Errorf("%s: %v: %v", dir, found, err)
		}
	}
}

func TestIdentityAsPeopleSaveIt(t *testing.T) {
	text := "\ufeff" + strings.ReplaceAll(testenv.ReadText(t, "testdata/key.txt"), "\n", " \r\n  ")
	keys, err := archive.ReadIdentities(testenv.WriteFile(t, filepath.Join(t.TempDir(), "key"), text))
	if err != nil || len(keys) != 1 {
		t.Errorf("%d keys, %v", len(keys), err)
	}
}

func TestIdentityWithCarriageReturnsAlone(t *testing.T) {
	text := "# ours\r" + strings.ReplaceAll(testenv.ReadText(t, "testdata/key.txt"), "\n", "\r")
	_, err := archive.ReadIdentities(testenv.WriteFile(t, filepath.Join(t.TempDir(), "key"), text))
	if err == nil || !strings.Contains(err.Error(), "carriage return") {
		t.Error(err)
	}
}
