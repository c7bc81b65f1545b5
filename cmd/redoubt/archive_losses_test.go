package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// uploadPause is the virtual time after which a write is in the archive, and the next one gets a segment of its own.
const uploadPause = 3 * time.Second

// expectOffline is expectTool for a command that asks no cluster. It returns the standard output.
func expectOffline(t *testing.T, bed testbed, wantStatus int, args []string, want ...string) string {
	t.Helper()
	stdout, stderr, status := bed.run(t, args...)
	if status != wantStatus {
		t.Fatalf("%q: exit status %d: %s%s", args, status, stdout, stderr)
	}
	testenv.Contains(t, strings.Join(strings.Fields(stdout+stderr), " "), want...)
	return stdout
}

// archivedSegments returns the paths of the segments in an archive's folder.
func archivedSegments(t *testing.T, dir string) (paths []string) {
	testenv.Must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".seg") {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

// setAndArchive sets the key k, and returns the path of the segment that has the write.
func setAndArchive(t *testing.T, n *bedNode, dir, value string) string {
	t.Helper()
	time.Sleep(uploadPause)
	before := archivedSegments(t, dir)
	n.expect("OK", "SET", "k", value)
	time.Sleep(uploadPause)
	isOld := func(path string) bool { return slices.Contains(before, path) }
	added := slices.DeleteFunc(archivedSegments(t, dir), isOld)
	if len(added) != 1 {
		t.Fatalf("the write has added the segments %q", added)
	}
	return added[0]
}

func TestSearchAndHistoryFailOverGaps(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(path string) error{
		"gap": os.Remove,
		"damage": func(path string) error {
			object, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			object[len(object)/2] ^= 1
			return os.WriteFile(path, object, 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				dir := bed.newDir()
				url := "file://" + dir
				n := formCluster(bed, 1, "--archive-url", url)[0]
				setAndArchive(t, n, dir, "early")
				middle := setAndArchive(t, n, dir, "hidden")
				setAndArchive(t, n, dir, "late")
				n.Kill()
				commands := [][]string{{"archive", "search", url, "--keys", "k"}, {"archive", "history", "k", url}}
				for _, args := range commands {
					expectOffline(t, bed, 0, args, "SET k early", "SET k hidden", "SET k late")
				}

				testenv.Must(t, spoil(middle))
				for _, args := range commands {
					expectOffline(t, bed, 1, args, "may be incomplete", "--skip-gaps", "SET k early")
					listed := expectOffline(t, bed, 0, append(args, "--skip-gaps"), "warning", "SET k early")
					if strings.Contains(listed, "hidden") {
						t.Errorf("%q lists the write of the spoiled segment: %s", args, listed)
					}
				}
			})
		})
	}
}

func TestVerifyOfEncryptedArchiveNeedsItsKey(t *testing.T) {
	t.Parallel()
	key, err := age.GenerateHybridIdentity()
	testenv.Must(t, err)
	identity := testenv.WriteFile(t, filepath.Join(t.TempDir(), "archive.key"), key.String()+"\n")
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		dir := bed.newDir()
		n := formCluster(bed, 1, "--archive-url", "file://"+dir, "--archive-recipient", key.Recipient().String())[0]
		segment := setAndArchive(t, n, dir, "v")
		n.Kill()
		verify := []string{"archive", "verify", "file://" + dir}
		expectOffline(t, bed, 1, verify, "is encrypted", "--identity", "--checksums-only")
		expectOffline(t, bed, 0, append(verify, "--identity", identity), "whole", "entries replayed")
		expectOffline(t, bed, 0, append(verify, "--checksums-only"), "whole", "only checksums were verified")

		// The flag gives up the replay, but excuses no damage.
		object := testenv.ReadFile(t, segment)
		object[len(object)/2] ^= 1
		testenv.Must(t, os.WriteFile(segment, object, 0o600))
		expectOffline(t, bed, 1, append(verify, "--checksums-only"), filepath.Base(segment))
	})
}

func TestSearchFailsIfTheArchiveLacksAPart(t *testing.T) {
	t.Parallel()
	expectIncomplete := func(t *testing.T, bed testbed, why string, source ...string) {
		for _, command := range [][]string{{"archive", "search", "--keys", "k"}, {"archive", "history", "k"}} {
			expectOffline(t, bed, 1, slices.Concat(command, source), why, "--skip-gaps")
			expectOffline(t, bed, 0, slices.Concat(command, source, []string{"--skip-gaps"}), why)
		}
	}
	t.Run("the only base", func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T, bed testbed) {
			dir := bed.newDir()
			n := formCluster(bed, 1, "--archive-url", "file://"+dir)[0]
			setAndArchive(t, n, dir, "v")
			n.Kill()
			testenv.Must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
				if strings.HasSuffix(path, ".base") {
					return os.Remove(path)
				}
				return err
			}))
			expectIncomplete(t, bed, "has no base", dir)
		})
	})
	t.Run("the newest writes", func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T, bed testbed) {
			dir := bed.newDir()
			n := formCluster(bed, 1, "--archive-url", "file://"+dir)[0]
			setAndArchive(t, n, dir, "v")
			expectOffline(t, bed, 0, []string{"archive", "history", "k", "--addr", n.resp}, "SET k v")
			n.expect("OK", "CONFIG", "SET", "archive-interval", "1m")
			for _, value := range []string{"one", "two"} { // The interval that is running may still be the short one.
				time.Sleep(uploadPause)
				n.expect("OK", "SET", "k", value)
			}
			expectIncomplete(t, bed, "have not reached the archive", "--addr", n.resp)
		})
	})
	t.Run("a shard", func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T, bed testbed) {
			dir := bed.newDir()
			archived := bed.add("archived", false).start("--bootstrap", "--archive-url", "file://"+dir)
			other := bed.add("other", false).start("--bootstrap", "--archive-url", "file://"+bed.newDir())
			archived.awaitReply("0", "DBSIZE")
			other.awaitReply("0", "DBSIZE")
			archived.mustRun("cluster", "add-shard", other.resp, "--yes")
			time.Sleep(uploadPause)
			expectIncomplete(t, bed, "the archive lacks shard", dir)
		})
	})
}
