package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const lastReleaseCommit = "ce302ccd"

// LastRelease returns the program of release 0.4.0. It is built from the history, unless REDOUBT_LAST_RELEASE names it.
func LastRelease(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("REDOUBT_LAST_RELEASE"); path != "" {
		return path
	}
	if exec.Command("git", "cat-file", "-e", lastReleaseCommit).Run() != nil {
		Skipf(t, "this clone lacks the commit %s", lastReleaseCommit)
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
	run("git", "-C", run("git", "rev-parse", "--show-toplevel"), "archive", "-o", sources, lastReleaseCommit)
	run("tar", "-C", dir, "-xf", sources)
	run("go", "build", "-C", dir, "-o", "redoubt", "./cmd/redoubt")
	return filepath.Join(dir, "redoubt")
}
