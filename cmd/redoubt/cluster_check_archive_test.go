package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/tools/checklist"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// expectItem fails unless the production check gives an item one of some verdicts.
func expectItem(t *testing.T, n *bedNode, name, patience string, want ...checklist.Verdict) {
	t.Helper()
	out, stderr, _ := n.run("cluster", "check", "--production", "--output", "json", "--patience", patience)
	var r checklist.Report
	testenv.Must(t, json.NewDecoder(strings.NewReader(out)).Decode(&r))
	for _, item := range r.Items {
		if item.Name == name && !slices.Contains(want, item.Verdict) {
			t.Fatalf("want %s, got %+v\n%s", want, item, stderr)
		}
	}
}

func removeBases(t *testing.T, dir string) {
	testenv.Must(t, filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasSuffix(path, ".base") {
			err = os.Remove(path)
		}
		return err
	}))
}

func TestProductionCheckJudgesTheArchiveAsItIsNow(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		dir := filepath.Join(bed.newDir(), "archive")
		url := "file://" + dir
		testenv.Must(t, os.Mkdir(dir, 0o700))
		n := formCluster(bed, 3, "--archive-url", url)[1]
		expectItem(t, n, "archive", "40s", checklist.OK)

		// The signs of life stay, so the leader does not notice this loss by itself.
		n.mustRun("cluster", "acl", "setuser", "first")
		time.Sleep(10 * time.Second)
		removeBases(t, dir)
		if _, _, status := bed.run(t, "archive", "drill", url); status == 0 {
			t.Fatal("a drill has passed without a base")
		}
		expectItem(t, n, "archive", "0", checklist.Failed, checklist.Warning)
		expectItem(t, n, "drill", "40s", checklist.Failed)
		if _, stderr, status := bed.run(t, "archive", "drill", url); status != 0 {
			t.Fatal(stderr)
		}
		expectItem(t, n, "drill", "0", checklist.OK)

		// A file in the place of the folder makes uploads fail. The check begins before the leader has tried again.
		testenv.Must(t, os.Rename(dir, dir+".away"))
		testenv.WriteFile(t, dir, "")
		n.mustRun("cluster", "acl", "setuser", "second")
		time.Sleep(10 * time.Second)
		expectItem(t, n, "archive", "0", checklist.Failed)
		testenv.Must(t, os.Remove(dir))
		testenv.Must(t, os.Rename(dir+".away", dir))
		expectItem(t, n, "archive", "40s", checklist.OK)
	})
}
