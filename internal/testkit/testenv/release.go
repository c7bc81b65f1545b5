package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The commits of the releases that tests upgrade from.
const (
	Release110 = "f51919e1"
	Release120 = "82ba0a68"
)

// LastRelease returns the program of the last release, built from the history unless REDOUBT_LAST_RELEASE names it.
func LastRelease(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("REDOUBT_LAST_RELEASE"); path != "" {
		return path
	}
	return Release(t, Release120)
}

// Release builds the program of a release from the history.
func Release(t testing.TB, commit string) string {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", commit).Run() != nil {
		Skipf(t, "this clone lacks the commit %s", commit)
	}
	run := func(command ...string) string {
		out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	dir := t.TempDir()
	sources := filepath.Join(dir, "sources.tar")
	run("git", "-C", run("git", "rev-parse", "--show-toplevel"), "archive", "-o", sources, commit)
	run("tar", "-C", dir, "-xf", sources)
	run("go", "build", "-C", dir, "-o", "redoubt", "./cmd/redoubt")
	return filepath.Join(dir, "redoubt")
}
